/** Tracks how long pending work has made no progress, from one poll to the next. */
import { nsPerMs } from '../../../../core/limits.ts';
import { type StructuredMessage, templateKey } from '../../../base/message.ts';

/**
 * The obligations that were pending at the last poll. An obligation is identified by its description, fields
 * included, so its deadline restarts when progress changes a field. It also restarts if a poll omits it.
 */
export class Obligations {
  private nowNs = 0;
  private previous = new Map<string, number>();
  /** By obligation: the first poll that saw it, or Infinity once it was reported. */
  private sinceNs = new Map<string, number>();

  beginPoll(nowNs: number): void {
    this.nowNs = nowNs;
    this.previous = this.sinceNs;
    this.sinceNs = new Map();
  }

  /**
   * Records that an obligation is pending, and returns true at the one poll at which it becomes overdue. A
   * change of `incarnation` restarts the deadline.
   */
  track(description: StructuredMessage, withinMs: number, incarnation = 0): boolean {
    const key = `${incarnation} ${templateKey(description)}${JSON.stringify(description.fields)}`;
    const sinceNs = this.previous.get(key) ?? this.nowNs;
    const isOverdue = this.nowNs - sinceNs >= withinMs * nsPerMs;
    this.sinceNs.set(key, isOverdue ? Infinity : sinceNs);
    return isOverdue;
  }
}
