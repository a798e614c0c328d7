import {
  type ChangeResult,
  changeSimply,
  describeConfiguration,
  emptyMembership,
  enterJoint,
  leaveJoint,
  type Membership,
  type ProgressLimits,
} from '../../../core/raft/membership.ts';
import { describeProgress } from '../../../core/raft/progress.ts';
import { argumentOf, type TranscriptCase } from './datadriven.ts';
import { parseConfChanges } from './interaction_commands.ts';

export function isConfChangeCommand(name: string): boolean {
  return name === 'simple' || name === 'enter-joint' || name === 'leave-joint';
}

/**
 * Runs a transcript's conf change commands on a membership. Each command counts as one log entry, which
 * affects the next index that is printed for new members.
 */
export class ConfChangeEnv {
  private current: Membership = emptyMembership;
  private lastIndex = 0;

  run(one: TranscriptCase): string {
    const limits = { lastIndex: this.lastIndex, inflightMessagesMax: 10, inflightBytesMax: Infinity };
    this.lastIndex++;
    const result = this.change(one, limits);
    if (typeof result === 'string') return `${result}\n`;
    this.current = result;
    let out = `${describeConfiguration(result.config)}\n`;
    for (const progress of result.progress.values()) {
      out += `${progress.id}: ${describeProgress(progress)}\n`;
    }
    return out;
  }

  private change(one: TranscriptCase, limits: ProgressLimits): ChangeResult {
    const changes = parseConfChanges(one.input);
    if (one.command === 'simple') return changeSimply(this.current, limits, changes);
    if (one.command === 'leave-joint') return leaveJoint(this.current, limits);
    const autoLeave = argumentOf(one.args, 'autoleave')?.values[0] === 'true';
    return enterJoint(this.current, limits, autoLeave, changes);
  }
}
