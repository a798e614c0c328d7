import { nsPerMs } from '../../core/limits.ts';
import type { ClientLog, RunLogs } from '../../scenarios/workloads/client_logs.ts';

/**
 * Returns the logs of a run in which the clients logged these lines. It ignores the topic that is requested.
 */
export function logsOf(lines: readonly ClientLog[]): RunLogs {
  const records = lines.map(({ client, ns, topic, data }) => ({
    machine: `c${client}`,
    atMs: ns / nsPerMs,
    text: `${topic} ${JSON.stringify(data)}`,
    ...(data as object),
  }));
  return { logs: () => records };
}
