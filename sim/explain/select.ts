/**
 * Selects the actions and faults that explain a violation. Several rules each nominate actions with a score,
 * and the best ones fill the rows:
 *
 *     evidence      what the violation cites, or else what its property read
 *     diagnosis     the actions behind the findings about a hang, a crash or a race (diagnose.ts)
 *     causes        the ancestors of the evidence, and what went wrong among its descendants
 *     faults        for each fault, what it interrupted, the first message that it hit, and the retry
 *     services      the services' events, above all those that mention an id from a selected action
 *     stalls        the last goroutines that a `preempt` fault stalled
 *     values        the few other actions that mention a value from the violation
 *     transactions  the SQL transactions behind the evidence, and their rivals (transactions.ts)
 *     difference    the first action that differs from the passing run
 *
 * The rules know nothing about any program or service. They decide only what is shown: each row states a fact
 * of the run, whether or not it matters.
 */
import { nsPerMs } from '../../core/limits.ts';
import { ordinaryOutageMsMax } from '../faults/outage_length.ts';
import { formatShortTime } from '../faults/schedule.ts';
import { type MessageField, msg } from '../base/message.ts';
import type { ServiceAccount } from '../run/scenario/service.ts';
import type { StateRead } from '../run/world/recorder.ts';
import { Kind } from '../trace/kinds.ts';
import type { Violation } from '../trace/violation.ts';
import {
  type Action,
  identityOf,
  isHit,
  isHousekeeping,
  lanesOf,
  outcomeOf,
  shapeOf,
  textOf,
} from './action.ts';
import type { DraftDiagnosis } from './diagnosis.ts';
import type { FaultGroup } from '../trace/fault_groups.ts';
import type { RunActions } from './run_actions.ts';
import { isBegin, Transactions } from './transactions.ts';

/** The actions and faults that an explanation shows. */
export interface Selection {
  readonly actions: readonly Action[];
  /** Those of `actions` that the violation cites or that its property read. */
  readonly evidence: ReadonlySet<Action>;
  /** The faults to show, the likeliest cause first. */
  readonly faultGroups: readonly FaultGroup[];
  /** When the violation is complete. Nothing later is shown. */
  readonly endNs: number;
}

/** The failing run and the evidence from which `select` picks. */
export interface SelectionInput {
  readonly run: RunActions;
  readonly violation: Violation;
  readonly faultGroups: readonly FaultGroup[];
  /** The steps with which a service explains its own violation. */
  readonly given: readonly Action[];
  /** Those of them that break the service's protocol. They count as evidence. */
  readonly flawed: readonly Action[];
  readonly firings: ServiceAccount['firings'];
  readonly diagnosis?: DraftDiagnosis | undefined;
  /** The passing run, and the first action of the failing run that differs from it. */
  readonly passing?: {
    readonly run: RunActions;
    readonly faultGroup: FaultGroup;
    readonly differing?: Action | undefined;
  };
}

/** The rows for actions and faults. With the violation, they fit one screen. */
export const rowsMax = 13;
const faultsMax = 4;
const evidenceMax = 5;
/** A value that more actions mention identifies at most the action that introduced it. */
const mentionsMax = 8;

const Score = {
  cited: 100,
  given: 95,
  differing: 92,
  transaction: 88,
  rival: 87,
  read: 84,
  relatedEvent: 83,
  hit: 80,
  retry: 68,
  value: 64,
  interrupted: 62,
  effect: 60,
  last: 58,
  resumed: 56,
  event: 50,
  /** An action with a lower score is left out even if there is room. */
  min: 40,
} as const;
/** The faults that stop a process in the middle of what it is doing. */
const interruptions = new Set(['crash', 'kill', 'stop', 'pause', 'upgrade']);
/** The score that an action loses for each step along a chain of causes. */
const stepCost = 7;

/** Selects what to show. */
export function select(input: SelectionInput): Selection {
  return new Selector(input).select();
}

class Selector {
  private readonly input: SelectionInput;
  private readonly run: RunActions;
  private readonly scores = new Map<Action, number>();
  private readonly evidence = new Set<Action>();
  private readonly cited: readonly Action[];
  private readonly endNs: number;
  /** The actions up to the violation. */
  private readonly actions: readonly Action[];
  private readonly endOrder: number;

  constructor(input: SelectionInput) {
    const { run, violation } = input;
    const { trace } = run.capture;
    this.input = input;
    this.run = run;
    this.cited = citedBy(violation, run.all);
    const endOf = (action: Action): number =>
      action.kind === 'message' ? (action.response?.arrival?.atNs ?? action.atNs) : action.atNs;
    this.endNs = Math.max(violation.atNs, ...this.cited.map(endOf), ...input.given.map(({ atNs }) => atNs));
    // Leave out what the program goes on to do in the instant of the violation.
    const marks = [...violation.evidence, ...[...this.cited, ...input.given].map(({ order }) => order)];
    this.endOrder = Math.max(...marks.filter((order) => trace.timesNs[Math.floor(order)] === this.endNs));
    this.actions = run.all.filter((action) => this.isInTime(action) && !isHousekeeping(action));
  }

  private isInTime({ atNs, order }: Action): boolean {
    return atNs < this.endNs || (atNs === this.endNs && (this.endOrder < 0 || order <= this.endOrder));
  }

  select(): Selection {
    const { given, passing } = this.input;
    for (const action of given) this.nominate(action, Score.given);
    for (const action of this.input.flawed) this.evidence.add(action);
    for (const action of this.cited) this.addEvidence(action, Score.cited);
    this.addNamedMachines();
    this.addDiagnosis();
    if (this.cited.length === 0) this.addReads();
    if (given.length === 0) this.addTransactions(this.addValues());
    const faultGroups = this.rankFaultGroups().slice(0, faultsMax);
    if (given.length === 0)
      for (const [rank, faultGroup] of faultGroups.entries()) this.addConsequences(faultGroup, 3 * rank);
    if (this.cited.length + given.length === 0 && this.input.diagnosis === undefined) this.addLastActions();
    if (given.length === 0) this.addServiceEvents(faultGroups);
    this.addStalls();
    // Where the diagnosis traces the failure to a fault, that fault's other effects only distract.
    if (this.input.diagnosis?.findings.some(({ fault }) => fault !== undefined) !== true)
      this.nominate(passing?.differing, Score.differing);
    return {
      actions: this.best(
        rowsMax - faultGroups.length - Math.ceil((this.input.diagnosis?.findings.length ?? 0) / 2),
      ),
      evidence: this.evidence,
      faultGroups,
      endNs: this.endNs,
    };
  }

  private nominate(action: Action | undefined, score: number): void {
    if (action === undefined || !this.isInTime(action) || isFirstStart(action) || isHousekeeping(action))
      return;
    if (lanesOf(action).some((lane) => this.input.diagnosis?.lanes?.has(lane) === false)) return;
    this.scores.set(action, Math.max(score, this.scores.get(action) ?? 0));
  }

  /** The lanes of the actions that were nominated so far. */
  private involvedLanes(): Set<number> {
    return new Set([...this.scores.keys()].flatMap(lanesOf));
  }

  /** The first action of each finding is always shown, also if it is a library's handshake. */
  private addDiagnosis(): void {
    for (const { actions = [] } of this.input.diagnosis?.findings ?? []) {
      const [first, ...others] = actions;
      for (const [rank, action] of others.entries()) this.nominate(action, Score.transaction - rank);
      if (first === undefined || !this.isInTime(first)) continue;
      this.scores.set(first, Score.given);
      this.evidence.add(first);
    }
  }

  // --- Evidence and its causes

  private addEvidence(action: Action, score: number): void {
    this.evidence.add(action);
    this.nominate(action, score);
    const parent = this.run.parentOf(action);
    // A client's previous operation merely came first.
    if (action.operation === undefined) this.addAncestors(parent, score - 2 * stepCost, action);
    if (action.kind === 'log') this.addRecentChanges(action, score - 30);
    // What the program went on to do in the same turn, and what the action set off.
    const siblings = this.actions.filter(
      ({ lane, cause, order, atNs }) =>
        lane === action.lane && cause === action.cause && order > action.order && atNs === action.atNs,
    );
    for (const next of siblings.slice(0, 3)) this.nominate(next, score - (isHit(next) ? 12 : 50));
    this.addDescendants(action, score - 12, 3);
  }

  /** A program's state is not traced, but its last changes to files are the closest thing to it. */
  private addRecentChanges({ lane, order, atNs }: Action, score: number): void {
    const own = this.actions.filter((action) => action.lane === lane && action.order < order).slice(-4);
    for (const [age, action] of own.reverse().entries())
      if (action.kind === 'file' && atNs - action.atNs < inFlightNs) this.nominate(action, score - 3 * age);
  }

  /** Nominates a chain of causes. It ends where it starts to repeat itself, as a polling loop does. */
  private addAncestors(first: Action | undefined, score: number, effect?: Action): void {
    const shapes = new Set(effect && [shapeOf(effect)]);
    let action = first;
    for (let left = score; action !== undefined && left > score - 3 * stepCost; left -= stepCost) {
      if (shapes.has(shapeOf(action)) || isFirstStart(action)) return;
      shapes.add(shapeOf(action));
      this.nominate(action, left);
      for (const other of this.readTogetherWith(action)) this.nominate(other, left - 1);
      action = this.run.parentOf(action);
    }
  }

  private readTogetherWith(action: Action): Action[] {
    if (action.kind !== 'message' || action.request.framing === undefined) return [];
    const { arrival } = action.request;
    return this.actions
      .filter((other) => other.kind === 'message' && other.request.arrival === arrival)
      .slice(-2);
  }

  /** Nominates what an action set off on other machines, above all what then went wrong. */
  private addDescendants(action: Action, score: number, depth: number): void {
    if (depth === 0 || action.kind !== 'message') return;
    const effects = this.run.childrenOf(action).filter(({ lane }) => lane === action.to);
    for (const effect of effects.slice(0, 6)) {
      this.nominate(effect, isHit(effect) ? score : score - 32);
      this.addDescendants(effect, score - stepCost, depth - 1);
    }
  }

  /** A process that fails is named in the violation's fields. Its last actions led to the failure. */
  private addNamedMachines(): void {
    const { violation, given } = this.input;
    const { info, trace } = this.run.capture;
    if (given.length > 0) return;
    const names = valuesIn(violation.fields);
    for (const { id: lane } of info.lanes.filter(({ name }) => names.includes(name))) {
      const own = this.actions.filter((action) => lanesOf(action).includes(lane) && !isFirstStart(action));
      for (const [age, action] of own.slice(-3).reverse().entries())
        this.nominate(action, Score.read - 2 * age * stepCost);
      // The event that the machine was handling when it failed.
      const end = violation.evidence.find((event) => trace.kinds[event] === Kind.violation) ?? -1;
      if (trace.lanes[end - 1] === lane)
        this.addAncestors(this.run.causeOf({ cause: end - 1, order: end }), Score.cited - stepCost);
    }
  }

  /** Without cited evidence, the logs and files that the property read stand in for it. */
  private addReads(): void {
    const { violation, passing, faultGroups } = this.input;
    const { recorder } = this.run.capture;
    const reads = recorder.failedReads.get(violation.id);
    if (reads === undefined) return;
    const read = this.actionsRead(reads);
    // The diagnosis says more than a series of lines from before the hang.
    if (this.input.diagnosis?.kind === 'hang') return this.nominate(read.at(-1), Score.read);
    const usual = new Set(passing?.run.all.map(identityOf));
    const seen = new Set<string>();
    const isUnusual = (action: Action): boolean => passing !== undefined && !usual.has(identityOf(action));
    const faultNs = (passing?.faultGroup ?? faultGroups.at(-1))?.atNs ?? Infinity;
    const repeated = read.find(
      (action) => seen.size === seen.add(textOf(action)).size && action.atNs >= faultNs,
    );
    const isRare = seen.size > read.length / 2;
    const mentioned = this.mentions(wordsOf(violation.message), read);
    const picks = [
      ...read.filter(isHit).slice(-2),
      ...(repeated !== undefined && isRare
        ? [read.find((each) => textOf(each) === textOf(repeated)), repeated]
        : []),
      ...mentioned.slice(-2),
      read.find(isUnusual),
      read.findLast(({ atNs }) => atNs <= faultNs),
      read.find(({ atNs }) => atNs > faultNs),
      read.at(-1),
      ...(read.length <= evidenceMax ? read : []),
    ].filter((action) => action !== undefined);
    for (const [rank, action] of [...new Set(picks)].slice(0, evidenceMax).entries()) {
      this.addEvidence(action, Score.read - 5 * rank);
      this.nominate(action, Score.read);
    }
  }

  private actionsRead(reads: readonly StateRead[]): Action[] {
    const { logs } = this.run.capture.world;
    const topics = new Set(reads.flatMap((read) => ('topic' in read ? read.topic : [])));
    const events = new Set([...topics].flatMap((topic) => logs.eventsOf(topic)));
    const files = new Set(reads.flatMap((read) => ('path' in read ? `${read.lane} ${read.path}` : [])));
    return this.actions.filter(
      (action) =>
        (action.kind === 'log' && events.has(action.order)) ||
        (action.kind === 'file' && files.has(`${action.lane} ${action.path}`)),
    );
  }

  /** Returns the actions that mention one of the values. If many do, only the first, which introduced it. */
  private mentions(values: readonly string[], among: readonly Action[]): Action[] {
    const found = new Map(values.map((value) => [value, [] as Action[]]));
    for (const action of among) for (const word of wordsIn(action)) found.get(word)?.push(action);
    return [...found.values()]
      .filter(({ length }) => length <= 3 * mentionsMax)
      .flatMap((actions) => (actions.length <= mentionsMax ? actions : actions.slice(0, 1)));
  }

  /** Returns the actions that it has nominated. */
  private addValues(): Action[] {
    // Single digits and times turn up everywhere, with different meanings.
    const values = wordsOf(this.input.violation.message).filter(
      (word) => word.length > 1 && !word.includes('.'),
    );
    const names = this.run.capture.info.lanes.map(({ name }) => name);
    const found = this.mentions(
      values.filter((word) => !names.includes(word)),
      this.actions,
    );
    for (const action of found) this.nominate(action, Score.value);
    return found;
  }

  private addTransactions(mentions: readonly Action[]): void {
    const reads = this.run.capture.recorder.failedReads.get(this.input.violation.id) ?? [];
    const queries = reads.flatMap((read) => ('sql' in read ? read.sql : []));
    const transactions = new Transactions(this.run, this.actions);
    const { suspects, rivals } = transactions.select([...this.evidence], queries, mentions);
    const penalty = (action: Action): number => (isBegin(action) ? 2 * stepCost : 0);
    for (const action of suspects) this.nominate(action, Score.transaction - penalty(action));
    for (const action of rivals) this.nominate(action, Score.rival - penalty(action));
    // The transactions tell more about what the property queried than the last lines that it also read.
    if (queries.length > 0 && this.cited.length === 0 && suspects.length > 0)
      for (const [action, score] of this.scores)
        if (!suspects.includes(action) && !rivals.includes(action))
          this.scores.set(action, Math.min(score, Score.event));
  }

  /**
   * Nominates each program's last actions. They matter if the violation cites nothing, as when progress is
   * lacking.
   */
  private addLastActions(): void {
    const lanes = this.involvedLanes();
    const own = this.actions.filter(
      (action) =>
        !this.run.internalLanes.has(action.lane) && !isFirstStart(action) && action.kind !== 'service',
    );
    for (const lane of new Set(own.map((action) => action.lane))) {
      const last = own.findLast((action) => action.lane === lane);
      const score = lanes.has(lane) || lanes.size === 0 ? Score.last : Score.min;
      this.nominate(last, last !== undefined && isHit(last) ? score + 2 * stepCost : score);
      this.addAncestors(last && this.run.parentOf(last), score - stepCost, last);
      if (last !== undefined && this.isSilentSince(last)) {
        const label = msg('explain/silent', 'has sent, logged and written nothing since {since}', {
          since: formatShortTime(last.atNs),
        });
        const order = this.endOrder < 0 ? this.run.capture.trace.length : this.endOrder;
        this.nominate(
          { kind: 'process', lane, atNs: this.endNs, order, cause: -1, events: last.events, label },
          Score.hit,
        );
      }
    }
  }

  /** Whether a running program falls silent after this action, although it goes on in the passing run. */
  private isSilentSince(last: Action): boolean {
    const { lane, atNs } = last;
    const sinceNs = Math.max(atNs, this.input.passing?.faultGroup.atNs ?? 0);
    const isLater = (action: Action): boolean => action.atNs > sinceNs && action.lane === lane;
    // `this.actions` lacks the pings of client libraries.
    const hasSent = this.run.all.some(
      (action) =>
        action.kind === 'message' &&
        this.isInTime(action) &&
        ((action.lane === lane && action.atNs > atNs) ||
          (action.to === lane && (action.response?.atNs ?? 0) > atNs)),
    );
    return (
      this.endNs - atNs > 20 * inFlightNs && !hasSent && this.input.passing?.run.all.some(isLater) === true
    );
  }

  // --- Faults and services

  /** Orders the faults before the violation by how closely they touch the nominated actions. */
  private rankFaultGroups(): FaultGroup[] {
    const { faultGroups, passing, given, firings } = this.input;
    const { timesNs } = this.run.capture.trace;
    const nominated = [...this.scores.keys()];
    const lanes = this.involvedLanes();
    const startNs = Math.min(this.endNs, ...nominated.map(({ atNs }) => atNs));
    const earlier = faultGroups.filter(({ atNs }) => atNs <= this.endNs);
    const isBlamed = ({ event }: FaultGroup): boolean =>
      this.input.diagnosis?.findings.some(({ fault }) => fault === event) === true;
    // Without better evidence, an outage that outlasts timeouts is a likelier cause than the latest faults.
    const isUnexplained = passing === undefined && !earlier.some(isBlamed);
    const isLongOutage = ({ kind, atNs, endNs = atNs }: FaultGroup): boolean =>
      (kind === 'partition' || interruptions.has(kind)) && endNs - atNs > ordinaryOutageMsMax * nsPerMs;
    const scoreOf = (faultGroup: FaultGroup): number =>
      (isUnexplained && isLongOutage(faultGroup) ? 4 : 0) +
      (faultGroup === passing?.faultGroup ? 8 : 0) +
      (nominated.some((action) => isHit(action) && hits(faultGroup, action)) ? 4 : 0) +
      (isBlamed(faultGroup) ? 8 : 0) +
      (given.some(({ cause }) => cause === faultGroup.event) ? 4 : 0) +
      (firings.some(({ fault, event }) => fault === faultGroup.event && (timesNs[event] as number) >= startNs)
        ? 4
        : 0) +
      (faultGroup.targets.some((lane) => lanes.has(lane)) ? 1 : 0) +
      ((faultGroup.endNs ?? faultGroup.atNs) >= startNs ? 2 : 0);
    const ranked = earlier
      .map((faultGroup) => ({ faultGroup, score: scoreOf(faultGroup) }))
      .sort((a, b) => b.score - a.score || b.faultGroup.event - a.faultGroup.event);
    // A fault after the one that killed a connection cannot be the cause of the hang.
    const lastNs = earlier.find(isBlamed)?.atNs ?? Infinity;
    const isRelevant = ({ faultGroup, score }: (typeof ranked)[number], rank: number): boolean =>
      earlier.length <= faultsMax || (faultGroup.atNs > lastNs ? score >= 8 : score >= 3 || rank < 2);
    // Once the decisive fault is known, those that miss the machines of the diagnosis are left out.
    const within = passing && this.input.diagnosis?.lanes;
    const isElsewhere = ({ lanes: own, isOnLinks }: FaultGroup): boolean =>
      within !== undefined &&
      own.length > 0 &&
      own.filter((lane) => within.has(lane)).length < (isOnLinks ? 2 : 1);
    return ranked
      .filter(isRelevant)
      .filter(({ faultGroup, score }) => score >= 8 || !isElsewhere(faultGroup))
      .map(({ faultGroup }) => faultGroup);
  }

  private addConsequences(faultGroup: FaultGroup, penalty: number): void {
    const lanes = this.involvedLanes();
    const victims = this.actions.filter((action) => isHit(action) && hits(faultGroup, action));
    const messages = victims.filter(({ kind }) => kind === 'message');
    const first =
      messages.find((action) => this.scores.has(action)) ??
      messages.find((action) => lanesOf(action).every((lane) => lanes.has(lane))) ??
      messages[0];
    this.nominate(first, Score.hit - penalty);
    if (first !== undefined) {
      const retry = this.actions.find(
        (each) => each.order > first.order && identityOf(each) === identityOf(first) && !isHit(each),
      );
      if (first.kind === 'message' && first.failure !== undefined)
        this.nominate(retry, Score.retry - penalty);
      for (const call of retry === undefined || !this.scores.has(retry) ? [first] : [first, retry])
        for (const effect of this.run
          .childrenOf(call)
          .filter(({ lane }) => lane !== call.lane)
          .slice(0, 2))
          this.nominate(effect, Score.effect - penalty);
    }
    const losses = victims
      .filter(({ kind }) => kind !== 'message')
      .slice(-100)
      .reverse();
    const distinct = losses.filter(
      (loss, at) => losses.findIndex((each) => shapeOf(each) === shapeOf(loss)) === at,
    );
    for (const loss of distinct.slice(0, 3)) this.nominate(loss, Score.hit - penalty);
    // What a server confirmed last before it was replaced is what a failover may lose.
    const takeover = this.actions.find((action) => isServiceEvent(action) && action.order > faultGroup.event);
    const confirmed = this.actions.filter(
      (action) =>
        action.kind === 'message' &&
        faultGroup.targets.includes(action.to) &&
        this.run.internalLanes.has(action.to) &&
        !isHit(action) &&
        action.order < (takeover?.order ?? 0),
    );
    for (const call of confirmed.slice(-2)) this.nominate(call, Score.interrupted - penalty);
    if (!interruptions.has(faultGroup.kind)) return;
    for (const lane of faultGroup.targets.filter((each) => !this.run.internalLanes.has(each))) {
      const own = this.actions.filter((action) => action.lane === lane && !isFirstStart(action));
      const before = own.filter(({ order }) => order < faultGroup.event).slice(-3);
      for (const [age, action] of before.reverse().entries())
        this.nominate(action, Score.interrupted - penalty - age * stepCost);
      this.nominate(before[0] && this.run.parentOf(before[0]), Score.interrupted - penalty - stepCost);
      const after = own.filter(
        ({ atNs, order }) => order > faultGroup.event && atNs >= (faultGroup.endNs ?? 0),
      );
      for (const [age, action] of after.slice(0, 3).entries())
        this.nominate(action, Score.resumed - penalty - age * stepCost);
    }
  }

  private addServiceEvents(faultGroups: readonly FaultGroup[]): void {
    const nominated = [...this.scores].filter(([, score]) => score >= Score.effect).map(([action]) => action);
    const ids = new Set(nominated.flatMap(wordsIn).filter((word) => word.length > 3));
    const startNs = Math.min(...faultGroups.map(({ atNs }) => atNs));
    const events = this.actions.filter((action) => isServiceEvent(action) && action.atNs >= startNs);
    const isRelated = (event: Action): boolean => wordsIn(event).some((word) => ids.has(word));
    for (const event of events.filter(isRelated).slice(0, 2)) this.nominate(event, Score.relatedEvent);
    // Without evidence, a property is likely to be about the state that the last events describe.
    if (this.evidence.size === 0)
      for (const event of this.actions.filter(isServiceEvent).slice(-2)) this.nominate(event, Score.last);
    // The first changes after a fault are likely to be its doing.
    for (const event of events.slice(0, 2))
      this.nominate(event, Score.event + (this.cited.length > 0 ? 20 : 0));
  }

  private addStalls(): void {
    const stalls = this.actions.filter(({ isStall }) => isStall);
    for (const stall of stalls.slice(-2)) this.nominate(stall, Score.relatedEvent);
  }

  /** Fills the rows. Of the actions that merely repeat one another, only the best is shown. */
  private best(rows: number): Action[] {
    const chosen: Action[] = [];
    const shapes = new Set<string>();
    let left = rows;
    for (const [action, score] of [...this.scores].sort(([a, x], [b, y]) => y - x || b.order - a.order)) {
      const cost =
        action.kind === 'message' && action.failure !== undefined && action.to !== action.lane ? 2 : 1;
      const isRepetition = score < Score.effect && shapes.has(shapeOf(action));
      if (score < Score.min || isRepetition || (cost > left && score < Score.differing)) continue;
      shapes.add(shapeOf(action));
      chosen.push(action);
      left -= cost;
    }
    return chosen.sort((a, b) => a.order - b.order);
  }
}

function citedBy({ evidence, operations }: Violation, actions: readonly Action[]): Action[] {
  const ofOperations = operations.flatMap((id) => actions.find(({ operation }) => operation === id) ?? []);
  const ofEvents = evidence.flatMap((event) => actions.find(({ events }) => events.includes(event)) ?? []);
  // Of many lines that report the same thing, the first is enough to show the cause.
  const isRepetitive = ofEvents.length > 2 && new Set(ofEvents.map(textOf)).size === 1;
  return [...new Set([...ofOperations, ...ofEvents.slice(0, isRepetitive ? 1 : undefined)])].slice(
    0,
    evidenceMax,
  );
}

/** A lock wait is routine, and is shown only with its transaction. */
function isServiceEvent({ kind, lockWait, isStall }: Action): boolean {
  return kind === 'service' && lockWait === undefined && isStall === undefined;
}

function isFirstStart(action: Action): boolean {
  return action.kind === 'process' && action.label.messageId === 'explain/starts';
}

/** Whether a fault was active, in the right place, while the action was under way. */
function hits(faultGroup: FaultGroup, action: Action): boolean {
  const { atNs, endNs = Infinity, lanes, targets, isOnLinks } = faultGroup;
  if (action.kind !== 'message')
    return action.hitBy === undefined
      ? targets.includes(action.lane) && action.atNs >= atNs && action.atNs <= endNs
      : action.hitBy === faultGroup.event;
  const isPlaced = isOnLinks
    ? lanes.length === 0 ||
      (lanesOf(action).every((lane) => lanes.includes(lane)) &&
        lanesOf(action).some((lane) => targets.includes(lane)))
    : lanesOf(action).some((lane) => targets.includes(lane));
  const lastLeg = action.response ?? action.request;
  const doneNs = action.failure?.atNs ?? lastLeg.arrival?.atNs ?? lastLeg.atNs + inFlightNs;
  return isPlaced && action.atNs <= endNs && doneNs >= atNs;
}

/** How long a message that never arrived may have been on its way. */
const inFlightNs = 100_000_000;

/** The words of a text that may be values: those with a digit. */
function wordsOf(text: string): string[] {
  return [...new Set(text.match(/[\w-]+(?:\.\d+)?/g))].filter((word) => /\d/.test(word));
}

function wordsIn(action: Action): string[] {
  const bodies =
    action.kind === 'message' ? [action.request, action.response].map((leg) => leg?.payload?.body) : [];
  return wordsOf([textOf(action), outcomeOf(action), ...bodies].join(' '));
}

/** The strings in a message's fields, however deeply they are nested. */
export function valuesIn(field: MessageField | Violation['fields']): string[] {
  if (typeof field !== 'object' || field === null) return typeof field === 'string' ? [field] : [];
  return Object.values(field).flatMap(valuesIn);
}
