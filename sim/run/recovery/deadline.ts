/**
 * Computes the time that a correct system may need once the faults are healed. A sender that doubles its
 * delay after every failure has, after an outage of length D, a delay of up to D:
 *
 *     outage     |-----------------D-----------------|
 *     attempts   x x  x    x        x                x                                   ok
 *
 * TCP retransmits like that, so it may take until 2 D to catch up. A client above TCP therefore sees an
 * outage of up to 2 D, and may back off for as long again. The simulator knows TCP's timers, so the recovery
 * phase waits for exactly those. It cannot know what a client's timers are for, so the liveness deadline
 * allows for the longest of them.
 */
import { nsPerSecond } from '../../../core/limits.ts';
import { tcpOf } from '../world/tcp_bridge.ts';
import type { World } from '../world/world.ts';

const deadlineMsMin = 30_000;
/** The time to reconnect and catch up after a timeout has fired. */
const reconnectMs = 10_000;
/** TCP gives up on a silent peer after 15 minutes, which would then hide a broken heartbeat. */
const timeoutsMsMax = 600_000;

/**
 * Runs the world until TCP has retransmitted every segment that is waiting for its timer now, and until the
 * slow DNS lookups have completed. It does not wait for keep-alive probes, because a program chooses their
 * delay, like that of its own timers. Nor does it wait for a blackholed connection, which never recovers.
 */
export function awaitNetwork(world: World): void {
  const dueNs = networkDueNs(world);
  if (dueNs > world.scheduler.nowNs) world.run(dueNs);
}

/** Returns when `awaitNetwork` would end, without the connections of the `ignored` machines. */
export function networkDueNs(world: World, ignored: readonly number[] = []): number {
  let dueNs = world.resolver.slowUntilNs;
  for (const { path, retransmitNs, local, remote } of tcpOf(world).live)
    if (path.fault !== 'blackhole' && !ignored.includes(local.machine) && !ignored.includes(remote.machine))
      dueNs = Math.max(dueNs, retransmitNs);
  return dueNs;
}

/**
 * The default deadline of a liveness property. It allows 2 D for a client's backoff plus D for its work, and
 * at least 30 s. D is the length of the fault phase, or `outageEndNs` if that is later. It is never less than
 * the scenario's own duration, so that shrinking a run does not tighten the deadline.
 *
 * It also allows for the programs' longest timeout four times, because a heartbeat may give up only after
 * three pings without a response. So the deadline can grow while it runs.
 */
export function livenessDeadlineMs(
  { faultsEndNs, timeouts }: World,
  scenarioDurationMs: number,
  outageEndNs = 0,
): number {
  const endNs = Math.max(faultsEndNs, outageEndNs);
  const faultsMs = Math.max(scenarioDurationMs, 1000 * Math.ceil(endNs / nsPerSecond));
  const timeoutsMs = Math.min(4 * timeouts.longestOfUserMs, timeoutsMsMax);
  return Math.max(deadlineMsMin, 3 * faultsMs, timeoutsMs + reconnectMs);
}
