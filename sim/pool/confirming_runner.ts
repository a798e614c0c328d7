/** The runners of a campaign: each has a worker thread, and confirms a failure in a new one. */
import { printError } from '../../core/host/printing.ts';
import { isBuiltIn } from '../run/scenario/origin.ts';
import { causeKey, isSameResult, type SwarmResult } from '../search/swarm.ts';
import { builtInFaults } from '../services/etcd/faults/index.ts';
import { builtInProfiles } from '../services/profiles.ts';
import { decodeRunFile, type RunFile } from '../trace/codec.ts';
import { fitsMemory } from '../trace/run_info.ts';
import { withFigures } from '../trace/summary/run_figures.ts';
import { hasDiverged, notReproducible } from './confirm.ts';
import { divergedResult } from './execute_run.ts';
import { PoolThread, type Runner, type RunOutcome, type SeedJob } from './worker_pool.ts';

/** Called with a failure that has recurred, unless its run threw. */
type OnConfirmed = (result: SwarmResult, file: RunFile) => void;

/** The state that the runners of one swarm share, so that they confirm each cause once. */
export class Confirmations {
  /** By `causeKey`: whether a failure has recurred in a new thread. */
  readonly byCause = new Map<string, Promise<boolean>>();
  readonly onConfirmed: OnConfirmed | undefined;

  constructor(onConfirmed?: OnConfirmed) {
    this.onConfirmed = onConfirmed;
  }
}

/** A runner with its own worker thread, which confirms each new cause of failure in another thread. */
export class ConfirmingRunner implements Runner {
  private readonly thread = new PoolThread();
  private readonly confirmations: Confirmations;

  constructor(confirmations = new Confirmations()) {
    this.confirmations = confirmations;
  }

  /**
   * Executes a run. If it fails by a cause that has not been confirmed yet, repeats it in a new thread. If
   * the failure does not recur there, then an earlier run of this thread caused it, or the scenario is not
   * deterministic.
   */
  async run(job: SeedJob, limitMs: number): Promise<RunOutcome> {
    const first = await this.thread.run(job, limitMs);
    if (first.kind === 'result' && first.output !== undefined) printError(first.output);
    if (first.kind === 'lost' || first.result.passed || job.run.canary) return first;
    const { result } = first;
    if (lackedMemory(result) || result.failures.some(hasDiverged)) return first;
    const { byCause } = this.confirmations;
    const key = causeKey(result, isBuiltIn(job.scenario), builtInProfiles);
    // Another runner may be confirming this cause. If it cannot, this run needs its own repetition.
    const earlier = byCause.get(key) ?? Promise.resolve(false);
    const repeated = earlier.then((isConfirmed) => isConfirmed || this.confirm(job, result, limitMs));
    byCause.set(
      key,
      repeated.then(
        (outcome) => outcome === true,
        () => false,
      ),
    );
    const outcome = await repeated;
    return typeof outcome === 'boolean' ? first : outcome;
  }

  /** Returns true if the failure recurs, false if that is unknown, or else the outcome that replaces it. */
  private async confirm(job: SeedJob, first: SwarmResult, limitMs: number): Promise<boolean | RunOutcome> {
    const { onConfirmed } = this.confirmations;
    // Keep the first thread, because a new one needs many runs to become as fast.
    const fresh = new PoolThread();
    const second = await fresh.run(
      { ...job, keepsTrace: onConfirmed !== undefined, hasCoverage: false },
      limitMs,
    );
    await fresh.stop();
    if (second.kind === 'lost') return second;
    if (lackedMemory(second.result)) return false;
    if (isSameResult(first, second.result)) {
      if (second.bytes !== undefined)
        onConfirmed?.(first, withFigures(decodeRunFile(second.bytes), builtInFaults));
      return true;
    }
    if (second.result.outcome === 'internal') return second;
    await this.stop();
    return { kind: 'result', result: divergedResult(first, notReproducible(job.run.seed)) };
  }

  stop(): Promise<void> {
    return this.thread.stop();
  }
}

const lackedMemory = ({ checked }: SwarmResult): boolean => checked?.includes(fitsMemory.id) === true;
