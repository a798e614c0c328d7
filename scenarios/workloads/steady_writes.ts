/** A workload for measurements: it writes at a steady pace and draws nothing at random. */
import { bytes } from '../../core/client/keys.ts';
import { checkInput } from '../../sim/base/input.ts';
import type { Workload } from '../../sim/services/etcd/workload/scenario.ts';
import { steadyWritesSchema } from './options.ts';
import { pinToOwnMember } from './pinned.ts';

/** Options of `steadyWrites`. */
export interface SteadyWritesOptions {
  /** The pause after each write, which is also the precision of a measured outage (default 50). */
  readonly intervalMs?: number;
  /** The timeout of each write. A lost write prolongs an outage by it (default 300). */
  readonly timeoutMs?: number;
  /** The size to which each value is padded (default 16). */
  readonly valueBytes?: number;
  /** Whether client N writes only to member N, like a Kubernetes API server on its node (default false). */
  readonly pinned?: boolean;
}

/**
 * Returns a workload in which each client overwrites its own key. Throws UsageError for an invalid option.
 *
 * @example
 * import { scenario } from 'detcd';
 * import { steadyWrites } from 'detcd/etcd';
 *
 * export default scenario({ workload: steadyWrites({ intervalMs: 20, pinned: true }) });
 */
export function steadyWrites(options: SteadyWritesOptions = {}): Workload {
  checkInput(steadyWritesSchema, options, 'steadyWrites()');
  const { intervalMs = 50, timeoutMs = 300, valueBytes = 16, pinned = false } = options;
  return function* (client) {
    const { etcd, number } = client;
    if (pinned) yield* pinToOwnMember(client);
    for (let count = 1; !client.isWindingDown(); count++) {
      yield* etcd.put(bytes(`key${number}`), bytes(String(count).padEnd(valueBytes, '.')), { timeoutMs });
      yield* client.sleep(intervalMs);
    }
  };
}
