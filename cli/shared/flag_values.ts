/**
 * Parsers for the values of flags, and the flags that mean the same in every command. A parser throws
 * UsageError. Commands that simulate nothing load this module, so it must not import the simulator.
 */
import { Option } from 'commander';
import { parseGoDuration } from '../../core/base/duration.ts';
import { durationMsMax, durationMsMin, jobsMax, membersMax, nsPerMs } from '../../core/limits.ts';
import { expectedSeed, seedPattern, singleFaultOf } from '../../sim/base/seed.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import type { RunMoment } from '../../sim/trace/queries/listings.ts';

/** Returns a parser for whole numbers in an inclusive range. */
export function integer(low: number, high = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= low && Number(text) <= high) return Number(text);
    throw new UsageError(`expected a whole number from ${low} to ${high}, got "${text}".`);
  };
}

/** Collects the values of a repeatable flag. */
export function repeated(text: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, text];
}

/** Parses `1500ms`, `30s`, `1.5m` or `1h30m`. */
export function parseDurationMs(text: string): number {
  const ms = (parseGoDuration(text).ns ?? NaN) / nsPerMs;
  if (Number.isInteger(ms) && ms >= durationMsMin && ms <= durationMsMax) return ms;
  throw new UsageError(`expected a time from 1s to 24h such as 1500ms, 30s or 10m, got "${text}".`);
}

/** Parses a virtual time: `12.5s`, `800ms`, `1500000000ns` or `end`. */
export function parseTimeNs(given: string): number | 'end' {
  if (given === 'end') return given;
  const { ns = -1 } = parseGoDuration(given);
  if (ns >= 0 && Number.isSafeInteger(ns)) return ns;
  throw new UsageError(`expected a virtual time such as 12.5s or 800ms, or end, got "${given}".`);
}

/** Like `parseTimeNs`, but a whole number is an event. */
export function parseMoment(text: string): RunMoment | 'end' {
  if (/^#?\d+$/.test(text)) return { event: Number(text.replace('#', '')) };
  const atNs = parseTimeNs(text);
  return atNs === 'end' ? atNs : { atNs };
}

function parseSeed(text: string): number | string {
  if (/f|\dr/.test(text) && !seedPattern.test(text))
    throw new UsageError(`expected ${expectedSeed}, got "${text}".`);
  return singleFaultOf(text) > 0 ? text : integer(0)(text);
}

/** The most seeds that one command runs. */
const seedsMax = 1e12;

/** The flags whose scope or default depends on the command, but whose meaning does not. */
const sharedFlags = {
  at: { value: 'T', meaning: 'a virtual time in the run, such as 12.5s or 800ms', parse: parseTimeNs },
  bug: {
    value: 'IDS',
    meaning: 'inject these comma-separated bugs of `detcd etcd bugs`, by id or code',
    parse: (ids: string) => ids.split(','),
  },
  from: {
    value: 'FIRST',
    meaning: 'the start of the range',
    parse: integer(0, Number.MAX_SAFE_INTEGER - seedsMax),
  },
  html: { value: 'FILE', meaning: 'write the result as a self-contained page', parse: String },
  jobs: { value: 'J', meaning: 'the number of runs at a time', parse: integer(1, jobsMax) },
  limit: { value: 'N', meaning: 'the most records to print', parse: integer(0) },
  members: { value: 'N', meaning: 'size of the primary service', parse: integer(1, membersMax) },
  out: { value: 'PATH', meaning: 'where to write the output', parse: String },
  'run-limit': { value: 'T', meaning: 'abort a run after this much wall time', parse: parseDurationMs },
  scenario: { value: 'SCENARIO', meaning: 'the scenario of the run', parse: String },
  seed: { value: 'N', meaning: 'the same seed gives the same run, byte for byte', parse: parseSeed },
  seeds: { value: 'N', meaning: 'the number of seeds to run', parse: integer(1, seedsMax) },
  time: { value: 'T', meaning: 'the wall time limit, such as 30s or 10m', parse: parseDurationMs },
};

/** Defines a flag that several commands have. `detail` is its scope or default in this command. */
export function sharedOption(name: keyof typeof sharedFlags, detail?: string): Option {
  const { value, meaning, parse } = sharedFlags[name];
  const description = detail === undefined ? meaning : `${meaning} (${detail})`;
  return new Option(`--${name} <${value}>`, description).argParser<unknown>(parse);
}
