/**
 * Rule 2: nothing crashes. Many correct programs exit when a dependency fails, and rely on their supervisor.
 * So an exit is no crash by itself:
 *
 *     an error escapes from a callback or a goroutine       a crash, unless it has just had EIO
 *     a programming error ends the process                  a crash
 *     a runtime error ends a Go handler                     a crash: see runtimes/go/recovered_panics.ts
 *     the process prints a programming error as it exits    a crash
 *     any other error exit before the first fault           violates rule 1
 *     any other exit                                        a fact, and rule 3 checks what follows
 *
 * After EIO a process cannot know what its file holds. A panic is the standard way to stop, as in databases.
 */
import { nsPerSecond } from '../../../core/limits.ts';
import { type MessageField, msg, type StructuredMessage } from '../../base/message.ts';
import { about } from '../../trace/subject.ts';
import { logLineDetail, type ViolationContext } from '../../trace/violation.ts';
import { ProgramError } from '../machines/datagrams.ts';
import { type asError, noFailure, type ProcessHost } from '../machines/process.ts';
import { isBug } from '../machines/thrown.ts';
import { locate } from '../world/location.ts';

/** An error of a program, as its runtime describes it. */
export interface ProgramFailure {
  /** Its first line. */
  readonly text: string;
  /** The user's frames, innermost first. */
  readonly stack: readonly string[];
  /** Whether it is a programming error, such as a TypeError or a nil dereference. */
  readonly isBug: boolean;
  /** Whether it got out of a callback, an emitter or a goroutine, and not out of the main function. */
  readonly hasEscaped: boolean;
  /** The violation, if the error counts as one. */
  readonly message: StructuredMessage;
  readonly context: ViolationContext;
}

/** The end of a process, as its runtime describes it. */
export interface ProgramExit {
  readonly code: number;
  /** The error that no handler caught, if that ended it. */
  readonly uncaught: ProgramFailure | undefined;
  /** Whether the program has started the process, and so may expect any exit code (default false). */
  readonly isChild?: boolean;
}

/** A process that gives up may close its connections between printing the error and exiting. */
const shutdownNs = nsPerSecond;
const linesShown = 5;
const lastPrinted = new WeakMap<ProcessHost, { readonly error: ProgramFailure; readonly atNs: number }>();

/** Records that a process has caught an error and printed it. */
export function notePrintedError(host: ProcessHost, error: ProgramFailure): void {
  lastPrinted.set(host, { error, atNs: host.world.scheduler.nowNs });
}

/** Checks an exit by the table at the top of this file. Call it just before the process ends. */
export function checkExit(host: ProcessHost, { code, uncaught, isChild = false }: ProgramExit): void {
  const { world, machine } = host;
  const error = uncaught ?? printedOnExit(host, code);
  const { message, context } = error ?? describeExit(host, code);
  const reason = error?.text ?? msg('process/exit-code', 'it exited with code {code}', { code });
  if (!isChild) host.root.exitCause = { reason, context };
  const isCrash = error?.isBug === true || (uncaught?.hasEscaped === true && !hasHadEio(host));
  // Nothing restarts a workload's client, so its exit would silently end the test's requests.
  const mayExit = code === 0 || isChild || host.isTerminating || (world.hasHadFault && !machine.isClient);
  if (isCrash || !mayExit) {
    const caught = msg('process/caught', 'The program printed this error, and exited with code {code}.', {
      code,
    });
    const details = [...(context.details ?? []), ...(error === uncaught ? [] : [caught])];
    if (!isChild) host.root.hasCrashed = true;
    return world.report(noFailure, message, { ...context, details });
  }
  if (code !== 0 && !host.isTerminating) noteExit(host, reason, context, isChild);
}

/**
 * Checks an error that has ended a callback program. Such a program has `exit` to give up with, so only its
 * disk can excuse an error: EIO as in the table, and any failed call while the program boots.
 */
export function checkThrown(
  host: ProcessHost,
  error: ReturnType<typeof asError>,
  hasDiskFailedBoot: boolean,
): void {
  const isExcused =
    (hasDiskFailedBoot || hasHadEio(host)) && !isBug(error) && !(error instanceof ProgramError);
  if (!isExcused) return host.reportUncaught(error);
  const reason = `${error.name}: ${error.message.split('\n')[0]}`;
  const context = host.causeOfFailure(locate(error.stack), { error: error.name });
  host.exitCause = { reason, context };
  noteExit(host, reason, context, false);
}

function hasHadEio({ world, machine, startedAtNs }: ProcessHost): boolean {
  const sinceNs = Math.max(startedAtNs, world.scheduler.nowNs - shutdownNs);
  return !machine.isClient && machine.disk.ioErrorNs >= sinceNs;
}

/** Records an exit that is no violation as a fact of the run. */
function noteExit(
  host: ProcessHost,
  reason: MessageField,
  context: ViolationContext,
  isChild: boolean,
): void {
  const { world, machine } = host;
  const service = world.lanes[machine.number]?.group ?? host.name;
  world.warn(
    isChild
      ? msg('process/child-exit', 'a child process of {service} failed: {reason}', { service, reason })
      : msg('process/exit-after-fault', '{service} gave up after a fault: {reason}', { service, reason }),
    { ...context, kind: 'exit' },
  );
}

/** Returns the error that a process printed as it exited. A job may print errors just before it completes. */
function printedOnExit(host: ProcessHost, code: number): ProgramFailure | undefined {
  const { error, atNs = -Infinity } = lastPrinted.get(host) ?? {};
  return host.world.scheduler.nowNs - atNs <= (code === 0 ? 0 : shutdownNs) ? error : undefined;
}

/** Describes an exit without a known error, with the last lines since the process started. */
function describeExit(host: ProcessHost, code: number): Pick<ProgramFailure, 'message' | 'context'> {
  const { world, name: machine } = host;
  const lines = world.logs.lines
    .filter((line) => line.machine === machine && line.atNs >= host.root.startedAtNs)
    .slice(-linesShown);
  // One handler may print every error and exit, so only that line tells its bugs apart.
  const last = lines.findLast((line) => line.atNs === world.scheduler.nowNs && /^[^\s}]/.test(line.text));
  const fields = { machine, code, ...(last && { text: last.text }) };
  return {
    message: about('process:exit').msg('process/exit', '{machine} exited with code {code}', fields),
    context: {
      ...host.root.causeOfFailure({}, { exitCode: code }),
      details: lines.map(({ atNs, text }) => logLineDetail(atNs, machine, text)),
      evidence: lines.map(({ event }) => event),
    },
  };
}
