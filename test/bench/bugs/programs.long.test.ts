/**
 * Checks that the default faults find the bugs of the benchmark (bench/bugs/programs), without false positives, and
 * that the trace confirms the explanation of each.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { readRunFile } from '../../../sim/files/run_files.ts';
import { caseNames } from '../../../bench/bugs/programs/cases.ts';
import type { CaseResult } from '../../../bench/records/bug_report.ts';
import { reportOf } from '../../../bench/bugs/run_driver.ts';
import { falseStatements } from '../../sim/explain/false_statements.ts';

const folder = mkdtempSync(join(tmpdir(), 'detcd-bugs-'));
afterAll(() => rmSync(folder, { recursive: true }));

const rare = ['libraries/keep-alive', 'libraries/etcd-watch', 'libraries/qos2'];
// The default faults must not be tuned on `unseen`, and seldom make the 21 disconnects that `ioredis` needs.
const common = caseNames.filter(
  (name) => !rare.includes(name) && !/^unseen\/|^reported\/ioredis$/.test(name),
);
const scripted = caseNames.filter((name) => /^(?:reported|unseen)\//.test(name));

describe.each([
  { set: 'programs', names: common, seeds: 50, twins: 10 },
  { set: 'programs', names: rare, seeds: 200, twins: 10 },
  { set: 'scripted', names: scripted, seeds: 5, twins: 5 },
])('the set $set, within $seeds seeds', ({ set, names, seeds, twins }) => {
  let results: CaseResult[];
  // The cases share one process, because most take less time than its start.
  beforeAll(() => {
    const options = [`--seeds=${seeds}`, `--twins=${twins}`, `--save=${folder}`, '--warm'];
    results = reportOf(`${set}/^(${names.join('|')})$`, ...options).sets.flatMap(({ cases }) => cases);
  });

  it.each(names)('%s is found and explained, and its twin passes', (name) => {
    const result = results.find((each) => each.name === name);
    expect(result, result?.error).toMatchObject({ outcome: 'found', twinRuns: twins, falsePositives: [] });
    expect(falseStatements(readRunFile(join(folder, set, name, '1')))).toEqual([]);
  });
});
