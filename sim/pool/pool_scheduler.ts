/**
 * The scheduler of a swarm. It runs any number of scenarios in worker threads (campaign.ts), and by default
 * continues after a failure. Only the stored failures run in the caller's thread, which has their faults.
 */
import { addCoverage, type CoverageReporter } from '../files/coverage_files.ts';
import type { LoadedScenario } from '../load/loader.ts';
import type { RunRequest } from '../run/run.ts';
import type { Coverage } from '../runtimes/node/code_coverage/counts.ts';
import { steeredRuns } from '../search/steering.ts';
import { countRuns, type SwarmResult, swarmRuns, withoutFingerprint } from '../search/swarm.ts';
import type { RunFile } from '../trace/codec.ts';
import { FingerprintUnion } from '../trace/fingerprint.ts';
import { type CampaignState, isRealFailure, runCampaign } from './campaign.ts';
import { mayDiverge } from './confirm.ts';
import { Confirmations, ConfirmingRunner } from './confirming_runner.ts';
import { LocalRunner } from './local_runner.ts';
import type { Schedule, Scheduler, Work } from './search.ts';
import type { Subject } from './search_plan.ts';

/** The first run of a cause, which has failed again in a new thread. */
export interface ConfirmedCause {
  readonly result: SwarmResult;
  readonly file: RunFile;
  /** Set if its seed alone does not repeat it, because it has the faults of a stored failure. */
  readonly request?: RunRequest;
}

/** The options of a `PoolScheduler`. */
export interface PoolOptions {
  readonly jobs: number;
  /** The wall time after which a run is aborted (default: 10 min, or 30 min with a Go package). */
  readonly runLimitMs?: number | undefined;
  readonly stopOnFailure?: boolean | undefined;
  /** Needed if the plan has canaries. */
  readonly canary?: LoadedScenario;
  /** Gets the code coverage of all runs (default: it is not collected). */
  readonly reportCoverage?: CoverageReporter | undefined;
  /** Called after each result. `runs` is the number that this session has to make, and may be Infinity. */
  readonly onProgress?: (state: CampaignState, runs: number) => void;
  /** Called at once with each of the first causes. */
  readonly onConfirmed?: (cause: ConfirmedCause) => void;
}

const runLimitMsDefault = 600_000;
/** A seed of a Go package may first have to run seed 1 twice, with and without its expensive tests. */
const goRunLimitMsDefault = 3 * runLimitMsDefault;
/** The most causes whose traces are kept. */
const causesMax = 10;

/** Runs one search. */
export class PoolScheduler implements Scheduler<ConfirmedCause> {
  readonly isExhaustive = true;
  /** `requested` is set once it has been interrupted. */
  readonly stop = { requested: false };
  private readonly options: PoolOptions;
  private runners: ConfirmingRunner[] = [];

  constructor(options: PoolOptions) {
    this.options = options;
  }

  /** Aborts the current runs, and starts no others. */
  interrupt(): void {
    this.stop.requested = true;
    for (const runner of this.runners) void runner.stop();
  }

  async run({ subjects, plan, options, earlier, record }: Work): Promise<Schedule<ConfirmedCause>> {
    const { jobs, stopOnFailure = false, canary, reportCoverage, onProgress, onConfirmed } = this.options;
    const { settings, timeMs = Infinity } = options;
    const byName = new Map(subjects.map((subject) => [subject.scenario.name, subject]));
    const tested = new Map(subjects.map(({ scenario }) => [scenario.name, new FingerprintUnion()]));
    const [results, confirmed] = [[...earlier], [] as ConfirmedCause[]];
    const keep = (result: SwarmResult): void => {
      record(result);
      const fingerprint = result.canary ? undefined : tested.get(result.scenario)?.add(result.fingerprint);
      results.push({ ...withoutFingerprint(result), ...(fingerprint && { fingerprint }) });
    };
    const confirm = (cause: ConfirmedCause): void => {
      if (confirmed.length >= causesMax) return;
      confirmed.push(cause);
      onConfirmed?.(cause);
    };
    const stopsAfter = (result: SwarmResult): boolean =>
      (stopOnFailure && isRealFailure(result)) || tested.get(result.scenario)?.conflicts[0] !== undefined;

    const unrepeated = new Set(
      subjects.flatMap(({ scenario }) => (mayDiverge(scenario) ? scenario.name : [])),
    );
    const storedRuns = [...swarmRuns({ ...plan, runs: 0, singleFaults: {} })];
    for (const [name, runs] of Map.groupBy(storedRuns, ({ scenario }) => scenario)) {
      const { scenario, stored } = byName.get(name) as Subject;
      const local = new LocalRunner({ scenario, settings, replayStored: (seeded) => stored?.replay(seeded) });
      unrepeated.delete(name);
      for (const { seed } of runs) {
        const { result, failure } = local.run(seed);
        const repeated = failure && local.confirm(failure);
        keep(repeated?.result ?? result);
        if (repeated?.problem === null) confirm(repeated);
        if (stopsAfter(result)) return { results, confirmed, gaps: [], isCutShort: false };
      }
    }

    const hasGoTests = subjects.some(({ scenario }) => scenario.origin.isGoTest === true);
    const { runLimitMs = hasGoTests ? goRunLimitMsDefault : runLimitMsDefault } = this.options;
    const confirmations = new Confirmations((result, file) => confirm({ result, file }));
    const changedLines = subjects.length > 1 ? (options.labels?.changes?.lines ?? []) : [];
    const isSteered = changedLines.length > 0;
    const remaining = isSteered ? Math.max(0, countRuns(plan) - results.length) : countRuns(plan, results);
    this.runners = Array.from(
      { length: Math.min(jobs, remaining) },
      () => new ConfirmingRunner(confirmations),
    );
    let coverage: Coverage = [];
    try {
      await runCampaign(
        {
          plan: isSteered ? steeredRuns(plan, changedLines, results) : plan,
          settings,
          runLimitMs,
          timeMs,
          before: results,
          stopsAfter,
          scenarioOf: (run) => (run.canary ? canary : byName.get(run.scenario)?.scenario) as LoadedScenario,
          isRepeated: (run) => !run.canary && unrepeated.delete(run.scenario),
          onCoverage: reportCoverage && ((more) => void (coverage = addCoverage(coverage, more))),
        },
        this.runners,
        (result, state) => {
          keep(result);
          onProgress?.(state, remaining);
        },
        this.stop,
      );
    } finally {
      await Promise.all(this.runners.map((runner) => runner.stop()));
    }
    await reportCoverage?.(coverage);
    return { results, confirmed, gaps: [], isCutShort: this.stop.requested };
  }
}
