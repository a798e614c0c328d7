/** Runs detcd and Porcupine under the same meter and limits. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../../core/host/package_root.ts';
import type { HistoryCheckResult } from '../../../sim/files/history_file.ts';
import type { KnownHistory } from './histories.ts';

/** The limits of a process: wall time and resident memory. */
export interface Limits {
  readonly seconds: number;
  readonly megabytes: number;
}

/** The output of meter/main.go. */
interface MeteredRun {
  readonly stdout: string;
  /** The limit at which the process was killed, if any. */
  readonly exceeded: 'time' | 'memory' | null;
  readonly wallSeconds: number;
  readonly cpuSeconds: number;
  readonly peakMegabytes: number;
}

/** The output of driver/main.go. */
interface Verdicts {
  /** One verdict for each file. */
  readonly verdicts: readonly HistoryCheckResult['verdict'][];
}

/** A checker's whole process. The verdicts are missing if a limit was exceeded. */
export type Measurement = Omit<MeteredRun, 'stdout'> & Partial<Verdicts>;

const roundsMax = 5;
const pathOf = (path: string): string => fileURLToPath(new URL(path, packageRoot));

/** Builds `meter` and `driver` into the directory `programs`. Throws if Go is missing or fails. */
export function buildPrograms(programs: string): void {
  execFileSync('go', ['build', '-o', programs, './...'], { cwd: pathOf('bench/speed/porcupine') });
}

/** Runs a command up to five times within one time limit, and returns the fastest run. */
export function fastestRun(programs: string, command: readonly string[], limits: Limits): MeteredRun {
  const run = (seconds: number): MeteredRun =>
    JSON.parse(
      execFileSync(
        join(programs, 'meter'),
        [`-seconds=${seconds}`, `-megabytes=${limits.megabytes}`, ...command],
        { encoding: 'utf8', maxBuffer: Infinity },
      ),
    ) as MeteredRun;
  let fastest = run(limits.seconds);
  if (fastest.exceeded !== null) return fastest;
  let secondsLeft = limits.seconds - fastest.wallSeconds;
  for (let round = 1; round < roundsMax && secondsLeft > fastest.wallSeconds; round++) {
    const next = run(secondsLeft);
    secondsLeft -= next.wallSeconds;
    if (next.exceeded === null && next.wallSeconds < fastest.wallSeconds) fastest = next;
  }
  return fastest;
}

/** Returns a run's JSON, or undefined if it exceeded a limit. Throws if the process crashed. */
function outputOf(name: string, { stdout, exceeded }: MeteredRun): unknown {
  if (exceeded !== null) return undefined;
  if (stdout === '') throw new Error(`${name} ended without a verdict`);
  return JSON.parse(stdout);
}

/** Measures Porcupine on some files, in at most the time limit. */
export function measurePorcupine(programs: string, paths: readonly string[], limits: Limits): Measurement {
  const run = fastestRun(programs, [join(programs, 'driver'), ...paths], limits);
  return { ...run, ...(outputOf('Porcupine', run) as Verdicts | undefined) };
}

/** Measures `detcd check` on some files, in at most the time limit. */
export function measureDetcd(programs: string, paths: readonly string[], limits: Limits): Measurement {
  const options = ['--json', `--time=${limits.seconds}s`, `--memory=${limits.megabytes}`];
  const command = [process.execPath, pathOf('cli/detcd.mjs'), 'check', ...options, ...paths];
  const whole = fastestRun(programs, command, limits);
  const report = outputOf('detcd check', whole) as
    { files: (HistoryCheckResult | { error: string })[] } | undefined;
  if (report === undefined) return whole;
  const verdicts = report.files.map((file) => {
    if ('error' in file) throw new Error(file.error);
    return file.verdict;
  });
  return { ...whole, verdicts };
}

/** Returns the histories that got the opposite of their correct verdict. */
export function wronglyDecided(
  histories: readonly KnownHistory[],
  { verdicts }: Pick<Measurement, 'verdicts'>,
): KnownHistory[] {
  if (verdicts === undefined) return [];
  return histories.filter(({ verdict }, at) => verdicts[at] !== verdict && verdicts[at] !== 'inconclusive');
}
