/**
 * Slows the workload down for `extendFaults`. An operation waits for the next tick before it starts, which a
 * program cannot tell from a request that the network has delayed. Stretching its sleeps instead could break
 * its own timing, such as that of a critical section.
 */
import type { Script } from '../../world/script.ts';
import type { World } from '../world/world.ts';
import { isOperation } from './partial_workload.ts';

/** The ticks of one slowdown. */
const tickCount = 40;

/**
 * Returns the earliest start of an operation that is ready at `readyNs`. The result is its own earliest
 * start, so a shrunk run keeps the recorded times.
 */
export function pacedStartNs({ slowdown, faultsEndNs, workloadHeldUntilNs }: World, readyNs: number): number {
  if (slowdown === null || readyNs >= Math.min(slowdown.endNs, faultsEndNs))
    return Math.max(readyNs, workloadHeldUntilNs);
  const { startNs, endNs } = slowdown;
  const tickNs = Math.ceil((endNs - startNs) / tickCount);
  return Math.min(startNs + Math.ceil((readyNs - startNs) / tickNs) * tickNs, endNs, faultsEndNs);
}

/** Wraps a client's script, so that its operations obey a slowdown. */
export function* paced(script: Script, world: World): Script {
  for (let step = script.next(); step.done !== true;) {
    const { nowNs } = world.scheduler;
    const delayNs = isOperation(step.value) ? pacedStartNs(world, nowNs) - nowNs : 0;
    let result: unknown;
    try {
      if (delayNs > 0) yield { kind: 'sleep', ns: delayNs };
      result = yield step.value;
    } catch (error) {
      step = script.throw(error);
      continue;
    }
    step = script.next(result);
  }
}
