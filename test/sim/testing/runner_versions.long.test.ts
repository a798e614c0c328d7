/** The oldest supported and the newest release of each test runner and of fast-check, from the registry. */
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { sh, write } from '../../e2e/package/installed.ts';
import { root } from '../../tidy/sources.ts';

const runners = {
  vitest: {
    from: 'detcd/vitest',
    api: 'vitest',
    mocks: 'vi',
    command: 'npx vitest run --reporter=default --reporter=github-actions',
  },
  jest: {
    from: 'detcd',
    api: '@jest/globals',
    mocks: 'jest',
    command: 'npx --node-options=--experimental-vm-modules jest',
  },
};

const ownTests = (
  api: string,
  mocks: string,
): string => `import { describe, expect, it, ${mocks} } from '${api}';
  describe.each([1])('suite %i', () => {
    it('responds', async () => expect((await fetch('http://localhost:3000/')).status).toBe(200));
    it.skip('is skipped', () => {});
  });
  const spy = ${mocks}.fn();
  it('mocks', () => { spy(1); expect(spy).toHaveBeenCalledWith(1); });
  it('keeps the calls of a mock', () => expect(spy).toHaveBeenCalledTimes(1));
  it('fakes timers', () => {
    ${mocks}.useFakeTimers(); const due = ${mocks}.fn(); setTimeout(due, 1e6);
    ${mocks}.runAllTimers(); ${mocks}.useRealTimers(); expect(due).toHaveBeenCalled();
  });
  it('has a snapshot', () => expect(1).toMatchInlineSnapshot(\`1\`));
  it('fails', () => expect(1).toBe(2));`;

const report = `import { node, run, tests } from 'detcd';
  const machines = { api: node('./server.cjs', { ready: { port: 3000 } }) };
  const { violations } = run({ machines, workload: tests('./own.e2e.mjs'), durationMs: 2000, nemesis: { faults: [] } });
  console.log(JSON.stringify(violations.map(({ cause }) => cause.test)));`;

const simTests = (from: string): string => `import { node } from 'detcd';
import { simTest } from '${from}';

const quiet = { durationMs: 200, seeds: 1, nemesis: { faults: [] } };
simTest('passes', { ...quiet, durationMs: 2000, nemesis: { faults: ['kill'] }, machines: { app: node('./server.cjs') }, check: () => true });
simTest('a check fails', { ...quiet, machines: { app: node('./server.cjs') }, check: () => false });
simTest('a program throws', { ...quiet, machines: { app: node('./throws.cjs') } });`;

/** Creates a project with detcd and these versions of packages. It is removed after the test. */
async function install(versions: Record<string, string>): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-runner-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  write(folder, { 'package.json': '{ "jest": { "testMatch": ["**/*.test.mjs"] } }' });
  const { dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const packages = Object.entries({ ...dependencies, ...versions }).map((pair) => `"${pair.join('@')}"`);
  expect(await sh(`npm install --no-audit --ignore-scripts ${packages.join(' ')}`, folder)).toMatchObject({
    code: 0,
  });
  // A runner would transform a detcd that is only linked.
  for (const path of ['package.json', 'dist/program', 'dist/viz/standalone.html', 'core/serve/proto'])
    cpSync(join(root, path), join(folder, 'node_modules/detcd', path), { recursive: true });
  return folder;
}

it.for([
  // vitest 4.0.0 itself does not run with the latest Vite that it accepts.
  ['vitest', '4.0'],
  ['vitest', 'latest'],
  ['jest', '29.0.0'],
  ['jest', 'latest'],
] as const)('%s@%s', { timeout: 600_000 }, async ([name, version]) => {
  const isNewVitest = name === 'vitest' && version === 'latest';
  const { from, api, mocks, command } = runners[name];
  const folder = await install({ [name]: version });
  write(folder, {
    'server.cjs': `require('node:http').createServer((_, response) => response.end()).listen(3000);`,
    'throws.cjs': 'setTimeout(() => null.field, 10);',
    'own.e2e.mjs': ownTests(api, mocks),
    'report.mjs': report,
    'sim.test.mjs': simTests(from),
  });

  // Since version 5, vitest clears mocks before each test.
  const failed = [...(isNewVitest ? ['keeps the calls of a mock'] : []), 'fails'];
  expect((await sh('node report.mjs', folder)).output.trim()).toBe(JSON.stringify(failed));

  const { output } = await sh(command, folder);
  expect(output).toMatch(/Tests:? +2 failed\W+1 passed/);
  if (name === 'vitest')
    expect(
      [...output.matchAll(/^::error file=.*?sim\.test\.mjs,.*?,line=(\d+)/gm)].map(([, line]) => line),
      output,
    ).toEqual(['6', '7']);
  const reproduce = /reproduce +(.*)/.exec(output)?.[1] ?? '';
  expect((await sh(reproduce, folder)).output).toMatch(/Tests:? +1 failed\W+2 skipped/);
});

it.for(['4.0.0', 'latest'])(
  'fast-check@%s draws and shrinks an input',
  { timeout: 600_000 },
  async (version) => {
    const folder = await install({ 'fast-check': version, vitest: 'latest' });
    write(folder, {
      'app.cjs': '',
      'sim.test.mjs': `import { node } from 'detcd';
      import { simTest } from 'detcd/vitest';
      import * as fc from 'fast-check';
      const fields = { count: fc.nat(1000), ratio: fc.double(), names: fc.array(fc.string()), isOn: fc.boolean() };
      simTest('count is small', {
        machines: { app: node('./app.cjs') }, durationMs: 100, nemesis: { faults: [] }, seeds: 20,
        input: fc.record(fields), check: ({ input }) => input.count < 37,
      });`,
    });
    const { output } = await sh('npx vitest run', folder);
    expect(output).toMatch(/Tests:? +1 failed/);
    expect(output).toMatch(/count"?: ?37\b.*names"?: ?\[\]/);
  },
);
