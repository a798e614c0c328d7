/**
 * A new user's first steps with the published packages. Each test starts in an empty directory, on a machine
 * that has built no engine, and installs from the rehearsal's registry.
 */
import { mkdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { documents, followBlocks, installsEngine, read } from '../package/documents.ts';
import { home, type Job, sh, write } from '../package/installed.ts';
import { root } from '../../tidy/sources.ts';

const registry = process.env['npm_config_registry'] ?? '';
if (!registry.startsWith('http://127.0.0.1:'))
  throw new Error('Run these tests with `npm run suite -- release`.');

// The caches of the package managers would keep an earlier rehearsal's packages, which have the same version.
Object.assign(process.env, {
  DETCD_CACHE_DIR: join(home(), 'cache'),
  XDG_CACHE_HOME: join(home(), 'cache'),
  XDG_DATA_HOME: join(home(), 'data'),
  // pnpm does not read npm's variables.
  pnpm_config_registry: registry,
  YARN_GLOBAL_FOLDER: join(home(), 'yarn'),
  YARN_NPM_REGISTRY_SERVER: registry,
  YARN_UNSAFE_HTTP_WHITELIST: '127.0.0.1',
  YARN_NPM_MINIMAL_AGE_GATE: '0',
});

function emptyDirectory(name: string): string {
  mkdirSync(join(home(), name));
  return join(home(), name);
}

async function succeeds(line: string, folder: string): Promise<string> {
  const { code, output } = await sh(line, folder);
  expect(code, `${line}\n${output}`).toBe(0);
  return output;
}

/** Replaces each tarball with the name of its package, as docs/how-to/install.md says. */
const byName = (line: string): string =>
  line.replaceAll(/\.\/detcd-(?:([a-z]+)-)?[\d.]+\.tgz/g, (_, part?: string) =>
    part === undefined ? 'detcd' : `@detcd/${part}`,
  );

async function follow(
  path: string,
  folder: string,
  translate = (line: string): string => line,
): Promise<void> {
  const jobs: Job[] = [];
  try {
    await followBlocks(path, folder, jobs, ({ line }) => translate(byName(line)));
  } finally {
    await Promise.all(jobs.map((job) => job.stop()));
  }
}

describe.concurrent('a tutorial can be followed', () => {
  // test/e2e/package follows the others.
  it.for(documents.filter(installsEngine))('with npm: %s', (path) =>
    follow(path, emptyDirectory(basename(path, '.md'))),
  );

  const first = `docs/${/tutorials\/\S+\.md/.exec(read('docs/README.md'))?.[0]}`;
  const programOf = (name: string): string => join(root, 'tools/release/node_modules/.bin', name);

  it(`with pnpm: ${first}`, () =>
    follow(first, emptyDirectory('pnpm'), (line) =>
      line
        // etcd3 brings a build script, which pnpm skips and by default reports as an error. detcd has none.
        .replace(/^npm install etcd3/, '$& --config.strict-dep-builds=false')
        .replace(/^npm install/, `${programOf('pnpm')} add`)
        .replace(/^npx/, `${programOf('pnpm')} exec`),
    ));

  it(`with Yarn: ${first}`, () => {
    const folder = emptyDirectory('with-yarn');
    const setting = /`(nodeLinker: .*?)`/.exec(read('docs/how-to/install.md'))?.[1];
    write(folder, { '.yarnrc.yml': `${setting}\n` });
    return follow(first, folder, (line) =>
      line
        .replace(/^npm install.* vitest\b/, '$& vite')
        .replace(/^npm install/, `${programOf('yarn')} add`)
        .replace('--save-dev', '--dev')
        .replace(/^npx/, programOf('yarn')),
    );
  });
});

describe.concurrent('a Node program is tested on several workers', () => {
  const testOf = (name: string, entry: string, total: number): string => `
    import { node } from 'detcd';
    import { simTest } from '${entry}';
    simTest('${name}', {
      machines: { app: node('./app.mjs') },
      nemesis: { faults: ['pause'] },
      durationMs: 2000,
      recoveryMs: 1000,
      seeds: 40,
      jobs: 2,
      check: ({ logs }) => logs('tick').length === ${total} || 'another number of ticks',
    });`;

  it.for([
    ['vitest', 'vitest', 'npx vitest run --maxWorkers=2'],
    ['node:test', '', 'node --test --test-concurrency=2'],
    [
      'Jest',
      'jest@30',
      'NODE_OPTIONS=--experimental-vm-modules npx jest --maxWorkers=2 --workerIdleMemoryLimit=4GB',
    ],
  ] as const)('under %s', async ([runner, packages, command]) => {
    const folder = emptyDirectory(runner.replace(':', '-'));
    const entry = runner === 'vitest' ? 'detcd/vitest' : 'detcd';
    write(folder, {
      'package.json': '{}',
      'app.mjs': `setInterval(() => {}, 100); for (const n of [1, 2, 3]) console.log('tick', { n });`,
      'right.test.mjs': testOf('three ticks', entry, 3),
      'wrong.test.mjs': testOf('four ticks', entry, 4),
    });
    await succeeds(`npm install --save-dev detcd ${packages}`, folder);
    const { code, output } = await sh(command, folder);
    expect(code, output).toBe(1);
    expect(output).toMatch(/PASSED +three ticks: 40 seeds/);
    expect(output).toMatch(/another number of ticks[^]*reproduce +DETCD_SEED=1f1 /);
  });
});

it.concurrent('the optional packages work once they are installed', async () => {
  const folder = emptyDirectory('fleet');
  write(folder, {
    'package.json': '{ "type": "module" }',
    'both.mjs': `import { postgres, redis, scenario } from 'detcd';
      export default scenario({
        machines: { db: postgres(), cache: redis() },
        nemesis: { faults: ['kill'] },
        durationMs: 2000,
        check: ({ services }) => services.db.query('select 1 as one')[0].one === 1,
      });`,
  });
  await succeeds('npm install --save-dev detcd @detcd/fleet', folder);
  expect(await sh('npx detcd run both.mjs', folder)).toEqual({
    code: 2,
    output: expect.stringContaining('engine'),
  });
  await succeeds('npm install --save-dev @detcd/postgres @detcd/valkey', folder);
  expect(await succeeds('npx detcd run both.mjs', folder)).toContain('PASSED');
  await succeeds('npx detcd fleet submit leader-failover --seeds 2 && npx detcd fleet work --jobs 1', folder);
  expect(await succeeds('npx detcd fleet report', folder)).toContain('2 of 2 seeds');
});
