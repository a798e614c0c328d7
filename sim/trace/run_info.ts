/**
 * What a run is a function of, and what came out: the head of every trace file, plain JSON (`RunInfo`). Whoever reads one from a file gets it
 * from `checkedInfo`: a run is started from its sizes, and memory taken for them.
 */
import { clientsMax, durationMsMax, membersMax } from '../../core/limits.ts';
import type { Intervention } from '../faults/intervention.ts';
import type { AtlasMode } from '../world/disk/faults.ts';

export interface RunInfo {
  readonly build: string;
  readonly scenario: string;
  /** The scenario's one-sentence story. */
  readonly sentence: string;
  readonly seed: string;
  readonly options: RunOptions;
  /** Every fault of the run, in order. Replaying applies this list instead of asking the scenario again. */
  readonly interventions: readonly Intervention[];
  readonly lanes: readonly Lane[];
  readonly verdict: Verdict;
  readonly summary: RunSummary;
  /** Goals the scenario says it must reach, and whether this run did. */
  readonly sometimes: readonly { readonly goal: string; readonly reached: boolean }[];
  /** Per key, the order of the client operations that explains every answer; empty where none exists. */
  readonly linearizations: readonly { readonly key: string; readonly operations: readonly number[] }[];
  /** Names of messages that are no raft's, by their numbers from `ownMessageTypes.first` on. Absent: there are none. */
  readonly messageTypes?: readonly string[];
  /** Digest over all events and texts, 16 hex digits. */
  readonly digest: string;
}

export interface RunOptions {
  readonly members: number;
  readonly clients: number;
  readonly durationMs: number;
  /** Machines that can join; absent if there are none. */
  readonly spares?: number;
  /** What is left of the clients' load; absent if every client does all that its script asks for. */
  readonly load?: readonly ClientLoad[];
  /** Absent: none is turned. */
  readonly knobs?: Knobs;
  readonly bugs: readonly string[];
  /** What the first members started on, if they did not start as new: a replay needs the same directories. */
  readonly imported?: readonly ImportedRecord[];
  /** The file that the scenario is in, if it is none of the catalogue: a replay needs the same file. */
  readonly source?: ScenarioSource;
  /** Its clients are Node programs: the scenario alone says how many machines there are. */
  readonly programs?: true;
}

/** Bounds that are not the standard ones, by the names that a system gives them (sim/services/etcd/knobs.ts). */
export type Knobs = Readonly<Record<string, number>>;

/** What is left of one client's load. A client that is not named does everything. */
export interface ClientLoad {
  /** From 1. */
  readonly client: number;
  /** Ascending and apart. Empty: the client does nothing at all. */
  readonly operations: readonly KeptOperations[];
}

/**
 * Operations that a client's script does, by their numbers from 1, both ends included. Those before are refused without being sent, and
 * its sleeps until then are none; the script ends when it asks for one after the last range.
 */
export interface KeptOperations {
  readonly first: number;
  readonly last: number;
  /** The first begins at this virtual time, or when the script comes to it, if that is later. */
  readonly atNs: number;
}

/** A scenario's file as it was. */
export interface ScenarioSource {
  /** Without its folder. */
  readonly file: string;
  /** Of its bytes, 8 hex digits. What it imports is not covered. */
  readonly crc32c: string;
}

/** A directory that came from outside. Ids as etcd prints them, in hexadecimal. */
export interface ImportedRecord {
  readonly member: string;
  readonly cluster: string;
  readonly files: number;
  readonly bytes: number;
  /** Over all paths, sizes and bytes, 8 hex digits. */
  readonly crc32c: string;
}

/** One row of lanes on the timeline. Lane 0 is the world: faults, violations, goals. */
export interface Lane {
  readonly id: number;
  readonly kind: 'world' | 'member' | 'client';
  readonly name: string;
}

export interface Verdict {
  readonly passed: boolean;
  readonly checks: readonly CheckResult[];
  readonly violations: readonly Violation[];
  /** What disk faults did to the members' copies; absent if every copy stayed whole. */
  readonly damage?: DiskDamage;
}

export interface DiskDamage {
  /** `unrestricted` if the run ever was. */
  readonly mode: AtlasMode;
  readonly members: readonly DamagedMember[];
  /** From when on so many members could have forgotten what they acknowledged that Raft promises nothing; -1 if never. */
  readonly safetyLostNs: number;
  /** At some time too many members were stopped by their disks to make a quorum. */
  readonly availabilityLost: boolean;
  /** What broke and was not promised on such disks. */
  readonly expected: readonly Violation[];
}

export interface DamagedMember {
  readonly member: number;
  /** Every kind of fault it had, in the order of their first time. */
  readonly faults: readonly string[];
  /** At the end: whole again; damaged so that the member notices; it may lack what was acknowledged, or be wrong. */
  readonly copy: 'repaired' | 'damaged' | 'forgetful';
}

export interface CheckResult {
  readonly name: string;
  /** What is promised, in plain words, with the source of the promise. */
  readonly guarantee: string;
  /** `not promised`: it does not hold, and nobody promised it: on disks as damaged as these, or of a system such as this. */
  readonly status: 'passed' | 'violated' | 'unknown' | 'not promised';
  /** How much was looked at: "2,113 operations on 5 keys". */
  readonly detail: string;
}

export interface Violation {
  readonly check: string;
  readonly atNs: number;
  /** One sentence that says what went wrong. */
  readonly sentence: string;
  /** The explanation, a line each. */
  readonly lines: readonly string[];
  /** Ids of the client operations concerned; the first is the one that can't be placed. */
  readonly operations: readonly number[];
  /** Indexes of the trace events concerned. */
  readonly events: readonly number[];
}

export interface RunSummary {
  readonly virtualNs: number;
  readonly schedulerEvents: number;
  readonly traceEvents: number;
  readonly operations: { readonly ok: number; readonly fail: number; readonly unknown: number };
  readonly messages: { readonly sent: number; readonly delivered: number; readonly dropped: number };
  readonly elections: number;
  readonly crashes: number;
  readonly revision: number;
}

/** A run as its encoders need it: the simulator's file, or the arrays that the page keeps. */
export interface RecordedRun {
  readonly info: RunInfo;
  readonly trace: RecordedEvents;
}

export interface RecordedEvents {
  readonly length: number;
  readonly timesNs: Float64Array;
  readonly kinds: Uint8Array;
  readonly lanes: Uint16Array;
  readonly causes: Int32Array;
  arg(index: number, position: number): number;
  text(index: number, position: number): string;
  /** Text `id` of the table of texts, '' for none; and how many there are. */
  textOf(id: number): string;
  readonly textCount: number;
}

// --- read from a file

/** A trace file that can't be read: says what was expected and what was found. Callers add the file's name. */
export class TraceFormatError extends Error {
  override readonly name = 'TraceFormatError';
}

/** What a value must be. Throws TraceFormatError that names the place. */
type Form = (value: unknown, place: string) => void;

function form(expected: string, holds: (value: unknown) => boolean): Form {
  return (value, place) => {
    if (holds(value)) return;
    const found = typeof value === 'object' && value !== null ? 'something else' : JSON.stringify(value);
    const cut = found === undefined ? 'none' : found.length > 60 ? `${found.slice(0, 60)}...` : found;
    throw new TraceFormatError(`expected "${place}" in the run info to be ${expected}, found ${cut}`);
  };
}

function whole(low: number, high: number): Form {
  const holds = (value: unknown): boolean =>
    Number.isSafeInteger(value) && (value as number) >= low && (value as number) <= high;
  return form(`a whole number from ${low} to ${high}`, holds);
}

function listOf(each: Form): Form {
  const list = form('a list', Array.isArray);
  return (value, place) => {
    list(value, place);
    (value as readonly unknown[]).forEach((item, at) => each(item, `${place}[${at}]`));
  };
}

const anObject = form('an object', (value) => typeof value === 'object' && value !== null);

/** Fields beyond these are let through: another build may have them. */
function objectOf(fields: Readonly<Record<string, Form>>): Form {
  const known = Object.entries(fields);
  return (value, place) => {
    anObject(value, place);
    for (const [name, each] of known)
      each((value as Readonly<Record<string, unknown>>)[name], place === '' ? name : `${place}.${name}`);
  };
}

function recordOf(each: Form): Form {
  return (value, place) => {
    anObject(value, place);
    for (const [key, item] of Object.entries(value as object)) each(item, `${place}.${key}`);
  };
}

function maybe(each: Form): Form {
  return (value, place) => {
    if (value !== undefined) each(value, place);
  };
}

const text = form('a text', (value) => typeof value === 'string');
const flag = form('true or false', (value) => typeof value === 'boolean');
const integer = form('an integer', Number.isSafeInteger);
const count = whole(0, Number.MAX_SAFE_INTEGER);
/** What is told within a line. */
const name = form('a text on one line', (value) => typeof value === 'string' && !/\p{Cc}/u.test(value));

const violation = objectOf({
  check: name,
  atNs: integer,
  sentence: text,
  lines: listOf(text),
  operations: listOf(integer),
  events: listOf(integer),
});

const runInfo = objectOf({
  build: name,
  scenario: name,
  sentence: text,
  seed: name,
  options: objectOf({
    members: whole(0, membersMax),
    clients: whole(0, clientsMax),
    durationMs: whole(0, durationMsMax),
    spares: maybe(whole(0, membersMax)),
    load: maybe(
      listOf(
        objectOf({ client: count, operations: listOf(objectOf({ first: count, last: count, atNs: count })) }),
      ),
    ),
    knobs: maybe(recordOf(integer)),
    bugs: listOf(name),
    programs: maybe(flag),
    imported: maybe(
      listOf(objectOf({ member: name, cluster: name, files: count, bytes: count, crc32c: name })),
    ),
    source: maybe(objectOf({ file: name, crc32c: name })),
  }),
  interventions: listOf(objectOf({ atNs: count, kind: name })),
  lanes: listOf(objectOf({ kind: name, name })),
  verdict: objectOf({
    passed: flag,
    checks: listOf(objectOf({ name, guarantee: text, status: name, detail: text })),
    violations: listOf(violation),
    damage: maybe(
      objectOf({
        mode: name,
        members: listOf(objectOf({ member: count, faults: listOf(name), copy: name })),
        safetyLostNs: integer,
        availabilityLost: flag,
        expected: listOf(violation),
      }),
    ),
  }),
  summary: objectOf({
    virtualNs: count,
    schedulerEvents: count,
    traceEvents: count,
    operations: objectOf({ ok: count, fail: count, unknown: count }),
    messages: objectOf({ sent: count, delivered: count, dropped: count }),
    elections: count,
    crashes: count,
    revision: count,
  }),
  sometimes: listOf(objectOf({ goal: text, reached: flag })),
  linearizations: listOf(objectOf({ key: text, operations: listOf(integer) })),
  messageTypes: maybe(listOf(name)),
  digest: name,
});

/**
 * A run info out of a file, if it is one. Throws TraceFormatError. Its interventions have a time and a kind; whoever shows them lets
 * `checkRecorded` look at the rest, for which the page's workers, which read files, would have to load the records of all faults.
 */
export function checkedInfo(value: unknown): RunInfo {
  runInfo(value, '');
  return value as RunInfo;
}
