/** The timeline's `key:` filter and its colours read the calls of workloads and of programs. */
import { expect, it } from 'vitest';
import type { WorkloadClient } from '../../../scenarios/api.ts';
import { etcd, node } from '../../../sim/api/library.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { callsOf } from '../../../sim/trace/queries/listings.ts';
import { isWrite, keysIn } from '../../../viz/model/operations.ts';

const slow = { tags: 'slow' };
const calm = { clients: 1, durationMs: 500, *nemesis() {} };
const machines = { etcd: etcd({ members: 1 }) };

it("gives the viewer the keys of a workload's txn, and whether it writes", slow, () => {
  const { trace, info } = runScenario({
    seed: '1',
    scenario: completeScenario(
      {
        ...calm,
        machines,
        *workload({ etcd: client }: WorkloadClient) {
          const [get, remove] = [
            { kind: 'range', range: { key: 'a' } },
            { kind: 'delete_range', delete_range: { key: 'b' } },
          ] as const;
          yield* client.txn({ compare: [], success: [get], failure: [] });
          yield* client.txn({ compare: [], success: [get], failure: [remove] });
        },
      },
      'a.ts',
    ),
  });
  const requests = callsOf({ trace, info })
    .slice(0, 2)
    .map(({ event }) => trace.text(event, 3));
  expect(requests.map(keysIn)).toEqual([['a'], ['a', 'b']]);
  expect(requests.map((json) => isWrite({ method: 'txn', request: JSON.parse(json) }))).toEqual([
    false,
    true,
  ]);
});

it("gives the viewer the keys of a program's calls, and whether they write", slow, () => {
  const app = node('./testdata/etcd_calls.mjs');
  const scenario = completeScenario({ ...calm, clients: 0, machines: { ...machines, app } }, 'a.ts');
  const { trace, info } = runScenario({ scenario, seed: '1' });
  const requests = callsOf({ trace, info }, { machine: 'app' }).map(({ event }) => trace.text(event, 3));
  expect(requests.map(keysIn)).toEqual([['/p/'], ['/p/b'], ['/p/'], ['/p/c']]);
  const writes = requests.map((json) => isWrite({ method: 'other', request: JSON.parse(json) }));
  expect(writes).toEqual([false, true, false, true]);
});
