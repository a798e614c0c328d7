// Runs the commands of a checkout and measures them. The benchmark uses nothing but commands, so that it can
// also measure an earlier commit.
import { spawn, type ChildProcess } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { SwarmResult } from '../../../sim/search/swarm.ts';

type Usage = Record<'cpuSeconds' | 'wallSeconds' | 'peakMegabytes', number>;

/** A line, and the CPU time until it appeared. */
interface OutputLine {
  text: string;
  cpuSeconds: number;
}

export interface Measurement extends Usage {
  code: number | null;
  output: string;
  lines: OutputLine[];
}

/** Leaves a row without figures, because a tool is missing or the verdict is not the expected one. */
export class SkippedError extends Error {}

/** A temporary directory, which is deleted at exit. */
const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'detcd-bench-')));
const children = new Set<ChildProcess>();
let folderCount = 0;
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL');
  rmSync(scratch, { recursive: true, force: true });
});
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));

/** Returns a temporary path that is not in use. */
export const newPath = () => join(scratch, String(++folderCount));

/** Makes sure that a child does not outlive this process, and returns it. */
export function endingAtExit(child: ChildProcess) {
  children.add(child);
  return child.on('exit', () => children.delete(child));
}

/** Runs `node ARGS` in `cwd`, with additional environment variables. */
export function measure(cwd: string, args: string[], env?: NodeJS.ProcessEnv): Promise<Measurement> {
  const startMs = performance.now();
  const child = spawn(process.execPath, ['--import', new URL('meter.mjs', import.meta.url).href, ...args], {
    cwd,
    env: { ...process.env, NO_COLOR: '1', ...env },
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
  });
  endingAtExit(child);
  const result = { cpuSeconds: 0, peakMegabytes: 0 };
  const lines: OutputLine[] = [];
  const linesOf = (descriptor: number) =>
    createInterface({ input: child.stdio[descriptor] as NodeJS.ReadableStream });
  for (const descriptor of [1, 2])
    linesOf(descriptor).on('line', (text) => lines.push({ text, cpuSeconds: result.cpuSeconds }));
  linesOf(3).on('line', (line) => {
    [result.cpuSeconds = 0, result.peakMegabytes = 0] = line.split(' ').map(Number);
  });
  return new Promise((resolve) =>
    child.on('close', (code) => {
      const output = lines.map(({ text }) => `${text}\n`).join('');
      resolve({ ...result, code, lines, output, wallSeconds: (performance.now() - startMs) / 1000 });
    }),
  );
}

/** Returns the runs that a swarm has written to the directory `out`. */
function runsIn(out: string): SwarmResult[] {
  const path = join(out, 'results.jsonl');
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(1, -1) : [];
  return lines.map((line) => JSON.parse(line)).filter(({ kind }) => kind === 'run');
}

/** Returns the path of a checkout's `detcd` command. */
export const executableOf = (checkout: string) =>
  join(checkout, JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')).bin.detcd);

/** Measures `detcd swarm ARGS` of a checkout. The result also has its `runs`. */
export async function measureSwarm(checkout: string, args: string[]) {
  const out = newPath();
  const command = [executableOf(checkout), 'swarm', '--no-canary', '--out', out, ...args];
  return { ...(await measure(checkout, command)), runs: runsIn(out) };
}
