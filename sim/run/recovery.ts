/**
 * How long a correct system may need once the faults are healed. A sender that doubles its delay after every
 * failure has, after an outage of length D, a delay of up to D:
 *
 *     outage     |-----------------D-----------------|
 *     attempts   x x  x    x        x                x                                   ok
 *
 * TCP retransmits like that, and so does a client above it, for which the outage lasts until TCP has caught
 * up: 2 D. The world knows TCP's timers, so healing waits for exactly those. It cannot know a client's.
 */
import { nsPerMs } from '../../core/limits.ts';
import { tcpOf } from './tcp_bridge.ts';
import type { World } from './world.ts';

const deadlineMsMin = 30_000;

/** Runs the world until TCP has retransmitted every segment that is waiting for its timer now. */
export function awaitRetransmissions(world: World): void {
  const dueNs = tcpOf(world).lastRetransmissionNs;
  if (dueNs > world.scheduler.nowNs) world.run(dueNs);
}

/**
 * The default deadline of a liveness property: 2 D for a client's backoff, and D for its work. D is the whole
 * fault phase, at least as long as the scenario has it, so that shrinking a run does not tighten it.
 */
export function livenessDeadlineMs({ faultsEndNs }: World, scenarioDurationMs: number): number {
  return Math.max(deadlineMsMin, 3 * scenarioDurationMs, 3 * Math.ceil(faultsEndNs / nsPerMs));
}
