/**
 * The lesson format. Each step waits for an event in a real run, asks what will happen next, and then reveals
 * the event that shows it.
 *
 * Steps locate events with composable finders, such as `onItsLane(becomes('follower'))`, not by index.
 * `resolveScenes` throws if a lesson no longer matches its run, and a test checks every lesson.
 */
import type { LaneId } from '../../sim/base/lane.ts';
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { type MessageTypeName, messageTypeNames } from '../../core/raft/message_names.ts';
import type { MemberState } from '../../sim/trace/facts/facts.ts';
import { argument, Kind, type KindName, type RoleName, roleNames } from '../../sim/trace/kinds.ts';
import type { BeginnerLevel, StageFocus } from '../drawing/ring_frame.ts';
import { logLane } from '../model/logs.ts';
import type { Operation } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { t, translated } from '../model/text.ts';
import type { StageStep } from '../panels/stage.ts';
import { highlightOf } from './highlight.ts';
import type { Experiment } from './experiments/experiment.ts';

/** Searches a run's trace. Returns the index of the first matching event after the event `after`, or -1. */
export type EventFinder = (run: RunModel, after: number) => number;

/**
 * A lesson step whose events have been located in its run. `at` is the event at which the step asks its
 * question. `shown` is the event that answers the question.
 */
export interface Scene {
  readonly run: RunModel;
  readonly at: number;
  readonly shown: number;
  /** All of the lesson's runs, for steps that compare them. */
  readonly runs: readonly RunModel[];
}

/**
 * Lesson text. A string is English and is translated when shown. A function can include values from the run.
 */
export type LessonText = string | ((scene: Scene) => string);

interface LessonRun {
  /** Distinguishes the runs of a lesson, such as "with PreVote". */
  readonly name: string;
  readonly scenario: string;
  readonly seed: string;
  readonly bugs?: readonly string[];
  /** The program that the scenario imitates, such as "Redis", if it runs a protocol model. */
  readonly modelOf?: string;
  /**
   * Default: the scenario's. Every step must end before it, because the recovery phase has faults of its own.
   */
  readonly durationMs?: number;
}

/**
 * The time window that a step displays. It starts `beforeMs` before the event that the step waits for, and
 * ends `afterMs` after the last event revealed so far.
 */
interface Camera {
  readonly beforeMs: number;
  readonly afterMs: number;
}

interface Question {
  readonly prompt: LessonText;
  readonly choices: readonly LessonText[];
  /** The index of the correct choice. */
  readonly right: number;
}

export interface LessonStep {
  readonly title: string;
  /** The index of the step's run. Default: 0. */
  readonly run?: number;
  /**
   * The text that completes "Waiting for ..." while playback approaches the `when` event, such as "the leader
   * to crash".
   */
  readonly waits: string;
  readonly when: EventFinder;
  /**
   * If true, playback stops just before the `when` event, because showing that event would give away the
   * answer.
   */
  readonly stopsBefore?: boolean;
  readonly camera: Camera;
  /** The details that the stage draws in this step. Default: the lesson's `shows`. */
  readonly shows?: Lesson['shows'];
  /** Definitions of the terms that this step is the first to use. Each term is marked with *asterisks*. */
  readonly terms?: readonly string[];
  /** Describes the situation at the `when` event. The learner cannot see later events yet. */
  readonly text: LessonText;
  readonly question: Question;
  /** Finds the event that answers the question. Later events stay hidden. */
  readonly reveal: EventFinder;
  /** The picture's headline once it rests at that event, in about thirty characters. Default: the title. */
  readonly outcome?: LessonText;
  /** Explains what happened. It is shown once the learner has answered or skipped the question. */
  readonly answer: LessonText;
  /** A claim about the run that the step's text depends on, and a function that checks the claim. */
  readonly assert: { readonly claim: LessonText; readonly holds: (scene: Scene) => boolean };
}

/** A picture that a lesson shows instead of the stage. */
export interface LessonView {
  readonly element: HTMLElement;
  /**
   * Plays up to the question of a step (counted from 0), or up to its answer if `isAnswered`. Resolves when
   * the picture rests, or when another call interrupts this one. A repeated call skips the animation.
   */
  play(step: number, isAnswered: boolean): Promise<void>;
}

/** A lesson: reproducible runs, and the steps that walk through them. */
export interface Lesson {
  /** The kebab-case id used in URLs. */
  readonly id: string;
  readonly title: string;
  /** A one-line summary of what the lesson teaches. */
  readonly summary: string;
  /**
   * If set, this is a lesson for beginners. It opens with a simplified animation of the cluster, which shows
   * only the concepts of the given level. The viewer's tools are hidden.
   */
  readonly plain?: BeginnerLevel;
  /**
   * The details that the stage draws besides roles and messages. Default: everything that the machines have.
   */
  readonly shows?: StageFocus | ((run: RunModel) => StageFocus);
  readonly runs: readonly LessonRun[];
  /** Shows the first two runs together, on one time axis. */
  readonly sideBySide?: boolean;
  /** Creates the lesson's own picture from the scenes of its steps. Default: the stage. */
  readonly view?: (scenes: readonly Scene[]) => LessonView;
  readonly steps: readonly LessonStep[];
  /** Controls with which the learner changes a simulation of the lesson's idea. Default: none. */
  readonly experiment?: Experiment;
  /** The closing summary. */
  readonly end: string;
}

/** Thrown when a lesson's step does not match its run. */
export class LessonError extends Error {
  override readonly name = 'LessonError';
}

/**
 * Locates each step's events in its run. The search for a step starts after the event that the previous step
 * of the same run revealed. Throws LessonError if an event does not occur.
 */
export function resolveScenes(lesson: Lesson, runs: readonly RunModel[]): readonly Scene[] {
  const seen = new Map<number, number>();
  return lesson.steps.map(({ title, run: number = 0, when, waits, reveal }) => {
    const run = runs[number];
    if (run === undefined) throw new LessonError(`lesson ${lesson.id}: there is no run ${number}`);
    const at = when(run, seen.get(number) ?? -1);
    if (at < 0)
      throw new LessonError(`lesson ${lesson.id}, "${title}": the awaited event never occurs: ${waits}`);
    const shown = reveal(run, at);
    if (shown < 0) throw new LessonError(`lesson ${lesson.id}, "${title}": the event to reveal never occurs`);
    seen.set(number, shown);
    return { run, at, shown, runs };
  });
}

/**
 * A margin of 1 ms around the time at which a lesson's run is continued interactively. It ensures that the
 * continued run already includes the last revealed event.
 */
const afterNs = 1_000_000;

/**
 * Returns, for each of a lesson's runs, the virtual time in ns from which the learner can continue the run
 * interactively. That is just after the run's last revealed event, but always before the end of the workload.
 * At that point the recorded run starts its recovery phase, which an interactive run would not do.
 */
export function endsOf({ runs }: Lesson, models: readonly RunModel[], scenes: readonly Scene[]): number[] {
  return runs.map((_, at) => {
    const last = scenes.findLast(({ run }) => run === models[at]) ?? scenes.at(-1);
    const shownNs = last === undefined ? 0 : (last.run.trace.timesNs[last.shown] as number);
    const info = models[at]?.info;
    const loadNs = ((info?.bootMs ?? 0) + (info?.options.durationMs ?? 0)) * 1_000_000;
    return Math.min(shownNs + afterNs, loadNs - afterNs);
  });
}

export function renderText(text: LessonText, scene: Scene): string {
  return typeof text === 'string' ? translated(text) : text(scene);
}

/** Returns the name under which a run is shown. It says so if the run is of a protocol model. */
export function runName({ name, modelOf }: LessonRun): string {
  return modelOf === undefined ? translated(name) : t`${translated(name)} (model)`;
}

/** Returns the notice that every view of a lesson shows if it runs a protocol model, or else ''. */
export function modelNotice({ runs }: Lesson): string {
  const program = runs.find(({ modelOf }) => modelOf !== undefined)?.modelOf;
  return program === undefined ? '' : t`A simplified model of ${program}, not the real program.`;
}

/** Describes a step for the stage. `isOpen` tells whether its question is still to be answered. */
export function stageStepOf(lesson: Lesson, step: LessonStep, scene: Scene, isOpen: boolean): StageStep {
  const { run, at, shown } = scene;
  const lanes = [at, shown].map((each) => originOf(run, each));
  const texts = [step.text, step.answer].map((text) => renderText(text, scene));
  const named = [texts[0], ...lanes.map((lane) => nameOf(run, lane)), texts[1]]
    .join(' ')
    .match(/\bc\d+\b(?!\.\d)/g);
  const shows = step.shows ?? lesson.shows;
  const focus = typeof shows === 'function' ? shows(run) : shows;
  const events = [...(step.stopsBefore === true ? [] : [at]), ...(isOpen ? [] : [shown])];
  return {
    title: translated(step.title),
    outcome: isOpen || step.outcome === undefined ? undefined : renderText(step.outcome, scene),
    isOpen,
    stopsBefore: step.stopsBefore === true,
    sinceNs: nsOf(run, at) - step.camera.beforeMs * 1e6,
    // Playback may rest 1 ns before an event (`restNs`).
    questionNs: nsOf(run, at) - 1,
    endNs: nsOf(run, isOpen ? at : shown) - 1,
    clients: [...new Set(named)],
    focus: focus && { ...focus, sends: events.flatMap((each) => sendBehind(run, each) ?? []) },
    asideEndNs: lesson.sideBySide === true ? nextQuestionAside(lesson, step, scene) : Infinity,
    highlight: highlightOf(
      {
        ...scene,
        stopsBefore: step.stopsBefore === true,
        question: `${texts[0]} ${renderText(step.question.prompt, scene)}`,
        answer: texts[1] ?? '',
      },
      isOpen,
    ),
  };
}

/** Returns the time just before the next question that is about another run, or Infinity if there is none. */
function nextQuestionAside(lesson: Lesson, step: LessonStep, { run, runs }: Scene): number {
  const later = resolveScenes(lesson, runs).slice(lesson.steps.indexOf(step));
  const next = later.find((scene) => scene.run !== run);
  return next === undefined ? Infinity : nsOf(next.run, next.at) - 1;
}

/** Returns the send of the message that an event is about, or that has led to it. */
function sendBehind({ trace }: RunModel, first: number): number | undefined {
  for (let at = first; at >= 0; at = trace.causes[at] as number) if (trace.kinds[at] === Kind.send) return at;
  return undefined;
}

/** The length of the chain of causes in which `originOf` looks for a client. */
const causesMax = 4;

/** Returns the lane of the client that an event is on or that has just caused it, or else 0. */
function originOf({ trace, info }: RunModel, first: number): number {
  for (let at = first, left = causesMax; at >= 0 && left >= 0; at = trace.causes[at] as number, left--) {
    const lane = Math.max(trace.lanes[at] as number, logLane(trace, info.lanes, at));
    if (info.lanes[lane]?.kind === 'client') return lane;
  }
  return 0;
}

// --- Event finders

type EventPredicate = (run: RunModel, event: number) => boolean;
const always: EventPredicate = () => true;

/** Finds the next event of a kind that satisfies `where`. */
export function event(kind: KindName, where: EventPredicate = always): EventFinder {
  const number = Kind[kind];
  return (run, after) => {
    const { trace } = run;
    for (let at = after + 1; at < trace.length; at++)
      if (trace.kinds[at] === number && where(run, at)) return at;
    return -1;
  };
}

/**
 * Chains two finders: `second` searches from the event that `first` finds. It is not named `then`, because
 * `await import()` would treat the module as a Promise.
 */
export function thereafter(first: EventFinder, second: EventFinder): EventFinder {
  return (run, after) => {
    const at = first(run, after);
    return at < 0 ? -1 : second(run, at);
  };
}

/** A finder that does not search: it returns its starting event, `after`. */
export const itself: EventFinder = (_, after) => after;

/** Returns an event's argument by name. */
export function arg(run: RunModel, at: number, kind: KindName, name: string): number {
  return run.trace.arg(at, argument(kind, name));
}

/** Finds a member changing to `role`. */
export function becomes(role: RoleName, where: EventPredicate = always): EventFinder {
  const number = roleNames.indexOf(role);
  return event('role', (run, at) => arg(run, at, 'role', 'role') === number && where(run, at));
}

/** Finds the send of a Raft message. */
export function sent(type: MessageTypeName, where: EventPredicate = always): EventFinder {
  return event('send', (run, at) => isType(run, at, 'send', type) && where(run, at));
}

export function delivered(type: MessageTypeName, where: EventPredicate = always): EventFinder {
  return event('deliver', (run, at) => isType(run, at, 'deliver', type) && where(run, at));
}

function isType(run: RunModel, at: number, kind: 'send' | 'deliver', type: MessageTypeName): boolean {
  return arg(run, at, kind, 'type') === messageTypeNames.indexOf(type);
}

/** Finds an injected fault of this kind. */
export function injected(
  kind: string,
  where: (action: Readonly<Record<string, unknown>>) => boolean = () => true,
): EventFinder {
  return event('fault', (run, at) => {
    const action = JSON.parse(run.trace.text(at, 0)) as Readonly<Record<string, unknown>>;
    return action['kind'] === kind && where(action);
  });
}

/** Finds the invocation of a matching operation. */
export function begins(where: (operation: Operation) => boolean): EventFinder {
  return event('invoke', (run, at) => holdsOf(run, at, 'invoke', where));
}

export function returns(where: (operation: Operation) => boolean): EventFinder {
  return event('return', (run, at) => holdsOf(run, at, 'return', where));
}

function holdsOf(
  run: RunModel,
  at: number,
  kind: 'invoke' | 'return',
  where: (operation: Operation) => boolean,
): boolean {
  const operation = run.operations.byId(arg(run, at, kind, 'operation'));
  return operation !== undefined && where(operation);
}

/** Starting at an invocation, finds that operation's return. */
export const itsReturn: EventFinder = (run, after) => {
  const operation = run.operations.byId(arg(run, after, 'invoke', 'operation'));
  return operation?.returnEvent ?? -1;
};

/**
 * Returns a finder that applies `find`, but accepts only events on the same lane (machine or client) as its
 * starting event, `after`.
 */
export function onItsLane(find: EventFinder): EventFinder {
  return (run, after) => {
    const lane = run.trace.lanes[after];
    for (let at = find(run, after); at >= 0; at = find(run, at)) if (run.trace.lanes[at] === lane) return at;
    return -1;
  };
}

/** Finds the first return of any operation that happens at least `ms` after the starting event. */
export function returnsLater(ms: number): EventFinder {
  return (run, after) => {
    const { timesNs } = run.trace;
    const fromNs = (timesNs[after] as number) + ms * 1e6;
    return event('return', (_, at) => (timesNs[at] as number) >= fromNs)(run, after);
  };
}

// --- Values for lesson text

/** Returns the name of an event's lane. */
export function laneNameAt(run: RunModel, at: number): string {
  return nameOf(run, run.trace.lanes[at] as number);
}

export function nameOf(run: RunModel, lane: LaneId): string {
  return run.info.lanes.find(({ id }) => id === lane)?.name ?? `lane ${lane}`;
}

export function laneOf(run: RunModel, at: number): number {
  return run.trace.lanes[at] as number;
}

export function nsOf(run: RunModel, at: number): number {
  return run.trace.timesNs[at] as number;
}

/** Formats the time between two events, such as "1.2 s". */
export function between(run: RunModel, first: number, last: number): string {
  return formatShortDuration(nsOf(run, last) - nsOf(run, first));
}

/** Returns a member's state as the stage shows it at an event: after all events of that instant. */
export function stateOf(run: RunModel, lane: LaneId, at: number): MemberState {
  return run.facts.stateAt(lane, run.facts.eventAt(nsOf(run, at)));
}

/** Returns a member's commit index right after an event, or 0 if it is not running. */
export function commitOf(run: RunModel, lane: LaneId, at: number): number {
  return run.facts.stateAt(lane, at).commit ?? 0;
}

/** Returns the events that `find` matches in the range (after, last]. */
export function findAll(run: RunModel, find: EventFinder, after: number, last: number): number[] {
  const found = [];
  for (let at = find(run, after); at >= 0 && at <= last; at = find(run, at)) found.push(at);
  return found;
}

/** Counts those events. */
export function count(run: RunModel, find: EventFinder, after: number, last: number): number {
  return findAll(run, find, after, last).length;
}

/** Returns the first machine that the run's first partition cuts off. */
export function isolated(run: RunModel): LaneId {
  const { from } = JSON.parse(run.trace.text(injected('partition')(run, -1), 0)) as {
    readonly from: readonly number[];
  };
  return from[0] ?? 0;
}

/** The operation of an invoke or return event. */
export function operationOf(run: RunModel, at: number): Operation | undefined {
  return run.operations.byId(run.trace.arg(at, argument('invoke', 'operation')));
}

/**
 * Returns the id of the leader right after an event, or 0 if there is none. Members that are down are
 * ignored. If several members consider themselves leader, it picks the one with the highest term.
 */
export function leaderAt(run: RunModel, at: number): number {
  let leader = 0;
  let term = -1;
  for (const { id } of run.machines) {
    const state = stateOf(run, id, at);
    if (state.role !== 'leader' || (state.term ?? 0) <= term) continue;
    leader = id;
    term = state.term ?? 0;
  }
  return leader;
}

/** Returns the last event of a kind on a lane before the event `before`, or -1. */
export function lastBefore(run: RunModel, kind: KindName, lane: LaneId, before: number): number {
  const number = Kind[kind];
  for (let at = before - 1; at >= 0; at--)
    if (run.trace.kinds[at] === number && run.trace.lanes[at] === lane) return at;
  return -1;
}

/**
 * Returns the URL fragment that simulates a lesson's run in the browser up to `atNs`, so that the user can
 * continue it interactively.
 */
export function runAddress({ scenario, seed, bugs }: Lesson['runs'][number], atNs: number): string {
  const params = new URLSearchParams({
    live: 'on',
    scenario,
    seed,
    at: String(atNs),
    ...(bugs === undefined ? {} : { bugs: bugs.join(',') }),
  });
  return `#${params.toString()}`;
}

/** Returns the command that reproduces a lesson's run. */
export function runCommand({ scenario, seed, bugs, durationMs }: Lesson['runs'][number]): string {
  return (
    `npx detcd run ${scenario} --seed ${seed}` +
    (bugs === undefined ? '' : ` --bug ${bugs.join(',')}`) +
    (durationMs === undefined ? '' : ` --duration ${durationMs}ms`)
  );
}

/**
 * Returns the display order of a step's answer choices. They are rotated by a hash of the step's title, so
 * the order is stable but does not reveal the correct choice.
 */
export function choiceOrder({ title, question: { choices } }: LessonStep): number[] {
  const rotation = title.split('').reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 65_521, 0);
  return choices.map((_, place) => (place + rotation) % choices.length);
}
