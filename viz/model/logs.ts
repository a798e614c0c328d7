/**
 * Parses the lines that machines and clients log. The trace stores a `client.log` call as an annotation on
 * the fault lane, so this module works out which lane shows it. drawing/operations.ts draws them.
 */
import { Kind } from '../../sim/trace/kinds.ts';
import { parseLogLine, withoutColours } from '../../sim/trace/log_formats.ts';
import type { Lane } from '../../sim/base/lane.ts';
import { formatValue } from './operations.ts';
import { plainName, t } from './text.ts';
import { eventsOf, type TimeIndex, TimeIndexBuilder, type TraceView } from './trace.ts';

/** A `client.log` call, such as "c6 v2-watch-cleared {...}". A run may have thousands. */
interface ClientLog {
  /** The client's name. */
  readonly client: string;
  readonly topic: string;
  readonly data: unknown;
}

const shape = /^(c\d+) ([\w-]+) (\{.*|null)$/s;

/**
 * Parses the text of a `client.log` call. Returns null for other annotations, such as the nemesis's notes.
 */
export function parseClientLog(text: string): ClientLog | null {
  const [, client, topic, json] = shape.exec(text) ?? [];
  if (client === undefined || topic === undefined || json === undefined) return null;
  try {
    return { client, topic, data: JSON.parse(json) as unknown };
  } catch {
    return null;
  }
}

/** Indexes the log lines by the lane that shows them. */
export function logsByLane(trace: TraceView, lanes: readonly Lane[]): ReadonlyMap<number, TimeIndex> {
  const builders = new Map<number, TimeIndexBuilder>();
  for (const event of eventsOf(trace, 'note', 'log')) {
    const lane = logLane(trace, lanes, event);
    if (lane < 0) continue;
    const builder = builders.get(lane) ?? new TimeIndexBuilder();
    builders.set(lane, builder);
    builder.add(trace.timesNs[event] as number, event);
  }
  return new Map([...builders].map(([lane, builder]) => [lane, builder.finish()]));
}

/** The lane that shows this log line; -1 for every other event. */
export function logLane(trace: TraceView, lanes: readonly Lane[], event: number): number {
  const lane = trace.lanes[event] as number;
  if (trace.kinds[event] === Kind.log && (lanes[lane]?.kind === 'machine' || lanes[lane]?.kind === 'client'))
    return lane;
  if (trace.kinds[event] !== Kind.note) return -1;
  const [, client] = shape.exec(trace.text(event, 0)) ?? [];
  return lanes.find(({ kind, name }) => kind === 'client' && name === client)?.id ?? -1;
}

/** The fields that JSON loggers add to every line. */
const loggerFields = new Set(['level', 'time', 'timestamp', 'pid', 'hostname', 'v', 'msg', 'message']);

/** Removes a log line's colour codes. One of JSON becomes its message and own fields: `paid order=7`. */
export function formatLogLine(line: string): string {
  const text = withoutColours(line);
  if (!text.startsWith('{"')) return text;
  const { message, fields } = parseLogLine(text, undefined, () => []);
  if (message.startsWith('{')) return text;
  const own = Object.entries(fields).filter(([name, value]) => !loggerFields.has(name) && value !== message);
  return [withoutColours(message), ...own.map(([name, value]) => `${name}=${formatValue(value)}`)].join(' ');
}

const valuesMax = 7;
const textMax = 60;
/** Fields to omit from descriptions: ids, timestamps and sequence numbers. */
const omittedFields = /^id$|Ns$|Sequence$/;

/** Describes a line, such as "c6 logs: v2 watch cleared; wait index 36, etcd index 1270". */
export function describeClientLog({ client, topic, data }: ClientLog): string {
  const values = [...valuesOf(data)].slice(0, valuesMax);
  const details = values.length === 0 ? '' : `; ${values.join(', ')}`;
  return t`${client} logs: ${topic.replaceAll('-', ' ')}${details}`;
}

/**
 * Yields a line's fields as display text, outer fields first. It skips `omittedFields` and fields that are
 * null. A flag is shown as its name if it is true, and with its value if it is the only field.
 */
function* valuesOf(data: unknown): Generator<string, void> {
  if (typeof data !== 'object' || data === null) return;
  const entries = Object.entries(data).filter(([name]) => !omittedFields.test(name));
  const isAlone = Object.keys(data).length === 1;
  for (const [name, value] of entries) {
    if (typeof value === 'object' || (value === false && !isAlone)) continue;
    const text = String(value);
    const shown = text.length > textMax ? `${text.slice(0, textMax)}\u2026` : text;
    yield value === true && !isAlone ? plainName(name) : `${plainName(name)} ${shown}`;
  }
  for (const [, value] of entries) if (typeof value === 'object' && value !== null) yield* valuesOf(value);
}
