/** Finds the failure that `detcd export` was given, and turns it into fault steps. */
import { UsageError } from '../../sim/base/usage_error.ts';
import { type LoadedRequest, withVariables } from '../../sim/load/loader.ts';
import { overridesSchema, type RunOverrides } from '../../sim/load/run_overrides.ts';
import { namesTestFile, parseTestPath, selectTest, testsIn } from '../../sim/load/test_file.ts';
import { redactorOf } from '../../sim/report/redaction.ts';
import { type RunRequest, runScenario } from '../../sim/run/run.ts';
import { layoutOf } from '../../sim/run/scenario/layout.ts';
import { replayFailure, type StoredFailure } from '../../sim/search/stored/neighbourhood.ts';
import { findViolation } from '../../sim/search/shrink/candidates.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { type Violation, violationKey } from '../../sim/trace/violation.ts';
import { Replays } from '../../sim/search/replays.ts';
import { shrink, type ShrinkOptions } from '../../sim/search/shrink/shrink.ts';
import { anchoredFailure, stepsOfShrunk } from '../../sim/search/stored/anchor_failure.ts';
import { failuresPathOf, hasSteps, readFailures, seedOf } from '../../sim/testing/failures_file.ts';
import { checkEntry } from '../../sim/testing/stored_failures.ts';
import {
  replayUnshrunk,
  requestOfUnshrunk,
  type UnshrunkFailure,
} from '../../sim/search/stored/unshrunk_failure.ts';
import { runFlagNames, type RunFlags, type TraceFlags } from '../shared/flags.ts';
import { loader, resolveRun } from '../shared/run_selection.ts';
import { selectFailure, withFailure } from '../../sim/trace/failure.ts';

/** A failure with everything that a test for it needs. */
export interface FailureSource {
  /** The scenario's file or test as the user named it. Absent for a built-in scenario. */
  readonly address?: string;
  /** The scenario and the settings with which the steps run. */
  readonly base: LoadedRequest;
  readonly stored: StoredFailure;
  /** Absent for a test's stored steps, which record only the property. */
  readonly violation?: Violation;
  /** The run in which the steps had the violation. Absent if they have not been seen to have it. */
  readonly reproduction?: RunInfo;
}

/** Throws UsageError if `name` and the flags do not select exactly one failure. */
export function findFailure(
  name: string | undefined,
  flags: RunFlags & TraceFlags,
  onRun: ShrinkOptions['onRun'],
): FailureSource {
  const hasOwnSettings = [...runFlagNames, 'scenario'].some((flag) => flag !== 'seed' && flag in flags);
  const stored =
    name !== undefined && namesTestFile(name) && !hasOwnSettings ? findStored(name, flags, onRun) : undefined;
  if (stored !== undefined) return stored;
  const { request, paths } = resolveRun(name, flags);
  if (request.scenario.origin.isGoTest === true)
    throw new UsageError(
      `${name ?? 'the last failure'} is a run of Go tests, which are their own regression test. To search in CI, run \`detcd swarm\` there.`,
    );
  const address = paths.scenario;
  return {
    ...(address !== undefined && { address }),
    ...failureOfRun(name ?? 'the last failure', request, onRun),
  };
}

/** Returns undefined if `seed` is given and is not stored, so that the seed itself runs. */
function findStored(
  address: string,
  { seed, env }: RunFlags,
  onRun: ShrinkOptions['onRun'],
): FailureSource | undefined {
  const { fullName, options } = selectTest(address, testsIn(address));
  const path = failuresPathOf(parseTestPath(address).file);
  const tests = readFailures(path);
  // Jest joins the names of suites with spaces.
  const all = tests.get(fullName) ?? tests.get(fullName.replaceAll(' > ', ' ')) ?? [];
  // Of two failures with one seed, the later one is the bug that was found last.
  const [entry, ...others] = all
    .filter((each) => seed === undefined || seedOf(each) === String(seed))
    .reverse();
  if (entry === undefined) {
    if (seed !== undefined) return undefined;
    throw new UsageError(
      `${path} has no failure of "${fullName}". Run the test first, or name a failing seed with --seed.`,
    );
  }
  if (seed === undefined && others.length > 0)
    throw new UsageError(
      `${path} has several failures of "${fullName}". Select one with --seed: ${all.map(seedOf).join(', ')}.`,
    );
  const settings = Object.entries(options).filter(
    ([key, value]) => key in overridesSchema.shape && value !== undefined,
  );
  const base = {
    ...(Object.fromEntries(settings) as RunOverrides),
    scenario: withVariables(loader.load(address), env),
    seed: seedOf(entry),
  };
  checkEntry(base, entry, `${path}: "${fullName}"`);
  if (hasSteps(entry)) return { address, base, stored: withNeededMajorityCheck(base, entry) };
  const request =
    typeof entry === 'string' ? base : { ...requestOfEntry(base, entry), scenario: base.scenario };
  return { address, ...failureOfRun(`seed ${base.seed} of ${path}`, request, onRun) };
}

const hasAnyViolation = ({ verdict }: RunInfo): boolean => verdict.violations.length > 0;

function requestOfEntry(base: LoadedRequest, entry: UnshrunkFailure): RunRequest {
  const failing = entry.mayNeedMajorityCheck && replayUnshrunk(base, entry, hasAnyViolation).failing;
  return failing ?? requestOfUnshrunk(base, entry);
}

/** A script has only the faults that it names, so a majority check that the failure needs becomes a step. */
function withNeededMajorityCheck(base: LoadedRequest, stored: StoredFailure): StoredFailure {
  if (stored.mayNeedMajorityCheck !== true) return stored;
  const { failing } = replayFailure(base, stored, { isFailure: hasAnyViolation });
  const check = failing?.faultSchedule?.find(({ kind }) => kind === 'checkMajority');
  if (check === undefined) return stored;
  const { atNs: _, ...inject } = check;
  const at = stored.steps.findIndex((step) => 'inject' in step);
  return { ...stored, steps: stored.steps.toSpliced(at, 0, { inject }) };
}

/**
 * A shrunk run may have fewer machines and operations than a test can ask for. The seed's own run is then
 * shrunk again.
 */
function failureOfRun(
  name: string,
  request: LoadedRequest,
  onRun: ShrinkOptions['onRun'],
): Omit<FailureSource, 'address'> {
  const { scenario, seed, bugs, etcd, knownFailures } = request;
  const { members, clients, durationMs = 0, load, inputPath } = request;
  const file = runScenario(request);
  const { violations } = file.info.verdict;
  const violation = selectFailure(violations, request.failure);
  if (violation === undefined)
    throw new UsageError(
      `${name}: ${violations.length === 0 ? 'the run has no violation' : `the saved failure (${request.failure?.id}) did not recur`}. Export a failure before you fix its bug, or once a test has stored it.`,
    );
  const own = {
    scenario,
    seed,
    ...(bugs && { bugs }),
    ...(etcd !== undefined && { etcd }),
    ...(knownFailures && { knownFailures }),
  };
  const isShrunk =
    load !== undefined ||
    inputPath !== undefined ||
    (members ?? Infinity) < (layoutOf(scenario).primary.service.membersMin ?? 1);
  const seeded = isShrunk ? runScenario(own) : undefined;
  const unshrunk = seeded && findViolation(seeded.info, violationKey(violation));
  const original = seeded && unshrunk ? withFailure(seeded, unshrunk) : file;
  const base = unshrunk
    ? own
    : {
        ...own,
        ...(members !== undefined && { members }),
        ...(clients !== undefined && { clients }),
        ...(durationMs > scenario.durationMs && { durationMs }),
      };
  const redact = redactorOf(scenario, original);
  const shrunk = shrink(base, { replays: new Replays(base, original), ...(onRun && { onRun }) });
  let reproduction: RunInfo | undefined;
  const stored =
    stepsOfShrunk(base, shrunk, redact, (info) => {
      reproduction = info;
    }) ?? anchoredFailure(base, original.info, redact);
  return { base, violation, stored, ...(reproduction && { reproduction }) };
}
