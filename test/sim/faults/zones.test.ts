/** Zones: placement, latency, and faults that name them. */
import { describe, expect, it } from 'vitest';
import { etcd, replay, run, scenario, shrink } from '../../../sim/api/library.ts';
import { formatZones } from '../../../sim/base/lane.ts';
import { layoutOf } from '../../../sim/run/scenario/layout.ts';
import type { ZoneFields } from '../../../sim/run/scenario/zones.ts';
import type { EtcdNemesis } from '../../../sim/services/etcd/service.ts';
import { experiment } from '../services/etcd/own_cluster.ts';

const placed = (fields: ZoneFields): string =>
  formatZones(layoutOf({ name: 'z', machines: { etcd: etcd({ spares: 1 }) }, clients: 2, ...fields }).lanes);

it('gives every machine, spare and client a zone', () => {
  expect(placed({ zones: ['a', 'b', 'c'] })).toBe('a (n1 n4 c1), b (n2 c2), c (n3)');
  expect(placed({ zones: { a: ['etcd'], b: ['c1'] } })).toBe('a (n1 n2 n3 n4), b (c1 c2)');
});

it.each<[string, ZoneFields]>([
  ['Did you mean etcd?', { zones: { a: ['ectd'] } }],
  ['n1 is in a and in b', { zones: { a: ['etcd'], b: ['n1'] } }],
  ['etcd also names a machine', { zones: ['etcd'] }],
  ['e has no machine', { zones: ['a', 'b', 'c', 'd', 'e'] }],
  ['Did you mean west?', { zones: ['east', 'west'], zoneRoundTripMs: { east: { wset: 1 } } }],
  ['between a and c', { zones: ['a', 'b', 'c'], zoneRoundTripMs: { b: { a: 1, c: 1 } } }],
  ['needs `zones`', { zoneRoundTripMs: 1 }],
])('rejects with "%s"', (text, fields) => expect(() => placed(fields)).toThrow(text));

describe('in a run', { tags: 'slow' }, () => {
  const zones = { east: ['n1', 'n2', 'n4', 'c1'], west: ['n3'] };
  const faultsOf = (inject: (nemesis: EtcdNemesis) => unknown) =>
    experiment(
      { spares: 1 },
      {
        zones,
        *nemesis(nemesis) {
          yield* nemesis.sleep(500);
          inject(nemesis);
        },
      },
    ).faultSchedule.filter(({ inRecovery }) => inRecovery !== true);

  it('a fault hits the members of a zone, and a partition its spares and clients too', () => {
    const faults = faultsOf((nemesis) => {
      nemesis.crash('east');
      nemesis.restart(nemesis.zoneOf('n4'));
      nemesis.inject({ kind: 'clockFreeze', member: 'east' });
      nemesis.slowDisk('west', { syncMinMs: 50 });
      nemesis.isolate('east');
    });
    expect(faults).toMatchObject([
      ...['crash', 'restart', 'clockFreeze'].flatMap((kind) => [1, 2].map((member) => ({ kind, member }))),
      { member: 3, syncMinNs: 50e6, syncMeanNs: 0 },
      { from: [1, 2, 4, 5], to: [3] },
      { from: [3], to: [1, 2, 4, 5] },
    ]);
    expect(() => faultsOf((nemesis) => nemesis.crash('eats'))).toThrow('no zone or machine "eats": use east');
  });

  it('only a request from another zone takes the round trip, even after a repair', () => {
    const times: number[] = [];
    const { verdict } = experiment(
      {},
      {
        zones: { east: ['etcd', 'c1'], west: ['c2'] },
        zoneRoundTripMs: { west: { east: 400 } },
        clients: 2,
        durationMs: 4000,
        *nemesis(nemesis) {
          nemesis.link('east', 'west', {});
          yield* nemesis.sleep(1);
        },
        *workload(client) {
          yield* client.sleep(3000);
          const startNs = yield* client.etcd.now();
          yield* client.put('a', 'b');
          times[client.number - 1] = Math.floor(((yield* client.etcd.now()) - startNs) / 100e6);
        },
      },
    );
    expect([times, verdict.violations]).toEqual([[0, 4], []]);
  });

  it('the deadlines allow for distant zones', () => {
    const far = { zones: ['a', 'b', 'c'], zoneRoundTripMs: 800, durationMs: 20_000 };
    expect(experiment({ flags: '--election-timeout=5000' }, far).verdict.violations).toEqual([]);
  });

  it('a failure replays and shrinks', () => {
    const given = scenario({
      zones: { east: ['n1', 'n3', 'c3'], west: ['n2'] },
      zoneRoundTripMs: 20,
      durationMs: 3000,
      *workload(client) {
        yield* client.put('a', 'b');
      },
      nemesis: (nemesis) => nemesis.bounce('east', 100),
      check: ({ summary }) => summary.crashes === 0,
    });
    const failed = run(given);
    expect([failed.passed, replay(failed).differences]).toEqual([false, []]);
    expect(shrink(failed).faultSchedule.filter(({ kind }) => kind === 'crash')).toHaveLength(1);
  });
});
