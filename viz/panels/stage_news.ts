/**
 * The headline above the stage.
 *
 * In a lesson, every headline is written for students. While a step plays, it narrates crashes, partitions
 * and elections from their typed fields. At rest, it is the step's own text:
 *
 *     playing            at the question     playing            at the answer
 *     "n2 crashes"       the step's title    "n2 starts again"  the step's outcome
 *
 * Other runs also report lost and overwritten entries, refused messages, violations, goals and the remaining
 * faults.
 * Nothing that a program or a script has logged is ever a headline.
 */
import { messageTypeNames } from '../../core/raft/message_names.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import type { LaneId } from '../../sim/base/lane.ts';
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import type { Refusal } from '../../sim/trace/facts/refusals.ts';
import { headlineOf } from '../../sim/trace/summary/headline.ts';
import { Kind, roleNames } from '../../sim/trace/kinds.ts';
import { plainCall, plainResponse } from '../drawing/ring_clients.ts';
import type { BeginnerLevel } from '../drawing/ring_frame.ts';
import { describeRole, describeTerm, laneName } from '../model/describe_event.ts';
import { describeEntries } from '../model/describe_log.ts';
import type { Flag } from '../model/flags.ts';
import { isOverwrite, lostEverywhere } from '../model/member_log.ts';
import { Role } from '../model/members.ts';
import { typeOf } from '../model/messages.ts';
import { fieldsOf, formatAssignment } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { networkAt } from '../model/sides.ts';
import { t, translated, translatedMessage } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';
import { logBefore } from '../model/views.ts';
import {
  describeOverwrite,
  describeRefusal,
  describeStorm,
  refusalBetween,
  stormAt,
} from './stage_reasons.ts';
import { builtInProfiles } from '../../sim/services/profiles.ts';

/** The parts of a lesson's step that decide its headlines. Times are virtual. */
export interface StepNews {
  readonly title: string;
  /** The headline at the answer. Undefined while the question is open, or if the step has none. */
  readonly outcome: string | undefined;
  /** When its animation starts. */
  readonly sinceNs: number;
  /** When its animation reaches the question. */
  readonly questionNs: number;
  /** When its animation ends: at the answer, or at the question while that is open. */
  readonly endNs: number;
  /** The names of the clients that it is about. */
  readonly clients: readonly string[];
}

/**
 * Returns the headline at `atNs`. `lesson` is a lesson's current step, or `over` after its last step, and is
 * omitted for other runs. For beginners (`plain`), requests and responses are narrated too.
 */
export function newsAt(
  model: RunModel,
  atNs: number,
  plain: BeginnerLevel | null,
  lesson?: StepNews | 'over',
): string {
  const step = lesson === 'over' ? undefined : lesson;
  if (step?.outcome !== undefined && atNs >= step.endNs) return step.outcome;
  if (plain !== null) return beginnerNews(model, atNs, plain);
  const storm = lesson === undefined ? stormAt(model, atNs) : undefined;
  if (storm !== undefined) return describeStorm(model, storm);
  const loss = lesson === undefined ? lossNews(model, atNs) : undefined;
  if (loss !== undefined) return loss;
  if (step === undefined) return latestNews(model, 0, atNs, lesson) ?? t`The machines start`;
  if (atNs >= step.endNs) return step.title;
  const sinceNs = atNs < step.questionNs ? step.sinceNs : step.questionNs;
  return latestNews(model, sinceNs, atNs, step) ?? step.title;
}

/** Returns when a flag's subject happened. A checker may find a violation only at the run's end. */
const timeOf = ({ occurredNs, atNs }: Flag): number => occurredNs ?? atNs;

/** The loss of a committed entry stays the headline for this long, over the restarts and the election. */
const lossNewsNs = 5e9;

/** Describes a recent loss of committed entries that were synced, unless a violation has followed. */
function lossNews(model: RunModel, atNs: number): string | undefined {
  const violationNs = Math.max(
    -1,
    ...model.flags.flatMap((flag) => (flag.kind === 'violation' && timeOf(flag) <= atNs ? timeOf(flag) : [])),
  );
  const recent = (model.losses ?? []).filter(
    (loss) =>
      loss.atNs <= atNs &&
      loss.atNs > Math.max(violationNs, atNs - lossNewsNs) &&
      Math.min(loss.committedCount, loss.syncedCount) > 0,
  );
  for (const loss of recent.toReversed()) {
    const { firstIndex, lastIndex } = lostEverywhere(loss) ?? {};
    if (firstIndex === undefined || lastIndex === undefined) continue;
    const write = logBefore(model, loss)?.entries.findLast(
      ({ index, isInternal }) => index >= firstIndex && index <= lastIndex && isInternal !== true,
    );
    const entries = describeEntries(firstIndex, lastIndex);
    return write === undefined
      ? t`No member has the committed ${entries} any more`
      : t`The committed write ${translated(write.command)} is lost: no member has ${entries}`;
  }
  const last = recent.at(-1);
  if (last === undefined) return undefined;
  const index = last.firstIndex + last.committedCount - 1;
  const names = recent
    .filter((loss) => loss.atNs === last.atNs && loss.firstIndex <= index && index <= loss.lastIndex)
    .map(({ lane }) => laneName(model, lane));
  return t`The committed entry ${index} was lost on ${names.join(', ')} at ${formatVirtualTime(Math.round(last.atNs / 1e6) * 1e6)}`;
}

/** Describes the last fault or election from `sinceNs` to `atNs` that has a description. */
function latestNews(
  model: RunModel,
  sinceNs: number,
  atNs: number,
  lesson: StepNews | 'over' | undefined,
): string | undefined {
  const { campaign, leader } = model.rare.get(-1) ?? {};
  const election = Math.max(
    ...[campaign, leader].map((index) => index?.refs[lowerBound(index.timesNs, atNs + 1) - 1] ?? -1),
  );
  const newsOf = (flag: Flag): string =>
    faultNews(model, flag, lesson === 'over' ? undefined : lesson?.clients) ||
    (lesson === undefined ? flagNews(model, flag) : '');
  const electionNs = model.trace.timesNs[election] ?? -1;
  const followsElection = (each: Flag): boolean => (timeOf(each) - electionNs || each.event - election) > 0;
  const flag = model.flags
    .filter((each) => followsElection(each) && timeOf(each) >= sinceNs && timeOf(each) <= atNs)
    .sort((a, b) => timeOf(a) - timeOf(b) || Number(a.isFailure === true) - Number(b.isFailure === true))
    .findLast((each) => newsOf(each) !== '');
  const reason =
    lesson === undefined && reasonNews(model, flag === undefined ? electionNs : timeOf(flag), atNs);
  if (reason) return reason;
  if (flag !== undefined) return newsOf(flag);
  return electionNs >= sinceNs ? electionNews(model, election) : undefined;
}

/** A refusal is the headline for at most this long. A candidate that keeps failing tries again sooner. */
const refusalNewsNs = 2e9;

/** Whether a follower has accepted entries between its rejection of an append and `atNs`. */
function hasAccepted({ facts }: RunModel, { lane, event }: Refusal, atNs: number): boolean {
  const [before, now] = [event, facts.eventAt(atNs)].map((at) => facts.stateAt(lane, at).lastIndex ?? 0);
  return now !== before;
}

/** Describes the last overwrite or refusal after `sinceNs`, and up to `atNs`. */
function reasonNews(model: RunModel, sinceNs: number, atNs: number): string | undefined {
  const overwrite = model.losses?.findLast(
    (loss) => isOverwrite(loss) && loss.atNs > sinceNs && loss.atNs <= atNs,
  );
  // The leader's other appends were rejected for the same conflict, which is now repaired.
  const refusal = refusalBetween(
    model,
    Math.max(sinceNs, atNs - refusalNewsNs),
    atNs,
    (each) => each.type !== 'MsgApp' || (overwrite === undefined && !hasAccepted(model, each, atNs)),
  );
  if (refusal !== undefined && refusal.event > (overwrite?.event ?? -1))
    return describeRefusal(model, refusal);
  return overwrite && describeOverwrite(model, overwrite);
}

function electionNews(model: RunModel, event: number): string {
  const { trace, views } = model;
  const [lane, role] = [trace.lanes[event] as number, trace.arg(event, 0)];
  const name = laneName(model, lane);
  if (role === Role.preCandidate) return t`${name} asks for pre-votes`;
  const own = views?.at(lane, trace.timesNs[event] as number)?.view.role;
  const word = own === undefined ? describeRole({ role }) : translated(own);
  const term = describeTerm(model, lane, trace.arg(event, 1));
  return t`${name} becomes ${term === '' ? word : t`${word} in ${term}`}`;
}

/**
 * Narrates a fault of a process or of the network. Returns '' for any other flag, and for the fault of a
 * client that is not among `clients` (default: all).
 */
function faultNews(model: RunModel, { event, events, atNs }: Flag, clients?: readonly string[]): string {
  const { trace, lives } = model;
  if (trace.kinds[event] !== Kind.fault) return '';
  const fault = fieldsOf(trace.text(event, 0)) as ScheduledFault;
  if (fault.kind === 'heal') return t`The network heals`;
  if (fault.kind === 'dropMessage') {
    if (events.length > 1) return t`${events.length} messages are dropped`;
    const type = (messageTypeNames as readonly unknown[]).indexOf(fault.type);
    const [from, to] = [fault.from, fault.to].map((lane) => laneName(model, lane));
    return type < 0 ? '' : t`The ${translated(typeOf(type).label)} from ${from} to ${to} is dropped`;
  }
  if (fault.kind === 'release') return t`Some links heal`;
  if (fault.kind === 'partition' || fault.kind === 'hold') return linkNews(model, fault, atNs);
  if (!('member' in fault) || typeof fault.member !== 'number') return '';
  const [name, count] = [laneName(model, fault.member), events.length];
  if (model.info.lanes[fault.member]?.kind === 'client' && clients?.includes(name) === false) return '';
  if (fault.kind === 'crash') {
    if (count > 1) return t`${count} machines crash`;
    return fault.closes === true ? t`The process of ${name} is killed` : t`${name} crashes`;
  }
  if (fault.kind === 'restart') {
    if (count > 1) return t`${count} machines start`;
    const hasRun = lives.get(fault.member)?.gaps.some(({ startNs }) => startNs <= atNs) === true;
    return hasRun ? t`${name} starts again` : t`${name} starts`;
  }
  if (fault.kind === 'stop') return t`${name} shuts down`;
  if (fault.kind === 'pause') return t`${name} is paused`;
  return fault.kind === 'resume' ? t`${name} resumes` : '';
}

function linkNews(
  model: RunModel,
  { kind, from, to, only }: Extract<ScheduledFault, { kind: 'partition' | 'hold' }>,
  atNs: number,
): string {
  // The fault may come from an untrusted file.
  if (!Array.isArray(from) || !Array.isArray(to)) return '';
  const [senders, receivers] = [from, to].map((lanes: readonly LaneId[]) =>
    lanes.map((lane) => laneName(model, lane)),
  ) as [string[], string[]];
  if (kind === 'hold')
    return receivers.length === 1
      ? t`Messages to ${receivers[0]} are held back`
      : t`Some messages are held back`;
  if (senders.length === 1 && Array.isArray(only) && only.includes('MsgApp'))
    return t`${senders[0]} cannot replicate to ${receivers.join(', ')}`;
  const { sides } = networkAt(model, atNs);
  const sideOf = (lane: LaneId): number =>
    sides.findIndex(({ machines, clients }) => machines.includes(lane) || clients.includes(lane));
  const [near, far] = [from, to].map((lanes: readonly LaneId[]) => lanes.map(sideOf)) as [number[], number[]];
  if (near.some((side) => side < 0 || far.includes(side)) || far.includes(-1))
    return t`Some messages are blocked`;
  const [first, second, ...others] = senders.length <= receivers.length ? senders : receivers;
  if (others.length > 0) return t`The network is partitioned`;
  return second === undefined ? t`${first} is partitioned` : t`${first} and ${second} are partitioned`;
}

/** Describes a fault, a violation or a goal in the simulator's words. Returns '' for a logged line. */
function flagNews({ trace, info }: RunModel, { kind, event, label, description }: Flag): string {
  if (kind === 'goal') return translated(label);
  // This fault only keeps a live run going.
  if (trace.kinds[event] === Kind.fault && fieldsOf(trace.text(event, 0))['kind'] === 'continueFaults')
    return '';
  // In a live run, the effect of a lying disk has only its id until the run is checked.
  if (trace.kinds[event] === Kind.note) return translatedMessage(description);
  const { violations } = info.verdict;
  const violation = violations.find((each) => each === description);
  return (
    translatedMessage((violation && headlineOf(violation, builtInProfiles, violations)) ?? description) ||
    label
  );
}

// --- Beginners

function beginnerNews(model: RunModel, atNs: number, plain: BeginnerLevel): string {
  for (let event = lowerBound(model.trace.timesNs, atNs + 1) - 1; event >= 0; event--) {
    const news = plain === 'glance' ? everydayNews(model, event) : plainNews(model, event, plain);
    if (news !== '') return news;
  }
  return t`The machines start`;
}

/** Describes an event for beginners. Returns '' for an unimportant one. */
function plainNews(
  { trace, info, operations, lives }: RunModel,
  event: number,
  plain: BeginnerLevel,
): string {
  const name = info.lanes[trace.lanes[event] as number]?.name ?? '';
  switch (trace.kinds[event]) {
    case Kind.crash:
      return t`${name} dies`;
    case Kind.boot:
      return trace.arg(event, 0) > 1 ? t`${name} starts again` : '';
    case Kind.pause:
      return t`${name} is paused`;
    case Kind.resume:
      return t`${name} resumes`;
    case Kind.fault: {
      const { kind } = fieldsOf(trace.text(event, 0));
      if (kind === 'heal') return t`The network is repaired`;
      return kind === 'partition' ? t`The network breaks` : '';
    }
    case Kind.role: {
      const role = plain === 'copies' ? '' : roleNames[trace.arg(event, 0)];
      const before = lives.get(trace.lanes[event] as number)?.roles.findLast((span) => span.event < event);
      const stepsDown =
        role === 'follower' && before?.role === Role.leader && before.endNs === trace.timesNs[event];
      return role === 'leader' || role === 'candidate' || stepsDown
        ? t`${name} becomes ${translated(role)}`
        : '';
    }
    case Kind.invoke:
    case Kind.return: {
      const operation = operations.byId(trace.arg(event, 0));
      if (operation === undefined) return '';
      return event === operation.invokeEvent
        ? t`${name} sends: ${translated(plainCall(operation))}`
        : t`${name} receives: ${translated(plainResponse(operation))}`;
    }
    default:
      return '';
  }
}

/** Like `plainNews`, but without any technical terms. */
function everydayNews({ trace, info, operations }: RunModel, event: number): string {
  const [name, kind] = [info.lanes[trace.lanes[event] as number]?.name ?? '', trace.kinds[event]];
  const role = kind === Kind.role ? roleNames[trace.arg(event, 0)] : '';
  if (role === 'candidate') return t`${name} asks the others to choose it`;
  if (role === 'leader') return t`${name} is chosen to decide`;
  if (kind === Kind.crash) return t`${name} breaks down`;
  if (kind === Kind.boot && trace.arg(event, 0) > 1) return t`${name} starts again`;
  if (kind === Kind.pause) return t`${name} is paused`;
  if (kind === Kind.resume) return t`${name} resumes`;
  const call = kind === Kind.invoke ? operations.byId(trace.arg(event, 0)) : undefined;
  return call === undefined ? '' : t`${name} asks them to store ${formatAssignment(call)}`;
}
