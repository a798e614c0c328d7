import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { env } from 'node:process';
import { fileURLToPath } from 'node:url';
import { expect, vi } from 'vitest';
import { commands, loadDefinitions, runLoaded } from '../../cli/command_line.ts';
import { packageUnderTest } from '../tidy/sources.ts';
import { testMsMax } from '../support/timeouts.ts';

export interface CliResult {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

/** The `detcd` executable. It runs the bundled build. */
export const bin = join(packageUnderTest, 'cli', 'detcd.mjs');

/** Removes the progress lines of a single run, which appear only if the machine is slow or busy. */
const withoutProgress = (err: string): string =>
  err.replaceAll(/^\S+ {2}(?:\S+ s of \S+ s virtual|recovery)\n/gm, '');

/** Runs the bundled CLI in a child process. */
export function detcdIn(folder: string, ...args: string[]): CliResult {
  const child = spawnSync(process.execPath, [bin, ...args], {
    cwd: folder,
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
    // Vitest's own timeout cannot interrupt spawnSync.
    timeout: testMsMax,
    killSignal: 'SIGKILL',
  });
  return { code: child.status, out: child.stdout, err: withoutProgress(child.stderr) };
}

/** The definitions of all commands. */
export const loaded: Parameters<typeof runLoaded>[1] = await loadDefinitions(
  commands.flatMap((entry) => entry.subcommands ?? entry),
);

/** Runs the CLI in this process, which is much faster. Only for synchronous commands. */
export function detcdHere(...args: string[]): CliResult {
  const { code, written } = captureOutput(() => runLoaded(args, loaded));
  if (typeof code !== 'number') throw new Error(`detcd ${args[0]} is asynchronous: use detcdIn`);
  return { code, out: written.out, err: withoutProgress(written.err) };
}

function captureOutput<Result>(work: () => Result): {
  code: Result;
  written: Pick<CliResult, 'out' | 'err'>;
} {
  const written = { out: '', err: '' };
  const catching = (stream: NodeJS.WriteStream, name: 'out' | 'err') =>
    vi.spyOn(stream, 'write').mockImplementation((text) => {
      written[name] += String(text);
      return true;
    });
  const spies = [catching(process.stdout, 'out'), catching(process.stderr, 'err')];
  try {
    return { code: work(), written };
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
}

const transcripts = join(dirname(fileURLToPath(import.meta.url)), 'testdata');

/**
 * Runs the command lines and compares their output with a stored transcript. `normalize` removes what varies
 * between machines. DETCD_UPDATE=1 rewrites the transcript: review the diff before committing it.
 */
export function expectTranscript(
  name: string,
  lines: readonly (readonly string[])[],
  normalize: (text: string) => string,
): void {
  const seen = lines.map((args) => {
    const { code, out, err } = detcdHere(...args);
    return `$ detcd ${args.join(' ')}\n${out}${err}exit code ${code}\n`;
  });
  const text = normalize(seen.join('\n'));
  const path = join(transcripts, `${name}.txt`);
  if (env['DETCD_UPDATE'] === '1') writeFileSync(path, text);
  expect(text).toBe(existsSync(path) ? readFileSync(path, 'utf8') : '');
}
