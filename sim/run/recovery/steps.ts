/** The steps of the recovery phase in which services state goals, and the parts that their scripts share. */
import type { MinorityState } from '../../faults/minority_state.ts';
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
 * Leaves the `minority` out while the other endpoints, which are `healthy`, have to meet `goals`. It heals
 * the network afterwards. The caller restarts and resumes the minority.
 *
 * etcd, the lab and the groups of programs (phases/majority.ts) differ only in their goals.
 */
export function* withBareMajority(
  injector: FaultInjector,
  healthy: readonly number[],
  minority: readonly number[],
  goals: RecoveryScript,
  state: MinorityState = 'partitioned',
): RecoveryScript<void> {
  if (state === 'down' || state === 'paused') {
    const kind = state === 'down' ? 'kill' : 'pause';
    for (const member of minority) injector.applyInRecovery({ kind, member });
  } else {
    if (state !== 'mute') injector.applyInRecovery({ kind: 'partition', from: healthy, to: minority });
    if (state !== 'deaf') injector.applyInRecovery({ kind: 'partition', from: minority, to: healthy });
  }
  yield* goals;
  injector.restore();
}
