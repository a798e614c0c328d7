/**
 * The stored failures of one `simTest`: adds a new one, replays them, and reports which were exercised.
 *
 * A stored seed first runs with the scenario's own nemesis. If that passes, its entries are replayed
 * (sim/search/neighbourhood.ts). That makes at most ten runs for a stored failure.
 */
import { relative } from 'node:path';
import { UsageError } from '../base/input.ts';
import { msg } from '../base/message.ts';
import { faultsOf } from '../faults/registry.ts';
import { isAnnotation, type ScheduledFault } from '../faults/schedule.ts';
import { targetsPeer } from '../faults/steps.ts';
import { textWithoutCredentials } from '../files/run_files.ts';
import { plural } from '../report/format.ts';
import { redactorOf } from '../report/redaction.ts';
import { openRun, type Run, type RunRequest } from '../run/run.ts';
import { layoutOf } from '../run/scenario/layout.ts';
import { anchorFaults } from '../search/anchors.ts';
import {
  type FailureReplay,
  findObstacle,
  invalidFault,
  replayFailure,
  type StoredFailure,
} from '../search/neighbourhood.ts';
import { ShrinkError, type ShrinkOptions } from '../search/shrink.ts';
import { hasViolation, storableFailure } from '../search/storable_failure.ts';
import type { RunFile } from '../trace/codec.ts';
import { hasKnownFailure } from '../trace/known_failure.ts';
import type { RunInfo } from '../trace/run_info.ts';
import { firstWordOf } from '../world/boundaries.ts';
import {
  type FailureEntry,
  failuresPathOf,
  hasSteps,
  readFailures,
  type RecordedFailure,
  seedOf,
  updateFailures,
} from './failures_file.ts';

const messageLengthMax = 200;

/** The stored failures of one test. */
export class StoredFailures {
  readonly path: string;
  private readonly test: string;
  private readonly entries: readonly FailureEntry[];
  private readonly replays = new Map<FailureEntry, FailureReplay>();
  private readonly withKnownFailure = new Set<FailureEntry>();

  /** `test` includes the names of the test's suites. Throws UsageError if the file is invalid. */
  constructor(testPath: string, test: string) {
    this.path = failuresPathOf(testPath);
    this.test = test;
    this.entries = readFailures(this.path).get(test) ?? [];
  }

  /** The distinct seeds of the entries. */
  get seeds(): string[] {
    return [...new Set(this.entries.map(seedOf))];
  }

  /** Replays the entries that have the request's seed, and returns the first run with a new violation. */
  replay(seeded: RunRequest): RunRequest | undefined {
    for (const entry of this.entries) {
      if (typeof entry === 'string' || entry.seed !== seeded.seed) continue;
      const isFailure = ({ verdict }: RunInfo): boolean => {
        if (hasKnownFailure(verdict)) this.withKnownFailure.add(entry);
        return verdict.violations.length > 0;
      };
      const replay = hasSteps(entry)
        ? replayFailure(seeded, entry, { isFailure })
        : replayRecorded(seeded, entry, isFailure);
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
  addRecorded(seed: string, { scenario }: RunRequest, file: RunFile | null): void {
    if (this.seeds.includes(seed)) return;
    const entry = file === null ? seed : recordedEntryOf(file.info, redactorOf(scenario, file));
    updateFailures(this.path, this.test, (entries) =>
      entries.some((each) => seedOf(each) === seed) ? entries : [...entries, entry],
    );
  }

  /**
   * Replaces the unshrunk entry of `seed` with steps, unless steps for this failure are stored already.
   * `original` is the run of `request`, and `smallest` the smallest one that has the same workload.
   */
  addSteps(
    seed: string,
    request: RunRequest,
    { original, smallest }: { readonly original: RunFile; readonly smallest: RunFile },
    onRun: ShrinkOptions['onRun'],
  ): void {
    const [violation] = smallest.info.verdict.violations;
    if (violation === undefined) return;
    // After one bug is fixed, its seed may show another one.
    const findsIt = (entry: StoredFailure): boolean =>
      (this.replays.get(entry) ?? replayFailure(request, entry, { isFailure: hasViolation(violation) }))
        .failing !== undefined;
    if (this.entries.some((each) => hasSteps(each) && each.seed === seed && findsIt(each))) return;
    try {
      const redact = redactorOf(request.scenario, smallest);
      const stored = storableFailure(request, original, smallest, { redact, onRun });
      if (stored === null) return;
      const [message = ''] = redact(violation.message).slice(0, messageLengthMax).split('\n');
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
      if (!(error instanceof ShrinkError || error instanceof UsageError)) throw error;
    }
  }
}

type Redact = ReturnType<typeof redactorOf>;

/** A redacted input would differ from the one that the seed draws, so it is left out. */
function storableInput(input: string | undefined, redact: Redact): { input?: string } {
  return input !== undefined && redact(input) === input ? { input } : {};
}

function recordedEntryOf({ seed, faultSchedule, lanes, input }: RunInfo, redact: Redact): FailureEntry {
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
  const faults = faultSchedule.filter((each) => !isAnnotation(each)).map(withoutCredentials);
  if (faults.length === 0 && input === undefined) return seed;
  return { seed, machines: lanes.slice(1).map(({ name }) => name), faults, ...storableInput(input, redact) };
}

/** Returns the request that applies a recorded schedule to the machines that now have the recorded names. */
export function requestOfRecorded(
  seeded: RunRequest,
  { seed, machines, faults }: RecordedFailure,
): RunRequest {
  const numbers = new Map<number, number>();
  for (const { id, name } of layoutOf(seeded.scenario, seeded).lanes)
    if (machines.includes(name)) numbers.set(machines.indexOf(name) + 1, id);
  return { ...seeded, seed, faultSchedule: faultsOf(seeded.scenario).renumbered(faults, numbers) };
}

/**
 * Replays the schedule, and then the neighbours of that run. Most of its faults are unnecessary, so a missing
 * trigger means nothing.
 */
function replayRecorded(
  seeded: RunRequest,
  recorded: RecordedFailure,
  isFailure: (info: RunInfo) => boolean,
): FailureReplay {
  const request = requestOfRecorded(seeded, recorded);
  let run: Run;
  try {
    run = openRun(request);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return { runs: 0, unexercised: invalidFault(error) };
  }
  try {
    const steps = anchorFaults(run, {
      isScripted: typeof seeded.scenario.nemesis === 'function',
      redact: String,
    });
    const { info } = run.close();
    const obstacle = findObstacle(seeded, { steps });
    if (obstacle !== undefined) return { runs: 1, unexercised: obstacle };
    if (isFailure(info)) return { failing: request, runs: 1 };
    if (steps.length === 0 && recorded.faults.length > 0)
      return { runs: 1, unexercised: msg('stored/no-fault', 'none of its faults could be injected') };
    const stored = { ...recorded, violation: '', steps, knobs: info.options.knobs ?? {} };
    const { failing, runs, unexercised } = replayFailure(seeded, stored, { isFailure, first: 2 });
    const isOtherInput = unexercised?.messageId === 'stored/other-input';
    return { runs: runs + 1, ...(failing && { failing }), ...(isOtherInput && { unexercised }) };
  } catch {
    // The test runs it again, and reports the error.
    return { failing: request, runs: 1 };
  }
}
