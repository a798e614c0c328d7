/**
 * The stored failures of one `simTest`: adds a new one, replays them, and reports which were exercised.
 *
 * A stored seed first runs with the scenario's own nemesis. If that passes, its entries are replayed
 * (sim/search/neighbourhood.ts). That makes at most ten runs for a stored failure.
 */
import { relative } from 'node:path';
import { UsageError } from '../base/input.ts';
import { isAnnotation, type ScheduledFault, withoutRecovery } from '../faults/schedule.ts';
import { targetsPeer } from '../faults/steps.ts';
import { textWithoutCredentials } from '../files/run_files.ts';
import { plural } from '../report/format.ts';
import { redactorOf } from '../report/redaction.ts';
import type { RunRequest } from '../run/run.ts';
import { type FailureReplay, replayFailure, type StoredFailure } from '../search/neighbourhood.ts';
import type { ShrinkResult } from '../search/shrink/shrink.ts';
import { hasViolation, stepsOfShrunk } from '../search/stored/anchor_failure.ts';
import { replayUnshrunk } from '../search/stored/unshrunk_failure.ts';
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

/** The names of the tests that this process has declared, without those of their suites. */
const declaredTests = new Map<string, number>();
/** The entries that a test has warned about, by file and name. */
const reportedOrphans = new Set<string>();

/** Records a test's name, so that entries of a test which no longer exists can be noticed. */
export function noteDeclaredTest(name: string): void {
  declaredTests.set(name, (declaredTests.get(name) ?? 0) + 1);
}

/** The stored failures of one test. */
export class FailureStore {
  readonly path: string;
  private readonly test: string;
  private readonly otherTests: readonly string[];
  private readonly entries: readonly FailureEntry[];
  private readonly replays = new Map<FailureEntry, FailureReplay>();
  private readonly withKnownFailure = new Set<FailureEntry>();

  /** `test` includes the names of the test's suites. Throws UsageError if the file is invalid. */
  constructor(testPath: string, test: string) {
    this.path = failuresPathOf(testPath);
    this.test = test;
    const tests = readFailures(this.path);
    this.entries = tests.get(test) ?? [];
    this.otherTests = [...tests].flatMap(([name, { length }]) => (name === test || length === 0 ? [] : name));
  }

  /**
   * Returns a warning for each test in the file that was probably renamed, once per process. `name` is this
   * test's own, without its suites.
   */
  describeOrphans(name: string): string[] {
    const isNamed = (stored: string, own: string): boolean => stored === own || stored.endsWith(` ${own}`);
    // If only one test has this name, another entry with it belongs to a suite that was renamed.
    const others = [...declaredTests].flatMap(([each, count]) => (each === name && count === 1 ? [] : each));
    if (!declaredTests.has(name)) return [];
    return this.otherTests.flatMap((stored) => {
      const key = JSON.stringify([this.path, stored]);
      if (reportedOrphans.has(key) || others.some((own) => isNamed(stored, own))) return [];
      reportedOrphans.add(key);
      return `warning: ${relative('.', this.path)}: no test is called "${stored}", so its stored failures did not run. If it was renamed, rename it there too.`;
    });
  }

  /** The distinct seeds of the entries. */
  get seeds(): string[] {
    return [...new Set(this.entries.map(seedOf))];
  }

  /**
   * Replays the entries that have the request's seed, and returns the first run with a new violation. `onRun`
   * gets the number of each finished run.
   */
  replay(seeded: RunRequest, onRun?: (number: number) => void): RunRequest | undefined {
    let count = 0;
    for (const entry of this.entries) {
      if (typeof entry === 'string' || entry.seed !== seeded.seed) continue;
      const isFailure = ({ verdict }: RunInfo): boolean => {
        onRun?.(++count);
        if (hasKnownFailure(verdict)) this.withKnownFailure.add(entry);
        return verdict.violations.length > 0;
      };
      const replay = hasSteps(entry)
        ? replayFailure(seeded, entry, { isFailure })
        : replayUnshrunk(seeded, entry, isFailure);
      this.replays.set(entry, replay);
      if (replay.failing !== undefined) return replay.failing;
    }
    return undefined;
  }

  /** Returns one line for each entry that was replayed without a failure. */
  describeReplays(): string[] {
    return [...this.replays].map(([entry, { runs, unexercised }]) => {
      const name = `stored failure of seed ${seedOf(entry)}${hasSteps(entry) ? ` (${entry.violation})` : ''}`;
      const outcome = this.withKnownFailure.has(entry)
        ? 'which had only known failures'
        : 'and did not recur';
      return unexercised === undefined
        ? `${name}: exercised in ${plural(runs, 'run')}, ${outcome}`
        : `warning: ${relative('.', this.path)}: ${name}: not exercised, because ${textWithoutCredentials(unexercised.message)}`;
    });
  }

  /** Stores a run at once, so that it survives Ctrl+C. `file` is null if the run threw. */
  addUnshrunk(seed: string, { scenario }: RunRequest, file: RunFile | null): void {
    if (this.seeds.includes(seed)) return;
    const entry = file === null ? seed : unshrunkEntryOf(file.info, redactorOf(scenario, file));
    updateFailures(this.path, this.test, (entries) =>
      entries.some((each) => seedOf(each) === seed) ? entries : [...entries, entry],
    );
  }

  /** Replaces the unshrunk entry of `seed` with steps, unless steps for this failure are stored already. */
  addSteps(seed: string, request: RunRequest, shrunk: ShrinkResult): void {
    const { violation } = shrunk;
    // After one bug is fixed, its seed may show another one.
    const findsIt = (entry: StoredFailure): boolean =>
      (this.replays.get(entry) ?? replayFailure(request, entry, { isFailure: hasViolation(violation) }))
        .failing !== undefined;
    if (this.entries.some((each) => hasSteps(each) && each.seed === seed && findsIt(each))) return;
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
      updateFailures(this.path, this.test, (entries) => [
        ...entries.filter((each) => hasSteps(each) || seedOf(each) !== seed),
        entry,
      ]);
    } catch (error) {
      // The unshrunk entry stays, and the report matters more.
      if (!(error instanceof UsageError)) throw error;
    }
  }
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
