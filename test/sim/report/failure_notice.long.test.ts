/**
 * A failure is visible, and its trace is on disk, while the thread is still blocked in the runs that follow.
 * These tests start real processes, whose scenario blocks for good at a chosen run.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { readRunFile } from '../../../sim/files/run_files.ts';
import { bin, detcdIn } from '../../cli/run_here.ts';
import { installIn } from '../search/swarm/my_scenario.ts';
import { root } from '../../tidy/sources.ts';

const secret = 'hunter2-of-the-environment';

/** Fails at the first crash. Once the file BLOCK_AT exists, the next run never ends. */
const scenario = `
import { existsSync, writeFileSync } from 'node:fs';
import { node } from 'detcd';

export default {
  name: 'fragile',
  machines: { app: node('./app.mjs', { env: { DB_PASSWORD: '${secret}' } }) },
  durationMs: 8000,
  *nemesis(nemesis) {
    yield* nemesis.sleep(500);
    yield* nemesis.bounce('app', 100);
  },
  always: { 'starts once': ({ logs }) => logs('started').length < 2 || 'it sent ${secret} twice' },
  check() {
    if (!existsSync(process.env.BLOCK_AT ?? '')) return true;
    writeFileSync('blocked', '');
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  },
};`;

function project(entryPoint = 'detcd'): string {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-notice-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  installIn(folder);
  symlinkSync(join(root, 'node_modules/vitest'), join(folder, 'node_modules/vitest'), 'dir');
  writeFileSync(join(folder, 'app.mjs'), "console.log('started'); setInterval(() => {}, 1000);");
  writeFileSync(join(folder, 'fragile.mjs'), scenario);
  writeFileSync(
    join(folder, 'a.test.mjs'),
    `import { simTest } from '${entryPoint}';
    import fragile from './fragile.mjs';
    simTest('once', { seeds: 1, jobs: 1 }, fragile);`,
  );
  return folder;
}

const { VITEST: _, ...environment } = process.env;
const vitest = [join(root, 'node_modules/vitest/vitest.mjs'), 'run'];

/** Starts Node, waits until it has blocked and named a trace, and sends it SIGINT as a terminal does. */
async function interrupt(folder: string, args: readonly string[], blockAt: string) {
  const env = { ...environment, BLOCK_AT: blockAt };
  const child = spawn(process.execPath, args, { cwd: folder, detached: true, env });
  const [exited, group] = [once(child, 'close'), -(child.pid as number)];
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += String(text)));
  try {
    await expect.poll(() => existsSync(join(folder, 'blocked'))).toBe(true);
    await expect.poll(() => output).toMatch(/keeps it in \S+\n/);
  } finally {
    process.kill(group, 'SIGINT');
  }
  await exited;
  const directory = /seed 1 fails \(always\/starts once\)\. Ctrl\+C keeps it in (\S+)/.exec(
    output,
  )?.[1] as string;
  const trace = `${directory}/trace.detcd`;
  const { info } = readRunFile(join(folder, trace));
  expect(detcdIn(folder, 'show', directory).out).toMatch(
    /^FAILED [^]*it sent[^]*reproduce +npx detcd replay /,
  );
  expect(output + JSON.stringify(info)).not.toContain(secret);
  expect(info.explanation).toBeUndefined();
  return { trace, info };
}

describe.skipIf(process.platform === 'win32')('after Ctrl+C', () => {
  it.each([
    ['vitest', 'detcd/vitest', vitest],
    ["vitest's threads", 'detcd/vitest', [...vitest, '--pool=threads']],
    ['node:test', 'detcd', ['--test', 'a.test.mjs']],
  ])('a test in %s has shown its failure, and keeps the smallest run', async (_name, entry, args) => {
    const folder = project(entry);
    const { trace, info } = await interrupt(folder, args, 'runs/a.test.mjs/once-1/report.html');
    expect(info.options.durationMs).toBeLessThan(8000);
    expect(detcdIn(folder, 'replay', trace, '--scenario', 'fragile.mjs').out).toContain('identical');
  });

  it('`detcd shrink` has shown the failure, and keeps the smallest run', async () => {
    const args = [bin, 'shrink', 'fragile.mjs', '--seed', '1', '--jobs', '1', '--out', 'out'];
    const { info } = await interrupt(project(), args, 'out/report.html');
    expect(info.options.durationMs).toBeLessThan(8000);
  });

  it.each([
    ['run', ['--seed', '1'], 'out/trace.detcd'],
    ['swarm', ['--seeds', '1'], 'out/fragile-1/trace.detcd'],
  ])('`detcd %s` has shown the failure before its first replay', async (command, flags, path) => {
    const args = [bin, command, 'fragile.mjs', ...flags, '--out', 'out'];
    const { trace } = await interrupt(project(), args, path);
    expect(trace).toBe(path);
  });

  it.each([['replay', ['--at', '100ms'], 'out/trace.detcd']])(
    '`detcd %s` has shown the failure before its first replay',
    async (command, flags, path) => {
      const args = [bin, command, 'fragile.mjs', '--seed', '1', ...flags, '--out', 'out'];
      expect((await interrupt(project(), args, path)).trace).toBe(path);
    },
  );
});

it.each(['run', 'shrink', 'swarm'])(
  '`detcd %s --json` prints the notice apart from its document',
  (command) => {
    const flags = command === 'swarm' ? ['--seeds', '3', '--jobs', '2'] : ['--seed', '1'];
    const { out, err } = detcdIn(project(), command, 'fragile.mjs', ...flags, '--json');
    expect(JSON.parse(out)).toBeTypeOf('object');
    expect(err.match(/^seed \d+ fails /gm)).toHaveLength(1);
  },
);
