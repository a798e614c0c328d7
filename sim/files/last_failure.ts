/**
 * The record of the last failure in the working directory, which is the default run of `detcd show` and the
 * other commands. A copied project may bring such a file along, so it is as untrusted as a trace.
 */
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { UsageError } from '../base/usage_error.ts';
import { originOf } from '../run/scenario/origin.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import { ignoringErrors } from './leftovers.ts';
import { readOpened } from './opened_file.ts';
import { replaceFile } from './run_files.ts';

const folder = 'runs';
const fileName = '.last-failure';

const recordSchema = z.object({
  /** The run's directory. */
  directory: z.string(),
  /** The scenario's file or test, whose path a trace lacks. Absent for a built-in scenario. */
  scenario: z.string().optional(),
});

/** Records that `directory` has the last failure. A read-only project must not hide the failure itself. */
export function recordLastFailure(directory: string, scenario: CompleteScenario): void {
  ignoringErrors(() => {
    mkdirSync(folder, { recursive: true });
    replaceFile(folder, fileName, JSON.stringify({ directory, scenario: originOf(scenario)?.address }));
  });
}

/** Returns the record, or undefined if there is none. Throws UsageError if it is damaged. */
export function readLastFailure(): z.infer<typeof recordSchema> | undefined {
  const path = join(folder, fileName);
  if (!existsSync(path)) return undefined;
  const text = readOpened(path, String);
  const record = ignoringErrors(() => recordSchema.parse(JSON.parse(text)));
  if (record !== undefined) return record;
  throw new UsageError(`${path}: the record of the last failure is damaged. Name a run's directory.`);
}
