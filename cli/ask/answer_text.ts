/** Formats logs, calls and answers for the terminal. */
import { printable } from '../../core/base/bytes.ts';
import { nsPerMs } from '../../core/limits.ts';
import { alignColumns, plural } from '../../sim/report/format.ts';
import type { ListedCall } from '../../sim/trace/queries/listings.ts';
import type { Answer, FileAnswer, Hit, Position } from '../../sim/trace/queries/question.ts';
import type { SourceLine } from '../../sim/trace/violation.ts';
import type { Goroutine } from '../../sim/runtimes/go_tasks.ts';

/** An answer, or the calls, which never need a replay. */
export type ShownAnswer = Answer | { readonly kind: 'calls'; readonly calls: readonly ListedCall[] };

const hexBytesMax = 4096;
const hexBytesPerLine = 16;
const bodyLengthMax = 100;
const framesMax = 6;
/** A longer cell does not widen its column. */
const columnWidthMax = 60;

/** Returns the lines of an answer. */
export function answerLines(answer: ShownAnswer): string[] {
  switch (answer.kind) {
    case 'logs':
      return aligned(answer.logs.map((line) => [...placeOf(line), line.text.replaceAll('\n', '\n    ')]));
    case 'calls':
      return aligned(answer.calls.map(callRow));
    case 'file':
      return fileLines(answer);
    case 'directory':
      return aligned(
        answer.entries.map(({ name, type, size }) => [
          printable(name),
          type === 'file' ? plural(size, 'byte') : type,
        ]),
      );
    case 'query':
      return resultLines(answer.result);
    case 'value':
      return hitLines(answer.hits);
    case 'goroutines':
      return goroutineLines(answer.goroutines);
  }
}

/** The time and the event are written as `--at` takes them. */
function placeOf({ atNs, event, machine }: Position & { readonly machine: string }): string[] {
  return [`${(Math.floor(atNs / 1000) / 1e6).toFixed(6)}s`, `#${event}`, machine];
}

const aligned = (rows: readonly string[][]): string[] => alignColumns(rows, columnWidthMax);

function callRow(call: ListedCall): string[] {
  const { machine, to, request, body = '', status, response = 'no response', durationNs } = call;
  const shownBody = body.length > bodyLengthMax ? `${body.slice(0, bodyLengthMax)}...` : body;
  return [
    ...placeOf({ ...call, machine: to === undefined ? machine : `${machine} -> ${to}` }),
    printable(request.includes(body) ? request : `${request} ${shownBody}`),
    durationNs === undefined ? '' : `${(durationNs / nsPerMs).toFixed(1)} ms`,
    printable(status === 'ok' || response.startsWith(status) ? response : `${status}: ${response}`),
  ];
}

function fileLines({ encoding, content }: FileAnswer): string[] {
  if (encoding === 'utf8') return content === '' ? [] : [content.replace(/\n$/, '')];
  const bytes = Buffer.from(content, 'base64');
  const rows: string[][] = [];
  for (let at = 0; at < Math.min(bytes.length, hexBytesMax); at += hexBytesPerLine) {
    const part = bytes.subarray(at, at + hexBytesPerLine);
    rows.push([
      at.toString(16).padStart(8, '0'),
      part.toString('hex').replaceAll(/..(?!$)/g, '$& '),
      part.toString('latin1').replaceAll(/[^ -~]/g, '.'),
    ]);
  }
  return [...aligned(rows), ...(bytes.length > hexBytesMax ? ['... (--json has more, in base64)'] : [])];
}

function resultLines(result: unknown): string[] {
  const cellOf = (value: unknown): string =>
    typeof value === 'string' ? printable(value) : JSON.stringify(value);
  if (!Array.isArray(result)) return [typeof result === 'string' ? result : cellOf(result)];
  const isRow = (item: unknown): item is Record<string, unknown> => item?.constructor === Object;
  if (!result.every(isRow)) return result.map(cellOf);
  const columns = Object.keys(result[0] ?? {});
  const rows = result.map((row) => columns.map((name) => cellOf(row[name] ?? null)));
  return [...(rows.length === 0 ? [] : aligned([columns, ...rows])), `(${plural(rows.length, 'row')})`];
}

function formatFrame({ file, line, function: name }: SourceLine): string {
  return name === undefined ? `${file}:${line}` : `${name} (${file}:${line})`;
}

/** A stack is printed only where it differs from that of the previous hit. */
function hitLines(hits: readonly Hit[]): string[] {
  const heads = aligned(hits.map((hit) => [...placeOf(hit), hit.value ?? hit.error ?? '']));
  const stacks = hits.map(({ stack }) => stack.slice(0, framesMax).map(formatFrame).join(' < '));
  return hits.flatMap(({ variables = {} }, index) => [
    heads[index] ?? '',
    ...Object.entries(variables).map(([name, value]) => `    ${name} = ${value}`),
    ...(stacks[index] === stacks[index - 1] ? [] : [`    at ${stacks[index]}`]),
  ]);
}

/** Goroutines that differ only in their ids are printed once. */
function goroutineLines(goroutines: readonly Goroutine[]): string[] {
  const groups = Map.groupBy(goroutines, (each) => JSON.stringify({ ...each, id: 0 }));
  return [...groups.values()].flatMap((group) => {
    const [{ machine, id, state, stack, createdAt }] = group;
    return [
      `${machine}  goroutine ${id}${group.length > 1 ? ` and ${group.length - 1} more` : ''}  [${state}]`,
      ...stack.map((frame) => `    at ${formatFrame(frame)}`),
      ...(createdAt === undefined ? [] : [`    created at ${formatFrame(createdAt)}`]),
    ];
  });
}
