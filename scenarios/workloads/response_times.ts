/**
 * For scenarios without faults: a workload wrapper that records slow responses, and a check that there were
 * none.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { CallResult, Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { clientLogs } from './client_logs.ts';

/** Longer than any response takes in a healthy cluster, and shorter than an election. */
const responseMsMax = 1000;

const topic = 'slow-response';

/**
 * Wraps a workload so that its clients record slow responses to `get`, `put`, `delete` and `compareAndSwap`.
 * Requests sent through `client.etcd` are not timed. Timing starts after a client's first successful request,
 * because until then there may be no leader.
 */
export function withResponseTiming(workload: Workload): Workload {
  return (client) => workload(new TimingClient(client));
}

class TimingClient implements WorkloadClient {
  private readonly client: WorkloadClient;
  private isServed = false;

  constructor(client: WorkloadClient) {
    this.client = client;
  }

  get number(): number {
    return this.client.number;
  }

  get members(): number {
    return this.client.members;
  }

  get roundMs(): number {
    return this.client.roundMs;
  }

  get random(): WorkloadClient['random'] {
    return this.client.random;
  }

  get etcd(): WorkloadClient['etcd'] {
    return this.client.etcd;
  }

  get over(): boolean {
    return this.client.over;
  }

  isWindingDown(): boolean {
    return this.client.isWindingDown();
  }

  v2(...args: Parameters<WorkloadClient['v2']>): ReturnType<WorkloadClient['v2']> {
    return this.client.v2(...args);
  }

  v2Watch(...args: Parameters<WorkloadClient['v2Watch']>): ReturnType<WorkloadClient['v2Watch']> {
    return this.client.v2Watch(...args);
  }

  log(about: string, fields?: object): void {
    this.client.log(about, fields);
  }

  sleep(ms: number): Script {
    return this.client.sleep(ms);
  }

  get(key: string): Script<CallResult<string | null>> {
    return this.timed(`get(${key})`, this.client.get(key));
  }

  put(key: string, value: string): Script<CallResult<null>> {
    return this.timed(`put(${key})`, this.client.put(key, value));
  }

  delete(key: string): Script<CallResult<boolean>> {
    return this.timed(`delete(${key})`, this.client.delete(key));
  }

  compareAndSwap(key: string, expected: string | null, value: string): Script<CallResult<boolean>> {
    return this.timed(`swap(${key})`, this.client.compareAndSwap(key, expected, value));
  }

  private *timed<Value>(what: string, call: Script<CallResult<Value>>): Script<CallResult<Value>> {
    const begunNs = yield* this.client.etcd.now();
    const result = yield* call;
    const tookMs = ((yield* this.client.etcd.now()) - begunNs) / nsPerMs;
    if (this.isServed && tookMs > responseMsMax) this.log(topic, { what, ms: Math.round(tookMs) });
    this.isServed ||= result.status === 'ok';
    return result;
  }
}

/**
 * Checks that no client of `withResponseTiming` recorded a slow response. Use it only in scenarios without
 * faults.
 */
export function checkPromptResponses(observed: WorkloadRecord): PropertyReport[] {
  const late = clientLogs(observed, topic);
  return [
    {
      id: 'etcd/prompt-responses',
      guarantee: `While all members and links are healthy, every request gets a response within ${responseMsMax / 1000} s, even in an otherwise idle cluster (liveness).`,
      detail:
        observed.clients === 1
          ? msg('workload/one-client', '1 client')
          : msg('workload/clients', '{clients} clients', { clients: observed.clients }),
      violations: late.map(({ client, ns, data }) => {
        const { what, ms } = data as { readonly what: string; readonly ms: number };
        return {
          ...msg('workload/slow-response', 'c{client} waited {ms} ms for {request} in a healthy cluster', {
            client,
            ms,
            request: what,
          }),
          atNs: ns,
        };
      }),
    },
  ];
}
