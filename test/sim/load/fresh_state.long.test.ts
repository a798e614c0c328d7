/** No state passes from one machine, boot or run to the next, or else the report says so. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run } from '../../../sim/api/library.ts';
import type { SwarmResult } from '../../../sim/search/swarm.ts';
import { detcdIn } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

function swarm(folder: string, file: string, seeds: number): SwarmResult[] {
  detcdIn(folder, 'swarm', file, '--seeds', String(seeds), '--jobs', '1', '--out', 'swarm');
  const lines = readFileSync(join(folder, 'swarm/results.jsonl'), 'utf8').trim().split('\n');
  return lines.map((line) => JSON.parse(line) as SwarmResult).filter((result) => 'seed' in result);
}

const sharedMap = `import { callback, impossible } from 'detcd';

const values = new Map<string, string>();
export default {
  machines: {
    store: callback(() => ({
      onRequest: ({ key, value }, respond) =>
        respond(value === undefined ? (values.get(key) ?? null) : (values.set(key, value), 'stored')),
    })),
  },
  *workload(client) {
    for (let i = 0; ; i++) {
      const request = client.random.chance(1, 2) ? { key: 'a', value: \`\${client.number}-\${i}\` } : { key: 'a' };
      yield* client.request(client.random.pick(client.members), request, { timeoutMs: 300 });
      yield* client.sleep(100);
    }
  },
  model: {
    initial: null,
    step: (now, { value }, got) => value ?? (got === undefined || got === now ? now : impossible),
  },
};`;

it('an import inside a template literal stays there when the scenario is bundled', () => {
  const file = `import { callback } from 'detcd';
const source = \`
import x from "missing";
\`;
export default {
  machines: { a: callback(() => ({})) },
  durationMs: 1000,
  check: () => source.includes('missing'),
};`;
  expect(detcdIn(project({ 'inline.ts': file }), 'run', 'inline.ts', '--no-out').code).toBe(0);
});

it('a store in a module variable fails alike in a swarm and alone, and the report names the cause', () => {
  const folder = project({ 'shared.ts': sharedMap });
  const inSwarm = swarm(folder, './shared.ts', 5).at(-1);
  const alone = JSON.parse(detcdIn(folder, 'run', './shared.ts', '--seed', '5', '--no-out', '--json').out);
  expect(inSwarm).toMatchObject({ seed: '5', passed: false, digest: alone.digest });
  for (const { id, details } of [inSwarm?.failures[0], alone.verdict.violations[0]])
    expect([id, details[0].messageId]).toEqual(['history/linearizability', 'run/module-state']);
});

it('every machine, boot and run has its own instance of each module, which knows its own path', () => {
  const folder = project({
    'counter.cjs':
      'let count = 0; module.exports = () => `${++count} ${require("node:path").basename(__filename)}`;',
    'program.mjs': `import next from './counter.cjs';
      import {
        name,
      } from 'installed';
      export const program = ({ log }) => (log(\`boot \${next()} \${import.meta.url.split('/').at(-1)} \${name}\`), {});`,
    'main.mjs': `import { callback } from 'detcd';
      import { program } from './program.mjs';
      let runs = 0;
      export default {
        machines: { a: callback(program, { count: 2 }) },
        *nemesis(nemesis) { yield* nemesis.sleep(100); yield* nemesis.bounce(1, 100); },
        check: ({ logs }) => [++runs, ...logs().map(({ text }) => text)].join(),
      };`,
  });
  mkdirSync(join(folder, 'node_modules/installed'));
  writeFileSync(join(folder, 'node_modules/installed/package.json'), '{"exports":{"import":"./index.mjs"}}');
  writeFileSync(join(folder, 'node_modules/installed/index.mjs'), "export const name = 'package';");
  const text = `1${',boot 1 counter.cjs program.mjs package'.repeat(3)}`;
  for (const seed of [1, 2])
    expect(run(join(folder, 'main.mjs'), { seed }).violations[0]?.fields).toEqual({ text });
});

it('a swarm does not blame the program for a failure that does not recur in a new thread', () => {
  const folder = project({
    'global.mjs': `import { callback } from 'detcd';
      export default {
        machines: { a: callback(() => ({})) },
        check: () => (globalThis.runs = (globalThis.runs ?? 0) + 1) === 1,
      };`,
  });
  expect(swarm(folder, './global.mjs', 2)).toMatchObject([
    { passed: true },
    { failures: [{ id: 'run/deterministic', details: [{ messageId: 'run/state-outside-program' }] }] },
  ]);
});

it.each([
  ['detcd/vitest', ['node_modules/vitest/vitest.mjs', 'run']],
  ['detcd', ['--test', 'a.test.mjs']],
])('simTest of %s loads its `file` with fresh module state, and rejects a modified copy', (from, args) => {
  const folder = project({
    'shared.mjs': sharedMap.replace('<string, string>', ''),
    'a.test.mjs': `import { simTest } from '${from}';
      import shared from './shared.mjs';
      const options = { seeds: 1, durationMs: 3000, shrinkAttempts: 0, file: './shared.mjs' };
      simTest('unchanged', options, shared);
      simTest('modified', { ...shared, ...options, check: () => true });`,
  });
  const { stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: folder,
    encoding: 'utf8',
    env: { ...process.env, VITEST: undefined },
  });
  expect(stdout + stderr).toMatch(/seed 1f1: [^(]*\(history\/linearizability\)/);
  expect(stdout + stderr).toContain("the test's `check` is not that of the default export");
});
