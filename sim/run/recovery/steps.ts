/** The steps of the recovery phase in which services state goals, and the parts that their scripts share. */
import type { FaultInjector } from '../machines/fault_injector.ts';
import type { RecoveryGoal, RecoveryScript } from './goals.ts';

/**
 * A step of the recovery phase. In order:
 *
 * - `faulty`: the nemesis has stopped, but its last faults are still active.
 * - `healed`: all faults are healed, and the workload has not been ended yet.
 * - `final`: the workload and its final reads have ended.
 */
export type RecoveryStep = 'faulty' | 'healed' | 'final';

/** Waits for `ms`, or until `isMet` holds. It is no check, so `recoverWithinMs` does not apply. */
export function waitAtMost(ms: number, isMet = (): boolean => false): RecoveryGoal {
  return { withinMs: ms, isMet, onMissed: () => undefined };
}

/** Converts the time that a goal was waited for to the seconds that a message states. */
export function waitedSeconds(waitedMs: number): number {
  return Math.round(waitedMs) / 1000;
}

/**
 * Partitions a bare majority from the other members while it has to meet `goals`. With all members healthy,
 * one that never recovers could go unnoticed. TigerBeetle's simulator ends its runs in the same way.
 *
 * Only a service knows whether it guarantees this: having a leader does not imply a majority quorum.
 */
export function* withBareMajority(
  injector: FaultInjector,
  majority: readonly number[],
  others: readonly number[],
  goals: RecoveryScript,
): RecoveryScript<void> {
  injector.applyInRecovery({ kind: 'partition', from: majority, to: others });
  injector.applyInRecovery({ kind: 'partition', from: others, to: majority });
  yield* goals;
  injector.restore();
}
