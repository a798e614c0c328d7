/** The search for one bug, and the check of its twin. */
import type { FailedRun, RunFailure, SearchResult } from '../records/bug_report.ts';
import type { Bug, Inspection, PlannedRun } from './case.ts';

/** The help in main.ts describes the options. A null budget is unlimited. */
export interface SearchOptions extends Inspection {
  readonly from: number;
  readonly seeds: number | null;
  readonly cpu: number | null;
  readonly twins: number;
  readonly rate?: boolean;
}

const failedRun = (run: PlannedRun, { id, message }: RunFailure): FailedRun => ({ ...run, id, message });

/** Returns the result of a search that has made no run. */
export function emptyResult(): SearchResult {
  return {
    outcome: 'missed',
    runs: 0,
    cpuSeconds: 0,
    wallMs: 0,
    failure: null,
    otherFailures: [],
    twinRuns: 0,
    falsePositives: [],
  };
}

/** Runs the buggy variant until it shows the bug or a budget is spent, and then runs the twin. */
export async function search(bug: Bug, options: SearchOptions): Promise<SearchResult> {
  const { from, seeds, cpu, twins, rate = false } = options;
  const { plan: planSeed = (index) => ({ seed: from + index }) } = bug;
  const singleFaults = Math.min(bug.singleFaults ?? 0, seeds ?? Infinity);
  const plan = (index: number): PlannedRun | undefined =>
    index < singleFaults ? { seed: from, singleFault: index + 1 } : planSeed(index - singleFaults);
  const result = emptyResult();
  const startMs = performance.now();
  let [runs, failingRuns, cpuSeconds] = [0, 0, 0];
  while (runs - singleFaults !== seeds) {
    const run = plan(runs);
    if (run === undefined) break;
    const outcome = await bug.buggy(run, cpu === null ? undefined : cpu - cpuSeconds);
    cpuSeconds += outcome.cpuSeconds;
    if (cpu !== null && cpuSeconds > cpu) break;
    runs++;
    const symptom = outcome.failures.find((failure) => bug.isExpected(failure, outcome));
    // A symptom may have another cause, which the fix does not cure.
    const ofTwin = symptom && (await outcome.replayOnTwin?.());
    const expected = ofTwin === undefined ? symptom : undefined;
    const [other] = outcome.failures;
    // A small program has fewer single faults, and a run without any is inconclusive.
    const isBeyondList = run.singleFault !== undefined && other?.id === 'inconclusive';
    if (ofTwin !== undefined) result.falsePositives.push(failedRun(run, ofTwin));
    else if (expected !== undefined) failingRuns++;
    else if (other !== undefined && !isBeyondList) result.otherFailures.push(failedRun(run, other));
    if (result.failure !== null) continue;
    result.runs = runs;
    result.cpuSeconds = Number(cpuSeconds.toFixed(2));
    result.wallMs = Math.round(performance.now() - startMs);
    if (expected === undefined) continue;
    result.failure = {
      ...failedRun(run, expected),
      ...(outcome.strategies && { strategies: outcome.strategies }),
    };
    const shrunk = await outcome.inspect?.(options);
    if (shrunk !== undefined) result.shrunk = shrunk;
    if (!rate) break;
  }
  result.outcome = result.failure === null ? (bug.explainMiss?.() ?? 'missed') : 'found';
  if (rate) result.rate = { runs, failingRuns, cpuSeconds: Number(cpuSeconds.toFixed(2)) };

  // The failing run comes first: if the twin fails in it too, the failure was not due to the bug.
  const firstSeeds = Array.from({ length: twins }, (_, at) => singleFaults + at);
  const indexes = new Set([...(result.failure === null ? [] : [result.runs - 1]), ...firstSeeds]);
  for (const run of [...indexes].slice(0, twins).map(plan)) {
    if (run === undefined || bug.fixed === undefined) break;
    const outcome = await bug.fixed(run);
    // A release with one fix has other bugs, which must not hide the symptom of this one.
    const symptom = outcome.failures.find((failure) => bug.isExpected(failure, outcome));
    const [failure] = outcome.failures;
    result.twinRuns++;
    if (symptom !== undefined) result.falsePositives.push({ ...failedRun(run, symptom), isSymptom: true });
    else if (failure !== undefined) result.falsePositives.push(failedRun(run, failure));
  }
  return result;
}
