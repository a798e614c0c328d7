/**
 * What a lesson is made of. A step waits for an event of a real run, asks what will happen, and shows the event that answers. Events are not
 * numbered but found, by small functions that can be put together: `onItsLane(becomes('follower'))`. So a lesson that does not fit its run
 * says so (`walk`), and a test takes every lesson through its runs.
 */
import { durationText } from '../../sim/faults/fault.ts';
import { type MessageTypeName, messageTypeNames } from '../../core/raft/message_names.ts';
import { argument, Kind, type KindName, type RoleName, roleNames } from '../../sim/trace/kinds.ts';
import type { Plain } from '../drawing/ring.ts';
import { type MemberState, memberStateAt } from '../model/members.ts';
import type { Operation } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { translated } from '../model/text.ts';

/** Finds an event of a run after another one; -1 if it never comes. */
export type Find = (run: RunModel, after: number) => number;

/** What a step speaks of: its run, the event it waited for, and the one that answers its question. */
export interface Scene {
  readonly run: RunModel;
  readonly at: number;
  readonly shown: number;
  /** Every run of the lesson, for steps that compare. */
  readonly runs: readonly RunModel[];
}

/** A text for people, or one that names the members of this run. Plain texts of a lesson are English, and translated when they are shown. */
export type Words = string | ((scene: Scene) => string);

interface LessonRun {
  /** "with PreVote": where a lesson has several. */
  readonly name: string;
  readonly scenario: string;
  readonly seed: string;
  readonly bugs?: readonly string[];
}

/** Which stretch of time is in view: so many ms before the event that was waited for, and after the last one that may be seen. */
interface Camera {
  readonly beforeMs: number;
  readonly afterMs: number;
}

interface Question {
  readonly ask: Words;
  readonly choices: readonly Words[];
  /** Index of the right one. */
  readonly right: number;
}

export interface LessonStep {
  readonly title: string;
  /** Index of the run it is about; absent: the first. */
  readonly run?: number;
  /** What it waits for, in words: "a timer runs out". */
  readonly waits: string;
  readonly when: Find;
  /** That event would tell the answer: it is hidden, too. */
  readonly stopsBefore?: boolean;
  readonly camera: Camera;
  /** The situation, with everything after `when` still hidden. */
  readonly text: Words;
  readonly question: Question;
  /** The event that answers; what comes after it stays hidden. */
  readonly reveal: Find;
  /** What the run shows, and why. */
  readonly answer: Words;
  /** What must be so in the run, or the text is wrong. */
  readonly assert: { readonly says: Words; readonly holds: (scene: Scene) => boolean };
}

/** Data: runs that anybody can make again, and what to look at in them. */
export interface Lesson {
  /** In links: lower-case words joined by '-'. */
  readonly id: string;
  readonly title: string;
  /** What one knows afterwards, in a sentence. */
  readonly summary: string;
  /** For beginners: it opens on a stage that shows no more than this, and without the tools of the page. */
  readonly plain?: Plain;
  readonly runs: readonly LessonRun[];
  /** The second run is shown with the first, on the same time. */
  readonly sideBySide?: boolean;
  readonly steps: readonly LessonStep[];
  /** What to remember. */
  readonly end: string;
}

/** A step of a lesson that does not fit its run: the lesson is wrong, or the run is another. */
export class LessonError extends Error {
  override readonly name = 'LessonError';
}

/** Where every step of a lesson happens in its runs: each waits for something after what the step before showed. */
export function walk(lesson: Lesson, runs: readonly RunModel[]): readonly Scene[] {
  const seen = new Map<number, number>();
  return lesson.steps.map(({ title, run: number = 0, when, waits, reveal }) => {
    const run = runs[number];
    if (run === undefined) throw new LessonError(`lesson ${lesson.id}: there is no run ${number}`);
    const at = when(run, seen.get(number) ?? -1);
    if (at < 0) throw new LessonError(`lesson ${lesson.id}, "${title}": it waits in vain: ${waits}`);
    const shown = reveal(run, at);
    if (shown < 0)
      throw new LessonError(`lesson ${lesson.id}, "${title}": the event that answers never comes`);
    seen.set(number, shown);
    return { run, at, shown, runs };
  });
}

/** So that the event itself has happened. */
const afterNs = 1_000_000;

/**
 * Where each run of a lesson is left, in virtual ns: just behind what was shown of it last, and before its load's end, where a run is
 * healed and judged but a live one goes on.
 */
export function endsOf({ runs }: Lesson, models: readonly RunModel[], scenes: readonly Scene[]): number[] {
  return runs.map((_, at) => {
    const last = scenes.findLast(({ run }) => run === models[at]) ?? scenes.at(-1);
    const shownNs = last === undefined ? 0 : (last.run.trace.timesNs[last.shown] as number);
    const loadNs = (models[at]?.info.options.durationMs ?? 0) * 1_000_000;
    return Math.min(shownNs + afterNs, loadNs - afterNs);
  });
}

export function say(words: Words, scene: Scene): string {
  return typeof words === 'string' ? translated(words) : words(scene);
}

// --- finding events

type Where = (run: RunModel, event: number) => boolean;
const always: Where = () => true;

/** The first event of a kind (for which `where` holds) after another one. */
export function event(kind: KindName, where: Where = always): Find {
  const number = Kind[kind];
  return (run, after) => {
    const { trace } = run;
    for (let at = after + 1; at < trace.length; at++)
      if (trace.kinds[at] === number && where(run, at)) return at;
    return -1;
  };
}

/** One after the other (not named `then`: a module with that export is taken for a promise): the event that `second` finds after the one that `first` finds. */
export function thereafter(first: Find, second: Find): Find {
  return (run, after) => {
    const at = first(run, after);
    return at < 0 ? -1 : second(run, at);
  };
}

/** The same event again, where what there is to see is in view already. */
export const itself: Find = (_, after) => after;

/** A named argument of an event. */
export function arg(run: RunModel, at: number, kind: KindName, name: string): number {
  return run.trace.arg(at, argument(kind, name));
}

/** A member takes a role. */
export function becomes(role: RoleName, where: Where = always): Find {
  const number = roleNames.indexOf(role);
  return event('role', (run, at) => arg(run, at, 'role', 'role') === number && where(run, at));
}

/** A raft message leaves. */
export function sent(type: MessageTypeName, where: Where = always): Find {
  return event('send', (run, at) => isType(run, at, 'send', type) && where(run, at));
}

export function delivered(type: MessageTypeName, where: Where = always): Find {
  return event('deliver', (run, at) => isType(run, at, 'deliver', type) && where(run, at));
}

function isType(run: RunModel, at: number, kind: 'send' | 'deliver', type: MessageTypeName): boolean {
  return arg(run, at, kind, 'type') === messageTypeNames.indexOf(type);
}

/** The world does something of this kind to the cluster. */
export function done(
  kind: string,
  where: (action: Readonly<Record<string, unknown>>) => boolean = () => true,
): Find {
  return event('fault', (run, at) => {
    const action = JSON.parse(run.trace.text(at, 0)) as Readonly<Record<string, unknown>>;
    return action['kind'] === kind && where(action);
  });
}

/** A client's operation begins, or returns. */
export function begins(where: (operation: Operation) => boolean): Find {
  return event('invoke', (run, at) => holdsOf(run, at, 'invoke', where));
}

export function returns(where: (operation: Operation) => boolean): Find {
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

/** The return of the operation whose invocation it stands at. */
export const itsReturn: Find = (run, after) => {
  const operation = run.operations.byId(arg(run, after, 'invoke', 'operation'));
  return operation?.returnEvent ?? -1;
};

/** On the lane of the event that it begins at. */
export function onItsLane(find: Find): Find {
  return (run, after) => {
    const lane = run.trace.lanes[after];
    for (let at = find(run, after); at >= 0; at = find(run, at)) if (run.trace.lanes[at] === lane) return at;
    return -1;
  };
}

/** The first return of an operation that comes at least so many ms later. */
export function returnsLater(ms: number): Find {
  return (run, after) => {
    const { timesNs } = run.trace;
    const fromNs = (timesNs[after] as number) + ms * 1e6;
    return event('return', (_, at) => (timesNs[at] as number) >= fromNs)(run, after);
  };
}

// --- what a step tells of its run

/** Name of the lane that an event is on. */
export function who(run: RunModel, at: number): string {
  return nameOf(run, run.trace.lanes[at] as number);
}

export function nameOf(run: RunModel, lane: number): string {
  return run.info.lanes.find(({ id }) => id === lane)?.name ?? `lane ${lane}`;
}

export function laneOf(run: RunModel, at: number): number {
  return run.trace.lanes[at] as number;
}

export function nsOf(run: RunModel, at: number): number {
  return run.trace.timesNs[at] as number;
}

/** "1.2 s": between two events. */
export function between(run: RunModel, first: number, last: number): string {
  return durationText(nsOf(run, last) - nsOf(run, first));
}

/** What the trace says of a member right after an event. */
export function stateOf(run: RunModel, lane: number, at: number): MemberState {
  return memberStateAt(run.trace, run.lives.get(lane), run.progress.get(lane), at);
}

/** How often something happened after one event, up to another (both may be it). */
export function count(run: RunModel, find: Find, after: number, last: number): number {
  let found = 0;
  for (let at = find(run, after); at >= 0 && at <= last; at = find(run, at)) found++;
  return found;
}

/** The operation of an invoke or return event. */
export function operationOf(run: RunModel, at: number): Operation | undefined {
  return run.operations.byId(run.trace.arg(at, argument('invoke', 'operation')));
}

/** The member that is leader of the highest term right after an event; 0 if nobody is. */
export function leaderAt(run: RunModel, at: number): number {
  let leader = 0;
  let term = -1;
  for (const { id } of run.machines) {
    const { role, gap } = stateOf(run, id, at);
    if (role?.role !== 3 || gap?.kind === 'down' || role.term <= term) continue;
    leader = id;
    term = role.term;
  }
  return leader;
}

/** The last event of a kind on a lane before another; -1 for none. */
export function lastBefore(run: RunModel, kind: KindName, lane: number, before: number): number {
  const number = Kind[kind];
  for (let at = before - 1; at >= 0; at--)
    if (run.trace.kinds[at] === number && run.trace.lanes[at] === lane) return at;
  return -1;
}

/** The words after `#` that open one of a lesson's runs live, at this virtual time. */
export function runAddress({ scenario, seed, bugs }: Lesson['runs'][number], atNs: number): string {
  const words = new URLSearchParams({
    live: 'on',
    scenario,
    seed,
    at: String(atNs),
    ...(bugs === undefined ? {} : { bugs: bugs.join(',') }),
  });
  return `#${words.toString()}`;
}

/** The same run on the command line. */
export function runCommand({ scenario, seed, bugs }: Lesson['runs'][number]): string {
  return `npx detcd run ${scenario} --seed ${seed}${bugs === undefined ? '' : ` --bug ${bugs.join(',')}`}`;
}

/** The order in which a step shows its choices: turned by its title, so that it is the same for all, and tells nothing. */
export function choiceOrder({ title, question: { choices } }: LessonStep): number[] {
  const turn = title.split('').reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 65_521, 0);
  return choices.map((_, place) => (place + turn) % choices.length);
}
