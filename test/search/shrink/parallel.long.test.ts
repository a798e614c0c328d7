import { describe, expect, it } from 'vitest';
import type { RunRequest } from '../../../sim/run/run.ts';
import {
  type CandidateResult,
  candidateResultOf,
  type ParallelRunner,
  type Search,
} from '../../../sim/search/candidates.ts';
import { caseOf, simulate } from '../../../sim/search/replays.ts';
import { shrink } from '../../../sim/search/shrink.ts';
import { alwaysFailing } from './tiny.ts';

const base: RunRequest = { scenario: alwaysFailing, seed: '1' };

/** A ParallelRunner that runs each batch in reverse, to show that completion order does not matter. */
function backwards(width: number, { target, replays }: Search, batches: number[]): ParallelRunner {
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

describe('candidates that run in parallel', () => {
  const sequential = shrink(base, { attempts: Infinity });

  it('give the same result and the same counts as sequential shrinking', () => {
    expect(sequential.after.clients).toBe(1);
    for (const width of [2, 5]) {
      const windows: number[] = [];
      const parallelResult = shrink(base, {
        attempts: Infinity,
        parallel: (search) => backwards(width, search, windows),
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
