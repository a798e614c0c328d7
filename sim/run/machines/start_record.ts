/**
 * Records how the starts of one program ended, to tell whether it ever stayed up. `mayFail` and exit code 0
 * both keep a program that cannot start from being a violation.
 *
 * A start fails if the process exits by itself with an error code. It also fails if the process exits with 0
 * but seems to have swallowed an error. Any other exit with 0 completes a job. A program has stayed up if:
 *
 *     a start completed a job
 *     a start lasted for 10 s, which is Docker's rule, or for 1 s with I/O
 *     a start that did not fail lasted much longer than all those that did
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { Kind, logLevelNames } from '../../trace/kinds.ts';
import type { LogLine } from '../world/logs.ts';
import type { ProcessHost } from './process.ts';

const upNs = 10 * nsPerSecond;
const upWithIoNs = nsPerSecond;
const outlivedByNs = 100 * nsPerMs;
/** An error's label at the start of a line, or its level in a structured one. */
const fatalLine =
  /^.{0,40}?(?:\b(?:fatal|FATAL|Fatal|panic|ERROR)\b|(?:^error|Error|Exception)(?::| \[))|\blevel"?[:=]"?(?:fatal|error|[56]0\b)/;
const complaint = /^\W*(?:cannot|can't|could not|unable to|failed to|missing)\b|\b(?:error|failed):/i;
/** A job's summary may name an error only to say that there was none: `failed: 0`. */
const zeroCount =
  /\b(?:fatal|panic|errors?|failed|missing(?: \w+)?)"?\s?[:=]\s?['"]?(?:0|null|false|undefined|\[\])(?![\w.])/gi;
/** Jobs also report their progress on stderr. */
const remark = /warn|deprecat|\b(?:done|ok|completed?|finished|skipp\w+|success\w*)\b/i;

/** A start that ended in a failure. */
export interface FailedStart {
  readonly startedNs: number;
  readonly endedNs: number;
  readonly code: number;
  /** The first line of the last entry that it logged. */
  readonly text: string | undefined;
}

/** The starts of one version of one supervised process. */
export class StartRecord {
  readonly failures: FailedStart[] = [];
  private isProven = false;
  /** The longest start of all that have ended. */
  private longestNs = 0;

  /** Records the end of a start. `code` is null unless the process exited by itself. */
  add(host: ProcessHost, code: number | null): void {
    if (this.isProven) return;
    const { startedAtNs: startedNs, world } = host;
    const endedNs = world.scheduler.nowNs;
    this.isProven = hasLasted(host);
    this.longestNs = Math.max(this.longestNs, endedNs - startedNs);
    if (code === null || this.isProven) return;
    const line = lastLineOf(host);
    this.isProven = code === 0 && !hasGivenUp(host, line);
    if (!this.isProven) this.failures.push({ startedNs, endedNs, code, text: line?.text.split('\n', 1)[0] });
  }

  /** Whether it has failed, and has never stayed up. `running` is its current process, if it has one. */
  neverStayedUp(running: ProcessHost | null): boolean {
    if (this.isProven || this.failures.length === 0 || (running !== null && hasLasted(running))) return false;
    const failedNs = this.failures.reduce((most, each) => Math.max(most, each.endedNs - each.startedNs), 0);
    return Math.max(this.longestNs, running === null ? 0 : ageNs(running)) < 2 * failedNs + outlivedByNs;
  }
}

function ageNs({ world, startedAtNs }: ProcessHost): number {
  return world.scheduler.nowNs - startedAtNs;
}

function hasLasted(host: ProcessHost): boolean {
  return ageNs(host) >= (host.hasDoneIo ? upWithIoNs : upNs);
}

/** Returns the last line of this start. It skips indented lines, such as those of a stack. */
function lastLineOf({ world, name, processName, startedAtNs }: ProcessHost): LogLine | undefined {
  const line = world.logs.lines.findLast(
    ({ machine, process, atNs, text }) =>
      atNs < startedAtNs || (machine === name && process === processName && /^[^\s}]/.test(text)),
  );
  return line !== undefined && line.atNs >= startedAtNs ? line : undefined;
}

/** Whether it has tried a request. One whose connection is refused passes no I/O boundary. */
function hasRequested({ world: { trace }, machine, startedAtNs }: ProcessHost): boolean {
  for (let event = trace.length - 1; event >= 0 && (trace.timesNs[event] as number) >= startedAtNs; event--)
    if (trace.kinds[event] === Kind.invoke && trace.lanes[event] === machine.number) return true;
  return false;
}

/** Whether a process that exits with 0 has reported an error last, or has done nothing at all. */
function hasGivenUp(host: ProcessHost, line: LogLine | undefined): boolean {
  if (line === undefined) return !host.hasDoneIo && ageNs(host) < outlivedByNs && !hasRequested(host);
  const text = line.text.replaceAll(zeroCount, '');
  if (fatalLine.test(text)) return true;
  const isError = logLevelNames[host.world.trace.arg(line.event, 0)] === 'error';
  const [isUnexplained, complains] = [isError && !remark.test(text), complaint.test(text)];
  return host.hasDoneIo ? isUnexplained && complains : isUnexplained || complains;
}
