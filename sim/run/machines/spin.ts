/**
 * A program that spins. A turn is a process's handling of one event, and takes no virtual time. A turn that
 * exceeds its limit of CPU time (sim/watchdog) or of events is a violation, and the run stops there:
 *
 *     a callback machine or Go    the watchdog aborts this thread's JavaScript, up to `endingAtSpin`
 *     Node                        the runtime ends the program's thread, and throws `Spinning`
 *
 * How far the loop got depends on the host. So the turn's events are removed from the trace, and the run
 * stays a function of its seed.
 */
import { verbatim } from '../../base/message.ts';
import { UsageError } from '../../base/usage_error.ts';
import { Kind } from '../../trace/kinds.ts';
import { about } from '../../trace/subject.ts';
import type { Property, SourceLine } from '../../trace/violation.ts';
import { CallField, openCall } from '../../world/open_call.ts';
import { framesOf } from '../world/location.ts';
import type { World } from '../world/world.ts';

/** Violated by a process whose turn does not end, or whose goroutine never blocks (runtimes/go/slices.ts). */
export const noSpin: Property = {
  id: 'process/no-spin',
  scope: 'process',
  guarantee: 'No program keeps running without ever waiting.',
};

/** The members of `ProcessHost` that a spin concerns. */
interface TurnTaker {
  readonly world: World;
  readonly name: string;
  readonly hasEnded: boolean;
  readonly machine: { readonly number: number; readonly cause: number };
  readonly readStack: (stack: string) => SourceLine[];
}

/** A turn that has exceeded its limit. */
interface Spin {
  readonly host: TurnTaker;
  readonly firstEvent: number;
  /** The loop's line and its callers. Empty if they are unknown. */
  readonly lines: readonly SourceLine[];
}

interface Turns {
  /** The process of the outermost turn in progress, or null. */
  host: TurnTaker | null;
  /** The length of the trace when that turn began. */
  firstEvent: number;
  /** Counts the outermost turns. */
  count: number;
  /** The spin that has been found and not reported yet. */
  spin: Spin | null;
  /** Whether the watchdog is about to abort this thread's JavaScript. */
  isAborting: boolean;
  /** Calls `work` so that the watchdog can abort it. The watchdog replaces it. */
  callAbortably: (work: () => void) => void;
}

/** The turns of this thread. */
export const turns: Turns = {
  host: null,
  firstEvent: 0,
  count: 0,
  spin: null,
  isAborting: false,
  callAbortably: (work) => work(),
};

/** A turn that records more events than this spins. It would use up the memory before its CPU time. */
export const turnEventsMax = 1_000_000;
const framesShown = 4;

/** Unwinds the stack from a spin. It reaches the user only if the spin is outside the phases of a run. */
export class Spinning extends UsageError {}

/** Returns the lines of the user's own code in a JavaScript stack trace, or else those of its packages. */
export function readJavaScriptStack(stack: string): SourceLine[] {
  // V8 applies no source map to a stack that it takes while it formats another.
  if (stack.includes('prepareStackTrace')) return [];
  const frames = framesOf(stack);
  const own = frames.filter(({ isDependency }) => !isDependency);
  return (own.length > 0 ? own : frames).map(({ source }) => source);
}

/** Notes that `host` spins in the turn in progress, and returns the error to throw. */
export function noteSpin(host: TurnTaker, lines: readonly SourceLine[]): Spinning {
  turns.spin ??= { host, lines, firstEvent: turns.firstEvent };
  return new Spinning(`${describePlace(turns.spin)} keeps running without ever waiting.`);
}

/**
 * Runs phases of a run. If a process spins, it reports that and stops the world. `scenario` is a number that
 * the runs of one scenario share.
 */
export function endingAtSpin(world: World, scenario: number, phases: () => void): void {
  const { kind, state, describeLoop } = openCall;
  const limit = state[CallField.limitSeconds] as number;
  const { host, firstEvent } = turns;
  state[CallField.scenario] = scenario;
  try {
    turns.callAbortably(phases);
  } catch (error) {
    // A script or a program may have caught `Spinning`, and thrown something else.
    if (turns.spin === null) throw error;
  }
  const { spin } = turns;
  if (spin === null) return;
  // An abort runs no `finally` block.
  Object.assign(openCall, { kind, describeLoop });
  Object.assign(turns, { host, firstEvent, spin: null, isAborting: false });
  state[CallField.limitSeconds] = limit;
  world.runningMachine = 0;
  report(world, spin);
}

function report(world: World, spin: Spin): void {
  const { host, lines } = spin;
  if (host.world !== world) throw new Spinning(`${describePlace(spin)} keeps running without ever waiting.`);
  if (host.hasEnded)
    throw new UsageError(
      `${describePlace(spin)} was ended inside this loop, which catches the error that ends a simulated process, and tries again. Catch only the errors that you expect.`,
    );
  removeEvents(world, spin.firstEvent);
  // A loop that logs may have used up the memory, with the lines that are now gone.
  world.memory.reached = undefined;
  const { cause } = host.machine;
  world.report(
    noSpin,
    about('process:spin').msg(
      'process/spin',
      '{machine} spins: it keeps running without ever waiting, so no time passes and nothing else can happen',
      { machine: host.name },
    ),
    {
      ...(lines[0] && { location: lines[0] }),
      cause: spinCauseOf(host),
      details: lines.slice(0, framesShown).map((line) => verbatim(`at ${formatFrame(line)}`)),
      evidence: cause < 0 || cause >= world.trace.length ? [] : [cause],
    },
  );
  world.stop();
}

/** Returns the `cause` of a process's spin. All spins of one service count as one bug. */
export function spinCauseOf({ world, machine }: TurnTaker): { readonly service: string } {
  const { group, kind } = world.lanes[machine.number] ?? {};
  return { service: group ?? kind ?? '' };
}

/** Removes the events from `first` on, but none before a fault or a violation: the report needs those. */
function removeEvents({ trace, logs, recorder }: World, first: number): void {
  let length = trace.length;
  while (
    length > first &&
    trace.kinds[length - 1] !== Kind.fault &&
    trace.kinds[length - 1] !== Kind.violation
  )
    length--;
  trace.truncate(length);
  logs.lines.length = logs.lines.findLastIndex(({ event }) => event < length) + 1;
  recorder?.truncate(length);
}

function formatFrame({ file, line, function: name }: SourceLine): string {
  return name === undefined ? `${file}:${line}` : `${name} (${file}:${line})`;
}

function describePlace({ host, lines: [first] }: Spin): string {
  return first === undefined ? host.name : `${host.name} (${first.file}:${first.line})`;
}
