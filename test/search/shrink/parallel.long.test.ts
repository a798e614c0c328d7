import { describe, expect, it } from 'vitest';
import { runScenario, type RunRequest } from '../../../sim/run/run.ts';
import { caseOf, findViolation, runCandidate, type ParallelRunner } from '../../../sim/search/candidates.ts';
import { shrink } from '../../../sim/search/shrink.ts';
import { alwaysFailing } from './tiny.ts';

const base: RunRequest = { scenario: alwaysFailing, seed: '1' };

/** A ParallelRunner that runs each batch in reverse, to show that completion order does not matter. */
function backwards(width: number, windows: number[] = []): ParallelRunner {
  const recorded = { ...base, faultSchedule: runScenario(base).info.faultSchedule };
  return {
    width,
    first(candidates, target) {
      windows.push(candidates.length);
      const files = candidates.map(() => null) as (ReturnType<typeof runCandidate> | null)[];
      for (let i = candidates.length - 1; i >= 0; i--) {
        const candidate = candidates[i];
        if (candidate !== undefined) files[i] = runCandidate(recorded, candidate);
      }
      const position = files.findIndex(
        (file) => file !== null && findViolation(file.info, target) !== undefined,
      );
      const file = files[position];
      return file === undefined || file === null ? null : { position, file };
    },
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
        parallel: backwards(width, windows),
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
