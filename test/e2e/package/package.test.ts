/** The installed tarball, and what a new user sees first. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client, credentials } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished } from 'vitest';
import { version } from '../../../core/version.ts';
import { bytesBelow } from '../../../bench/speed/sizes.ts';
import { alone, equipped, Job, sh, typeScriptProject, write } from './installed.ts';

const installed = (path: string): string => readFileSync(join(alone(), 'node_modules/detcd', path), 'utf8');

describe('installed alone', () => {
  it('has no peer dependencies or install scripts, and names its licences', () => {
    expect(JSON.parse(installed('package.json'))).not.toHaveProperty('peerDependencies');
    expect(readFileSync(join(alone(), 'package-lock.json'), 'utf8')).not.toContain('hasInstallScript');
    expect(installed('dist/program/LICENSES.md')).toMatch(/## @grpc\/grpc-js .*Apache-2.0/);
    expect(installed('dist/viz/LICENSES.md')).toMatch(/## d3-zoom .*ISC/);
    expect(installed('dist/program/LICENSES.md')).toMatch(/## seedrandom .*\n\nCopyright/);
    expect(installed('dist/viz/LICENSES.md')).toMatch(/## omggif .*\n\n\(c\) /);
    expect(installed('dist/viz/standalone.html')).toMatch(/## d3-zoom .*\n\nCopyright/);
  });

  it('has an SBOM of exactly the bundled and the copied packages', () => {
    const sbom = JSON.parse(installed('dist/sbom.cdx.json')) as { components: { purl: string }[] };
    expect(sbom).toMatchObject({
      bomFormat: 'CycloneDX',
      metadata: { component: { name: 'detcd', version } },
    });
    const licences = ['program/', 'program/libraries/', 'viz/', 'viz/assets/docs-', 'element/']
      .map((prefix) => installed(`dist/${prefix}LICENSES.md`))
      .concat(installed('dist/viz/standalone.html'))
      .join('\n');
    const bundled = [...licences.matchAll(/^## (\S+) - (\d\S+)/gm)].map(
      ([, name, at]) => `pkg:npm/${name}@${at}`,
    );
    const listed = sbom.components.map(({ purl }) => decodeURIComponent(purl));
    expect(listed).toEqual(expect.arrayContaining(bundled));
    expect(listed.filter((purl) => !bundled.includes(purl))).toEqual([
      expect.stringContaining('@babel/parser@'),
      expect.stringContaining('@sqlite.org/sqlite-wasm@'),
    ]);
  });

  it('brings no native add-on', () => {
    const files = readdirSync(join(alone(), 'node_modules'), { recursive: true, encoding: 'utf8' });
    expect(files).toContain(join('esbuild-wasm', 'esbuild.wasm'));
    expect(files.filter((file) => file.endsWith('.node'))).toEqual([]);
  });

  it("brings none of the fleet's packages, and says how to install the fleet", async () => {
    const { packages } = JSON.parse(readFileSync(join(alone(), 'package-lock.json'), 'utf8'));
    const names = Object.keys(packages).map((path) => path.replace(/.*node_modules\//, ''));
    expect(names).toContain('commander');
    expect(names.filter((name) => /^(?:pg|@electric-sql|@detcd|tar$|hpack|selfsigned)/.test(name))).toEqual(
      [],
    );
    const advice = expect.stringMatching(/@detcd\/fleet[^]*npm install/);
    expect(await sh('npx detcd fleet work --jobs 2', alone())).toEqual({ code: 2, output: advice });
    expect(await sh('npx detcd fleet --help', alone())).toEqual({ code: 0, output: advice });
  });

  it('rejects a fleet of another version', async () => {
    const project = join(alone(), 'other-fleet');
    write(project, { 'node_modules/@detcd/fleet/package.json': '{ "version": "0.0.1" }' });
    expect(await sh('node ../node_modules/.bin/detcd fleet status', project)).toEqual({
      code: 2,
      output: expect.stringMatching(/needs version .* but .*other-fleet.* has 0\.0\.1/),
    });
  });

  it('rejects a fleet that has no detcd beside it', async () => {
    const project = join(alone(), '../lone-fleet');
    write(project, { 'node_modules/@detcd/fleet/package.json': JSON.stringify({ version }) });
    expect(await sh(`node ${alone()}/node_modules/.bin/detcd fleet status`, project)).toEqual({
      code: 2,
      output: expect.stringContaining('no detcd beside it'),
    });
  });

  // The limit leaves room for the growth of dependencies. It catches a heavy new one, or sources in the maps.
  it('takes less than 64 MB with its dependencies', () => {
    expect(bytesBelow(join(alone(), 'node_modules'))).toBeLessThan(64e6);
  });

  it('lets a project that emits declarations export a scenario of each service', async () => {
    const services = [
      'etcd()',
      "node('.')",
      "go('.')",
      'postgres()',
      'redis()',
      'httpStub()',
      'callback(() => ({}))',
    ];
    const exported = services.map(
      (call, at) => `export const s${at} = d.scenario({ machines: { a: d.${call} } });`,
    );
    write(alone(), { 'declared.ts': ["import * as d from 'detcd';", ...exported].join('\n') });
    const tsc = join(equipped(), 'node_modules/.bin/tsc');
    const flags = '--noEmit --declaration --strict --module nodenext --target es2023';
    expect(await sh(`${tsc} ${flags} declared.ts`, alone())).toEqual({ code: 0, output: '' });
  });

  it('has types for each public entry point that compile under strict and nodenext without @types/node', async () => {
    const paths = Object.keys(JSON.parse(installed('package.json')).exports).filter(
      (path) => !path.endsWith('.json') && path !== './internal',
    );
    const imports = paths.map((path, at) => `export * as e${at} from 'detcd${path.slice(1)}';`);
    write(alone(), { 'all.ts': imports.join('\n') });
    const tsc = join(equipped(), 'node_modules/.bin/tsc');
    expect(await sh(`${tsc} --noEmit --strict --module nodenext --target es2023 all.ts`, alone())).toEqual({
      code: 0,
      output: '',
    });
  });

  it("infers a fault's parameters from the schemas of the project's own zod", async () => {
    write(equipped(), {
      'own_zod.ts': `import { field, type ValuesOf } from 'detcd/extend';
        import * as z from 'zod';
        const fields = { tags: z.array(z.string()), count: field.integer(1) };
        export const values: ValuesOf<typeof fields> = { tags: [1], count: 'one' };`,
    });
    const { output } = await sh(
      'npx tsc --noEmit --strict --skipLibCheck --module nodenext own_zod.ts',
      equipped(),
    );
    expect(output.match(/TS\d+/g), output).toEqual(['TS2322', 'TS2322']);
  });

  it('has a browser entry point that imports nothing from Node', async () => {
    write(alone(), {
      'browser.mjs': `export { callback, etcd, scenario } from 'detcd'; export * from 'detcd/extend';`,
    });
    const rolldown = join(equipped(), 'node_modules/.bin/rolldown');
    expect((await sh(`${rolldown} browser.mjs --platform browser --file out.js`, alone())).code).toBe(0);
    expect(readFileSync(join(alone(), 'out.js'), 'utf8').match(/^import .*/gm)).toBe(null);
  });

  it('has source maps that lead a stack trace to the TypeScript sources', async () => {
    write(alone(), { 'throws.mjs': `import { run } from 'detcd'; run('no-such-scenario');` });
    const { output } = await sh('node --enable-source-maps throws.mjs', alone());
    expect(output).toMatch(/at run \(.*library\.ts:\d+/);
  });

  it('runs a program beside etcd', async () => {
    write(alone(), {
      'get.cjs': `fetch('http://etcd:2379/version').then((answer) => answer.text()).then(console.log);`,
      'get.mjs': `import { etcd, node } from 'detcd';
        export default { machines: { etcd: etcd({ members: 1 }), a: node('./get.cjs') }, *nemesis() {},
        check: ({ logs }) => logs().some(({ text }) => text.includes('etcdserver')) };`,
    });
    expect((await sh('npx detcd run get.mjs', alone())).output).toContain('PASSED');
  });

  it('runs a TypeScript scenario and a TypeScript program', async () => {
    write(alone(), typeScriptProject);
    expect(await sh('npx detcd run scenario.ts', alone())).toEqual({
      code: 0,
      output: expect.stringContaining('PASSED'),
    });
  });

  it('serves its docs, and a tarball that installs as the start page says', async () => {
    const viewer = new Job('npx detcd view --no-open', alone());
    onTestFinished(() => viewer.stop());
    await viewer.prints(/http\S+\n/);
    const home = /http\S+/.exec(viewer.output)?.[0] ?? '';
    for (const path of [
      'docs/',
      'docs/api/node.html',
      'docs/search.json',
      'docs.js',
      'docs.css',
      'CONTRIBUTING.html',
    ])
      expect((await fetch(home + path)).status, path).toBe(200);
    const name = /name="detcd-tarball" content="(.*?)"/.exec(await (await fetch(home)).text())?.[1];
    const project = join(alone(), '../from-the-viewer');
    write(project, { 'package.json': '{}' });
    const commands = `npm pack ${home}${name} && npm install --save-dev ./${name} && npx detcd run leader-failover`;
    expect(await sh(commands, project)).toEqual({ code: 0, output: expect.stringContaining('PASSED') });
  });

  it('serves with --auto-tls and gRPC reflection', async () => {
    const urls = 'http://127.0.0.1:2379,https://127.0.0.1:22379';
    const member = new Job(
      `npx detcd etcd serve --auto-tls --listen-client-urls ${urls} --advertise-client-urls ${urls}`,
      alone(),
    );
    onTestFinished(() => member.stop());
    await member.prints(/ready to serve/);
    expect((await sh('npx detcd etcd ctl put a b', alone())).output).toBe('OK\n');
    const client = new Client('127.0.0.1:2379', credentials.createInsecure());
    onTestFinished(() => client.close());
    const listServices = Buffer.from([0x3a, 0]);
    for (const protocol of ['v1', 'v1alpha']) {
      const path = `/grpc.reflection.${protocol}.ServerReflection/ServerReflectionInfo`;
      const call = client.makeBidiStreamRequest(path, (bytes: Buffer) => bytes, String);
      expect(await call.end(listServices).toArray()).toEqual([expect.stringContaining('etcdserverpb.KV')]);
    }
  });
});

const invoiceTest = `import { etcd, node, unique } from 'detcd';
import { simTest } from 'detcd/vitest';

simTest('an invoice is charged once', {
  machines: {
    etcd: etcd({ members: 3 }),
    worker: node('./worker.ts', { count: 3, env: { ETCD: 'etcd:2379' } }),
  },
  durationMs: 5000,
  recoveryMs: 3000,
  seeds: 200,
  check: ({ logs }) => unique(logs('charged'), 'invoice'),
});
`;

/**
 * The source of a worker program with a bug. The elected leader charges an invoice and then records the
 * charge. A fault between the two steps makes the next leader charge it again.
 */
const invoiceWorker = `import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';

process.on('uncaughtException', () => process.exit(1));
const etcd = new Etcd3({ hosts: process.env.ETCD ?? '' });
await etcd.election('biller', 2).campaign(process.env.HOSTNAME ?? '').wait();
for (;;) {
  const invoice = ((await etcd.get('charged').number()) ?? 0) + 1;
  await sleep(300);
  console.log('charged', { invoice });
  await etcd.put('charged').value(invoice);
}
`;

it('the introductory example compiles, and finds the double charge with one fault', async () => {
  const folder = join(equipped(), 'invoices');
  write(folder, {
    'package.json': '{ "type": "module" }',
    'invoice.test.ts': invoiceTest,
    'worker.ts': invoiceWorker,
  });
  const tsc = 'npx tsc --noEmit --strict --skipLibCheck --module nodenext invoice.test.ts';
  expect(await sh(tsc, folder)).toEqual({ code: 0, output: '' });
  const { code, output } = await sh('npx vitest run', folder);
  expect(output).toMatch(
    /invoice \d+ occurred twice \(scenario\/check, invoice\.test\.ts:12\)[^]*It passes without that fault[^]*report\.html/,
  );
  expect(code).toBe(1);
});

describe.concurrent.for([
  ['vitest', 'detcd/vitest', 'npx vitest run', '--reporter=json --outputFile=report'],
  ['jest', 'detcd', 'NODE_OPTIONS=--experimental-vm-modules npx jest', '--json --outputFile=report'],
  ['node', 'detcd', 'node --test', '--test-reporter=junit --test-reporter-destination=report'],
] as const)('under %s', ([runner, from, command, reporter]) => {
  it('a failing seed is reported with a command that reproduces it', async () => {
    const folder = join(equipped(), runner);
    write(folder, {
      'package.json': '{}',
      'twice.js': `console.log('id', { id: Math.random() < 0.5 });`,
      'ids.test.mjs': `import { node, unique } from 'detcd';
        import { simTest } from '${from}';
        simTest("ids (don't) repeat?", { machines: { a: node('./twice.js', { count: 2 }) }, *nemesis() {}, seeds: 20,
          check: ({ logs }) => unique(logs('id'), 'id') });`,
    });
    const first = await sh(command, folder);
    expect(first).toEqual({ code: 1, output: expect.stringContaining('occurred twice') });
    const reproduce = /reproduce +(.*)/.exec(first.output.replaceAll('\\\\', '\\'))?.[1] ?? '';
    expect(await sh(reproduce, folder)).toEqual({
      code: 1,
      output: expect.stringContaining('occurred twice'),
    });
    await sh(`${command} ${reporter}`, folder);
    expect(readFileSync(join(folder, 'report'), 'utf8')).toMatch(
      /seed \d+: [^]*\(scenario\/check[^]*report\.html/,
    );
  });
});
