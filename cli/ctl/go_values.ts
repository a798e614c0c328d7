/** Parses integers, booleans and durations with Go's syntax and error messages. */
import { parseGoDuration } from '../../core/base/duration.ts';
import { nsPerMs } from '../../core/limits.ts';
import { booleanLiterals } from '../../core/server/flag_values.ts';

/** A parse error, with Go's message. */
export class ValueError extends Error {
  override readonly name = 'ValueError';
}

const int64Min = -(2n ** 63n);
const int64Max = 2n ** 63n - 1n;
const uint64Max = 2n ** 64n - 1n;

function quoted(text: string): string {
  return JSON.stringify(text);
}

function parseDigits(text: string, radix: 10 | 16, reader: string): bigint {
  const match = (radix === 10 ? /^([+-]?)(\d+)$/ : /^([+-]?)([0-9a-fA-F]+)$/).exec(text);
  if (match === null) throw new ValueError(`strconv.${reader}: parsing ${quoted(text)}: invalid syntax`);
  const magnitude = BigInt((radix === 10 ? '' : '0x') + (match[2] as string));
  return match[1] === '-' ? -magnitude : magnitude;
}

function within(value: bigint, min: bigint, max: bigint, text: string, reader: string): bigint {
  if (value >= min && value <= max) return value;
  throw new ValueError(`strconv.${reader}: parsing ${quoted(text)}: value out of range`);
}

/** Parses `text` as Go's strconv package does. Throws ValueError with Go's message if it is invalid. */
export function parseInt64(text: string, radix: 10 | 16 = 10): bigint {
  return within(parseDigits(text, radix, 'ParseInt'), int64Min, int64Max, text, 'ParseInt');
}

/** Parses `text` as Go's strconv package does. Throws ValueError with Go's message if it is invalid. */
export function parseUint64(text: string, radix: 10 | 16 = 10): bigint {
  if (text.startsWith('-') || text.startsWith('+'))
    throw new ValueError(`strconv.ParseUint: parsing ${quoted(text)}: invalid syntax`);
  return within(parseDigits(text, radix, 'ParseUint'), 0n, uint64Max, text, 'ParseUint');
}

/** Parses `text` as Go's strconv package does. Throws ValueError with Go's message if it is invalid. */
export function parseBool(text: string): boolean {
  const value = booleanLiterals.get(text);
  if (value === undefined) throw new ValueError(`strconv.ParseBool: parsing ${quoted(text)}: invalid syntax`);
  return value;
}

/** Parses a duration such as `1m30s` or `250ms` into milliseconds. Throws ValueError. */
export function parseDuration(text: string): number {
  const { ns, problem } = parseGoDuration(text);
  if (problem !== undefined) throw new ValueError(`time: ${problem} ${quoted(text)}`);
  return ns / nsPerMs;
}
