/** The commands that take a run, on a Node program without etcd. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { recordScenario } from '../../sim/files/run_records.ts';
import { project } from '../sim/runtimes/node/project.ts';
import { bin, type CliResult, detcdIn } from './run_here.ts';
import { resultsIn } from '../sim/report/saved_page.ts';

const files = {
  'app.mjs': "setInterval(() => console.log('issued', { id: 1 }), 20);",
  // The flag --duration cannot express this duration.
  'ids.mjs': `import { node, unique } from 'detcd';
    console.log('loaded');
    export default {
      machines: { app: node('./app.mjs') }, durationMs: 100, nemesis: { faults: [] },
      check: ({ logs }) => unique(logs('issued'), 'id'),
    };`,
  'ids.test.mjs': `import { simTest } from 'detcd'; import ids from './ids.mjs';
    simTest('ids are unique', { ...ids, seeds: 1, shrinkAttempts: 0 });`,
};
const aboutEtcd = /\b(?:etcd|members?|terms?|revisions?|raft|elections?|canary|bugs?|failpoint\w*|knobs?)\b/i;
const usageError = (text: string): object => ({ code: 2, err: expect.stringContaining(text) });

function newProject(): { folder: string; detcd: (line: string) => CliResult } {
  const folder = project(files);
  return { folder, detcd: (line) => detcdIn(folder, ...line.split(' ')) };
}

async function viewerLink(cwd: string, ...args: string[]): Promise<URL> {
  const server = spawn(process.execPath, [bin, 'view', '--no-open', ...args], { cwd });
  onTestFinished(() => void server.kill());
  return new URL(/http\S+/.exec(String(await once(server.stdout, 'data')))?.[0] ?? '');
}

it('each command takes the last failure, and none mentions etcd', () => {
  const { folder, detcd } = newProject();
  const { out } = detcd('run ./ids.mjs --seed 3 --json');
  const { digest, reproduce } = JSON.parse(out);
  expect(out).not.toMatch(aboutEtcd);
  expect(reproduce).toBe('npx detcd run ./ids.mjs --seed 3');
  expect(JSON.parse(detcd('show --json').out)).toMatchObject({ outcome: 'failed', digest });
  expect(JSON.parse(detcd('replay --json').out)).toMatchObject({ same: true, found: digest });
  for (const [line, code] of Object.entries({
    'show --verbose': 1,
    'replay --diff runs/ids-3': 0,
    'replay --at 10ms --no-out': 1,
    'export --format markdown --out a.txt': 0,
    'export --out a.test.mjs': 0,
    'view --html a.html': 0,
    'shrink --attempts 1 --no-out --json': 0,
    'shrink --attempts 1': 0,
  })) {
    const result = detcd(line);
    expect(result, line).toMatchObject({ code, err: expect.stringContaining('last failure: runs/ids-3/') });
    expect(result.out + result.err, line).not.toMatch(aboutEtcd);
  }
  for (const name of ['a.txt', 'a.test.mjs'])
    expect(readFileSync(join(folder, name), 'utf8')).not.toMatch(aboutEtcd);
  expect(detcd('show').err).toContain('runs/shrunk-ids-3/');
  expect(detcd('etcd export --member n1 --at end --out n1')).toMatchObject(usageError('the run has no etcd'));
});

it('a swarm records its failure, can be shown and viewed, and does not mention etcd', async () => {
  const { folder, detcd } = newProject();
  expect((await viewerLink(folder)).hash).toBe('');
  const { out } = detcd('swarm ./ids.mjs --seeds 2 --jobs 1');
  detcd('view runs/swarm --html a.html');
  for (const text of [
    out,
    detcd('show runs/swarm/results.jsonl --json').out,
    JSON.stringify(
      resultsIn(join(folder, 'a.html')).subjects[0]?.tally?.listed.map(({ command }) => command),
    ),
  ]) {
    expect(text).toMatch(/npx detcd run \.\/ids\.mjs --seed 1["\n]/);
    expect(text).not.toMatch(aboutEtcd);
  }
  expect(detcd('show').err).toContain('runs/swarm/ids-1/');
  expect((await viewerLink(folder)).hash).toMatch(/^#trace=/);
  expect((await viewerLink(folder, '--home')).hash).toBe('');
  expect((await viewerLink(folder, '--host=127.0.0.1')).hash).toBe('');
  const link = await viewerLink(folder, 'runs/swarm');
  const results = await fetch(new URL(new URLSearchParams(link.hash.slice(1)).get('results') ?? '', link));
  expect(await results.text()).toContain('"detcd results"');
});

it('an earlier failure and a pass know their scenarios, but a copy of a project does not', () => {
  const { folder, detcd } = newProject();
  writeFileSync(
    join(folder, 'ok.mjs'),
    "import ids from './ids.mjs'; export default { ...ids, check: undefined };",
  );
  for (const line of ['./ok.mjs', './ids.mjs --out first', './ids.mjs --seed 2']) detcd(`run ${line}`);
  for (const run of ['runs/ok-1', 'first/trace.detcd'])
    expect(JSON.parse(detcd(`replay ${run} --json`).out)).toMatchObject({ same: true });
  const copy = project({});
  for (const name of ['runs', ...Object.keys(files)])
    cpSync(join(folder, name), join(copy, name), { recursive: true, preserveTimestamps: true });
  expect(detcdIn(copy, 'replay')).toMatchObject({ ...usageError('--scenario FILE'), out: '' });
});

it('a fork warns if the code no longer gives the recorded run', () => {
  const { folder, detcd } = newProject();
  detcd('run ./ids.mjs');
  expect(detcd('replay --at 10ms --no-out').err).not.toContain('no longer replays');
  writeFileSync(join(folder, 'app.mjs'), files['app.mjs'].replace('20', '30'));
  expect(detcd('replay --at 10ms --no-out').err).toContain('no longer replays');
});

it('a large swarm without etcd has no canary', () => {
  // The first canary would be in this shard.
  const { out } = newProject().detcd('swarm ./ids.mjs --seeds 200 --shard 1/200 --json');
  expect(JSON.parse(out)).not.toHaveProperty('canary');
});

it('a simTest records its failure, which later may be untrusted, replaced or deleted', () => {
  const { folder, detcd } = newProject();
  expect(detcd('show')).toMatchObject(usageError('No failure was saved'));
  spawnSync(process.execPath, ['ids.test.mjs'], { cwd: folder, env: { ...process.env, VITEST: undefined } });
  expect(JSON.parse(detcd('replay --json').out)).toMatchObject({ same: true });

  const path = join(folder, 'runs/.last-failure');
  const { directory } = JSON.parse(readFileSync(path, 'utf8'));
  const outside = project(files);
  symlinkSync(outside, join(folder, 'link'), 'junction');
  for (const scenario of [join(outside, 'ids.mjs'), './link/ids.mjs']) {
    recordScenario(resolve(folder, directory), scenario);
    expect(detcd('replay')).toMatchObject({ ...usageError('--scenario FILE'), out: '' });
  }

  const { out } = detcd(`run calm-days --duration 2s --out ${directory} --history h.jsonl`);
  expect(out).toMatch(/^ {2}history +h\.jsonl$/m);
  expect(detcd('show')).toMatchObject(usageError('has replaced it'));
  rmSync(join(folder, directory), { recursive: true });
  expect(detcd('show')).toMatchObject(usageError('has been deleted'));
  writeFileSync(path, '{"directory":1}');
  expect(detcd('show')).toMatchObject(usageError('is damaged'));
});
