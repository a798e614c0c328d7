/**
 * The goals of the challenges, as the stage draws them and as a solution's evidence states them. Both are
 * derived from the run. Whether a run violates the property is for the checkers alone to decide.
 */
import type { LaneId } from '../../sim/base/lane.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import type { CardText, GoalBar, GoalPicture, StageFocus } from '../drawing/ring_frame.ts';
import { parseClientLog } from '../model/logs.ts';
import { Role } from '../model/members.ts';
import { formatAssignment, formatValue, type Operation, Status } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import { remainingMs } from '../model/views.ts';

/** The account of a violation for the player. Its text is translated. */
export interface Evidence {
  readonly headline: string;
  /** The events that make up the violation, with their times. */
  readonly text: string;
  /** The time range that shows the violation. Playback rests at its end. */
  readonly fromNs: number;
  readonly toNs: number;
  /** The machines and clients to highlight. */
  readonly lanes: readonly LaneId[];
  /** The id of an acknowledged write that was lost. */
  readonly lostWrite?: number;
}

/** The way in which a challenge's property is shown. */
export interface GoalView {
  /** The details that the stage draws besides the goal. */
  readonly focus: StageFocus;
  /** Returns the state at `atNs`. `evidence` is given once playback has reached the violation. */
  pictureAt(model: RunModel, atNs: number, evidence?: Evidence): GoalPicture;
  /** Explains a violation of the property in a finished run. */
  explain(model: RunModel, violation: Violation): Evidence;
  /** Describes how the property held in a finished run, up to `endNs`. */
  describeHolding(model: RunModel, endNs: number): string;
}

const seconds = (ns: number): string => `${(ns / 1e9).toFixed(2)} s`;
const nameOf = ({ info }: RunModel, lane: LaneId): string => info.lanes[lane]?.name ?? '';

/** Returns the operations that had begun by `atNs`, in that order. */
function operationsBy({ operations }: RunModel, atNs: number, method: string): Operation[] {
  return Array.from({ length: operations.length }, (_, row) => operations.at(row)).filter(
    (operation) => operation.startNs <= atNs && operation.method === method,
  );
}

const hasSucceeded = ({ status, endNs }: Operation, atNs: number): boolean =>
  status === Status.ok && endNs <= atNs;

function barOf(operation: Operation, atNs: number, label: string, isWrong: boolean): GoalBar {
  const tone = !hasSucceeded(operation, atNs) ? 'unsure' : isWrong ? 'wrong' : 'usual';
  return { fromNs: operation.startNs, toNs: Math.min(atNs, operation.endNs), label, tone };
}

// --- Writes and reads of x, whose values count up

const onX = (model: RunModel, atNs: number, method: 'put' | 'get'): Operation[] =>
  operationsBy(model, atNs, method).filter(({ key }) => key === 'x');

const valueOf = ({ method, request, response }: Operation): number =>
  Number((method === 'put' ? request : response)['value'] ?? 0);

const describeRead = (read: Operation): string =>
  valueOf(read) === 0 ? t`no ${'x'}` : `x = ${valueOf(read)}`;

/** Returns the last of the operations that had returned a newer value before a read began. */
const newerThan = (read: Operation, operations: readonly Operation[]): Operation | undefined =>
  operations.findLast((each) => hasSucceeded(each, read.startNs) && valueOf(each) > valueOf(read));

function writeRow(puts: readonly Operation[], atNs: number, lost?: number): GoalPicture['rows'][number] {
  const bars = puts.map((put) => barOf(put, atNs, formatValue(put.request['value']), put.id === lost));
  return { name: t`writes`, bars };
}

export const staleRead: GoalView = {
  focus: { subjects: ['values'], keys: ['x'] },
  pictureAt(model, atNs) {
    const [puts, gets] = [onX(model, atNs, 'put'), onX(model, atNs, 'get')];
    const [put, get] = [puts, gets].map((all) => all.findLast((each) => hasSucceeded(each, atNs)));
    const bars = gets.map((each) => {
      const label = hasSucceeded(each, atNs) ? String(valueOf(each) || '\u2013') : '';
      return barOf(each, atNs, label, newerThan(each, puts) !== undefined);
    });
    const written = put === undefined ? '\u2013' : formatAssignment(put);
    return {
      title: t`written: ${written} \u00b7 read: ${get === undefined ? '\u2013' : describeRead(get)}`,
      rows: [writeRow(puts, atNs), { name: t`reads`, bars }],
    };
  },
  explain(model, { operations: [id = -1], atNs }) {
    const read = model.operations.byId(id) as Operation;
    const [reader, old, when] = [nameOf(model, read.lane), describeRead(read), seconds(read.startNs)];
    // A write without a response counts too, once another read has returned its value.
    const newer =
      newerThan(read, onX(model, atNs, 'put')) ?? newerThan(read, onX(model, atNs, 'get')) ?? read;
    const [other, value, then] = [nameOf(model, newer.lane), describeRead(newer), seconds(newer.endNs)];
    return {
      headline: t`${reader} reads ${old}, but ${value} is already stored`,
      text:
        newer.method === 'put'
          ? t`The write of ${value} by ${other} was acknowledged at ${then}. At ${when}, ${reader} began a read that returned ${old}.`
          : t`${other} had read ${value} at ${then}. At ${when}, ${reader} began a read that returned ${old}.`,
      fromNs: newer.startNs,
      toNs: read.endNs,
      lanes: [read.lane, newer.lane],
    };
  },
  describeHolding(model, endNs) {
    const gets = onX(model, endNs, 'get');
    const served = gets.filter((get) => hasSucceeded(get, endNs)).length;
    return t`${served} of ${gets.length} reads got a response, and none of them was stale.`;
  },
};

/** Whether a log entry at this index has carried an operation. */
function hasIndex({ facts }: RunModel, { id }: Operation, index: number): boolean {
  return facts.pathOf(id).entries?.some((entry) => entry.index === index) === true;
}

export const lostWrite: GoalView = {
  focus: { subjects: ['values', 'log'], keys: ['x'] },
  pictureAt(model, atNs, evidence) {
    const puts = onX(model, atNs, 'put');
    const last = puts.findLast((put) => hasSucceeded(put, atNs));
    const lost = puts.find(({ id }) => id === evidence?.lostWrite);
    const title =
      lost !== undefined
        ? t`acknowledged and lost: ${formatAssignment(lost)}`
        : t`acknowledged: ${last === undefined ? '\u2013' : formatAssignment(last)}`;
    const rows = [writeRow(puts, atNs, lost?.id)];
    if (lost === undefined) return { title, rows };
    const card: CardText = { lines: [lost.label, t`done, but lost`], outcome: 'bad' };
    return { title, rows, cards: new Map([[lost.lane, card]]) };
  },
  explain(model, { fields, atNs }) {
    const index = Number(fields['index']);
    const put = onX(model, atNs, 'put').find(
      (each) => hasSucceeded(each, atNs) && hasIndex(model, each, index),
    );
    const member = model.machines.find(({ name }) => name === fields['member']);
    const loss = t`At ${seconds(atNs)}, the log of ${member?.name} no longer has it.`;
    if (put === undefined) {
      const headline = t`An acknowledged write is lost`;
      const text = `${t`Entry ${index} was acknowledged to a client.`} ${loss}`;
      return { headline, text, fromNs: atNs, toNs: atNs, lanes: member === undefined ? [] : [member.id] };
    }
    const write = formatAssignment(put);
    return {
      headline: t`${write} was acknowledged, and is lost`,
      text: `${t`The write of ${write} was acknowledged at ${seconds(put.endNs)}, as entry ${index}.`} ${loss}`,
      fromNs: put.startNs,
      toNs: atNs,
      lanes: member === undefined ? [] : [member.id],
      lostWrite: put.id,
    };
  },
  describeHolding(model, endNs) {
    const puts = onX(model, endNs, 'put');
    const acknowledged = puts.filter((put) => hasSucceeded(put, endNs)).length;
    return t`${acknowledged} of ${puts.length} writes were acknowledged, and the cluster lost none of those.`;
  },
};

// --- The leader

/** Returns the times up to `atNs` in which a member led and was not paused, by their end. */
function reignsBy(model: RunModel, atNs: number): GoalBar[] {
  const reigns = model.machines.flatMap(({ id, name }) => {
    const { roles = [], gaps = [] } = model.lives.get(id) ?? {};
    return roles
      .filter(({ role }) => role === Role.leader)
      .flatMap(({ startNs, endNs }) => {
        const pauses = gaps.filter((gap) => gap.startNs >= startNs && gap.startNs < endNs);
        return [startNs, ...pauses.map((gap) => gap.endNs)].map((fromNs, at): GoalBar => {
          const toNs = Math.min(atNs, pauses[at]?.startNs ?? endNs);
          return { fromNs, toNs, label: name, tone: 'usual' };
        });
      });
  });
  return reigns.filter(({ fromNs, toNs }) => fromNs < toNs).toSorted((a, b) => a.toNs - b.toNs);
}

export const noLeader: GoalView = {
  focus: { subjects: [] },
  pictureAt(model, atNs) {
    const bars = reignsBy(model, atNs);
    const { toNs: sinceNs = 0, label: leader = '' } = bars.at(-1) ?? {};
    if (sinceNs >= atNs) return { title: t`${leader} is the leader`, rows: [{ name: t`leader`, bars }] };
    const gap: GoalBar = { fromNs: sinceNs, toNs: atNs, label: t`none`, tone: 'wrong' };
    return {
      title: t`no leader for ${((atNs - sinceNs) / 1e9).toFixed(1)} s`,
      rows: [{ name: t`leader`, bars: [...bars, gap] }],
    };
  },
  explain(model, { atNs }) {
    const { toNs: fromNs = 0, label: leader = '' } = reignsBy(model, atNs).at(-1) ?? {};
    return {
      headline: t`No leader for six seconds`,
      text: t`${leader} stopped leading at ${seconds(fromNs)}. At ${seconds(atNs)}, no member had replaced it.`,
      fromNs,
      toNs: atNs,
      lanes: [],
    };
  },
  describeHolding(model, endNs) {
    const reigns = reignsBy(model, endNs).toSorted((a, b) => a.fromNs - b.fromNs);
    let [ledUntilNs, longestNs] = [reigns[0]?.fromNs ?? 0, 0];
    for (const { fromNs, toNs } of [...reigns, { fromNs: endNs, toNs: endNs }]) {
      longestNs = Math.max(longestNs, fromNs - ledUntilNs);
      ledUntilNs = Math.max(ledUntilNs, toNs);
    }
    return longestNs === 0
      ? t`The cluster always had a leader.`
      : t`The longest time without a leader was ${seconds(longestNs)}.`;
  },
};

// --- Leases and the lock

/** A time range in which a client works, because it has taken the lock. */
interface WorkPeriod {
  readonly lane: LaneId;
  readonly fromNs: number;
  /** Infinity if the client is still at work at the end of the run. */
  readonly toNs: number;
}

/** Returns the work periods that had begun by `atNs`, in order. A client logs each start and end. */
function workPeriodsBy({ clients, logs, trace }: RunModel, atNs: number): WorkPeriod[] {
  const periods = clients.flatMap(({ id: lane }) => {
    const timesOf = (topic: string): number[] =>
      [...(logs.get(lane)?.refs ?? [])]
        .filter((event) => parseClientLog(trace.text(event, 0))?.topic === topic)
        .map((event) => trace.timesNs[event] as number);
    const ends = timesOf('stops-working');
    return timesOf('starts-working').map((fromNs, at) => ({ lane, fromNs, toNs: ends[at] ?? Infinity }));
  });
  return periods.filter(({ fromNs }) => fromNs <= atNs).toSorted((a, b) => a.fromNs - b.fromNs);
}

/** Describes a client's latest lease, as the member that has the newest data and times the leases sees it. */
function leaseLine(model: RunModel, client: number, atNs: number): { text: string; isGone: boolean } {
  const grant = operationsBy(model, atNs, 'leaseGrant').findLast(({ lane }) => lane === client);
  if (grant === undefined || !hasSucceeded(grant, atNs)) return { text: t`no lease`, isGone: false };
  const name = BigInt(String(grant.response['lease'])).toString(16);
  const views = model.machines.map(({ id }) => ({ id, view: model.views?.at(id, atNs)?.view ?? {} }));
  const newest = Math.max(...views.map(({ view }) => view.log?.commitIndex ?? 0));
  const copies = views.flatMap(({ id, view }) => {
    const lease = view.leases?.find((each) => each.name === name);
    return view.log?.commitIndex === newest ? [{ id, lease }] : [];
  });
  if (copies.length > 0 && copies.every(({ lease }) => lease === undefined))
    return { text: t`lease is gone`, isGone: true };
  const { id = 0, lease } = copies.find((copy) => copy.lease?.timer !== undefined) ?? {};
  if (lease?.timer === undefined) return { text: t`has a lease`, isGone: false };
  return {
    text: t`lease: ${(remainingMs(model, id, lease.timer, atNs) / 1000).toFixed(1)} s`,
    isGone: false,
  };
}

function leaseCard(
  model: RunModel,
  client: number,
  atNs: number,
  doing: string,
  isActive: boolean,
): CardText {
  // Only the members' views tell whether the lease still exists, and they load after the run.
  if (model.views === undefined) return { lines: [doing, '\u2026'], isActive, outcome: 'pending' };
  const { text, isGone } = leaseLine(model, client, atNs);
  return { lines: [doing, text], isActive, outcome: isGone ? 'bad' : 'good' };
}

export const twoHolders: GoalView = {
  focus: { subjects: [] },
  pictureAt(model, atNs) {
    const periods = workPeriodsBy(model, atNs);
    const current = periods.filter(({ toNs }) => toNs > atNs);
    const [first, second] = current.map(({ lane }) => nameOf(model, lane));
    const sinceNs = current[1]?.fromNs;
    const barsOf = ({ fromNs, toNs }: WorkPeriod): GoalBar[] => {
      const [label, endNs] = [t`holds the lock`, Math.min(atNs, toNs)];
      const splitNs = Math.min(endNs, sinceNs ?? Infinity);
      const alone: GoalBar = { fromNs, toNs: splitNs, label, tone: 'usual' };
      const shared: GoalBar = { fromNs: splitNs, toNs: endNs, label, tone: 'wrong' };
      return [alone, shared].filter((bar) => bar.fromNs < bar.toNs);
    };
    const rows = model.clients.map(({ id, name }) => ({
      name,
      bars: periods.filter(({ lane }) => lane === id).flatMap(barsOf),
    }));
    const cards = model.clients.map(({ id }) => {
      const isHolder = current.some(({ lane }) => lane === id);
      return [id, leaseCard(model, id, atNs, isHolder ? t`holds the lock` : t`waiting`, isHolder)] as const;
    });
    const title =
      sinceNs !== undefined
        ? t`${first} and ${second} overlap since ${seconds(sinceNs)}`
        : first === undefined
          ? t`no client holds the lock`
          : t`${first} holds the lock`;
    const shaded = sinceNs === undefined ? undefined : { fromNs: sinceNs, toNs: atNs };
    return { title, rows, cards: new Map(cards), shaded };
  },
  explain(model, { atNs }) {
    const [first, second] = workPeriodsBy(model, atNs).slice(-2) as [WorkPeriod, WorkPeriod];
    const [one, two] = [first, second].map(({ lane }) => nameOf(model, lane));
    // The recovery phase, which starts with a repair, is no part of the attempt.
    const repairNs = model.flags.find((flag) => flag.kind === 'repair' && flag.atNs > atNs)?.atNs ?? Infinity;
    const endNs = Math.min(first.toNs, second.toNs, repairNs, model.durationNs);
    const toNs = Math.max(atNs, endNs - 1);
    const cause = t`${one} took the lock at ${seconds(first.fromNs)}, and was still working when its lease ended. ${two} then took the lock too.`;
    const overlap =
      endNs < Math.min(first.toNs, second.toNs)
        ? t`Both worked from ${seconds(atNs)} until at least ${seconds(toNs)}.`
        : t`Both worked from ${seconds(atNs)} to ${seconds(toNs)}.`;
    return {
      headline: t`${one} and ${two} both hold the lock`,
      text: `${cause} ${overlap}`,
      fromNs: atNs,
      toNs,
      lanes: [first.lane, second.lane],
    };
  },
  describeHolding(model, endNs) {
    const last = workPeriodsBy(model, endNs).at(-1);
    return last === undefined
      ? t`No client took the lock.`
      : t`${nameOf(model, last.lane)} was the last to take the lock, at ${seconds(last.fromNs)}. The clients never worked at once.`;
  },
};

const ttlNsOf = ({ response }: Operation): number => Number(response['ttl'] ?? 0) * 1e9;

const lastRenewalBy = (model: RunModel, atNs: number): Operation | undefined =>
  operationsBy(model, atNs, 'leaseKeepAlive').findLast(
    (each) => hasSucceeded(each, atNs) && ttlNsOf(each) > 0,
  );

export const liveLease: GoalView = {
  focus: { subjects: [] },
  pictureAt(model, atNs) {
    const renewals = operationsBy(model, atNs, 'leaseKeepAlive');
    const last = lastRenewalBy(model, atNs);
    const bars = renewals.map((each) => {
      const isRefused = ttlNsOf(each) === 0;
      return barOf(each, atNs, !hasSucceeded(each, atNs) ? '' : isRefused ? '\u2717' : '\u2713', isRefused);
    });
    const rows = [{ name: t`renewals`, bars }];
    if (last === undefined) return { title: t`no lease`, rows };
    return {
      title: t`lease guaranteed until ${seconds(last.startNs + ttlNsOf(last))}`,
      rows,
      cards: new Map([[last.lane, leaseCard(model, last.lane, atNs, t`renews its lease`, false)]]),
    };
  },
  explain(model, { operations }) {
    const [blamed, finder] = operations.map((id) => model.operations.byId(id)) as [Operation, Operation];
    const renewal = lastRenewalBy(model, finder.startNs) ?? blamed;
    const [name, until] = [nameOf(model, renewal.lane), seconds(renewal.startNs + ttlNsOf(renewal))];
    return {
      headline: t`${name} renewed its lease, and it is gone`,
      text: t`${name} renewed its lease at ${seconds(renewal.startNs)}, which guaranteed it until ${until}. At ${seconds(finder.endNs)}, the lease was already gone.`,
      fromNs: renewal.startNs,
      toNs: finder.endNs,
      lanes: [renewal.lane],
    };
  },
  describeHolding(model, endNs) {
    const renewal = lastRenewalBy(model, endNs);
    if (renewal === undefined) return t`No renewal of the lease succeeded.`;
    const [name, untilNs] = [nameOf(model, renewal.lane), renewal.startNs + ttlNsOf(renewal)];
    return untilNs > endNs
      ? t`${name} still had its lease. It last renewed it at ${seconds(renewal.startNs)}.`
      : t`No renewal by ${name} succeeded after ${seconds(renewal.endNs)}, so its lease was allowed to expire at ${seconds(untilNs)}.`;
  },
};
