/**
 * The stored failures of one `simTest`: adds a new one, replays them, and accounts for each.
 *
 * A stored seed first runs with the scenario's own nemesis. If that passes, its entries are replayed
 * (sim/search/stored/neighbourhood.ts). An entry ends in one of four ways:
 *
 *     it is invalid                   a usage error, before any run
 *     a run fails                     the test fails
 *     its faults could not be tried   the test is inconclusive
 *     otherwise                       a line says what was tried
 */
import { relative } from 'node:path';
import { UsageError } from '../base/input.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { isAnnotation, type ScheduledFault, withoutRecovery } from '../faults/schedule.ts';
import { type Anchor, targetsPeer } from '../faults/steps.ts';
import { describeTrigger } from '../faults/trigger.ts';
import { textWithoutCredentials } from '../files/run_files.ts';
import { plural } from '../report/format.ts';
import { redactorOf } from '../report/redaction.ts';
import { abridge } from '../report/verdict.ts';
import { triesBriefRecovery } from '../run/phases/brief_recovery.ts';
import { injectsFaults, type RunRequest } from '../run/run.ts';
import { findFailing } from '../search/stored/attempts.ts';
import { type FailureReplay, replayFailure } from '../search/stored/neighbourhood.ts';
import type { ShrinkResult } from '../search/shrink/shrink.ts';
import { hasViolation, stepsOfShrunk } from '../search/stored/anchor_failure.ts';
import { anchorsOf, checkSteps } from '../search/step_obstacles.ts';
import type { BoundarySearch } from '../search/stored/other_boundaries.ts';
import { checkUnshrunk, replayUnshrunk, stepsOfSchedule } from '../search/stored/unshrunk_failure.ts';
import type { RunFile } from '../trace/codec.ts';
import { hasKnownFailure } from '../trace/known_failure.ts';
import type { RunInfo } from '../trace/run_info.ts';
import { firstWordOf } from '../world/boundaries.ts';
import {
  type FailureEntry,
  failuresPathOf,
  hasSteps,
  readFailures,
  seedOf,
  updateFailures,
} from './failures_file.ts';

const messageLengthMax = 200;

/** The stored failures of one test. */
export class FailureStore {
  readonly path: string;
  private readonly test: string;
  private readonly entries: readonly FailureEntry[];
  private readonly replays = new Map<FailureEntry, EntryReplay>();
  private readonly withKnownFailure = new Set<FailureEntry>();
  /** By seed: the entries that `addUnshrunk` has stored. */
  private readonly added = new Map<string, FailureEntry>();

  /** `test` includes the names of the test's suites. Throws UsageError if the file is invalid. */
  constructor(testPath: string, test: string) {
    this.path = failuresPathOf(testPath);
    this.test = test;
    this.entries = readFailures(relative('.', this.path), (name) => name === test).get(test) ?? [];
  }

  /** Throws UsageError if an entry does not fit the scenario and the settings of `base`. */
  check(base: Omit<RunRequest, 'seed'>): void {
    for (const entry of this.entries) checkEntry({ ...base, seed: seedOf(entry) }, entry, this.place);
  }

  /** The file and the test, for messages. */
  private get place(): string {
    return `${relative('.', this.path)}: ${JSON.stringify(this.test)}`;
  }

  /** Returns the anchors that the entries wait for. */
  anchors(base: RunRequest): Anchor[] {
    return this.entries.flatMap((entry) => {
      if (typeof entry === 'string') return [];
      return anchorsOf(hasSteps(entry) ? entry.steps : stepsOfSchedule(base, entry));
    });
  }

  /** The distinct seeds of the entries. */
  get seeds(): string[] {
    return [...new Set(this.entries.map(seedOf))];
  }

  /**
   * Replays the entries that have the request's seed, and returns the first run with a new violation. `onRun`
   * gets the number of each finished run. Throws UsageError if a run rejects an entry.
   */
  replay(seeded: RunRequest, onRun?: (number: number) => void): RunRequest | undefined {
    let count = 0;
    for (const entry of this.entries) {
      if (seedOf(entry) !== seeded.seed) continue;
      const isFailure = ({ verdict }: RunInfo): boolean => {
        onRun?.(++count);
        if (hasKnownFailure(verdict)) this.withKnownFailure.add(entry);
        return verdict.violations.length > 0;
      };
      const replay = withPlace(this.place, entry, () => replayEntry(seeded, entry, isFailure));
      this.replays.set(entry, replay);
      if (replay.failing !== undefined) return replay.failing;
    }
    return undefined;
  }

  /**
   * Says that the failing run has a fault which its entry does not list. Undefined if there is no such run.
   */
  describeRecurrence(): string | undefined {
    const hasAddedCheck = [...this.replays].some(
      ([entry, { failing }]) =>
        typeof entry !== 'string' &&
        entry.mayNeedMajorityCheck &&
        failing?.faultSchedule?.some(({ kind }) => kind === 'checkMajority'),
    );
    if (!hasAddedCheck) return undefined;
    return `with the faults in ${relative('.', this.path)}, and a minority partitioned in the recovery phase. If the failure never needed that partition, delete its \`mayNeedMajorityCheck\``;
  }

  /**
   * Returns a reason for each entry that could not be tried, of one seed or of all. They are inconclusive.
   */
  findUntried(seed?: string): StructuredMessage[] {
    return [...this.replays].flatMap(([entry, { obstacle }]) => {
      if (obstacle === undefined || (seed !== undefined && seed !== seedOf(entry))) return [];
      return msg(
        'stored/untried',
        '{place}: the stored failure of seed {seed} could not be tried, because {reason}. Edit the entry, or delete it',
        { place: this.place, seed: seedOf(entry), reason: textWithoutCredentials(obstacle.message) },
      );
    });
  }

  /** Returns one line for each entry that was replayed without a failure. */
  describeReplays(): string[] {
    return [...this.replays].map(([entry, replay]) => {
      const name = `stored failure of seed ${seedOf(entry)}${hasSteps(entry) ? ` (${entry.violation})` : ''}`;
      const outcome = this.withKnownFailure.has(entry)
        ? 'which had only known failures'
        : 'and did not recur';
      return `${name}: ${describeTried(entry, replay)}, ${outcome}`;
    });
  }

  /** Stores a run at once, so that it survives Ctrl+C. `file` is null if the run threw. */
  addUnshrunk(seed: string, { scenario }: RunRequest, file: RunFile | null): void {
    if (this.seeds.includes(seed)) return;
    const entry = file === null ? seed : unshrunkEntryOf(file.info, redactorOf(scenario, file));
    this.added.set(seed, entry);
    this.update([], entry);
  }

  /** Replaces the unshrunk entry of `seed` with steps, unless steps for this failure are stored already. */
  addSteps(seed: string, request: RunRequest, shrunk: ShrinkResult): void {
    const { violation } = shrunk;
    // After one bug is fixed, its seed may show another one, which must not replace the first.
    const findsIt = (entry: FailureEntry): boolean => {
      if (typeof entry === 'string' || this.replays.get(entry)?.failing !== undefined) return true;
      if (this.replays.has(entry)) return false;
      const [base, isFailure] = [{ ...request, seed }, hasViolation(violation)];
      const replay = hasSteps(entry)
        ? replayFailure(base, entry, { isFailure })
        : replayUnshrunk(base, entry, isFailure);
      return replay.failing !== undefined;
    };
    const ofSeed = this.entries.filter((each) => seedOf(each) === seed);
    if (ofSeed.some((each) => hasSteps(each) && findsIt(each))) return;
    try {
      const redact = redactorOf(request.scenario, shrunk.replays.original);
      const stored = stepsOfShrunk(request, shrunk, redact);
      if (stored === null) return;
      const [message = ''] = redactorOf(
        request.scenario,
        shrunk.file,
      )(violation.message)
        .slice(0, messageLengthMax)
        .split('\n');
      const { violation: id, input, steps, ...rest } = stored;
      const entry = {
        violation: id,
        message,
        ...rest,
        ...storableInput(input, redact),
        steps,
      };
      this.update(
        [this.added.get(seed), ...ofSeed.filter((each) => !hasSteps(each) && findsIt(each))],
        entry,
      );
    } catch (error) {
      // The unshrunk entry stays, and the report matters more.
      if (!(error instanceof UsageError)) throw error;
    }
  }

  /** Another process may have stored the same entry, or another one with its seed, which must stay. */
  private update(replaced: readonly (FailureEntry | undefined)[], entry: FailureEntry): void {
    const removed = new Set([...replaced, entry].map((each) => JSON.stringify(each)));
    updateFailures(this.path, this.test, (entries) => [
      ...entries.filter((each) => !removed.has(JSON.stringify(each))),
      entry,
    ]);
  }
}

/** Throws UsageError, which starts with `place`, if an entry does not fit the scenario of `base`. */
export function checkEntry(base: RunRequest, entry: FailureEntry, place: string): void {
  if (typeof entry === 'string') return;
  withPlace(place, entry, () =>
    hasSteps(entry) ? checkSteps(base, entry.steps) : checkUnshrunk(base, entry),
  );
}

/** Adds an entry's place to the UsageError that `act` throws. */
function withPlace<Result>(place: string, entry: FailureEntry, act: () => Result): Result {
  try {
    return act();
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`${place}, seed ${seedOf(entry)}: ${textWithoutCredentials(error.message)}`);
  }
}

interface EntryReplay extends FailureReplay {
  /** Set if the entry is only a seed, of a scenario with faults. */
  readonly hasUnknownFaults?: true;
}

function replayEntry(
  seeded: RunRequest,
  entry: FailureEntry,
  isFailure: (info: RunInfo) => boolean,
): EntryReplay {
  if (hasSteps(entry)) return replayFailure(seeded, entry, { isFailure, searches: true });
  if (typeof entry !== 'string') return replayUnshrunk(seeded, entry, isFailure);
  // The seed has just run. It was a race if the scenario has no faults, and otherwise its faults are unknown.
  if (!injectsFaults(seeded.scenario))
    return replayFailure(seeded, { violation: '', seed: entry, steps: [] }, { isFailure, searches: true });
  // That run may have been too brief for the failure.
  const attempts = triesBriefRecovery(seeded) ? [{ request: seeded }] : [];
  const failing = findFailing(attempts, isFailure);
  return { runs: 1 + attempts.length, exercisedRuns: 0, hasUnknownFaults: true, ...(failing && { failing }) };
}

function describeTried(entry: FailureEntry, replay: EntryReplay): string {
  const { runs, exercisedRuns, search, missedStalls, hasUnknownFaults } = replay;
  if (hasUnknownFaults)
    return `its faults are unknown, because only the seed is stored. It was tried in ${plural(runs, 'run')}`;
  if (exercisedRuns > 0) return `exercised in ${plural(exercisedRuns, 'run')}`;
  if (search !== undefined) return describeSearch(search, runs);
  if (missedStalls !== undefined) return describeMissedStalls(missedStalls, runs);
  const hasFaults = typeof entry !== 'string' && (hasSteps(entry) ? entry.steps : entry.faults).length > 0;
  if (hasFaults)
    return `its faults did not all land at their triggers. It was tried in ${plural(runs, 'run')}`;
  return `it has no faults to repeat, so it was sought in ${plural(runs, 'run')}${runs > 1 ? ' with various seeds' : ''}`;
}

/** Says which trigger is gone, and what was tried in its place. `runs` includes those that missed it. */
export function describeSearch({ trigger, tried, total }: BoundarySearch, runs: number): string {
  // The formatter looks up a machine by its number, so any number gets the anchor's name.
  const { message } = describeTrigger({ ...trigger, machine: 0 }, () => trigger.machine);
  const places = `${tried} of ${trigger.machine}'s ${total} I/O ${total === 1 ? 'boundary' : 'boundaries'}`;
  return `its trigger (${textWithoutCredentials(message)}) no longer fires. It was tried at ${places} in ${plural(runs, 'run')}`;
}

/** Says which stalls are gone, and what was tried in their place. */
export function describeMissedStalls(places: readonly string[], runs: number): string {
  return `no goroutine stalled at ${abridge(places)}. It was tried in ${plural(runs, 'run')}, also with stalls at all other lines`;
}

type Redact = ReturnType<typeof redactorOf>;

/** A redacted input would differ from the one that the seed draws, so it is left out. */
function storableInput(input: string | undefined, redact: Redact): { input?: string } {
  return input !== undefined && redact(input) === input ? { input } : {};
}

function unshrunkEntryOf({ seed, faultSchedule, lanes, input }: RunInfo, redact: Redact): FailureEntry {
  // A trigger may quote a log line, of which a replay needs only the first word.
  const withoutCredentials = ({ trigger, ...fault }: ScheduledFault): ScheduledFault => {
    const { text = '', target = '' } = trigger ?? {};
    // A redacted path would match no file, so the fault keeps only its time.
    if (trigger === undefined || (!targetsPeer(trigger.kind) && redact(target) !== target)) return fault;
    return {
      ...fault,
      trigger: redact(text) === text ? trigger : { ...trigger, text: redact(firstWordOf(text)) },
    };
  };
  const faults = withoutRecovery(faultSchedule)
    .filter((each) => !isAnnotation(each))
    .map(withoutCredentials);
  if (faults.length === 0 && input === undefined) return seed;
  return { seed, machines: lanes.slice(1).map(({ name }) => name), faults, ...storableInput(input, redact) };
}
