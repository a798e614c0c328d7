/**
 * The budgets of the searches that follow a stored failure's first runs. A fixed bug pays them in every test
 * run, so each is in proportion to a default test. They count work and never wall time, so that a verdict
 * does not depend on the host.
 */
import { baseSeedOf } from '../../base/seed.ts';
import type { RunFile } from '../../trace/codec.ts';
import { defaultBudget, testCosts, workOf } from '../budget.ts';

/** Work is in units of a default test's. */
const aroundAnchors = { work: 0.25, runsMin: 18, runsMax: 40 };
const atOtherBoundaries = { work: 1, runsMin: 32, runsMax: 120 };
const overSeeds = { work: 1, runsMax: 200 };
/** A race that took N seeds to find occurs about once in N, and so gets `runsPerSeed` times N runs. */
const overSeedsIfRare = { work: 8, runsPerSeed: 10, runsMax: 2000 };

/** Adds up the runs of one stored failure or script. */
export class SearchBudget {
  private runs = 0;
  private work = 0;

  charge(file: RunFile): void {
    this.runs++;
    this.work += workOf(file, testCosts) / defaultBudget.work;
  }

  /** Whether a failure whose anchors have fired gets another run. The runs so far count. */
  allowsNeighbour(): boolean {
    const { work, runsMin, runsMax } = aroundAnchors;
    return this.runs < (this.work < work ? runsMax : runsMin);
  }

  /** Whether a failure without steps, which `seed` has found, gets another run. The runs so far count. */
  allowsRace(seed: string): boolean {
    const { runs, work } = this;
    if (work < overSeeds.work && runs < overSeeds.runsMax) return true;
    const wanted = Math.min(overSeedsIfRare.runsPerSeed * Number(baseSeedOf(seed)), overSeedsIfRare.runsMax);
    return work < overSeedsIfRare.work && runs < wanted;
  }

  /**
   * Returns a function that tells whether a search at other boundaries, which starts now, gets another run.
   */
  startBoundarySearch(): () => boolean {
    const { runs: runsBefore, work: workBefore } = this;
    const { work, runsMin, runsMax } = atOtherBoundaries;
    return () => this.runs - runsBefore < (this.work - workBefore < work ? runsMax : runsMin);
  }
}
