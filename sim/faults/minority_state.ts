/** The states in which `checkMajority` (majority.ts) leaves a group's minority. */
import { msg, type StructuredMessage } from '../base/message.ts';

/**
 * The state of the members outside the majority. A `mute` member receives messages but cannot send any, and a
 * `deaf` one sends but cannot receive.
 */
export type MinorityState = 'down' | 'paused' | 'partitioned' | 'mute' | 'deaf';

export const stateDescriptions = {
  down: msg('majority/down', 'down'),
  paused: msg('majority/paused', 'paused'),
  partitioned: msg('majority/partitioned', 'partitioned away'),
  mute: msg('majority/mute', 'unable to send'),
  deaf: msg('majority/deaf', 'unable to receive'),
} as const satisfies Record<MinorityState, StructuredMessage>;

/** Describes a state with a phrase that can follow "is". */
export function describeMinorityState(state: MinorityState): StructuredMessage {
  return stateDescriptions[state];
}
