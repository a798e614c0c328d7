import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { ObjectCall, ObjectOperation } from '../../../../sim/checkers/history/operation.ts';
import { checkAgainstModel } from '../../../../sim/checkers/linearizability/check.ts';
import { registerModel } from '../../../../sim/checkers/objects/models.ts';
import { runs } from '../../../support/runs.ts';

/** One step of a process. Two or three processes run sequential steps on two registers. */
type Step = readonly [key: string, isWrite: boolean, value: number | null];
const key = fc.constantFrom('x', 'y');
const step = fc.oneof(
  fc.tuple(key, fc.constant(true), fc.integer({ min: 1, max: 2 })),
  fc.tuple(key, fc.constant(false), fc.constantFrom(null, 1, 2)),
);
const processes = fc.array(fc.array(step, { minLength: 1, maxLength: 3 }), { minLength: 2, maxLength: 3 });

/**
 * The brute-force reference: whether some interleaving of the processes' remaining steps explains every
 * response.
 */
function hasOrder(left: readonly (readonly Step[])[], held: ReadonlyMap<string, number | null>): boolean {
  if (left.every((steps) => steps.length === 0)) return true;
  return left.some(([next, ...rest], at) => {
    if (next === undefined) return false;
    const [name, isWrite, value] = next;
    if (!isWrite && (held.get(name) ?? null) !== value) return false;
    return hasOrder(left.with(at, rest), isWrite ? new Map(held).set(name, value) : held);
  });
}

it(
  'the sequential consistency check agrees with the definition across all registers',
  { tags: 'slow' },
  async () => {
    const seen = { true: 0, false: 0 };
    const numRuns = runs(500, 30_000);
    await fc.assert(
      fc.property(processes, (all) => {
        const history = all.flatMap((steps, process): ObjectOperation[] =>
          steps.map(([name, isWrite, value], at) => {
            const input: ObjectCall = {
              key: name,
              f: isWrite ? 'write' : 'read',
              value: isWrite ? value : null,
            };
            const times = {
              callNs: 10 * process + at,
              callSequence: 0,
              returnNs: 10 * process + at,
              returnSequence: 1,
            };
            return {
              id: 10 * process + at,
              process,
              input,
              ...times,
              outcome: { status: 'ok', output: value },
            };
          }),
        );
        const wanted = hasOrder(all, new Map());
        seen[`${wanted}`]++;
        const { verdict } = checkAgainstModel(history, registerModel(), {
          stepsMax: 100_000,
          isTimeless: true,
        });
        expect(verdict).toBe(wanted ? 'linearizable' : 'violation');
      }),
      { numRuns },
    );
    expect(Math.min(seen.true, seen.false)).toBeGreaterThan(numRuns / 20);
  },
);
