/** The speed of the stage's playback, which slows down for important events. */
import type { LaneId } from '../../sim/base/lane.ts';
import type { BeginnerLevel } from '../drawing/ring_frame.ts';
import { isShown } from '../drawing/ring_network.ts';
import { Role } from '../model/members.ts';
import { flightNsOf, Group, messagesTouching } from '../model/messages.ts';
import type { RunModel } from '../model/run_model.ts';
import { lowerBound } from '../model/trace.ts';
import { stormAt } from './stage_reasons.ts';

/** The normal playback rate, in virtual ns per wall-clock ms. */
const usualRate = 500_000;
/**
 * The wall time, in ms, over which a vote message or a fault is animated. `messageMs` is the time for other
 * messages.
 */
const voteMs = 1000;
const messageMs = 350;
/**
 * Above this many client operations per second, playback slows down only for votes and faults. Slowing down
 * for every message would make it too slow to watch.
 */
const calmOperationsMax = 6;

/** Whether so few messages travel that playback can slow down for each. */
export function isCalmAt(model: RunModel, atNs: number): boolean {
  const { startNs } = model.operations.columns;
  const operations = lowerBound(startNs, atNs + 1e9) - lowerBound(startNs, atNs - 1e9);
  return operations <= 2 * calmOperationsMax && stormAt(model, atNs) === undefined;
}

/**
 * Returns the playback position after `elapsedMs` of wall time. Playback is slower during votes and faults,
 * and during other messages if client traffic is light. One call never jumps over such an event.
 */
export function advancePlayback(
  model: RunModel,
  atNs: number,
  elapsedMs: number,
  plain: BeginnerLevel | null = null,
): number {
  const { messages, flags } = model;
  const isCalm = isCalmAt(model, atNs);
  let targetNs = atNs + usualRate * elapsedMs;
  const slowFor = (fromNs: number, forNs: number, realMs: number): void => {
    if (fromNs + forNs > atNs)
      targetNs = Math.min(
        targetNs,
        Math.max(atNs, fromNs) + (Math.max(forNs, messages.typicalFlightNs) * elapsedMs) / realMs,
      );
  };
  for (const row of messagesTouching(messages, atNs, targetNs, 2000)) {
    const [group, sentNs] = [messages.groups[row], messages.sentNs[row] as number];
    if (!isShown(group, plain)) continue;
    const isVote = group === Group.vote || isOwnVote(model, row);
    if (isVote || (isCalm && group !== Group.heartbeat && messages.ownTypes?.length === 0))
      slowFor(sentNs, flightNsOf(messages, row), isVote ? voteMs : messageMs);
  }
  for (const flag of flags) slowFor(flag.occurredNs ?? flag.atNs, messages.typicalFlightNs, voteMs);
  return targetNs;
}

/**
 * Whether a message of a user's consensus protocol belongs to an election. Its type means nothing to the
 * viewer, so the roles decide: a candidate sends it, or receives it from a follower.
 */
function isOwnVote({ messages, info, lives }: RunModel, row: number): boolean {
  const [from, to, sentNs] = [messages.from[row], messages.to[row], messages.sentNs[row]] as [
    number,
    number,
    number,
  ];
  if (info.lanes[from]?.hasTerms !== true || info.lanes[to]?.hasTerms !== true) return false;
  const roleOf = (lane: LaneId): number | undefined => {
    const span = lives.get(lane)?.roles.findLast(({ startNs }) => startNs <= sentNs);
    return span !== undefined && sentNs <= span.endNs ? span.role : undefined;
  };
  const sender = roleOf(from);
  return sender === Role.candidate || (sender === Role.follower && roleOf(to) === Role.candidate);
}
