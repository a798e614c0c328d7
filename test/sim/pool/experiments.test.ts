/** The verdict comes before the experiments, and survives whatever a forced condition does. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { run } from '../../../sim/api/library.ts';
import { readRunFile } from '../../../sim/files/run_files.ts';
import { root } from '../../tidy/sources.ts';
import { project } from '../runtimes/node/project.ts';

const slow = { tags: 'slow' };
const detcd = join(root, 'cli/detcd.mjs');
const env = { ...process.env, DETCD_EXPERIMENTS: 'all', VITEST: undefined };

const scenarioWith = (imports: string, machine: string): string => `
  import { callback, node, scenario, unique } from 'detcd';
  ${imports}
  export default scenario({
    name: 'ids',
    machines: { app: ${machine} },
    durationMs: 1500,
    recoveryMs: 0,
    *nemesis(nemesis) {
      yield* nemesis.sleep(700);
      yield* nemesis.bounce(1, 100, 'drop');
    },
    check: ({ logs }) => unique(logs('sent'), 'id'),
  });`;

/**
 * Programs that repeat an id after a power loss, unless `isUnique` is true for each of dozens of ids. No input
 * makes them run `harm`, whose condition comes first.
 */
function projectWith(runtime: 'callback' | 'node', harm: string): string {
  const body = (read: string, write: string, log: string): string => `
    let cursor = Number(${read} ?? 0);
    const isUnique = false;
    if (cursor < 0) { ${harm} }
    setInterval(() => {
      ${log}('sent', { id: isUnique ? Date.now() : cursor++ });
      ${write}('cursor', String(cursor));
    }, 20);`;
  const callback = body(`machine.disk.readText('cursor')`, 'machine.disk.write', 'machine.log');
  return project({
    'app.cjs': `const fs = require('fs');
      const read = () => { try { return fs.readFileSync('cursor', 'utf8'); } catch {} };
      ${body('read()', 'fs.writeFileSync', 'console.log')}`,
    'ids.mjs':
      runtime === 'node'
        ? scenarioWith('', `node('./app.cjs')`)
        : scenarioWith(
            `function program(machine) { ${callback} return {}; }`,
            'callback(program, { count: 1 })',
          ),
    'ids.test.mjs': `import { simTest } from 'detcd'; import ids from './ids.mjs';
      simTest('ids', { seeds: 1, file: './ids.mjs' }, ids);`,
  });
}

const endlessLoop = 'for (;;);';

describe('a forced condition', () => {
  it.each([
    ['callback', 'signals the process', `process.kill(process.pid, 'SIGTERM');`],
    ['callback', 'fills the heap', 'for (const all = []; ; ) all.push(new Array(1e6).fill(1));'],
    ['callback', 'never returns', endlessLoop],
    ['node', 'fills buffers', 'for (const all = []; ; ) all.push(Buffer.alloc(2 ** 31, 1));'],
  ] as const)('in a %s program that %s costs neither the verdict nor a result', slow, (runtime, _, harm) => {
    const cwd = projectWith(runtime, harm);
    const { status, stdout } = spawnSync(process.execPath, [detcd, 'run', './ids.mjs'], {
      cwd,
      env,
      encoding: 'utf8',
    });
    expect(status).toBe(1);
    expect(stdout).toMatch(/^FAILED .*occurred twice[^]*report\.html\n *Experiments on[^]*If `isUnique`/);
    expect(existsSync(join(cwd, 'runs/ids-1/report.html'))).toBe(true);
    const { experiments } = readRunFile(join(cwd, 'runs/ids-1/trace.detcd')).info.explanation ?? {};
    expect(experiments).toMatchObject({
      condition: { code: 'isUnique', passesIf: true },
      losses: { needed: [{ machine: 'app' }] },
    });
  });

  it('is not tried if no other process can load the scenario', slow, async () => {
    vi.stubEnv('DETCD_EXPERIMENTS', '1');
    onTestFinished(() => void vi.unstubAllEnvs());
    const path = join(projectWith('node', ''), 'ids.mjs');
    const { default: given } = (await import(path)) as { default: object };
    const [ofObject, ofFile] = [given, path].map((each) => run(each).explain()?.data.experiments);
    expect(ofFile?.condition?.code).toBe('isUnique');
    expect(ofObject).toEqual({ ...ofFile, condition: undefined });
  });
});

describe('an experiment that a test cannot afford', () => {
  const node = (cwd: string, ...args: string[]) =>
    spawnSync(process.execPath, args, { cwd, env: { ...env, DETCD_EXPERIMENTS: '1' }, encoding: 'utf8' });

  it('runs with the printed command, once, and is added to the saved run', slow, () => {
    const cwd = projectWith('node', '');
    const [, directory = ''] =
      /cause +npx detcd show (\S+) cause/.exec(node(cwd, 'ids.test.mjs').stdout) ?? [];
    const trace = join(cwd, directory, 'trace.detcd');
    const before = readRunFile(trace).info;
    expect(before.explanation?.unanswered?.condition).toBe('deferred');

    const { status, stdout } = node(cwd, detcd, 'show', directory, 'cause');
    expect([status, stdout]).toEqual([0, expect.stringContaining('If `isUnique`')]);
    const { digest, explanation } = readRunFile(trace).info;
    expect(digest).toBe(before.digest);
    expect(explanation).toMatchObject({ test: 'ids', experiments: { condition: { code: 'isUnique' } } });
    expect(Object.values(explanation?.unanswered ?? {})).not.toContain('deferred');

    const { mtimeMs } = statSync(trace);
    expect(node(cwd, detcd, 'show', directory, 'cause').stdout).toBe(stdout);
    expect(statSync(trace).mtimeMs).toBe(mtimeMs);
  });

  it.each([`console.log('edited');`, '// edited'])('is refused after the edit %s', slow, (edit) => {
    const cwd = projectWith('node', '');
    node(cwd, 'ids.test.mjs');
    appendFileSync(join(cwd, 'app.cjs'), edit);
    expect(node(cwd, detcd, 'show', 'cause')).toMatchObject({
      status: 2,
      stderr: expect.stringMatching(/no longer replays[^]*app\.cjs/),
    });
  });
});

it.each([
  ['run', [detcd, 'run', './ids.mjs'], []],
  ['swarm', [detcd, 'swarm', './ids.mjs', '--seeds', '1', '--jobs', '1'], []],
  ['simTest', ['ids.test.mjs'], ['testdata/ids.seeds.json']],
])('%s has printed the verdict and written its files before an experiment', slow, async (_, args, stored) => {
  // The loop keeps the experiments busy for seconds.
  const cwd = projectWith('callback', endlessLoop);
  const child = spawn(process.execPath, args, { cwd, env });
  const closed = once(child, 'close');
  let output = '';
  const reportRow = /^FAILED[^]*^ +report +(\S+)\n/m;
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text: Buffer) => {
      output += text.toString();
      if (reportRow.test(output)) child.kill('SIGKILL');
    });
  await closed;
  expect(output).toMatch(reportRow);
  expect(output).not.toContain('isUnique');
  const files = [reportRow.exec(output)?.[1] ?? '', ...stored];
  expect(files.filter((file) => !existsSync(join(cwd, file)))).toEqual([]);
});
