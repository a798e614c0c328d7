/**
 * A run, whatever system lives in its world. This is the seam between what looks for failures (sim/search) and what runs (sim/services/etcd today): a
 * search asks a `System` to run a request to its end, or to open it, go on bit by bit, and look.
 *
 * The same request gives the same file, byte for byte, and an open run has the same events in the same order as a closed one. Everything that
 * the search does follows from that: a candidate is a changed request, a seek is a run again, a fork is a run with other faults from some time on.
 */
import type { Intervention } from '../faults/intervention.ts';
import type { RunFile } from '../trace/codec.ts';
import type { ClientLoad, KeptOperations, Knobs, RunInfo, ScenarioSource } from '../trace/run_info.ts';
import type { Trace } from '../trace/trace.ts';
import type { DiskImage } from '../world/disk/image.ts';
import type { Script, Wait } from '../world/script.ts';

/** Runs scenarios of one sort. Its requests may say more than `AnyRequest`: a search hands on what it does not know. */
export interface System<Request extends AnyRequest = AnyRequest, Run extends AnyRun = AnyRun> {
  /** To its end, and judged. */
  run(request: Request): RunFile;
  /** Starts it and stops at once. */
  open(request: Request): Run;
}

/** What a run is a function of, beside the build. Absent sizes are the scenario's. */
export interface AnyRequest {
  readonly scenario: {
    readonly members: number;
    readonly spares?: number;
    /** Of Node programs, by their names. They find each other by these, so none can be left out. */
    readonly machines?: object;
    readonly durationMs: number;
  };
  readonly seed: string;
  readonly members?: number;
  readonly clients?: number;
  readonly durationMs?: number;
  /** What the first machines' disks hold, if they do not start as new. */
  readonly imported?: readonly DiskImage[];
  /** Applied instead of the scenario's nemesis: a recorded or shrunk list. InterventionError if the run has not what it names. */
  readonly interventions?: readonly Intervention[];
  /** What is left of the clients' load. Absent: all. */
  readonly load?: readonly ClientLoad[];
  /** Bounds that are turned, instead of what the scenario says or the seed draws; {}: none. */
  readonly knobs?: Knobs;
  /** Where a scenario comes from that is not of the catalogue. It changes nothing; it is recorded. */
  readonly source?: ScenarioSource;
}

/** A run that can be looked at on its way. */
export interface AnyRun {
  readonly trace: Trace;
  /** What clients did and heard until now. */
  readonly history: History;
  readonly disks: readonly { readonly usedSpaceBytes: number; settle(): void }[];
  readonly nowNs: number;
  /** The time of the next event. */
  readonly nextNs: number;
  /** What its file would say until now, without the checks that only the end can make. */
  soFar(): RunInfo;
  /** What was done to the world until now. */
  readonly interventions: readonly Intervention[];
  /** Goes on to this virtual time, every event of that time included; not beyond the end of the load. Returns the time it got to. */
  runUntil(atNs: number): number;
  /** Goes on to the end and judges. The file's list of interventions has all that were applied. */
  close(): RunFile;
  /** No further faults but those that are given from now on. */
  stopNemesis(): void;
  scheduleInterventions(list: readonly Intervention[]): void;
}

/** Runs of one request begin alike, so worlds that stand still can share what was written down. */
export interface History {
  shareWith(whole: History): void;
}

/** Written at the end of every run, to see whether the system works: what follows it is no load. */
export const finalKey = 'detcd-final';

// --- a part of a client's load

const refused = { status: 'fail', message: 'left out of this run', error: null } as const;

/** A script that sleeps more often than this without an operation is waiting for something: then its sleeps are real. */
const skippedSleepsMax = 10_000;

/**
 * A client's script of which only some operations are done. The script draws from its random stream what it drew before, and what is
 * kept begins when it began before, so that leaving out one operation moves no other.
 */
export function* limited(script: Script, operations: readonly KeptOperations[], nowNs: () => number): Script {
  let number = 0;
  let place = 0;
  let sleeps = 0;
  let step = operations.length === 0 ? null : script.next();
  while (step !== null && step.done !== true) {
    const wait = step.value;
    const range = operations[place];
    let answer: unknown = refused;
    if (!isOperation(wait)) {
      const skips = wait.kind === 'sleep' && number + 1 < (range?.first ?? 0) && ++sleeps < skippedSleepsMax;
      answer = skips ? undefined : yield wait;
    } else if (range === undefined) return;
    else if (++number >= range.first) {
      if (number === range.first && range.atNs > nowNs()) yield { kind: 'sleep', ns: range.atNs - nowNs() };
      if (number === range.last) place++;
      answer = yield wait;
    } else sleeps = 0;
    // The script hears what came of the last one, too.
    step = script.next(answer);
  }
}

function isOperation({ kind }: Wait): boolean {
  return kind === 'call' || kind === 'request' || kind === 'ask';
}
