/**
 * Finds the message and the fields in a logged line. All of these have the topic `charged` and the field
 * `id`:
 *
 *     console       [billing] charged { id: 1 }
 *     pino          {"level":30,"id":1,"msg":"charged"}
 *     pino-pretty   [12:00:00.000] INFO (7): charged            and a second line:   id: 1
 *     winston       2024-01-01T12:00:00.000Z info: charged {"id":1}
 *     Nest          [Nest] 7  - 01/01/2024, 12:00:00 PM   LOG [Billing] charged { id: 1 } +2ms
 *
 * A topic is matched after prefixes such as timestamps and levels. Text that could be part of a sentence is
 * never a prefix, so `skipped: charged` has the topic `skipped`.
 */
import { parseLiteral } from './literals.ts';

type Fields = Readonly<Record<string, unknown>>;

/** The content of a logged line. */
export interface LogEntry {
  readonly fields: Fields;
  /**
   * A line has a topic if one of these strings starts with it. They are the message with all, some and none
   * of its prefixes.
   */
  readonly headings: readonly string[];
  /** The message without prefixes and colours. */
  readonly message: string;
}

// oxlint-disable-next-line no-control-regex
const colours = /\u001b\[[\d;]*m/g;
const levels = 'trace|debug|verbose|silly|http|log|info|notice|warn|warning|error|fatal';
const separator = String.raw`(?:\s*[:|-](?=\s)|(?=[\s[]))\s*`;
const time = String.raw`\d\d?:\d\d:\d\d(?:[.,:]\d+)?(?:Z|\s?[+-]\d\d:?\d\d|\s[AP]M)?`;
const prefix = new RegExp(
  `^(?:${[
    String.raw`\[Nest\] \d+\s+-\s+`,
    String.raw`\[[^\]]*\](?:${separator})?`,
    String.raw`(?:\d{1,4}[-/.]\d\d?[-/.]\d{1,4}(?:T|,?\s))?${time}${separator}`,
    // Milliseconds since 1970.
    String.raw`\d{13}${separator}`,
    // pino-pretty has the logger's name, the pid and the host in parentheses.
    String.raw`(?:${levels.toUpperCase()})(?: \([^)]*\))?${separator}`,
    String.raw`(?:${levels})(?:\s*[:|]\s+|\s+-\s+|\t\s*|\s+(?=\[))`,
  ].join('|')})`,
);
/** After another prefix, a level needs no punctuation. */
const laterLevel = new RegExp(String.raw`^(?:${levels})\s+`);
const prefixesMax = 8;
/** The fields in which JSON loggers put the message. */
const messageKeys = ['msg', 'message', 'event', '@message'];
/**
 * Matches the start of a message that is only an object: Nest's optional `Object:` label, followed by a brace
 * or by nothing.
 */
const objectLabel = /^(?:Object(?:\(\d+\)|:)\s*)?(?=\{|$)/;
const bracesTriedMax = 4;

/**
 * Parses a line. `json` has its fields, if the runtime saw the logged object. `following` returns the lines
 * that the process printed right after it, because an object may span several.
 */
export function parseLogLine(text: string, json: string | undefined, following: () => string[]): LogEntry {
  const own = withoutPrefixes(text);
  const rest = (): string[] => following().map(withoutColours);
  // The numbers in `json` were doubles to begin with.
  const found = json === undefined ? findFields(own, rest) : asFields(parseLiteral(json, JSON.parse));
  // Nest nests a logged object under `message`, and winston's logstash format under `@fields`.
  const fields = { ...found, ...asFields(found['@fields']), ...asFields(found['message']) };
  const inner = messageKeys
    .map((key) => fields[key])
    .filter((value) => typeof value === 'string')
    .map(withoutPrefixes);
  const message = own.at(-1) ?? '';
  return {
    fields,
    headings: [text, ...own, ...inner.flat()],
    message: objectLabel.test(message) ? (inner[0]?.at(-1) ?? message) : message,
  };
}

/** Removes the colour codes of a terminal. */
export function withoutColours(text: string): string {
  return text.replaceAll(colours, '');
}

/** Returns the text without colours, and then what remains after each of its prefixes. */
function withoutPrefixes(text: string): string[] {
  let rest = withoutColours(text);
  const steps = [rest];
  while (steps.length <= prefixesMax) {
    const match = prefix.exec(rest) ?? (steps.length > 1 ? laterLevel.exec(rest) : null);
    if (match === null) break;
    rest = rest.slice(match[0].length);
    steps.push(rest);
  }
  return steps;
}

function asFields(value: unknown): Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Fields) : {};
}

function findFields(steps: readonly string[], following: () => string[]): Fields {
  const [line = ''] = steps;
  const message = steps.at(-1) ?? '';
  // A message that ends with `{` starts an object that spans several lines. An indented line is excluded,
  // because its brace opens an object nested in an earlier line's.
  if (/^(?:\S.*)?\{$/.test(message)) return firstObject([message, ...following()].join('\n'));
  if (line.includes('{')) return firstObject(line);
  if (steps.length === 1) return {};
  const lines = following();
  if (!line.startsWith('[Nest]')) return indentedFields(lines);
  // Nest prints each argument of `log('charged', { id })` as a line of its own.
  const next = withoutPrefixes(lines[0] ?? '').at(-1) ?? '';
  const fields =
    next !== '' && objectLabel.test(next) ? firstObject([next, ...lines.slice(1)].join('\n')) : {};
  // An object with a message is a record of its own, and must not be found twice.
  return messageKeys.some((key) => key in fields) ? {} : fields;
}

function firstObject(text: string): Fields {
  let at = text.indexOf('{');
  for (let tried = 0; at >= 0 && tried < bracesTriedMax; tried++) {
    const value = parseLiteral(text.slice(at));
    if (value !== undefined) return asFields(value);
    // Skip at least one closing brace, so that a nested object is not taken for the whole.
    const end = text.indexOf('}', at);
    at = end < 0 ? -1 : text.indexOf('{', end);
  }
  return {};
}

/** pino-pretty prints each field below the message, indented by four spaces. */
function indentedFields(lines: readonly string[]): Fields {
  const end = lines.findIndex((line) => !line.startsWith('    '));
  const block = lines.slice(0, end < 0 ? lines.length : end).join('\n');
  return Object.fromEntries(
    [...block.matchAll(/^ {4}([\w.-]+): /gm)].map(({ 0: label, 1: key = '', index }) => [
      key,
      parseLiteral(block.slice(index + label.length)),
    ]),
  );
}
