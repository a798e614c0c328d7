/**
 * Compares a replay with its recording. A log line waits for nothing and draws no random number, so a
 * program with an added one repeats all other events. Only their ids shift:
 *
 *     recorded   0 deliver           1 write   2 send
 *     replayed   0 deliver   1 log   2 write   3 send
 *     position   1           1       2         3          <- the events so far, without log lines
 */
import type { RunFile } from './codec.ts';
import { FingerprintUnion } from './fingerprint.ts';
import { argument, Kind, kindSchemas, logLevelNames, textArguments } from './kinds.ts';
import type { Trace } from './trace.ts';

/** Each reading of Go's clock takes a nanosecond, and a logger reads it a few times for each line. */
export const nsPerLineMax = 4;

/** Stands for a credential in a saved run. */
export const redactedMark = '[redacted]';

/** The first events that differ. An id is the trace's length if the trace ends there. */
export interface Divergence {
  readonly recorded: number;
  readonly replayed: number;
}

/** How a replay relates to its recording. */
export type ReplayMatch = 'identical' | 'otherLogs' | 'diverged';

/**
 * Compares a finished replay with its recording. Other log lines count as a divergence if no code has
 * changed, or if they change the verdict.
 */
export function matchReplay(recorded: RunFile, replayed: RunFile): ReplayMatch {
  if (recorded.info.digest === replayed.info.digest) return 'identical';
  const { conflicts } = new FingerprintUnion([recorded.info.fingerprint, replayed.info.fingerprint]);
  if (conflicts.length === 0 || violatedIdsOf(recorded) !== violatedIdsOf(replayed)) return 'diverged';
  return divergenceBesidesLogs(recorded.trace, replayed.trace) === undefined ? 'otherLogs' : 'diverged';
}

function violatedIdsOf({ info }: RunFile): string {
  const ids = info.verdict.violations.map(({ id }) => id);
  return ids.sort((a, b) => Number(a > b) - Number(a < b)).join();
}

/**
 * Returns the first difference that is not a log line, if there is one. A replay that has stopped early, and
 * has matched so far, diverges at its own length.
 */
export function divergenceBesidesLogs(recorded: Trace, replayed: Trace): Divergence | undefined {
  const before = new TraceWithoutLogs(recorded);
  const after = new TraceWithoutLogs(replayed);
  for (let at = 0; at < Math.max(before.events.length, after.events.length); at++)
    if (!before.hasSameContent(after, at) || !before.hasSameTime(after, at))
      return {
        recorded: before.events[at] ?? recorded.length,
        replayed: after.events[at] ?? replayed.length,
      };
  return undefined;
}

/**
 * Returns the id that a recorded event has in a replay with other log lines. For a log line that the replay
 * lacks, it is that of the preceding event.
 */
export function eventInReplay(recorded: Trace, replayed: Trace, event: number): number {
  const [before, after] = [new TraceWithoutLogs(recorded), new TraceWithoutLogs(replayed)];
  const position = before.positions[event] ?? 0;
  const preceding = after.events[position - 1] ?? 0;
  const twins = before.eventsLike(position, before.keyOf(event));
  return after.eventsLike(position, before.keyOf(event))[twins.indexOf(event)] ?? preceding;
}

/** The simulator describes datagrams and statements at the level `debug`, and `client.log` adds a note. */
export function isLogLine(trace: Trace, event: number): boolean {
  if (trace.kinds[event] === Kind.note) return /^c\d+ /.test(trace.text(event, argument('note', 'text')));
  if (trace.kinds[event] !== Kind.log) return false;
  return logLevelNames[trace.arg(event, argument('log', 'level'))] !== 'debug';
}

/** Whether a log line of a replay repeats a recorded one, which may be redacted. */
export function isSameLine(
  recorded: Trace,
  recordedId: number,
  replayed: Trace,
  replayedId: number,
): boolean {
  const driftNs = (recorded.timesNs[recordedId] ?? 0) - (replayed.timesNs[replayedId] ?? 0);
  if (Math.abs(driftNs) > nsPerLineMax * Math.max(recordedId, replayedId)) return false;
  if (recorded.lanes[recordedId] !== replayed.lanes[replayedId]) return false;
  const textOf = (trace: Trace, id: number): string => trace.text(id, trace.kinds[id] === Kind.log ? 1 : 0);
  const [saved, text] = [textOf(recorded, recordedId), textOf(replayed, replayedId)];
  if (!saved.includes(redactedMark)) return saved === text;
  // Redaction also reformats JSON, so only the first word is certain to be the same.
  const [word = ''] = /\w+/.exec(saved.slice(0, saved.indexOf(redactedMark))) ?? [];
  return text.includes(word);
}

class TraceWithoutLogs {
  /** The ids of the events that are not log lines. */
  readonly events: number[] = [];
  /** By event id. */
  readonly positions: number[] = [];
  private readonly trace: Trace;

  constructor(trace: Trace) {
    this.trace = trace;
    for (let event = 0; event < trace.length; event++) {
      if (!isLogLine(trace, event)) this.events.push(event);
      this.positions.push(this.events.length);
    }
  }

  /**
   * Compares an event of both traces. Its text is left out if one of them has redacted more of it: a new
   * log line, a later event or a captured header can reveal a credential to only one.
   */
  hasSameContent(other: TraceWithoutLogs, index: number): boolean {
    const [event, otherEvent] = [this.events[index], other.events[index]];
    if (event === undefined || otherEvent === undefined) return false;
    const [key, otherKey] = [this.keyOf(event), other.keyOf(otherEvent)];
    if (key.split(redactedMark).length === otherKey.split(redactedMark).length) return key === otherKey;
    return this.keyOf(event, { hasText: false }) === other.keyOf(otherEvent, { hasText: false });
  }

  /** Whether the log lines before an event of both traces can account for any difference in its time. */
  hasSameTime(other: TraceWithoutLogs, index: number): boolean {
    const [event = 0, otherEvent = 0] = [this.events[index], other.events[index]];
    const lineCount = Math.max(event, otherEvent) - index;
    const driftNs = (this.trace.timesNs[event] ?? 0) - (other.trace.timesNs[otherEvent] ?? 0);
    return Math.abs(driftNs) <= nsPerLineMax * lineCount;
  }

  /** Describes an event without its time and the ids of events and strings, which log lines shift. */
  keyOf(event: number, { hasText = true } = {}): string {
    const { trace } = this;
    const kind = trace.kinds[event] as number;
    const values = kindSchemas[kind]?.args.map((name, at) =>
      textArguments.has(name) ? hasText && trace.text(event, at) : trace.arg(event, at),
    );
    const cause = this.positions[trace.causes[event] as number];
    const content = kind === Kind.fault ? withoutLoggedText(String(values?.[0])) : values;
    return JSON.stringify([kind, trace.lanes[event], cause, content]);
  }

  eventsLike(position: number, key: string): number[] {
    return [...this.positions.keys()].filter(
      (event) => this.positions[event] === position && this.keyOf(event) === key,
    );
  }
}

/** A fault that a log line has triggered quotes that line, which may contain a line number. */
function withoutLoggedText(faultJson: string): unknown {
  return JSON.parse(faultJson, (key, value: { readonly kind?: string } | null) =>
    key === 'trigger' && value?.kind === 'log' ? { ...value, text: '' } : value,
  );
}
