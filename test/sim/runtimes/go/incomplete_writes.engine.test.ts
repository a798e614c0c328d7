/** The requests of a Go server are compared with their writes, which the default nemesis interrupts. */
import { describe, expect, it } from 'vitest';
import { go } from '../../../../sim/runtimes/go/go.ts';
import type { Client } from '../../../../sim/run/workload/clients.ts';
import type { PostgresState } from '../../../../sim/services/postgres/queries.ts';
import { postgres } from '../../../../sim/services/postgres/service.ts';
import { canUseEngine } from '../../../support/engines.ts';
import { inlineProgram, seeds } from '../../services/postgres/support.ts';
import { hasGo, simulated, suitesFolder, undecidedChecks } from './support.ts';

const sql = 'create table orders (id text); create table payments (id text)';

function runsOf(path: string, count = 10) {
  return seeds(count).map((seed) => {
    let isTorn = false;
    const { info, violations } = simulated(
      {
        machines: {
          db: postgres({ setup: { sql } }),
          api: go(`${suitesFolder}/orders`, { ready: { port: 3000 } }),
        },
        primary: 'api',
        incompleteWrites: 'fail',
        nemesis: { strategies: ['reset-at-write'] },
        *workload(client: Client) {
          for (;;) {
            yield* client.fetch(`http://api:3000${path}`, { method: 'POST', body: 'x' });
            yield* client.sleep(200);
          }
        },
        check: ({ services }) =>
          void (isTorn =
            (services['db'] as PostgresState).query('table orders except table payments').length > 0),
      },
      { seed },
    );
    return { info, isTorn, ids: violations.map(({ id }) => id) };
  });
}

describe.runIf(hasGo && canUseEngine('postgres'))("a Go server's", () => {
  it.each([
    ['/split', 'request/atomic-writes'],
    ['/split-in-child', 'request/atomic-writes'],
    ['/swallowed', 'request/acknowledged-writes'],
  ])('route %s violates %s whenever the tables differ', (path, id) => {
    const torn = runsOf(path).filter(({ isTorn }) => isTorn);
    expect(torn.length).toBeGreaterThan(0);
    expect(torn.map(({ ids }) => ids)).toEqual(torn.map(() => [id]));
  });

  it('transaction passes, although its writes and its commit are interrupted', () => {
    const runs = runsOf('/atomic');
    expect(runs.flatMap(({ ids, info }) => [...ids, ...undecidedChecks(info)])).toEqual([]);
    // Its two inserts and its commit.
    expect(Math.max(...runs.map(({ info }) => info.faultSchedule.length))).toBe(3);
  });

  it("late write is not blamed on its connection's next request", () => {
    const client = `for (;;) for (const path of ['late', 'slow']) await (await fetch('http://api:3000/' + path)).text();`;
    const { info, violations } = simulated({
      machines: {
        db: postgres({ setup: { sql } }),
        api: go(`${suitesFolder}/orders`, { ready: { port: 3000 } }),
        client: inlineProgram(client),
      },
      incompleteWrites: 'fail',
    });
    expect([violations, undecidedChecks(info)]).toEqual([[], []]);
    expect(info.activity?.exercised?.failedWrites).toEqual(['missing']);
  });

  it('writes in another goroutine are not taken for checked', () => {
    const [run] = runsOf('/queued', 1);
    expect(run?.ids).toEqual([]);
    expect(run && undecidedChecks(run.info).join()).toContain('request/atomic-writes');
  });
});
