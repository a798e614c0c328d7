/**
 * Clients that must not notice how badly others behave. They read and write as ever, and note each call that failed or that took long;
 * `judgeUndisturbed` allows none. For stories in which no member is harmed: else a call may wait for an election.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { CallResult, Workload, WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import type { Observed, ScenarioCheck } from '../../sim/run/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { type RegistersOptions, registers } from './registers.ts';

/** Ten times what a call takes on the usual disks and links. */
const waitMsMax = 300;

type KeyCalls = Pick<WorkloadClient, 'get' | 'put' | 'delete' | 'compareAndSwap'>;

export function undisturbed(options: RegistersOptions): Workload {
  return (client) => {
    // Before there is a leader, calls wait or fail, whoever else is there.
    let isServed = false;
    function* timed<Value>(what: string, call: Script<CallResult<Value>>): Script<CallResult<Value>> {
      const callNs = yield* client.etcd.now();
      const result = yield* call;
      const waitedMs = Math.round(((yield* client.etcd.now()) - callNs) / nsPerMs);
      if (isServed && (result.status !== 'ok' || waitedMs > waitMsMax))
        client.note(
          'disturbed',
          `${what} ${result.status === 'ok' ? 'took' : `was answered "${result.message}" after`} ${waitedMs} ms`,
        );
      isServed ||= result.status === 'ok';
      return result;
    }
    const calls: KeyCalls = {
      get: (key) => timed(`a read of ${key}`, client.get(key)),
      put: (key, value) => timed(`a write of ${key}`, client.put(key, value)),
      delete: (key) => timed(`a delete of ${key}`, client.delete(key)),
      compareAndSwap: (key, expected, value) =>
        timed(`a swap of ${key}`, client.compareAndSwap(key, expected, value)),
    };
    return registers(options)(Object.assign(Object.create(client) as WorkloadClient, calls));
  };
}

export function judgeUndisturbed({ notes }: Observed): readonly ScenarioCheck[] {
  const found = notes.filter(({ topic }) => topic === 'disturbed');
  return [
    {
      name: 'nobody else notices',
      guarantee: `Whatever other clients do, a call is answered, and within ${waitMsMax} ms.`,
      detail: '',
      violations: found.map(({ client, data, ns }) => ({
        sentence: `c${client}: ${String(data)}`,
        atNs: ns,
      })),
    },
  ];
}
