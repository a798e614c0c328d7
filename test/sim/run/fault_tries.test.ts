import { expect, it } from 'vitest';
import { steadyWrites } from '../../../scenarios/api.ts';
import { type Client, etcd, httpStub, type Scenario } from '../../../sim/api/library.ts';
import { simulated } from '../runtimes/node/project.ts';

/** Runs a script against three services, of which `api` gets ten requests a second. */
function triesOf(nemesis: NonNullable<Scenario['nemesis']>) {
  const { info } = simulated(
    {},
    {
      machines: {
        api: httpStub(),
        store: httpStub(),
        cache: httpStub(),
      },
      durationMs: 5000,
      clients: 1,
      nemesis,
      *workload(client: Client) {
        for (;;) {
          yield* client.sleep(100);
          yield* client.fetch('http://api/');
        }
      },
    },
  );
  return info.activity?.tries?.map(([family, machine, count]) => `${count} ${family} ${machine}`);
}

it('counts the faults of each family on each machine', { tags: 'slow' }, () => {
  const tries = triesOf(function* (nemesis) {
    yield* nemesis.sleep(1000);
    nemesis.pause('store');
    yield* nemesis.bounce('cache', 500);
    yield* nemesis.sleep(500);
    nemesis.resume('store');
    yield* nemesis.sleep(2000);
    yield* nemesis.bounce('store', 200);
    yield* nemesis.sleep(200);
    yield* nemesis.bounce('store', 200);
  });
  expect(tries).toEqual(['1 pause store', '1 crash cache', '2 crash store']);
});

it(
  'counts a partition once, for its smaller side, and only if it reached something',
  { tags: 'slow' },
  () => {
    const tries = triesOf(function* (nemesis) {
      for (const machine of ['cache', 'api']) {
        yield* nemesis.sleep(500);
        nemesis.partition([machine], ['store', ...nemesis.clientEndpoints]);
        yield* nemesis.sleep(500);
        nemesis.heal();
      }
    });
    expect(tries).toEqual(['1 partition api']);
  },
);

it('counts a failpoint only if it has fired', { tags: 'slow' }, () => {
  const triesAfter = (skip: number) =>
    simulated(
      {},
      {
        machines: { etcd: etcd() },
        durationMs: 1000,
        workload: steadyWrites(),
        *nemesis(nemesis) {
          yield* nemesis.sleep(200);
          nemesis.inject({ kind: 'failpoint', member: 1, site: 'afterCommit', skip });
        },
      },
    ).info.activity?.tries;
  expect([triesAfter(0), triesAfter(1e6)]).toEqual([[['failpoint', 'n1', 1]], []]);
});
