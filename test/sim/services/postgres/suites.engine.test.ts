/**
 * Postgres' own isolation and regression suites, against the simulated server. The tests come from the engine's
 * source tree. Their drivers and psql are native programs of the same major version, which `pg_config` locates.
 * The output is kept in runs/postgres-suites.
 */
import { execFile, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loadEngine } from '../../../../sim/runtimes/posix/engine.ts';
import { canUseEngine, engineSourceDirectory } from '../../../support/engines.ts';
import { hasOracle } from '../../../support/oracle.ts';
import { root } from '../../../tidy/sources.ts';
import { withRealPort } from './real_port.ts';

function pgConfig(option: string): string {
  const { stdout } = spawnSync(process.env['PG_CONFIG'] ?? 'pg_config', [option], { encoding: 'utf8' });
  return (stdout as string | null)?.trim() ?? '';
}

function canRunSuites(): boolean {
  if (!canUseEngine('postgres')) return false;
  const [major] = loadEngine('postgres').version.split('.');
  return hasOracle(
    `the client programs and the source of PostgreSQL ${major}`,
    pgConfig('--version').startsWith(`PostgreSQL ${major}.`) && existsSync(engineSourceDirectory('postgres')),
    `run \`npm run engines\`, install conda-forge's postgresql=${major}, and set PG_CONFIG to its pg_config`,
  );
}

/** Runs a suite's schedule, and returns the names of the tests that passed and of those that failed. */
async function runSuite(name: string, driver: string, schedule: string) {
  const input = realpathSync(join(engineSourceDirectory('postgres'), 'src/test', name));
  const output = join(root, 'runs/postgres-suites', name);
  rmSync(output, { recursive: true, force: true });
  mkdirSync(output, { recursive: true });
  // The server reads and writes files at the paths that the client knows.
  const data = existsSync(join(input, 'data')) ? readdirSync(join(input, 'data')) : [];
  const files = new Map<string, Uint8Array>([
    ...data.map((file) => [join(input, 'data', file), readFileSync(join(input, 'data', file))] as const),
    [join(output, 'results/.keep'), new Uint8Array()],
  ]);
  // To repeat single tests, list their names here.
  const only = process.env['DETCD_POSTGRES_TESTS']?.split(' ');
  const args = [
    '--host=127.0.0.1',
    '--user=postgres',
    '--max-connections=1',
    `--bindir=${pgConfig('--bindir')}`,
    `--inputdir=${input}`,
    `--expecteddir=${input}`,
    `--outputdir=${output}`,
    '--dlpath=/usr/local/pgsql/lib',
    ...(only ?? [`--schedule=${join(input, schedule)}`]),
  ];
  const program = join(dirname(pgConfig('--pgxs')), '../test', name, driver);
  const settings = { fsync: false, max_prepared_transactions: 10, shared_buffers: '128MB' };
  let report = '';
  await withRealPort({ settings }, files, async (port, { logs, violations }) => {
    report = await new Promise((resolve) => {
      execFile(program, [`--port=${port}`, ...args], { cwd: output }, (_, out, errors) =>
        resolve(out + errors),
      );
    });
    writeFileSync(
      join(output, 'report.txt'),
      report + violations.map(({ message }) => `${message}\n`).join(''),
    );
    writeFileSync(join(output, 'server.log'), logs.lines.map(({ text }) => `${text}\n`).join(''));
  });
  const namesAfter = (start: string): string[] =>
    [...report.matchAll(new RegExp(String.raw`^${start} \d+ +[-+] (\S+)`, 'gm'))].map(
      ([, test = '']) => test,
    );
  return { passed: namesAfter('ok'), failed: namesAfter('not ok'), report };
}

describe.runIf(canRunSuites())("Postgres' own suites", () => {
  it('all isolation tests pass', async () => {
    const { passed, failed, report } = await runSuite(
      'isolation',
      'pg_isolation_regress',
      'isolation_schedule',
    );
    expect(failed, report).toEqual([]);
    expect(passed.length, report).toBeGreaterThan(100);
  });

  it('only the regression tests differ that docs/reference/postgres.md lists', async () => {
    const { passed, failed, report } = await runSuite('regress', 'pg_regress', 'parallel_schedule');
    const [, section = ''] = readFileSync(join(root, 'docs/reference/postgres.md'), 'utf8').split(
      "## Postgres' own test suites",
    );
    const listed = [...section.matchAll(/^\| (`[^|]*)/gm)].flatMap(
      ([, cell = '']) => cell.match(/[\w.]+/g) ?? [],
    );
    expect(
      failed.filter((name) => !listed.includes(name)),
      report,
    ).toEqual([]);
    expect(passed.length, report).toBeGreaterThan(200);
  });
});
