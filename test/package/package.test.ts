/** What somebody gets who installs the tarball, and what they are told in their first hour. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { alone, equipped, Job, sh, write } from './installed.ts';

const installed = (path: string): string => readFileSync(join(alone(), 'node_modules/detcd', path), 'utf8');

describe('installed alone', () => {
  it('takes less than 10 MB, runs no script, and names its licences', async () => {
    const { output } = await sh('du -sk node_modules', alone());
    expect(Number.parseInt(output) * 1024).toBeLessThan(10_000_000);
    expect(readdirSync(join(alone(), 'node_modules')).filter((name) => !name.startsWith('.'))).toEqual([
      'detcd',
      'undici',
    ]);
    expect(readFileSync(join(alone(), 'package-lock.json'), 'utf8')).not.toContain('hasInstallScript');
    expect(installed('dist/program/LICENSES.md')).toMatch(/## @grpc\/grpc-js .*Apache-2.0/);
    expect(installed('dist/viz/LICENSES.md')).toMatch(/## d3-zoom .*ISC/);
  });

  it('has types for each export that hold under strict and nodenext, without those of Node', async () => {
    const paths = Object.keys(JSON.parse(installed('package.json')).exports).filter(
      (path) => !path.endsWith('.json'),
    );
    const imports = paths.map((path, at) => `export * as e${at} from 'detcd${path.slice(1)}';`);
    write(alone(), { 'all.ts': imports.join('\n') });
    const tsc = join(equipped(), 'node_modules/.bin/tsc');
    expect(await sh(`${tsc} --noEmit --strict --module nodenext --target es2023 all.ts`, alone())).toEqual({
      code: 0,
      output: '',
    });
  });

  it('has source maps that lead a stack trace to the TypeScript sources', async () => {
    write(alone(), { 'throws.mjs': `import { run } from 'detcd'; run('no-such-scenario');` });
    const { output } = await sh('node --enable-source-maps throws.mjs', alone());
    expect(output).toMatch(/at run \(.*library\.ts:\d+/);
    const script = /assets\/[\w-]+\.js/.exec(installed('dist/viz/index.html'))?.[0];
    expect(JSON.parse(installed(`dist/viz/${script}.map`)).sourcesContent).not.toEqual([]);
  });

  it('runs a program beside etcd', async () => {
    write(alone(), {
      'get.cjs': `fetch('http://etcd:2379/version').then((answer) => answer.text()).then(console.log);`,
      'get.mjs': `export default { etcd: { members: 1 }, machines: { a: { program: './get.cjs' } }, *story() {},
        check: ({ notes }) => notes().some(({ text }) => text.includes('etcdserver')) };`,
    });
    expect((await sh('npx detcd run get.mjs', alone())).output).toContain('PASSED');
  });

  it('serves, and says what it does without', async () => {
    const member = new Job('npx detcd serve', alone());
    await member.prints(/ready to serve/);
    const { output } = await sh('npx detcd ctl put a b', alone()).finally(() => member.stop());
    expect([output, member.output]).toEqual([
      'OK\n',
      expect.stringContaining('reflection is off: npm install'),
    ]);
    const urls = '--listen-client-urls https://localhost:2379 --advertise-client-urls https://localhost:2379';
    expect(await sh(`npx detcd serve --auto-tls ${urls}`, alone())).toEqual({
      code: 2,
      output: expect.stringContaining('npm install selfsigned'),
    });
  });
});

describe.concurrent.for([
  ['vitest', 'detcd/vitest', 'npx vitest run'],
  ['jest', 'detcd', 'NODE_OPTIONS=--experimental-vm-modules npx jest'],
  ['node', 'detcd', 'node --test'],
] as const)('under %s', ([runner, from, command]) => {
  it('a red seed of a program is told, with a line that does it again', async () => {
    const folder = join(equipped(), runner);
    write(folder, {
      'package.json': '{}',
      'twice.js': `console.log('id', { id: Math.random() < 0.5 });`,
      'ids.test.mjs': `import { simTest, unique } from '${from}';
        simTest("ids (don't) repeat?", { machines: { a: { program: './twice.js', count: 2 } }, *story() {}, seeds: 20,
          check: ({ notes }) => unique(notes('id').map(({ id }) => id)) });`,
    });
    const first = await sh(command, folder);
    expect(first).toEqual({ code: 1, output: expect.stringContaining('came twice') });
    const again = /again: (.*)/.exec(first.output.replaceAll('\\\\', '\\'))?.[1] ?? '';
    expect(await sh(again, folder)).toEqual({ code: 1, output: expect.stringContaining('came twice') });
  });
});
