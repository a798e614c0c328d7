/** The lines that processes and clients log, indexed by topic for properties and checks. */
import { nsPerMs } from '../../../core/limits.ts';
import { type LogEntry, parseLogLine, withoutColours } from '../../trace/log_formats.ts';
import { frozenCopy } from './frozen_copy.ts';
import { LazyCopies } from './lazy_copies.ts';
import type { ReadCursors } from './read_cursors.ts';

/** A logged line, with the fields of the object that was logged or of the line's JSON. */
export interface LogRecord {
  /** The name of the machine that logged the line. */
  readonly machine: string;
  /** The name of the process that logged it, if the machine has several. */
  readonly process?: string;
  /** True virtual time, whatever the machine's clock shows. */
  readonly atMs: number;
  /** The logged line. */
  readonly text: string;
  // The fields are the program's own, and a check should be able to use them without a cast.
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly [field: string]: any;
}

/** A line as it was logged. */
export interface LogLine {
  readonly machine: string;
  readonly process?: string | undefined;
  readonly atNs: number;
  /** Its id in the trace. */
  readonly event: number;
  readonly text: string;
  /** The JSON of the logged object. Without it, the fields are parsed from `text`. */
  readonly fields?: string | undefined;
  /** The fields of a `client.log` call. They need no parsing, and keep what JSON loses, such as Infinity. */
  readonly data?: object;
}

/** An object that is printed over more lines than this has no fields. */
const continuationsMax = 200;

/** All lines of a run. An invariant reads them after every event, so each topic scans each line only once. */
export class Logs {
  readonly lines: LogLine[] = [];
  /** The machines whose lines match no topic. */
  readonly machinesWithoutTopics = new Set<string>();
  private readonly entries: (LogEntry & { readonly record: LogRecord })[] = [];
  private readonly topics = new Map<
    string,
    { scanned: number; readonly found: LogRecord[]; readonly copies: LazyCopies<LogRecord> }
  >();
  private lastFound: { readonly records: readonly LogRecord[]; readonly length: number } | undefined;

  add(line: LogLine): void {
    this.lines.push(line);
  }

  /** See `RunState.logs`. With `cursors`, it returns only the new lines. Otherwise the copy may be lazy. */
  find(
    topic = '',
    { cursors, isLazy = false }: { cursors?: ReadCursors | undefined; isLazy?: boolean } = {},
  ): LogRecord[] {
    const index = this.topics.getOrInsertComputed(topic, () => ({
      scanned: 0,
      found: [],
      copies: new LazyCopies(),
    }));
    const matches = (text: string): boolean =>
      text.startsWith(topic) && !/[\w-]/.test(text.charAt(topic.length));
    for (; index.scanned < this.lines.length; index.scanned++) {
      const { headings, record } = this.entryAt(index.scanned);
      if (topic === '' || (this.hasTopics(index.scanned) && headings.some(matches))) index.found.push(record);
    }
    const { found, copies } = index;
    const records =
      cursors?.newItemsOf(`logs ${topic}`, found) ??
      (isLazy ? copies.create(found.length, (from, to) => found.slice(from, to)) : found.slice());
    this.lastFound = { records, length: records.length };
    return records;
  }

  /**
   * Whether this is the list that `find` returned last, with all of its records. Equal contents would prove
   * nothing, because a filter such as "unfinished jobs" may have kept them all. So may a loop that edits the
   * list by another topic.
   */
  isWholeTopic(list: unknown): boolean {
    const { lastFound: last } = this;
    return last !== undefined && last.records === list && last.records.length === last.length;
  }

  /** Returns the line behind a record that `find` returned. */
  lineOf(record: LogRecord): LogLine | undefined {
    return this.lines[this.entries.findIndex((entry) => entry.record === record)];
  }

  /** Returns the trace events of a topic's lines. */
  eventsOf(topic: string): number[] {
    const found = new Set(this.find(topic));
    return this.lines.filter((_, at) => found.has(this.entryAt(at).record)).map(({ event }) => event);
  }

  /** The topics that were read, with their numbers of lines. */
  get topicsRead(): { readonly topic: string; readonly count: number }[] {
    return [...this.topics].map(([topic, { found }]) => ({ topic, count: found.length }));
  }

  /** The message of every line that can match a topic, without prefixes and colours. */
  messages(): string[] {
    return this.lines.flatMap((_, at) => (this.hasTopics(at) ? this.entryAt(at).message : []));
  }

  /** Returns the first line of a machine's last log entry up to `atMs`. That usually says why it exited. */
  lastLineOf(machine: string, atMs: number): string {
    const line = this.lines.findLast((each) => each.machine === machine && each.atNs / nsPerMs <= atMs);
    return withoutColours(line?.text.split('\n', 1)[0] ?? '(no output)');
  }

  private hasTopics(at: number): boolean {
    return !this.machinesWithoutTopics.has((this.lines[at] as LogLine).machine);
  }

  private entryAt(at: number): LogEntry & { readonly record: LogRecord } {
    const known = this.entries[at];
    if (known !== undefined) return known;
    const { machine, process, atNs, text, fields, data } = this.lines[at] as LogLine;
    const following = (): string[] => {
      const next = this.lines.slice(at + 1, at + 1 + continuationsMax);
      const end = next.findIndex((line) => line.machine !== machine || line.atNs !== atNs);
      return next.slice(0, end < 0 ? next.length : end).map((line) => line.text);
    };
    const entry =
      data === undefined
        ? parseLogLine(text, fields, following)
        : { fields: data as LogEntry['fields'], headings: [text], message: text };
    const record = frozenCopy({
      machine,
      ...(process !== undefined && { process }),
      atMs: atNs / nsPerMs,
      text,
      ...entry.fields,
    });
    return (this.entries[at] = { ...entry, record });
  }
}
