/** The translation of npm scripts into Node commands. launch.test.ts runs them. */
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  type NodeCommand,
  planScript,
  type ScriptOptions,
} from '../../../../sim/runtimes/node/launch/script.ts';
import { project } from './project.ts';

type Strings = Readonly<Record<string, string>>;

const others = {
  build: 'node build.js',
  migrate: 'node migrate.js',
  'seed:a': 'node a.js',
  'seed:b': 'node b.js',
};
const base = {
  ...Object.fromEntries(['a.js', 'b.js', 'migrate.js', 'src/main.ts', 'sub/c.js'].map((name) => [name, ''])),
  '.env': 'A=file\nURL=db/${A}',
  '.env.local': 'A=local',
  'node_modules/dotenv/config.js': '',
  'node_modules/knex/cli': '#!/usr/bin/env -S node --no-warnings\n',
  'node_modules/fastify-cli/cli.js': '',
  'node_modules/.bin/fastify': '#!/bin/sh\nexec node  "$basedir/../fastify-cli/cli.js" "$@"',
  'start.sh': '#!/bin/sh',
};

function plan(start: string | undefined, options: ScriptOptions = {}, files: Strings = {}) {
  const manifest = JSON.stringify({ scripts: { start, ...others }, dependencies: { 'sequelize-cli': '6' } });
  const folder = realpathSync(project({ ...base, 'package.json': manifest, ...files }));
  mkdirSync(join(folder, 'node_modules/.bin'), { recursive: true });
  const knex = join(folder, 'node_modules/.bin/knex');
  // npm installs a link or, on Windows, a shim.
  if (process.platform === 'win32') writeFileSync(knex, 'exec node  "$basedir/../knex/cli" "$@"');
  else symlinkSync('../knex/cli', knex);
  const envFile = options.envFile?.map((name) => join(folder, name));
  return planScript(folder, { ...options, envFile });
}

const lineOf = ({ launch, args }: NodeCommand): string =>
  [...launch.execArgv, launch.entry.replace('/app/', ''), ...args].join(' ');

/** Matches a problem by a part of its message, which is all that a user gets. */
const saying = (part: string) => ({ message: expect.stringContaining(part) as string });

it('`script` can be a command line', () => {
  const { commands } = plan('node a', { script: 'node migrate.js && npm start --', args: ['-v'] });
  expect(commands.map(lineOf)).toEqual(['migrate.js', 'a.js -v']);
});

it('an absolute path in `nodeArgs` is one of the machine, unless it names a module or an env file', () => {
  const nodeArgs = ['--report-dir=/var/log'];
  expect(plan('node a', { nodeArgs }).commands).toMatchObject([{ launch: { execArgv: nodeArgs } }]);
});

it('`sleep` takes a unit', () => {
  expect(plan('sleep 2m && node a').commands[0]?.launch.source).toContain('120000');
});

it.for([
  ['node a', 'a.js'],
  [
    'node --watch --enable-source-maps -r dotenv/config a.js --x',
    '--enable-source-maps -r dotenv/config a.js --x',
  ],
  ['node $FLAGS a.js --port ${PORT:-3000} "$NONE" x', 'a.js --port 3000  x'],
  ['export F="--no-warnings --expose-gc" && node $F $PWD/a.js', '--no-warnings --expose-gc a.js'],
  ['node a.js 2>&1 | pino-pretty -c', 'a.js'],
  [
    'tsx watch --clear-screen=false --ignore x --env-file .env src/main.ts y',
    '--env-file .env src/main.ts y',
  ],
  ['node --import tsx src/main.ts', '--import tsx src/main.ts'],
  ['node --no-warnings ./node_modules/.bin/ts-node -T -P x.json src/main', '--no-warnings src/main.ts'],
  ['ts-node-dev --respawn --watch src src/main.ts', 'src/main.ts'],
  [`nodemon -w src -e ts --exec 'ts-node -r dotenv/config' src/main.ts`, '-r dotenv/config src/main.ts'],
  ['nodemon --inspect a.js --ignore x -- -w', '--inspect a.js -w'],
  ['nest start --watch', 'src/main.ts'],
  ['npx --yes knex@3 migrate:latest', '--no-warnings node_modules/knex/cli migrate:latest'],
  ['pnpm exec fastify start -l info a.js', 'node_modules/fastify-cli/cli.js start -l info a.js'],
  ['yarn fastify start', 'node_modules/fastify-cli/cli.js start'],
  ['npm run migrate -s -- --up && yarn migrate --down', 'migrate.js --up; migrate.js --down'],
  ['pnpm run migrate x && node --run migrate && npm run none --if-present', 'migrate.js x; migrate.js'],
  ['run-s migrate seed:*', 'migrate.js; a.js; b.js'],
  [`echo hi && sh -c 'cd sub && exec node c.js' && node a.js`, 'sub/c.js; a.js'],
] as const)('translates %s', ([line, expected]) => {
  const { commands, problems } = plan(line);
  expect([problems, commands.map(lineOf).join('; ')]).toEqual([[], expected]);
});

it.for([
  ['A=1 DEBUG=app:* node a.js', { A: '1', DEBUG: 'app:*' }],
  ['cross-env A="x y" node a.js', { A: 'x y' }],
  ['dotenv -- node a.js', { A: 'file', URL: 'db/file' }],
  ['dotenv -e .env.local -e .env -e none -- node a.js', { A: 'local', URL: 'db/local' }],
  ['dotenv -c -- node a.js', { A: 'local' }],
  ['dotenvx run -f .env .env.local --overload -- node a.js', { A: 'local' }],
  ['env-cmd -f .env node a.js', { A: 'file', URL: 'db/${A}' }],
  ['node --env-file=.env --env-file=.env.local --env-file-if-exists=none a.js', { A: 'local' }],
  ['A=1 dotenv -- npm run migrate', { A: '1', npm_lifecycle_event: 'migrate' }],
] as const)('sets the variables of %s', ([line, env]) => {
  expect(plan(line)).toMatchObject({ commands: [{ env }], problems: [] });
});

it("ranks `env` above the script's assignments, those above `envFile`, and that above the script's files", () => {
  const files = { one: 'A=1\nB=1\nC=1\nE=${A}/$B/${NONE}', two: 'C=2', '.env': 'A=0\nB=0\nC=0\nD=0' };
  const options = { env: { A: 'env' }, envFile: ['one', 'two'] };
  const { commands } = plan('A=s B=s node --env-file=.env --env-file=none a.js', options, files);
  expect(commands).toMatchObject([{ env: { A: 'env', B: 's', C: '2', D: '0', E: 'env/$B/${NONE}' } }]);
});

it('skips build steps, and whole build scripts', () => {
  const { commands, skipped } = plan(
    'rimraf dist && npm run build && npx tsc -p . && prisma generate && node a.js',
  );
  expect([commands.map(lineOf), skipped.length]).toEqual([['a.js'], 4]);
});

describe('a directory', () => {
  it.for([
    [{ main: 'b.js', bin: 'a.js' }, 'b.js'],
    [{ main: 'none.js', bin: { tool: 'a.js' } }, 'a.js'],
    [{ scripts: { start: 'nodemon' }, main: 'b.js' }, 'b.js'],
    [{ scripts: { start: 'nodemon' }, nodemonConfig: { exec: 'tsx src/main.ts' } }, 'src/main.ts'],
    [{ scripts: { start: 'npm start -w sub' } }, 'sub/c.js'],
  ] as const)('with %j runs %s', ([manifest, expected]) => {
    const files = {
      'package.json': JSON.stringify(manifest),
      'sub/package.json': '{"scripts":{"start":"node c"}}',
    };
    expect(plan(undefined, {}, files).commands.map(lineOf)).toEqual([expected]);
  });

  it('with a malformed package.json has a problem', () => {
    expect(plan('', {}, { 'package.json': '{' }).problems).toMatchObject([saying('JSON')]);
  });
});

it.for([
  [undefined, saying('no package.json with a `start` script')],
  ['tsc', saying('starts no Node program')],
  ['npm start', { ...saying('runs itself'), part: 'npm start' }],
  ['node dist/main.js', saying('npm run build')],
  ['node -r ./dist/trace.js a.js', saying('detcd does not build')],
  ['node none.js', saying('Correct the path')],
  ['node --env-file=none a.js', saying('The env file')],
  ['node --import none/register a.js', saying('is not installed')],
  ['sequelize db:migrate', saying('is not installed')],
  ['npm run migrat', saying('has no script "migrat"')],
  ['./start.sh', saying('Node program')],
  ['docker compose up -d && node a.js', { ...saying('List the containers'), part: 'docker compose up -d' }],
  ['next dev', saying('A development server')],
  ['prisma migrate deploy && node a.js', { ...saying('native program'), part: 'prisma migrate deploy' }],
  ['dbmate -e URL up', saying('native program')],
  ['node a.js & node b.js', saying('several programs')],
  ['concurrently "node a.js" "node b.js"', saying('supervises other programs')],
  ['node a.js "$(cat x)"', saying('needs a shell')],
  ['node a.js ${A%x}', saying('needs a shell')],
  ['node a.js || node b.js', saying('needs a shell')],
] as const)('reports why %s cannot run', ([line, problem]) => {
  expect(plan(line).problems).toMatchObject([problem]);
});

describe('as in sh,', () => {
  it.for([
    ['node a.js a#b "#c" # d', ['a#b', '#c'], {}],
    ['node a.js "$N" $N "${N:-a}" \'"$N"\'', ['', 'a', '"$N"'], {}],
    ['A=#f B=p#w node a.js', [], { A: '#f', B: 'p#w' }],
    ['A=0; A=1 B=$A node a.js $A', ['0'], { A: '1', B: '1' }],
    ['A=1; node a.js $A', ['1'], {}],
    ["A='x y' && export B=$A && node a.js", [], { B: 'x y' }],
    ['A=1; export A; A=2; node a.js', [], { A: '2' }],
    ['set -a; A=1; set +a; B=1; node a.js', [], { A: '1' }],
    ['node b.js # c\n\nnode b.js &&\n node a.js \\\n "x\ny"', ['x\ny'], {}],
  ] as const)('%j has its arguments and variables', ([line, args, variables]) => {
    const { commands, problems } = plan(line);
    const { A, B } = commands.at(-1)?.env ?? {};
    expect([problems, commands.at(-1)?.args, { A, B }]).toEqual([[], args, variables]);
  });

  it.for([
    ['node a\nnode b', [1, undefined]],
    ['set -e; node a; node b', [undefined, undefined]],
    ['set -o errexit; node a && node a; node b', [2, undefined, undefined]],
    ['node a || exit 1; node b', [undefined, undefined]],
    ['node a || exit 0; node b', [2, undefined]],
    ['node a && node a || exit 0 && node b; node b', [4, 4, 3, undefined]],
    ['node a | tee log || exit 0; node b', [1, undefined]],
    [`sh -c 'node a || exit 0; node b' && node b`, [2, undefined, undefined]],
    ['node a && node a | tee log && node b | tee log', [undefined, 2, undefined]],
    ['set -euo pipefail; node a | tee log && node b', [undefined, undefined]],
  ] as const)('%j continues after a failure, or ends', ([line, next]) => {
    expect(plan(line).commands.map(({ onFailure }) => onFailure)).toEqual(next);
  });

  it.for(['set -u; node a $NONE', 'set -- x; node a $1', 'echo x > file && node a'])(
    '%j does not run silently',
    (line) => {
      expect(plan(line).problems).toMatchObject([saying('needs a shell')]);
    },
  );
});
