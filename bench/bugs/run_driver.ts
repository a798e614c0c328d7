/** Runs the built `npm run bench -- bugs`, for tests. */
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import type { BugReport } from '../records/bug_report.ts';
import { root } from '../../tools/setup.ts';

export function runDriver(...args: string[]): SpawnSyncReturns<string> {
  return spawnSync(process.execPath, ['bench/bugs/main.ts', ...args], {
    cwd: root,
    encoding: 'utf8',
    maxBuffer: Infinity,
  });
}

/** Throws if the driver prints no report. */
export function reportOf(...args: string[]): BugReport {
  const { stdout, stderr } = runDriver(...args, '--json');
  if (stdout === '') throw new Error(`the benchmark failed:\n${stderr}`);
  return JSON.parse(stdout) as BugReport;
}
