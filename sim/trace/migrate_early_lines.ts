/**
 * Migrates the earliest JSON lines of version 1. Their run info has `interventions` instead of a fault
 * schedule and prose instead of structured messages, and a few events and faults have other names. The result
 * is the run info of a version 3 trace.
 */
import * as z from 'zod';
import { arrayOf } from '../base/input.ts';
import { verbatim } from '../base/message.ts';
import type { RunFile } from './codec.ts';
import { Kind } from './kinds.ts';
import { checkRunInfo } from './run_info_schema.ts';
import { eventsOfKind, withStrings } from './trace.ts';

/** The kinds of event by their early names. Their numbers are the same, so the digest still holds. */
export const earlyKindNumbers: ReadonlyMap<unknown, number> = new Map([
  ['intervene', Kind.fault],
  ['peerCall', Kind.peerRequest],
  ['peerAnswer', Kind.peerResponse],
]);

const faultKinds: ReadonlyMap<string, string> = new Map([
  ['cut', 'partition'],
  ['mend', 'release'],
]);
const renameFault = (kind: string): string => faultKinds.get(kind) ?? kind;

const text = z.string();
const violation = z.looseObject({ check: text, sentence: text, lines: arrayOf(text), events: z.unknown() });

/** The fields that this migration reads. */
const earlyInfo = z.looseObject({
  sentence: text,
  interventions: arrayOf(z.looseObject({ kind: text })),
  verdict: z.looseObject({
    checks: arrayOf(z.looseObject({ name: text, status: text, detail: text })),
    violations: arrayOf(violation),
    damage: z.looseObject({ expected: arrayOf(violation) }).optional(),
  }),
});

interface EarlyViolation {
  readonly check: string;
  readonly sentence: string;
  readonly lines: readonly string[];
  readonly events: unknown;
}

/** A value that matches `earlyInfo`. */
interface EarlyInfo {
  readonly sentence: string;
  readonly interventions: readonly { readonly kind: string }[];
  readonly verdict: {
    readonly checks: readonly { readonly name: string; readonly status: string; readonly detail: string }[];
    readonly violations: readonly EarlyViolation[];
    readonly damage?: { readonly expected: readonly EarlyViolation[] };
  };
}

/** Whether the run info of a header has the early form. */
export function isEarlyInfo(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'interventions' in value;
}

/** Returns the run info in the form of version 3. A check's name is its id. Throws TraceFormatError. */
export function migrateEarlyInfo(value: unknown): unknown {
  checkRunInfo(earlyInfo, value);
  const { sentence, interventions, verdict, ...info } = value as EarlyInfo;
  const { checks, violations, damage } = verdict;
  return {
    ...info,
    description: sentence,
    faultSchedule: interventions.map((fault) => ({ ...fault, kind: renameFault(fault.kind) })),
    verdict: {
      ...verdict,
      checks: checks.map(({ name, status, detail, ...check }) => ({
        ...check,
        id: name,
        status: status === 'not promised' ? 'not guaranteed' : status,
        ...(detail !== '' && { detail: verbatim(detail) }),
      })),
      violations: violations.map(migrateViolation),
      ...(damage && { damage: { ...damage, expected: damage.expected.map(migrateViolation) } }),
    },
  };
}

function migrateViolation({ check, sentence, lines, events, ...rest }: EarlyViolation): object {
  return { ...rest, ...verbatim(sentence), id: check, details: lines.map(verbatim), evidence: events };
}

/**
 * Renames the faults in the events of a run whose digest has been verified. As after a redaction, the result
 * has a `redactedDigest` for its new strings.
 */
export function migrateEarlyEvents({ info, trace }: RunFile): RunFile {
  const faultTexts = new Set(eventsOfKind(trace, 'fault').map((event) => trace.arg(event, 0)));
  const rename = (json: string): string => json.replace(/(?<="kind":")\w+(?=")/, (kind) => renameFault(kind));
  const renamed = withStrings(
    trace,
    trace.strings.map((string, id) => (faultTexts.has(id) ? rename(string) : string)),
  );
  return { info: { ...info, redactedDigest: renamed.digestText }, trace: renamed };
}
