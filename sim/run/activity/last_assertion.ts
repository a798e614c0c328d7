/**
 * Reports a workload that the end of the run cuts off before its last assertion. No wait follows that
 * assertion, so it has been reached only if the workload has returned. One client in one run is enough.
 */
import { msg } from '../../base/message.ts';
import type { SourceLine } from '../../trace/violation.ts';
import type { Script } from '../../world/script.ts';
import type { World } from '../world/world.ts';

/** By a scenario's `workload`: the assertion that follows its last wait. The loader finds it. */
export const lastAssertions = new WeakMap<object, SourceLine>();

const key = 'last assertion of the workload';

/** Runs a client's workload script, and records that it has returned. */
export function* notingReturn(world: World, script: Script): Script {
  yield* script;
  world.hasWorkloadReturned = true;
}

/** Adds the workload's last assertion to the open items, unless it was reached. Call it after the run. */
export function closeLastAssertion(world: World, workload: object | undefined): void {
  const location = workload && lastAssertions.get(workload);
  if (location === undefined) return;
  if (world.hasWorkloadReturned) return world.openItems.endKey(key);
  const reason = msg(
    'workload/assertion-not-reached',
    'the workload was cut off before its last assertion. Move that to `finalReads`, or let the workload return: end its loops on `client.over`, or give it time with `windDownMs`',
  );
  const describe = () => ({ ...reason, location });
  world.openItems.add({ mustEnd: 'in some run', key, startNs: world.faultsEndNs, describe });
}
