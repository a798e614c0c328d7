/**
 * What a run is a function of, and what came out: the head of every trace file, plain JSON (`RunInfo`). Whoever reads one from a file gets it
 * from `checkedInfo`: a run is started from its sizes, and memory taken for them.
 */
import type { ScheduledFault } from '../faults/schedule.ts';
import type { AtlasMode } from '../world/disk/faults.ts';
import type { CheckResult, Violation } from './violation.ts';
import { MessageError } from '../base/message.ts';
import type { Lane } from '../base/lane.ts';

export interface RunInfo {
  readonly build: string;
  readonly scenario: string;
  /** The scenario's one-sentence story. */
  readonly sentence: string;
  readonly seed: string;
  readonly options: RunOptions;
  /** Every fault of the run, in order. Replaying applies this list instead of asking the scenario again. */
  readonly faultSchedule: readonly ScheduledFault[];
  /** Describes services' own faults for readers without their definitions. A key is the JSON of one, without `atNs`. */
  readonly faultDescriptions?: Readonly<Record<string, string>>;
  readonly lanes: readonly Lane[];
  readonly verdict: Verdict;
  readonly summary: RunSummary;
  /** Goals the scenario says it must reach, and whether this run did. */
  readonly sometimes: readonly { readonly goal: string; readonly reached: boolean }[];
  /** Per key, the order of the client operations that explains every answer; empty where none exists. */
  readonly linearizations: readonly { readonly key: string; readonly operations: readonly number[] }[];
  /** Names of messages that are no raft's, by their numbers from `ownMessageTypes.first` on. Absent: there are none. */
  readonly messageTypes?: readonly string[];
  /** The ids of client operations that `ClientLoad` does not count, such as lease renewals and sign-ins. */
  readonly unscriptedOperations?: readonly number[];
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

export interface RunSummary {
  readonly virtualNs: number;
  readonly schedulerEvents: number;
  readonly traceEvents: number;
  readonly operations: { readonly ok: number; readonly fail: number; readonly unknown: number };
  readonly messages: { readonly sent: number; readonly delivered: number; readonly dropped: number };
  readonly elections: number;
  readonly crashes: number;
  readonly revision: number;
  /** The site of each failpoint that ended a process. Absent if none did. */
  readonly firedFailpoints?: readonly string[];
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
export class TraceFormatError extends MessageError {
  override readonly name = 'TraceFormatError';
}
