/** The lines that processes and clients log, indexed by topic for properties and checks. */
import { nsPerMs } from '../../core/limits.ts';

/** A logged line, with the fields of the object that was logged or of the line's JSON. */
export interface LogRecord {
  /** The name of the machine that logged the line. */
  readonly machine: string;
  /** True virtual time, whatever the machine's clock shows. */
  readonly atMs: number;
  /** The logged line. */
  readonly text: string;
  // The fields are the program's own, and a check should be able to use them without a cast.
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly [field: string]: any;
}

/** What a workload recorded with `client.note(topic, data)`. */
export interface ClientNote {
  /** The client's number, starting at 1. */
  readonly client: number;
  /** The virtual time of the call, in nanoseconds. */
  readonly ns: number;
  /** The first argument of `note`. */
  readonly topic: string;
  /** The second argument of `note`. */
  readonly data: unknown;
}

/** A line as it was logged. */
export interface LogLine {
  readonly machine: string;
  readonly atNs: number;
  /** Its id in the trace. */
  readonly event: number;
  readonly text: string;
  /** JSON. The default is the part of `text` from its first brace. */
  readonly fields?: string | undefined;
}

/** All lines of a run. An invariant reads them after every event, so each topic scans each line only once. */
export class Logs {
  readonly lines: LogLine[] = [];
  private readonly records: LogRecord[] = [];
  private readonly topics = new Map<string, { scanned: number; readonly found: LogRecord[] }>();

  add(line: LogLine): void {
    this.lines.push(line);
  }

  /** See `RunState.logs`. */
  find(topic = ''): LogRecord[] {
    const index = this.topics.get(topic) ?? { scanned: 0, found: [] };
    this.topics.set(topic, index);
    const matches = (text: unknown): boolean =>
      typeof text === 'string' && text.startsWith(topic) && !/[\w-]/.test(text.charAt(topic.length));
    for (; index.scanned < this.lines.length; index.scanned++) {
      const line = this.lines[index.scanned] as LogLine;
      const record = (this.records[index.scanned] ??= parse(line));
      if (topic === '' || [line.text, record['msg'], record['message'], record['event']].some(matches))
        index.found.push(record);
    }
    return [...index.found];
  }

  /** Returns the line behind a record that `find` returned. */
  lineOf(record: LogRecord): LogLine | undefined {
    return this.lines[this.records.indexOf(record)];
  }

  /** The topics that were read, with their numbers of lines. */
  get topicsRead(): { readonly topic: string; readonly count: number }[] {
    return [...this.topics].map(([topic, { found }]) => ({ topic, count: found.length }));
  }
}

function parse({
  machine,
  atNs,
  text,
  fields = text.slice(Math.max(0, text.indexOf('{'))),
}: LogLine): LogRecord {
  const record = { machine, atMs: atNs / nsPerMs, text };
  try {
    return fields.startsWith('{') ? { ...record, ...JSON.parse(fields) } : record;
  } catch {
    return record;
  }
}
