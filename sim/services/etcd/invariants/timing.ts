/** The deadlines that follow from a cluster's configuration. */
import { nsPerMs, requestTimeoutMsOf } from '../../../../core/limits.ts';
import { type MemberConfig, memberDefaults } from '../../../../core/server/config.ts';
import { defaultLinks, type LinkParameters } from '../../../world/network.ts';

/** The units in which the checks state their deadlines. */
export interface Timing {
  readonly heartbeatMs: number;
  /** The shortest election timeout. */
  readonly electionMs: number;
  /** The time by which an average round trip without faults exceeds one on the default links. */
  readonly lagMs: number;
  /**
   * The time for one attempt to elect a leader and commit: 1 s by default. A shorter election timeout does
   * not reduce it, because votes then split more often, and the other timers stay the same.
   */
  readonly roundMs: number;
  /** The time in which a healthy quorum must serve a request. It usually takes two rounds at most. */
  readonly progressMs: number;
  /** The time in which a member or a watcher that is behind must get further. */
  readonly catchUpMs: number;
  /** The time for a graceful stop: a drain and a transfer that both time out, syncs and the exit. */
  readonly stopMs: number;
  /** The wait for an administrative request. It outlasts the member's timeout, which reports the reason. */
  readonly adminMs: number;
}

/** Returns `Timing.lagMs`. */
export function lagMsOf({ delayMinNs, delayMeanNs }: LinkParameters): number {
  const extraNs = delayMinNs - defaultLinks.delayMinNs + delayMeanNs - defaultLinks.delayMeanNs;
  return Math.max(0, Math.ceil((2 * extraNs) / nsPerMs));
}

type TimingSettings = Partial<MemberConfig> & { readonly startMs?: number; readonly exitMs?: number };

/** Derives the timing from the members' settings, the fault-free links and the time to copy a database. */
export function timingOf(settings: TimingSettings = {}, links = defaultLinks, copyMs = 0): Timing {
  const config = { ...memberDefaults, ...settings };
  const heartbeatMs = config.heartbeatIntervalMs;
  const electionMs = config.electionTicks * heartbeatMs;
  const timeoutMs = Math.max(
    electionMs,
    memberDefaults.electionTicks * Math.max(heartbeatMs, memberDefaults.heartbeatIntervalMs),
  );
  const lagMs = lagMsOf(links);
  // A round has four round trips: the pre-vote, the vote, a probe and an append. Each can be lost. The floor
  // keeps the deadlines finite.
  const successRate = Math.max(0.05, (1 - links.lossPer10k / 10_000) ** 8);
  const roundMs = Math.ceil((timeoutMs + 4 * lagMs) / successRate);
  const catchUpMs = Math.max(10 * roundMs, 2 * (config.watchSyncIntervalMs + config.watchVictimIntervalMs));
  const stopMs = 2 * (settings.requestTimeoutMs ?? requestTimeoutMsOf(electionMs)) + 5 * roundMs;
  const adminMs = requestTimeoutMsOf(timeoutMs) + 1000;
  // A copy may have to wait for another that is in progress.
  const copiesMs = 2 * copyMs;
  // `stopMs` has room for the default exit, and the rounds have room for the default start.
  const { startMs = 0, exitMs = 0 } = settings;
  return {
    heartbeatMs,
    electionMs,
    lagMs,
    roundMs,
    progressMs: 20 * roundMs + copiesMs + startMs,
    catchUpMs: catchUpMs + copiesMs + startMs,
    stopMs: stopMs + copiesMs + exitMs,
    adminMs: adminMs + copiesMs,
  };
}
