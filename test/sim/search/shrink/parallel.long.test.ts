import { describe, expect, it } from 'vitest';
import { callback, type Scenario } from '../../../../sim/api/library.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import type { RunRequest } from '../../../../sim/run/run.ts';
import {
  type CandidateResult,
  candidateResultOf,
  type ParallelRunner,
  type Search,
} from '../../../../sim/search/shrink/candidates.ts';
import { caseOf, simulate } from '../../../../sim/search/replays.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import { alwaysFailing } from './tiny.ts';

/** Needs so many faults that the candidates for their removal fill a wide batch. */
const sevenCrashes = completeScenario(
  {
    machines: { app: callback(() => ({}), { count: 1 }) },
    durationMs: 3000,
    *nemesis(nemesis) {
      for (let i = 0; i < 8; i++) {
        yield* nemesis.sleep(200);
        yield* nemesis.bounce(1, 50);
      }
    },
    check: ({ summary }) => summary.crashes < 7,
  } satisfies Scenario,
  'crashes.ts',
);

/** A ParallelRunner that runs each batch in reverse, to show that completion order does not matter. */
function backwards(
  base: RunRequest,
  width: number,
  { target, replays }: Search,
  batches: number[],
): ParallelRunner {
  const results = new Map<string, CandidateResult>();
  return {
    width,
    start(candidates) {
      const batch = candidates.slice(0, width);
      batches.push(batch.length);
      results.clear();
      for (const each of batch.toReversed())
        results.set(
          JSON.stringify(each),
          candidateResultOf(simulate(base, each, replays.eventsMaxOf(each)), target),
        );
    },
    take: (candidate) => results.get(JSON.stringify(candidate)),
  };
}

describe.each([
  { scenario: alwaysFailing, widths: [2], left: { clients: 1, crashes: 0 } },
  { scenario: sevenCrashes, widths: [2, 5], left: { clients: 0, crashes: 7 } },
])('candidates of $scenario.name that run in parallel', ({ scenario, widths, left }) => {
  const base: RunRequest = { scenario, seed: '1' };
  const sequential = shrink(base, { attempts: Infinity });

  it('give the same result and the same counts as sequential shrinking', () => {
    expect(sequential.after.clients).toBe(left.clients);
    expect(sequential.file.info.summary.crashes).toBe(left.crashes);
    for (const width of widths) {
      const windows: number[] = [];
      const parallelResult = shrink(base, {
        attempts: Infinity,
        parallel: (search) => backwards(base, width, search, windows),
      });
      expect(parallelResult.file.info.digest).toBe(sequential.file.info.digest);
      expect(parallelResult.after).toEqual(sequential.after);
      expect([parallelResult.tried, parallelResult.accepted]).toEqual([
        sequential.tried,
        sequential.accepted,
      ]);
      // Confirm that batches had the full width.
      expect(Math.max(...windows)).toBe(width);
    }
  });

  it('give a case that matches the recorded run', () => {
    expect(caseOf(sequential.file.info)).toEqual(sequential.after);
  });
});
