/**
 * Selects the actions and faults that explain the violation of a safety property. Several rules each nominate
 * actions with a score, and the best ones fill the rows:
 *
 *     evidence      what the violation cites, or else what its property read (reads.ts)
 *     runtime       what the runtime knows about a crash, a race or a dead connection
 *     errors        each program's first error that lasts (first_error.ts)
 *     causes        the ancestors of the evidence, and what went wrong among its descendants
 *     faults        for each fault, what it interrupted, the first message that it disrupted, and the retry
 *     files         the changes whose loss an experiment has shown to be needed (disruptions.ts)
 *     boots         a message that a machine missed before its boot (disruptions.ts)
 *     successors    the connection that replaced one which a fault ended (closes.ts)
 *     closes        a close that discarded bytes, if a selected action follows from it (closes.ts)
 *     services      the services' events that mention an id from a selected action
 *     stalls        the last goroutines that a `preempt` fault stalled
 *     transactions  the SQL transactions behind the evidence, and their rivals (transactions.ts)
 *     difference    the first action that differs from the passing run
 *
 * The rules know nothing about any program or service. They decide only what is shown: each row states a fact
 * of the run, whether or not it matters.
 *
 * An action is disrupted if it failed, or was lost or held up. Actions have the same shape if they differ
 * only in numbers and ids. A service may explain a failure with steps of its own, its account.
 *
 * `cited` is the actions that the violation itself points to. `evidence` also has the actions that its
 * property read, and an account's faulty steps.
 * `internalLanes` are the machines of services such as a database, as opposed to the user's programs.
 * `passing` is a replay that passes because it lacks one fault, or undefined if none was found.
 * `end` is the time and the order at which the violation is complete.
 * A `faultPenalty` lowers the scores of a fault's effects: the less likely the fault, the more.
 */
import type { LaneId } from '../base/lane.ts';
import type { FaultGroup } from '../trace/summary/fault_groups.ts';
import type { Violation } from '../trace/violation.ts';
import {
  type Action,
  byOrder,
  contentOf,
  isCreation,
  isDisrupted,
  isRoutineSetup,
  isProcessChange,
  lanesOf,
  lastEventAt,
  shapeOf,
} from './action.ts';
import { discardingCloses, successorOf } from './closes.ts';
import { crashActions, lastWarnings } from './crash.ts';
import { findRetry, isLostWork, lostWork, missedBeforeBoot } from './disruptions.ts';
import type { Failure } from './failure.ts';
import { findLastingError } from './first_error.ts';
import { actionsMentioning, idsIn, idsOfAction, valuesIn } from './ids.ts';
import { lastOfEach, sortByPreference } from './lists.ts';
import { raceActions } from './race.ts';
import { likelyEvidence } from './reads.ts';
import type { RunActions } from './run_actions.ts';
import { disrupts, faultsMax, interruptsProcess, suspectFaults } from './suspect_faults.ts';
import { isBegin, Transactions } from './transactions.ts';
import { deadConnections } from './waits.ts';

/** The actions and faults that an explanation shows. */
export interface Selection {
  readonly actions: readonly Action[];
  /** Those of `actions` that the violation cites or that its property read. */
  readonly evidence: ReadonlySet<Action>;
  /** The last progress before a liveness failure. */
  readonly progress?: Action | undefined;
  /** By the action that stands for a series: its length, and whether its actions are equal. */
  readonly repeats?: ReadonlyMap<Action, Readonly<{ count: number; areEqual: boolean }>> | undefined;
  /** The faults to show, the likeliest cause first. */
  readonly faultGroups: readonly FaultGroup[];
  /** When the violation is complete. Nothing later is shown. */
  readonly endNs: number;
}

/** The rows for actions and faults. With the violation, they fit one screen. */
export const rowsMax = 13;
const rowsPerExperiment = 2;
const evidenceMax = 5;
/** The most actions that a rule takes from a chain of causes or a sequence. */
const chainMax = 3;
/** The most actions that a rule takes as examples of their kind. */
const examplesMax = 2;
const effectsMax = 6;
const effectDepthMax = 3;
/** A shorter value, such as a counter, matches a service's event only by accident. */
const idLengthMin = 4;

/** The score of an action, by the reason for its nomination. */
const Score = {
  cited: 100,
  /** A step that a service or a runtime has reported. */
  reported: 95,
  /** From this score on, an action is shown even if there is no room. */
  firstDifference: 92,
  transaction: 88,
  readByProperty: 84,
  onNamedMachine: 84,
  relatedEvent: 83,
  disrupted: 80,
  retry: 68,
  beforeFault: 62,
  /** Below this score, an action is only background, and is left out if a similar one is shown. */
  effect: 60,
  afterFault: 56,
  /** An action with a lower score is left out even if there is room. */
  min: 40,
} as const;

/** The score that an action loses against the one from which a rule has reached it. */
const Penalty = {
  perFault: 3,
  /** For each step along a chain of causes or a sequence. */
  perStep: 7,
  consequence: 12,
  /** For an action that is only context: a cause, an earlier action, or a bare BEGIN. */
  context: 14,
  ordinaryEffect: 32,
  ordinaryInSameTurn: 50,
} as const;

/** Selects the actions and faults to show for a failure. */
export function selectSafety(failure: Failure): Selection {
  return new Selector(failure).select();
}

class Selector {
  private readonly failure: Failure;
  private readonly run: RunActions;
  private readonly scores = new Map<Action, number>();
  private readonly evidence: Set<Action>;
  private readonly cited: readonly Action[];
  private readonly end: ViolationEnd;
  /** Whether an experiment has shown what the fault did, so that its surroundings need no rows. */
  private readonly isNarrowed: boolean;
  /** The actions up to the violation. */
  private readonly actions: readonly Action[];

  constructor(failure: Failure) {
    this.failure = failure;
    this.run = failure.run;
    this.isNarrowed = (failure.experiments?.window ?? failure.experiments?.losses) !== undefined;
    // The rules add the rest of the evidence, including `cited`, when `select` runs.
    this.evidence = new Set(failure.accounts.evidence);
    this.cited = citedBy(failure.violation, this.run.all);
    this.end = endOfViolation(failure, this.cited);
    this.actions = this.run.all.filter((action) => this.canExplainViolation(action));
  }

  /** Applies the rules, and fills the rows. Later rules build on the nominations of earlier ones. */
  select(): Selection {
    const { accounts, isExplainedByService } = this.failure;
    // A service's account already has the cause, so the rules that only guess at one would add noise.
    const needsGuesses = !isExplainedByService;
    const citesNothing = this.cited.length === 0;
    const ofRuntime = needsGuesses ? this.runtimeActions() : [];
    this.nominateEach([...accounts.steps, ...ofRuntime], Score.reported);
    for (const action of this.cited) this.addEvidence(action, Score.cited);
    if (needsGuesses) this.addLastingErrors();
    // The actions that the property read stand in for cited ones.
    const read = citesNothing && needsGuesses ? likelyEvidence(this.failure, this.actions) : [];
    for (const action of read) this.addEvidence(action, Score.readByProperty);
    if (needsGuesses) {
      this.addNamedMachines();
      this.addTransactions(this.actionsWithViolationIds());
      this.nominateEach(lostWork(this.failure, this.actions), Score.reported);
      // A run that passes without one fault has most likely missed the same messages.
      if (this.failure.passing === undefined)
        this.nominate(missedBeforeBoot(this.run.all)[0], Score.disrupted);
    }
    const faultGroups = suspectFaults(this.failure, [...this.scores.keys()], this.end.atNs);
    if (needsGuesses) {
      for (const [position, fault] of faultGroups.slice(0, faultsMax).entries())
        this.addConsequences(fault, position * Penalty.perFault);
      if (this.scores.size === 0) this.addLastActions();
      this.addServiceEvents(faultGroups);
      const closes = discardingCloses(this.run, this.importantActions(), this.end.atNs);
      this.nominateEach(closes.slice(-examplesMax), Score.relatedEvent);
    }
    this.addStalls();
    this.nominate(this.failure.passing?.difference?.failing, Score.firstDifference);
    const actions = this.fillRows(
      rowsMax - rowsOfExperiments(this.failure) - Math.min(faultGroups.length, faultsMax),
    );
    return { actions, evidence: this.evidence, faultGroups, endNs: this.end.atNs };
  }

  /** Returns what the runtimes know about a crash or a race, or else a dead connection at a final check. */
  private runtimeActions(): Action[] {
    const { run, violation } = this.failure;
    const snapshot = this.cited.length === 0 ? run.capture.recorder.snapshots.get(violation.id) : undefined;
    const dead = snapshot === undefined ? [] : deadConnections(run, snapshot).slice(0, 1);
    return [...crashActions(run, violation), ...raceActions(run, violation.atNs), ...dead];
  }

  private startsByViolationEnd({ atNs, order }: Action): boolean {
    return atNs < this.end.atNs || (atNs === this.end.atNs && order <= this.end.order);
  }

  /** Rejects actions after the violation, a machine's first start, and a library's handshakes and pings. */
  private canExplainViolation(action: Action): boolean {
    return this.startsByViolationEnd(action) && !isProcessChange(action, 'start') && !isRoutineSetup(action);
  }

  /**
   * Proposes an action for a row. Its best score counts. It is ignored if it comes after the violation, or is
   * routine (a first start, a handshake or a ping).
   */
  private nominate(action: Action | undefined, score: number): void {
    if (action === undefined || !this.canExplainViolation(action)) return;
    this.scores.set(action, Math.max(score, this.scores.get(action) ?? 0));
  }

  /** Nominates the first action with `score`, and each next one with `penalty` less than the one before. */
  private nominateEach(actions: readonly (Action | undefined)[], score: number, penalty = 0): void {
    for (const [position, action] of actions.entries()) this.nominate(action, score - position * penalty);
  }

  /** Returns the nominated actions that are more than background. */
  private importantActions(): Action[] {
    return [...this.scores].filter(([, score]) => score >= Score.effect).map(([action]) => action);
  }

  private involvedLanes(): Set<LaneId> {
    return new Set([...this.scores.keys()].flatMap(lanesOf));
  }

  /** Returns a lane's actions up to the violation. */
  private actionsOf(lane: LaneId): Action[] {
    return this.actions.filter((action) => action.lane === lane);
  }

  /** Nominates each program's first error that lasts, and the last ones before the first cited line. */
  private addLastingErrors(): void {
    const [line] = this.cited.filter(({ kind }) => kind === 'log').sort(byOrder);
    if (line !== undefined) this.nominateEach(lastWarnings(this.run, line), Score.disrupted);
    for (const own of Map.groupBy(this.actions, ({ lane }) => lane).values())
      this.nominate(findLastingError(this.run, own, this.run.capture.world.healedNs)[0], Score.disrupted);
  }

  // --- Evidence and its causes

  /** Marks an action as evidence, and nominates it with its causes and effects. */
  private addEvidence(action: Action, score: number): void {
    this.evidence.add(action);
    this.nominate(action, score);
    if (this.isNarrowed && score < Score.cited) return;
    // The cause of a client's operation is just its previous operation, which explains nothing.
    if (action.operation === undefined) this.addCauses(action, score - Penalty.context);
    // The rest of this turn of the event loop. Each action's penalty depends on whether it is disrupted.
    this.addRestOfTurn(action, score);
    this.addEffects(action, score - Penalty.consequence, effectDepthMax);
  }

  /** Nominates the later actions of the same turn of the event loop, above all those that went wrong. */
  private addRestOfTurn({ lane, cause, atNs, order }: Action, score: number): void {
    const sameTurn = this.actionsOf(lane).filter((each) => each.cause === cause && each.atNs === atNs);
    for (const next of sameTurn.filter((each) => each.order > order).slice(0, chainMax))
      this.nominate(next, score - (isDisrupted(next) ? Penalty.consequence : Penalty.ordinaryInSameTurn));
  }

  /**
   * Nominates the causes of an action, the nearest first. It stops at the machine's start, or at a
   * shape that it has already seen, which suggests a loop such as polling.
   */
  private addCauses(effect: Action, firstScore: number): void {
    const shapes = new Set([shapeOf(effect)]);
    for (const [distance, cause] of this.run.ancestorsOf(effect, chainMax).entries()) {
      if (shapes.has(shapeOf(cause)) || isProcessChange(cause, 'start')) return;
      shapes.add(shapeOf(cause));
      const score = firstScore - distance * Penalty.perStep;
      this.nominate(cause, score);
      // The receiver may have been acting on any message that arrived in the same socket read.
      this.nominateEach(this.readTogetherWith(cause).slice(-examplesMax), score);
    }
  }

  /** Returns the messages received in the same socket read as this one, if TCP has split or joined it. */
  private readTogetherWith(action: Action): Action[] {
    if (action.kind !== 'message' || action.request.framing === undefined) return [];
    const { arrival } = action.request;
    if (arrival === undefined) return [];
    return this.actions.filter((other) => other.kind === 'message' && other.request.arrival === arrival);
  }

  /** Nominates the actions that a message caused on its receiver, and so on for `depth` hops. */
  private addEffects(action: Action, score: number, depth: number): void {
    if (depth === 0 || action.kind !== 'message') return;
    const effects = this.run.childrenOf(action).filter(({ lane }) => lane === action.to);
    for (const effect of effects.slice(0, effectsMax)) {
      this.nominate(effect, isDisrupted(effect) ? score : score - Penalty.ordinaryEffect);
      this.addEffects(effect, score - Penalty.perStep, depth - 1);
    }
  }

  /** Returns the actions that mention an id from the violation, other than the name of a machine. */
  private actionsWithViolationIds(): Action[] {
    const { lanes } = this.run.capture.info;
    const isSingleDigit = (id: string): boolean => id.length === 1;
    const looksLikeTime = (id: string): boolean => id.includes('.');
    const ids = idsIn(valuesIn(this.failure.violation))
      // Single digits and times turn up everywhere, with different meanings.
      .filter((id) => !isSingleDigit(id) && !looksLikeTime(id))
      .filter((id) => !lanes.some(({ name }) => name === id));
    return actionsMentioning(ids, this.actions);
  }

  /** Nominates the last actions of each machine that the violation names. */
  private addNamedMachines(): void {
    const values = valuesIn(this.failure.violation);
    for (const { id: lane } of this.run.capture.info.lanes.filter(({ name }) => values.includes(name))) {
      const own = this.actions.filter((action) => lanesOf(action).includes(lane));
      this.nominateEach(own.slice(-chainMax).reverse(), Score.onNamedMachine, Penalty.context);
    }
  }

  /**
   * Nominates the SQL transactions behind the violation (suspects), and those that blocked them or wrote
   * their tables (rivals). `mentions` are the actions with the violation's values.
   */
  private addTransactions(mentions: readonly Action[]): void {
    const { queries } = this.run.readsOf(this.failure.violation);
    const transactions = new Transactions(this.run, this.actions);
    const { suspects, rivals } = transactions.select({ evidence: [...this.evidence], queries, mentions });
    // A bare BEGIN says least about its transaction, so it is the first to lose its row.
    const penaltyOf = (action: Action): number => (isBegin(action) ? Penalty.context : 0);
    for (const action of [...suspects, ...rivals])
      this.nominate(action, Score.transaction - penaltyOf(action));
    // If the property queried the database, the transactions explain more than anything nominated so far.
    const restsOnQueries = queries.length > 0 && this.cited.length === 0;
    if (restsOnQueries && suspects.length > 0) this.demoteAllBut([...suspects, ...rivals]);
  }

  /** Lowers the scores of the other nominated actions, so that they only fill spare rows. */
  private demoteAllBut(kept: readonly Action[]): void {
    for (const [action, score] of this.scores)
      if (!kept.includes(action)) this.scores.set(action, Math.min(score, Score.min));
  }

  /** Nominates each program's last action. It is for a failure about which nothing else is known. */
  private addLastActions(): void {
    const ofPrograms = this.actions.filter(({ lane }) => !this.run.internalLanes.has(lane));
    this.nominateEach(
      lastOfEach(ofPrograms, ({ lane }) => lane),
      Score.effect,
    );
  }

  // --- Faults and services

  /**
   * Nominates the actions that show a fault's effects: a disrupted message, lost or failed local work, calls
   * that a failover may undo, and interrupted programs.
   */
  private addConsequences(fault: FaultGroup, faultPenalty: number): void {
    const disrupted = this.actions.filter((action) => disrupts(fault, action));
    this.addDisruptedMessage(disrupted, faultPenalty);
    const failedWork = disrupted.findLast((action) => action.kind !== 'message' && !isLostWork(action));
    this.nominate(failedWork, Score.disrupted - faultPenalty);
    this.nominateEach(successorOf(this.run, fault, this.end.atNs), Score.disrupted - faultPenalty);
    this.nominateEach(this.callsBeforeFailover(fault).slice(-examplesMax), Score.beforeFault - faultPenalty);
    const programs = fault.targets.filter((lane) => !this.run.internalLanes.has(lane));
    if (interruptsProcess(fault) && !this.isNarrowed)
      for (const lane of programs) this.addInterruption(fault, lane, faultPenalty);
  }

  /** Nominates the most relevant `disrupted` message, its retry, and how the receiver acted on each. */
  private addDisruptedMessage(disrupted: readonly Action[], faultPenalty: number): void {
    const involved = this.involvedLanes();
    // Prefer a message that is nominated already, and then one between machines that are shown anyway.
    const [message] = sortByPreference(
      disrupted.filter((action) => action.kind === 'message'),
      (action) => this.scores.has(action),
      (action) => lanesOf(action).every((lane) => involved.has(lane)),
    );
    if (message === undefined) return;
    this.nominate(message, Score.disrupted - faultPenalty);
    const retry = findRetry(message, this.actions);
    // Unless the caller saw its call fail, the repetition may be mere polling.
    if (message.failure !== undefined) this.nominate(retry, Score.retry - faultPenalty);
    // The retry's effects make sense only next to the retry, whichever rule has nominated that.
    const calls = retry !== undefined && this.scores.has(retry) ? [message, retry] : [message];
    for (const call of calls) {
      const effectsOnReceiver = this.run.childrenOf(call).filter(({ lane }) => lane !== call.lane);
      this.nominateEach(effectsOnReceiver.slice(0, examplesMax), Score.effect - faultPenalty);
    }
  }

  /** Returns the calls that a service's faulty machines confirmed before a failover, which may lose them. */
  private callsBeforeFailover({ event, targets }: FaultGroup): Action[] {
    // The first event of a service after the fault, such as an election, is taken for the failover.
    const failover = this.actions.find((action) => isServiceEvent(action) && action.order > event);
    if (failover === undefined) return [];
    const faultyServers = targets.filter((lane) => this.run.internalLanes.has(lane));
    const calls = this.actions.filter((each) => each.kind === 'message' && faultyServers.includes(each.to));
    // An error or a lost response would make a call disrupted, so any other is taken for confirmed.
    const wasConfirmed = (call: Action): boolean => !isDisrupted(call);
    return calls.filter((call) => call.order < failover.order && wasConfirmed(call));
  }

  /** Nominates a program's last actions before a fault interrupted it, and its first ones afterwards. */
  private addInterruption(fault: FaultGroup, lane: LaneId, faultPenalty: number): void {
    const { event: faultOrder, endNs } = fault;
    const before = this.actionsOf(lane).filter((action) => action.order < faultOrder && !isCreation(action));
    // If the fault has no recorded end, everything after its start counts.
    const isFaultOver = (atNs: number): boolean => endNs === undefined || atNs >= endNs;
    const after = this.actionsOf(lane).filter(({ atNs, order }) => order > faultOrder && isFaultOver(atNs));
    const last = before.at(-1);
    const scoreOfLast = Score.beforeFault - faultPenalty;
    // Each step further from the fault, in time or to a cause, costs `Penalty.perStep`.
    this.nominateEach(before.slice(-chainMax).reverse(), scoreOfLast, Penalty.perStep);
    if (last !== undefined) this.nominate(this.run.causeOf(last), scoreOfLast - Penalty.perStep);
    this.nominateEach(after.slice(0, chainMax), Score.afterFault - faultPenalty, Penalty.perStep);
  }

  /** Nominates the services' events, such as elections, that may link these faults to the violation. */
  private addServiceEvents(faults: readonly FaultGroup[]): void {
    const events = this.actions.filter(isServiceEvent);
    const afterFault = events.filter(({ atNs }) => faults.some((fault) => fault.atNs <= atNs));
    // The best link is an event that shares an id, such as a lease's, with a nominated action.
    this.nominateEach(this.eventsRelatedById(afterFault).slice(0, examplesMax), Score.relatedEvent);
    // Without evidence, a property is likely to be about the state that the last events describe.
    if (this.evidence.size === 0) this.nominateEach(events.slice(-examplesMax), Score.afterFault);
  }

  /** Returns the events that share an id, such as a lease's, with an important nominated action. */
  private eventsRelatedById(events: readonly Action[]): Action[] {
    const ids = new Set(
      this.importantActions()
        .flatMap(idsOfAction)
        .filter((id) => id.length >= idLengthMin),
    );
    return events.filter((event) => idsOfAction(event).some((id) => ids.has(id)));
  }

  /** Nominates the last goroutines that a `preempt` fault stalled. */
  private addStalls(): void {
    this.nominateEach(this.actions.filter(({ isStall }) => isStall).slice(-examplesMax), Score.relatedEvent);
  }

  /**
   * Returns the best actions that fit the rows, in time order. A tie goes to the later action. An essential
   * action is shown even without room, and a background one only if none of its shape is shown yet.
   */
  private fillRows(rows: number): Action[] {
    const candidates = [...this.scores].map(([action, score]) => ({ action, score }));
    candidates.sort((a, b) => b.score - a.score || b.action.order - a.action.order);
    const chosen: Action[] = [];
    let rowsLeft = rows;
    for (const { action, score } of candidates) {
      const isBackground = score < Score.effect;
      const isEssential = score >= Score.firstDifference;
      if (score < Score.min) continue;
      if (isBackground && chosen.some((each) => shapeOf(each) === shapeOf(action))) continue;
      if (!isEssential && rowsOf(action) > rowsLeft) continue;
      chosen.push(action);
      rowsLeft -= rowsOf(action);
    }
    return chosen.sort(byOrder);
  }
}

/** Returns the rows that the steps give up, so that the experiments' results fit the same screen. */
export function rowsOfExperiments({ experiments: { window, losses, condition } = {} }: Failure): number {
  return rowsPerExperiment * [window, losses, condition].filter((result) => result !== undefined).length;
}

/** Returns the rows that an action needs. A call that fails has one for its arrow and one for its error. */
function rowsOf(action: Action): number {
  if (action.kind === 'file') return action.start === undefined ? 1 : 2;
  const hasArrow = action.kind === 'message' && action.to !== action.lane;
  return hasArrow && action.failure !== undefined ? 2 : 1;
}

type ViolationEnd = Pick<Action, 'atNs' | 'order'>;

/**
 * Returns when a violation is complete: it is reported, the responses that it cites have arrived, and the
 * faults that it needs have landed.
 */
function endOfViolation(failure: Failure, cited: readonly Action[]): ViolationEnd {
  const { run, violation, accounts, lateFault = [] } = failure;
  const { trace } = run.capture;
  const actions = [...cited, ...accounts.steps];
  // A response that arrives after its call has failed is no evidence: the caller never saw it.
  const arrivals = cited
    .filter((each) => each.kind === 'message')
    .filter((call) => call.failure === undefined)
    .map(({ response }) => response?.arrival)
    .filter((arrival) => arrival !== undefined);
  const atNs = Math.max(...[violation, lateFault, ...actions, ...arrivals].flat().map((each) => each.atNs));
  // Many events can share that time. Stop at the last cited event or action among them, or else include them
  // all. An arrival only extends the time: its call has started earlier, and so is included anyway.
  const citedEvents = violation.evidence;
  const orders = [...citedEvents, ...actions.map(({ order }) => order)];
  // An order such as 7.5 lies between two events, and takes the time of the earlier one.
  const inLastInstant = orders.filter((order) => trace.timesNs[lastEventAt(order)] === atNs);
  return { atNs, order: inLastInstant.length > 0 ? Math.max(...inLastInstant) : trace.length };
}

/** Returns the actions of the operations and the trace events that a violation cites. */
function citedBy({ evidence, operations }: Violation, actions: readonly Action[]): Action[] {
  const ofOperations = operations
    .map((id) => actions.find(({ operation }) => operation === id))
    .filter((action) => action !== undefined);
  const ofEvents = evidence
    .map((event) => actions.find(({ events }) => events.includes(event)))
    .filter((action) => action !== undefined);
  // Of many lines that report the same thing, the first is enough to show the cause.
  const isRepetitive = ofEvents.length > examplesMax && new Set(ofEvents.map(contentOf)).size === 1;
  const cited = new Set([...ofOperations, ...(isRepetitive ? ofEvents.slice(0, 1) : ofEvents)]);
  return [...cited].slice(0, evidenceMax);
}

/** Whether an action is a service's change of state. Lock waits and stalls have rules of their own. */
function isServiceEvent({ kind, lockWait, isStall }: Action): boolean {
  return kind === 'service' && lockWait === undefined && isStall === undefined;
}
