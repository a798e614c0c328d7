/** Starts programs by a directory, a script, env files and Node's flags. */
import { execFileSync } from 'node:child_process';
import { realpathSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { codeOfFile } from '../../../../sim/load/fingerprint.ts';
import { redactorOf } from '../../../../sim/report/redaction.ts';
import { openRun, runScenario } from '../../../../sim/run/run.ts';
import { processes, versions } from '../../../../sim/run/scenario/deployment.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { node, type NodeOptions } from '../../../../sim/runtimes/node/node.ts';
import { project, scenarioOf, simulated } from './project.ts';

type Files = Readonly<Record<string, string>>;

const withScripts = (scripts: Files, files: Files = {}): Files => ({
  'package.json': JSON.stringify({ name: 'shop', version: '1.2.3', config: { port: 80 }, scripts }),
  'say.js': `console.log(process.argv.slice(2).join())`,
  'fail.js': `process.exit(3)`,
  'serve.js': `console.log('serving'); setInterval(() => {}, 1000)`,
  ...files,
});

function start(files: Files, options: NodeOptions = {}, fields: Scenario = {}) {
  const machines = { a: node(project(files), { restart: 'never', ...options }) };
  return simulated({}, { machines, durationMs: 1000, ...fields });
}

const show = `const { env, argv, execArgv } = process;
  const names = /^(?:[A-C]|npm_lifecycle_.*|npm_package_(?:name|version|config_port))$/;
  console.log(JSON.stringify([Object.entries(env).filter(([name]) => names.test(name)).sort(), argv.slice(2), execArgv]));
  console.log(require('path').relative(env.INIT_CWD, process.cwd()) || '.', env.PWD === process.cwd());`;
const preloads = {
  'r.cjs': `console.log('required', process.env.A)`,
  'i.mjs': `console.log('imported')`,
  'main.js': `console.log('main', require('#mode')); import('#mode').then((mode) => {
    console.log(mode.default);
    require('child_process').fork('say.js', ['forked'], { env: {} });
  })`,
  'dev.cjs': `module.exports = 'dev'`,
  '.env': 'A="from file" # comment',
};
const cases: Record<string, Files> = {
  'hooks, variables and directories': withScripts(
    {
      prestart: 'node show.js',
      start: `A=1 npm run -s inner -- 'x y' && cd sub && B=\${A:-2} node --no-warnings ../show.js $npm_package_version`,
      inner: 'C="$A$A" node show.js',
      poststart: 'node say.js done',
    },
    { 'show.js': show, 'sub/x': '' },
  ),
  'ignored failures': withScripts({
    start: `node fail.js && node say.js no; node fail.js || true && mkdir -p x/y && node -p "require('fs').readdirSync('x')[0]"`,
  }),
  'preloads, env files and conditions, also in a child': {
    ...withScripts({}, preloads),
    'package.json': JSON.stringify({
      imports: { '#mode': { dev: './dev.cjs', default: './none.cjs' } },
      scripts: { start: 'node --import ./i.mjs -r ./r.cjs --env-file=.env -C dev main.js' },
    }),
  },
};

for (const [title, files] of Object.entries(cases))
  it(`matches npm: ${title}`, { tags: 'long' }, () => {
    const env = { PATH: process.env['PATH'], npm_config_update_notifier: 'false' };
    const cwd = realpathSync(project(files));
    const real = execFileSync('npm', ['start', '-s'], { cwd, encoding: 'utf8', env });
    const { lines, violations } = start(files, { args: [] });
    expect([lines.join('\n'), violations]).toEqual([real.trimEnd(), []]);
  });

describe('a chain', () => {
  it('stops at the first failure, which is a violation', { tags: 'slow' }, () => {
    const { lines, exits, violations } = start(withScripts({ start: 'node fail.js && node serve.js' }));
    expect([lines, exits, violations]).toMatchObject([[], [{ code: 3 }], [{ id: 'process/no-failure' }]]);
  });

  it('runs again at each start, and SIGTERM reaches the command that is running', { tags: 'slow' }, () => {
    const slow = `process.on('SIGTERM', () => { console.log('stopped'); process.exit(0) }); setTimeout(() => {}, 500)`;
    const files = withScripts(
      { start: 'node say.js one && node slow.js && node serve.js' },
      { 'slow.js': slow },
    );
    const { lines, violations } = start(
      files,
      {},
      {
        *nemesis(nemesis) {
          yield* nemesis.sleep(100);
          nemesis.stop('a');
          yield* nemesis.sleep(100);
          nemesis.restart('a');
          yield* nemesis.sleep(1000);
        },
      },
    );
    expect([lines, violations]).toEqual([['one', 'stopped', 'one', 'serving'], []]);
  });

  it('warns of a build step, and appends `args` to the script', () => {
    const files = withScripts({ prestart: 'tsc', start: 'node say.js $HOSTNAME && node say.js b' });
    const { lines, info } = start(files, { args: ['c'] });
    expect([lines, info.warnings]).toMatchObject([
      ['a', 'b,c'],
      [{ messageId: 'node/build-skipped', fields: { script: 'prestart', part: 'tsc' } }],
    ]);
  });

  it('runs in processes() and versions()', () => {
    const scripts = Object.fromEntries(
      ['v1', 'v2', 'job'].map((name) => [name, `node say.js ${name} && node serve.js`]),
    );
    const { lines, violations } = simulated(withScripts(scripts), (program) => {
      const [v1, v2, job] = [
        program('.', { script: 'v1' }),
        program('.', { script: 'v2' }),
        program('.', { script: 'job' }),
      ];
      return { machines: { a: processes({ api: versions({ v1, v2 }), job }) } };
    });
    expect([lines, violations]).toEqual([['v1', 'job', 'serving', 'serving', 'v2', 'serving'], []]);
  });
});

describe("Node's flags", () => {
  it('preload modules from outside the project, also in a worker', { tags: 'slow' }, () => {
    const preload = join(project({ 'p.cjs': `console.log('preload', __filename)` }), 'p.cjs');
    const main = `if (require('worker_threads').isMainThread) new (require('worker_threads').Worker)(__filename)`;
    const { lines } = start({ 'index.js': main }, { nodeArgs: ['-r', preload] });
    expect(lines).toEqual(['preload /packages-1/p.cjs', 'preload /packages-1/p.cjs']);
  });

  it("need no package for TypeScript's hooks", { tags: 'slow' }, () => {
    const line = `NODE_OPTIONS='-r ts-node/register' node --import tsx --loader ts-node/esm a.ts`;
    const { lines, info } = start(withScripts({ start: line }, { 'a.ts': `console.log('a' as string)` }));
    expect([lines, info.warnings]).toEqual([['a'], undefined]);
  });

  it('can expose gc and tolerate unhandled rejections, in that process only', () => {
    const files = { 'a.js': `console.log(typeof gc); if (process.execArgv.length) Promise.reject(1)` };
    const nodeArgs = ['--expose-gc', '--unhandled-rejections=none'];
    const { logs, violations } = simulated(files, (program) => ({
      machines: { a: program('a.js', { nodeArgs }), b: program('a.js'), c: program('a.js', { nodeArgs }) },
    }));
    const types = Object.fromEntries(logs.map(({ machine, text }) => [machine, text]));
    expect([types, violations]).toEqual([{ a: 'function', b: 'undefined', c: 'function' }, []]);
  });
});

describe('paths on the host', () => {
  const loop = './testdata/loop.cjs';
  const file = fileURLToPath(new URL(loop, import.meta.url));

  it('are relative to the calling file', () => {
    const options = { envFile: loop, nodeArgs: [`--import=${loop}`], replace: { a: loop, b: 'c' } };
    expect(node(project({ 'index.js': '' }), options).options).toMatchObject({
      envFile: [file],
      nodeArgs: ['--import', file],
      replace: { a: file, b: 'c' },
    });
  });

  it.for([{ envFile: './none' }, { nodeArgs: ['-r', './none'] }, { replace: { a: './none' } }])(
    'are named in the error for %j',
    (options) => {
      expect(() => node(loop, options)).toThrow(fileURLToPath(new URL('none', import.meta.url)));
    },
  );
});

it('names the script, its part and the fix in a usage error', () => {
  const files = withScripts({ start: 'npm run serve', serve: 'A=1 node dist/main.js', build: 'tsc' });
  expect(() => start(files)).toThrow(/`A=1 node dist\/main.js` in the script "serve".*Run `npm run build`/);
  expect(() => node('./testdata/loop.cjs', { script: 'start' })).toThrow('`script` needs the directory');
  expect(() => node('./testdata/loop.cjs', { nodeArgs: ['x.js'] })).toThrow('not a flag of Node');
});

it('redacts the secrets of env files', () => {
  const files = withScripts(
    {
      start:
        'dotenv -e one -- node say.js && cd deep/er && DOTENV_CONFIG_PATH=../../two node -r dotenv/config ../../say.js',
    },
    {
      one: 'DB_PASSWORD=k7Qw81zzTx',
      two: 'DB_PASSWORD=m3Rt55yyPq',
      'deep/er/x': '',
      'node_modules/dotenv/config.js': '',
    },
  );
  const redact = redactorOf(scenarioOf({}, { machines: { a: node(project(files)) } }));
  expect(redact('k7Qw81zzTx m3Rt55yyPq /app/deep/er')).toMatch(/^(\S+) \1 \/app\/deep\/er$/);
});

describe('an env file', () => {
  const readFrom = (bytes: Buffer): unknown => {
    const folder = project(withScripts({ start: 'node say.js $A $B' }));
    writeFileSync(join(folder, '.env'), bytes);
    const machines = { a: node(folder, { restart: 'never', envFile: join(folder, '.env') }) };
    return runScenario({ scenario: scenarioOf({}, { machines, durationMs: 1000 }), seed: '1' }).trace.strings;
  };

  it.for([
    '\uFEFFA=1\nB=é\n',
    'A=1\n  # a comment\nB=é',
    'A=1\n  \nB=é\n',
    'export A = 1\rB=é # a comment',
    'A=1\r\n\r\nB="é"\r\n',
  ])('is read as %j', (text) => {
    expect(readFrom(Buffer.from(text))).toContain('1,é');
  });

  it.for([Buffer.from('\uFEFFA=1', 'utf16le'), Buffer.from('A=é\n', 'latin1')])(
    'is rejected if it is not UTF-8 (%#)',
    (bytes) => {
      expect(() => readFrom(bytes)).toThrow('.env: the file is not UTF-8');
    },
  );
});

it('reads package.json and env files again for each run, and fingerprints them', () => {
  const folder = realpathSync(project(withScripts({ start: 'node say.js $A' }, { '.env': 'A=1' })));
  const scenario = scenarioOf({}, { machines: { a: node(folder, { envFile: join(folder, '.env') }) } });
  const { digest } = runScenario({ scenario, seed: '1' }).info;
  writeFileSync(join(folder, '.env'), 'A=2');
  expect(runScenario({ scenario, seed: '1' }).info.digest).not.toBe(digest);
  const run = openRun({ scenario, seed: '1' });
  run.dispose();
  const names = Object.keys(codeOfFile(join(folder, 'say.js'), {}).ofRun(run.world));
  expect(names).toEqual(expect.arrayContaining(['.env', 'package.json']));
});

it.for(['dist/main.js', 'dist/lib/main.js'])('warns if the sources are newer than %s', (main) => {
  const folder = project(withScripts({ start: `node ${main}` }, { [main]: '', 'src/main.ts': '' }));
  const warnings = (): string[] => {
    const scenario = scenarioOf({}, { machines: { app: node(folder) }, durationMs: 100 });
    return (runScenario({ scenario, seed: '1' }).info.warnings ?? []).map(({ messageId }) => messageId);
  };
  expect(warnings()).toEqual(['node/build-unverified']);
  for (const path of [main, dirname(main)]) utimesSync(join(folder, path), 1, 1);
  expect(warnings()).toEqual(['node/stale-build']);
});

describe('a build whose output is newer than its source', () => {
  const source = `import type { A } from './types.ts';
import './other.ts';
const unused = 'dropped';
if (process.env.NODE_ENV === 'development') console.log('dead branch');
console.log('version two' as A | 'a type', require('./inlined.ts'));`;
  const isStale = (files: Record<string, string>, edit?: (folder: string) => void): boolean => {
    const folder = project(files);
    edit?.(folder);
    const scenario = scenarioOf({}, { machines: { app: node(folder) }, durationMs: 100 });
    return runScenario({ scenario, seed: '1' }).info.warnings?.some(({ kind }) => kind === 'stale') ?? false;
  };

  it.for([
    { start: 'esbuild src/main.ts --bundle --outdir=gen && node gen/main.js' },
    { build: 'swc src -d gen', start: 'node gen/main.js' },
    { prestart: 'tsc', start: 'node gen/main.js' },
  ])('is stale only if its content shows that, or after an edit: %j', { tags: 'slow' }, (scripts) => {
    const builtAs = (version: string) =>
      withScripts(scripts, {
        ...('prestart' in scripts && { 'tsconfig.json': '{ "compilerOptions": { "outDir": "gen" } }' }),
        'src/main.ts': source,
        'src/other.ts': '',
        'src/clients.ts': '',
        'gen/openapi.json': '',
        'src/scenario.ts': "import 'detcd';",
        'gen/main.js': `console.log("version ${version}")`,
      });
    const later = new Date(Date.now() + 600_000);
    const touch = (name: string) => (folder: string) => utimesSync(join(folder, 'src', name), later, later);
    expect(isStale(builtAs('one'))).toBe(true);
    expect(isStale(builtAs('two'), touch('scenario.ts'))).toBe(false);
    expect(isStale(builtAs('two'), touch('clients.ts'))).toBe(false);
    const withAsset = (folder: string) =>
      ['other.ts', '../gen/openapi.json'].forEach((name) => touch(name)(folder));
    expect(isStale(builtAs('two'), withAsset)).toBe(true);
  });

  it('does not concern a server that no build writes', () => {
    const files = { 'server/main.js': '', 'src/main.ts': source };
    expect(isStale(withScripts({ start: 'vite build && node server/main.js' }, files))).toBe(false);
  });
});
