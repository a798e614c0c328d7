/**
 * Well-behaved clients that must not be affected by misbehaving ones. They run `registers` and record every
 * failed or slow request, and `checkUndisturbed` allows none. Use this only in scenarios without member
 * faults, where no request has to wait for an election.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { CallResult, Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { type RegistersOptions, registers } from './registers.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { checkInput } from '../../sim/base/input.ts';
import { registersSchema } from './options.ts';
import { clientLogs } from './client_logs.ts';

/**
 * The longest that a request may take. It is ten times the normal latency with the default disks and network.
 */
const waitMsMax = 300;

type KeyCalls = Pick<WorkloadClient, 'get' | 'put' | 'delete' | 'compareAndSwap'>;

/**
 * Returns a `registers` workload that records failed or slow requests for `checkUndisturbed`, starting after
 * each client's first successful request. Use it only in scenarios without member faults.
 */
export function undisturbed(options: RegistersOptions): Workload {
  checkInput(registersSchema, options, 'undisturbed()');
  return (client) => {
    // Ignore requests until one succeeds, because they wait or fail until a leader is elected.
    let isServed = false;
    function* timed<Value>(
      kind: string,
      key: string,
      call: Script<CallResult<Value>>,
    ): Script<CallResult<Value>> {
      const callNs = yield* client.etcd.now();
      const result = yield* call;
      const waitedMs = Math.round(((yield* client.etcd.now()) - callNs) / nsPerMs);
      if (isServed && (result.status !== 'ok' || waitedMs > waitMsMax))
        client.log('disturbed', {
          kind,
          key,
          waitedMs,
          error: result.status === 'ok' ? null : result.message,
        } satisfies Disturbance);
      isServed ||= result.status === 'ok';
      return result;
    }
    const calls: KeyCalls = {
      get: (key) => timed('read', key, client.get(key)),
      put: (key, value) => timed('write', key, client.put(key, value)),
      delete: (key) => timed('delete', key, client.delete(key)),
      compareAndSwap: (key, expected, value) =>
        timed('swap', key, client.compareAndSwap(key, expected, value)),
    };
    return registers(options)(Object.assign(Object.create(client) as WorkloadClient, calls));
  };
}

/** A slow or failed request. */
interface Disturbance {
  readonly kind: string;
  readonly key: string;
  readonly waitedMs: number;
  readonly error: string | null;
}

function describeDisturbance(client: number, { error, ...call }: Disturbance): StructuredMessage {
  return error === null
    ? msg('workload/call-delayed', 'c{client}: a {kind} of {key} took {waitedMs} ms', { client, ...call })
    : msg('workload/call-failed', 'c{client}: a {kind} of {key} failed with "{error}" after {waitedMs} ms', {
        client,
        error,
        ...call,
      });
}

/** Reports each failed or slow request of an `undisturbed` client. Use it as a scenario's `check`. */
export function checkUndisturbed(observed: WorkloadRecord): readonly PropertyReport[] {
  const found = clientLogs(observed, 'disturbed');
  return [
    {
      id: 'etcd/client-isolation',
      guarantee: `Whatever other clients do, every request succeeds within ${waitMsMax} ms.`,
      violations: found.map(({ client, data, ns }) => ({
        ...describeDisturbance(client, data as Disturbance),
        atNs: ns,
      })),
    },
  ];
}
