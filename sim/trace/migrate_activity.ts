/** Migrates the `Activity` that early traces of version 3 and early swarm results of version 2 share. */
import * as z from 'zod';
import { arrayOf } from '../base/input.ts';

const count = z.int().min(0);

/** The fields that `migrateActivity` reads. */
export const earlyActivitySchema = z.looseObject({
  impacts: arrayOf(arrayOf(z.unknown())).optional(),
  tests: arrayOf(
    z.looseObject({ tests: arrayOf(z.looseObject({ failed: count, unknown: count.optional() })) }),
  ).optional(),
});

/** A value that matches `earlyActivitySchema`. */
export interface EarlyActivity {
  readonly impacts?: readonly (readonly unknown[])[];
  readonly tests?: readonly {
    readonly tests: readonly { readonly failed: number; readonly unknown?: number }[];
  }[];
}

/** Returns an activity in today's form, not yet validated. One that has this form already is unchanged. */
export function migrateActivity({ impacts = [], tests, ...activity }: EarlyActivity): object {
  return {
    machines: [],
    tries: impacts.map((impact) => impact.slice(0, 3)),
    ...activity,
    ...(tests && {
      tests: tests.map((file) => ({
        ...file,
        // `unknown` counted the failures that a fault explains.
        tests: file.tests.map(({ unknown = 0, ...test }) => ({ ...test, failed: test.failed + unknown })),
      })),
    }),
  };
}
