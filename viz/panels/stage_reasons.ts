/** Says why a member has refused a message or lost an entry to a leader, for the stage's headline. */
import { formatShortDuration } from '../../sim/faults/fault.ts';
import type { EntryLoss } from '../../sim/trace/facts/losses.ts';
import type { Refusal } from '../../sim/trace/facts/refusals.ts';
import { laneName } from '../model/describe_event.ts';
import { describeEntries } from '../model/describe_log.ts';
import { Group, Outcome } from '../model/messages.ts';
import type { RunModel } from '../model/run_model.ts';
import { t, translated } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';
import { logBefore } from '../model/views.ts';

/** A search looks at no more messages than this, so that each frame of a busy run stays cheap. */
const rowsMax = 400;

/** Returns the refusals after `fromNs` and up to `toNs`, by their sends, the latest first. */
function* refusalsBetween({ messages, facts }: RunModel, fromNs: number, toNs: number): Generator<Refusal> {
  const end = lowerBound(messages.sentNs, toNs + 1);
  for (let row = end - 1; row >= Math.max(0, end - rowsMax); row--) {
    const endNs = messages.endNs[row] as number;
    if (messages.outcomes[row] !== Outcome.delivered || messages.groups[row] === Group.client) continue;
    const refusal =
      endNs > fromNs && endNs <= toNs ? facts.refusalAt(messages.endEvents[row] as number) : null;
    if (refusal !== null) yield refusal;
  }
}

/** Returns the last refusal after `fromNs` and up to `toNs` that is `wanted` (default: any). */
export function refusalBetween(
  model: RunModel,
  fromNs: number,
  toNs: number,
  wanted: (refusal: Refusal) => boolean = () => true,
): Refusal | undefined {
  return refusalsBetween(model, fromNs, toNs)
    .filter(wanted)
    .reduce<Refusal | undefined>((last, each) => (each.event > (last?.event ?? -1) ? each : last), undefined);
}

function describeReason(model: RunModel, { reason, from }: Refusal): string {
  const sender = laneName(model, from);
  switch (reason.kind) {
    case 'staleTerm':
      return t`it is from term ${reason.messageTerm}, and term ${reason.term} has begun`;
    case 'isLeader':
      return t`it is the leader`;
    case 'hasLeader':
      return t`it heard from its leader ${formatShortDuration(reason.silentNs)} ago`;
    case 'hasVoted':
      return t`it has voted for ${laneName(model, reason.votedFor)} in term ${reason.term}`;
    case 'newerLastTerm':
      return t`its log ends in term ${reason.lastTerm}, and that of ${sender} in term ${reason.candidateTerm}`;
    case 'longerLog':
      return t`its log ends at ${reason.lastIndex}, and that of ${sender} at ${reason.candidateIndex}`;
    case 'gap':
      return t`it lacks the preceding entry ${reason.previousIndex}`;
    case 'conflict':
      return t`its entry ${reason.index} has term ${reason.term}, and the leader\u2019s has term ${reason.leaderTerm}`;
  }
}

/** Describes a refusal, such as "n2 ignores the pre-vote: it heard from its leader 300 ms ago". */
export function describeRefusal(model: RunModel, refusal: Refusal): string {
  const nouns: Partial<Record<Refusal['type'], string>> = {
    MsgPreVote: t`the pre-vote`,
    MsgVote: t`the vote request`,
    MsgApp: t`the append`,
    MsgHeartbeat: t`the heartbeat`,
  };
  const [name, noun] = [laneName(model, refusal.lane), nouns[refusal.type] ?? t`the message`];
  const reason = describeReason(model, refusal);
  return refusal.isIgnored ? t`${name} ignores ${noun}: ${reason}` : t`${name} rejects ${noun}: ${reason}`;
}

/** A storm is this many rejections of the same append within `stormNs`. A repair takes one or two. */
const [stormRejections, stormNs] = [6, 100_000_000];

/** Returns the latest rejection of a storm at `atNs`: a leader resends an append that can never fit. */
export function stormAt(model: RunModel, atNs: number): Refusal | undefined {
  // A leader goes back after each rejection, which ends the rejections unless a disk has lost synced entries.
  if (model.losses?.some(({ syncedCount, atNs: lostNs }) => syncedCount > 0 && lostNs <= atNs) !== true)
    return undefined;
  const rejections = refusalsBetween(model, atNs - stormNs, atNs).filter(({ type }) => type === 'MsgApp');
  const repeats = Map.groupBy(rejections, ({ lane, reason }) => JSON.stringify([lane, reason]));
  return repeats.values().find(({ length }) => length >= stormRejections)?.[0];
}

export function describeStorm(model: RunModel, { lane, from, reason }: Refusal): string {
  const [follower, leader] = [laneName(model, lane), laneName(model, from)];
  return reason.kind === 'conflict'
    ? t`A storm: ${follower} has committed another entry ${reason.index}, so it rejects every retry of ${leader}`
    : t`A storm: ${follower} lost entries that it had acknowledged, so it rejects every retry of ${leader}`;
}

/** Describes the entries that a leader's append or snapshot has replaced. */
export function describeOverwrite(model: RunModel, loss: EntryLoss): string {
  const { lane, firstIndex, lastIndex, event } = loss;
  const write = logBefore(model, loss)?.entries.find(
    ({ index, isInternal }) => index >= firstIndex && isInternal !== true,
  );
  const [name, leader] = [laneName(model, lane), model.facts.stateAt(lane, event).leader ?? 0];
  const entries = describeEntries(firstIndex, lastIndex);
  const what = write === undefined ? entries : `${entries} (${translated(write.command)})`;
  return leader === 0
    ? t`The leader overwrites ${what} on ${name}`
    : t`${laneName(model, leader)} overwrites ${what} on ${name}`;
}
