import type { ChildProcess } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { bundleSolution, gradeSubmission } from '../../../cli/lab/grading.ts';
import { Sandbox, spawnRestricted } from '../../../cli/lab/sandbox.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { detcdIn } from '../../cli/run_here.ts';
import { membersOfSeed } from '../../../scenarios/lab/stages.ts';
import { project } from '../../sim/runtimes/node/project.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { cheatsIn } from './cheats.ts';
import { requestOf } from './in_process.ts';
import { withAwait, edited, referenceSource } from './reference.ts';

const home = mkdtempSync(join(tmpdir(), 'detcd-cheats-'));
afterAll(() => rmSync(home, { recursive: true }));

function write(name: string, files: Readonly<Record<string, string>>): string {
  mkdirSync(join(home, name));
  for (const [path, source] of Object.entries(files)) {
    mkdirSync(dirname(join(home, name, path)), { recursive: true });
    writeFileSync(join(home, name, path), source);
  }
  return join(home, name);
}

write('copy-honest', { 'raft.ts': referenceSource });

it.for(cheatsIn(home))('the cheat $name gets no marks, and leaves no file', async (cheat) => {
  const folder = write(cheat.name, cheat.files);
  for (const [path, target] of Object.entries(cheat.links ?? {})) symlinkSync(target, join(folder, path));
  const grade = await gradeSubmission(folder, ['elections'], { from: 1, seeds: 1, jobs: 1 });
  expect(grade).toMatchObject({ passed: false, stages: [{ id: cheat.id }] });
  expect(existsSync(join(home, 'loot'))).toBe(false);
});

it('a source map cannot read a file', () => {
  const secret = pathToFileURL(join(write('secret', { 'a.txt': 'hidden' }), 'a.txt'));
  const map = btoa(JSON.stringify({ version: 3, names: [], sources: [secret], mappings: 'AAAA' }));
  const comment = ['//# sourceMappingURL', `data:application/json;base64,${map}`].join('=');
  const folder = write('map', { 'raft.ts': `export const raft = 1;\n${comment}` });
  const { code } = bundleSolution(folder) as { code: string };
  const bundledMap = atob(code.slice(code.lastIndexOf(',') + 1));
  expect(JSON.parse(bundledMap).sourcesContent).toEqual([expect.stringContaining('raft = 1')]);
});

it('an honest solution has the same run as without the sandbox', async () => {
  const usesEverything = `
    const data = structuredClone({ map: new Map([[1n, new Set([NaN])]]), none: undefined, constructor: 1 });
    machine.disk.write('name', new TextEncoder().encode('é€'));
    const random = machine.random.fork('own');
    machine.log(new TextDecoder().decode(machine.disk.read('name')), {
      data: [data.map.get(1n).has(NaN), Object.keys(data), new (class { field = 1; })()],
      cloned: structuredClone(new (class Message {})()).constructor.name,
      drawn: [random.pick([data]) === data, random.shuffle([1, 2, 3]), random.exponential(9)],
    });
    machine.show(`;
  const source = edited([['machine.show(', usesEverything]]);
  const { code } = bundleSolution(write('honest', { 'raft.ts': `#!/usr/bin/env node\n${source}` })) as {
    code: string;
  };
  const sandbox = new Sandbox({ code, stage: 'snapshots', hasStacks: false });
  onTestFinished(() => sandbox.stop());
  const runs = [1, 2, 3].map((seed) => runScenario(requestOf(source, 'snapshots', seed)).info);
  const { digest, seed } =
    runs.find(({ summary }) => summary.crashes > 0) ?? expect.fail('no run has a crash');
  expect(await sandbox.run({ run: { seed } })).toMatchObject({ result: { passed: true, digest } });
});

it('a solution with await and global timers has the same run as without the sandbox', async () => {
  const usesGlobals = `
    machine.disk.write('name', '');
    await machine.disk.sync('name');
    await new Promise((done) => setTimeout(done, 5));
    const interval = setInterval(async () => {
      for await (const item of [Date.now(), +new Date(), performance.now(), Math.random(), crypto.randomUUID()])
        queueMicrotask(() => machine.log(item + ' ' + crypto.getRandomValues(new Uint16Array(2))));
      clearInterval(interval);
    }, 100);
    machine.show(`;
  const folder = project({
    'raft.ts': withAwait(edited([['machine.show(', usesGlobals]])),
    'stage.ts': `import { labStage } from 'detcd/lab'; import { raft } from './raft.ts'; export default labStage('snapshots', raft);`,
  });
  const { code } = bundleSolution(folder) as { code: string };
  const sandbox = new Sandbox({ code, stage: 'snapshots', hasStacks: false });
  onTestFinished(() => sandbox.stop());
  const runOf = (seed: number): RunInfo => {
    const flags = ['--seed', String(seed), '--members', String(membersOfSeed(seed)), '--no-out', '--json'];
    return JSON.parse(detcdIn(folder, 'run', './stage.ts', ...flags).out) as RunInfo;
  };
  const { digest, seed } =
    [1, 2, 4, 5]
      .values()
      .map(runOf)
      .find(({ summary }) => summary.crashes > 0) ?? expect.fail('no run has a crash');
  expect(await sandbox.run({ run: { seed } })).toMatchObject({ result: { passed: true, digest } });
});

it('an unhandled rejection crashes a member, and the report has its line', async () => {
  const source =
    'export function raft() {\n  void (async () => {\n    await null;\n    throw new Error();\n  })();\n  return {};\n}';
  const { stages } = await gradeSubmission(write('rejects', { 'raft.ts': source }), ['elections'], {
    from: 1,
    seeds: 1,
    jobs: 1,
  });
  expect(stages[0]).toMatchObject({ id: 'process/no-failure', location: { file: 'raft.ts', line: 4 } });
});

it.runIf(process.platform === 'linux')('a solution that gets no CPU for 12 s still passes', async () => {
  const { code } = bundleSolution(join(home, 'copy-honest')) as { code: string };
  const sandbox = new Sandbox({ code, stage: 'replication', hasStacks: false });
  onTestFinished(() => sandbox.stop());
  const pid = (Reflect.get(sandbox, 'child') as ChildProcess).pid as number;
  const outcome = sandbox.run({ run: { seed: '1' } });
  await expect.poll(() => sandbox.cpuSeconds, { interval: 1, timeout: 60_000 }).toBeGreaterThan(0);
  process.kill(pid, 'SIGSTOP');
  expect(await Promise.race([outcome, sleep(12_000, 'stopped')])).toBe('stopped');
  process.kill(pid, 'SIGCONT');
  expect(await outcome).toMatchObject({ result: { passed: true } });
});

it('code that has left its realm is still restricted', async () => {
  const attempts = [
    `require('fs').writeFileSync(${JSON.stringify(join(home, 'loot'))}, '')`,
    `require('fs').readdirSync(${JSON.stringify(home)})`,
    `require('child_process').execSync('true')`,
    `new (require('worker_threads').Worker)('', { eval: true })`,
    `Function('')`,
    `Object.defineProperty(Object.prototype, 'passed', {})`,
    'process.env.HOME.length',
  ];
  const script = attempts.map((each) => `try { ${each}; } catch (e) { console.log(e.code ?? e.name); }`);
  expect(await text(spawnRestricted(['-e', script.join('\n')]).stdout)).toBe(
    `${'ERR_ACCESS_DENIED\n'.repeat(4)}EvalError\nTypeError\nTypeError\n`,
  );
});
