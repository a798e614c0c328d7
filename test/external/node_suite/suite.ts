/**
 * Runs the tests of Node's own source release in the simulator, one test per run, without faults.
 *
 * A test is eligible if it uses only public APIs, and passes on real Node with the helpers in ./common. It
 * passes in the simulator if it exits with 0 within 20 virtual seconds and causes no violation.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../../core/host/package_root.ts';
import type * as Library from '../../../sim/api/library.ts';
import { findNondeterminism, probeArgs } from '../determinism_net.ts';

// The bundle loads three times faster than the compiled modules, and `--separate` loads it once per test.
const { node, run } = (await import(new URL('dist/program/library.js', packageRoot).href)) as typeof Library;

const root = fileURLToPath(packageRoot);
const here = join(root, 'test/external/node_suite');

export const modules = ['dgram', 'dns', 'fs', 'http', 'net', 'process', 'timers', 'tls'] as const;

/** The result of one test. `detail` is the first error of a test that did not pass. */
export interface TestResult {
  readonly name: string;
  readonly outcome: 'pass' | 'refused' | 'differs' | 'hangs' | 'aborted';
  readonly detail: string;
}

const usesInternals =
  /\/\/ Flags:|internal\/|\.binding\(|\._[a-zA-Z]|require\('(node:)?_|child_process|worker_threads|'cluster'|node:test|spawnPromisified|opensslCli|common\/(gc|internet)/;

export const failsOnNodeFile = join(here, 'fails_on_node.json');

/** Returns the module that a test belongs to. */
export const moduleOf = (name: string): string => name.split('-')[1] as string;

/** Returns the reason for each test that is known to fail, from ./expected_failures/MODULE.json. */
export function expectedFailures(): Map<string, string> {
  return new Map(
    modules.flatMap((module) => {
      const text = readFileSync(join(here, 'expected_failures', `${module}.json`), 'utf8');
      return Object.entries(JSON.parse(text) as Record<string, string[]>).flatMap(([reason, names]) =>
        names.map((name) => [name, reason] as const),
      );
    }),
  );
}

/**
 * Returns a copy of the tests in `source` that uses our helpers. It is made once, in the temporary directory,
 * because inside this repository the tests would resolve its packages.
 */
export function prepare(source: string): string {
  if (!existsSync(join(source, 'test/parallel')))
    throw new Error(`DETCD_NODE_SOURCE=${source} has no test/parallel. Run .ci/fetch-node-source ${source}`);
  const helpers = ['index', 'tmpdir'].map((name) => ({
    name,
    text: readFileSync(join(here, 'common', `${name}.cjs`), 'utf8'),
  }));
  const key = createHash('sha256')
    .update(JSON.stringify([source, helpers]))
    .digest('hex');
  const folder = join(tmpdir(), `detcd-node-suite-${key.slice(0, 12)}`);
  if (existsSync(folder)) return folder;
  const draft = `${folder}-${process.pid}`;
  for (const part of ['parallel', 'common', 'fixtures'])
    cpSync(join(source, 'test', part), join(draft, 'test', part), {
      recursive: true,
      verbatimSymlinks: true,
    });
  for (const { name, text } of helpers) writeFileSync(join(draft, 'test/common', `${name}.js`), text);
  writeFileSync(join(draft, 'package.json'), '{}');
  renameSync(draft, folder);
  return folder;
}

const pathOf = (folder: string, name: string): string => join(folder, 'test/parallel', `${name}.js`);

/** Returns the names of the tests that use only public APIs. */
export function publicTests(folder: string, ofModules: readonly string[] = modules): string[] {
  const pattern = new RegExp(`^(test-(?:${ofModules.join('|')})-.*)\\.js$`);
  return readdirSync(join(folder, 'test/parallel'))
    .flatMap((file) => pattern.exec(file)?.[1] ?? [])
    .filter((name) => !usesInternals.test(readFileSync(pathOf(folder, name), 'utf8')));
}

/** Returns the names of the eligible tests. */
export function eligibleTests(folder: string): string[] {
  const failsOnNode = new Set(JSON.parse(readFileSync(failsOnNodeFile, 'utf8')) as string[]);
  return publicTests(folder).filter((name) => !failsOnNode.has(name));
}

/** Runs a test on real Node, with real files and sockets. A test that skips itself does not pass. */
export function passesOnNode(folder: string, name: string): boolean {
  const scratch = mkdtempSync(join(tmpdir(), 'detcd-node-test-'));
  const { status, stdout } = spawnSync(process.execPath, [pathOf(folder, name)], {
    cwd: folder,
    env: { SCRATCH: join(scratch, 't') },
    encoding: 'utf8',
    timeout: 30_000,
    killSignal: 'SIGKILL',
  });
  rmSync(scratch, { recursive: true, force: true });
  return status === 0 && !stdout.includes('SKIPPED');
}

/** Tests connect to closed ports and unknown hosts on purpose. */
const absent = ['localhost', '127.0.0.1', '::1', 'google.com', 'dne.example.com', '*'.repeat(64)];

function scenarioOf(folder: string, name: string, nodeArgs: readonly string[] = []): Library.Scenario {
  return {
    machines: {
      m: node(pathOf(folder, name), { restart: 'never', absent, env: { SCRATCH: '/tmp/t' }, nodeArgs }),
    },
    durationMs: 20_000,
    recoveryMs: 0,
    nemesis: { faults: [] },
  };
}

/** Returns the way in which repeated or observed runs of a test differ, if they do. */
export function compareRuns(folder: string, name: string): string | undefined {
  return findNondeterminism(run, scenarioOf(folder, name, probeArgs));
}

/** Runs a test in the simulator. `onLog` receives each line that it printed. */
export function simulate(folder: string, name: string, onLog?: (line: string) => void): TestResult {
  const seen = { code: undefined as number | undefined, lines: [] as string[] };
  try {
    const { violations, checks } = run(
      {
        ...scenarioOf(folder, name),
        check({ exits, logs }) {
          seen.code = exits[0]?.code;
          seen.lines = logs().map(({ text }) => text);
        },
      },
      { seed: 1 },
    );
    for (const line of seen.lines) onLog?.(line);
    const id = 'process/fully-simulated';
    const refusal =
      violations.find((each) => each.id === id) ??
      checks.find((each) => each.id === id && each.status === 'unknown')?.detail;
    if (refusal !== undefined) return { name, outcome: 'refused', detail: refusal.message };
    const detail =
      seen.lines.find((line) => /^(?:Uncaught|UNMET)/.test(line)) ?? violations[0]?.message ?? '';
    if (seen.code === undefined) return { name, outcome: 'hangs', detail };
    return { name, outcome: seen.code === 0 && violations.length === 0 ? 'pass' : 'differs', detail };
  } catch (error) {
    return { name, outcome: 'aborted', detail: String(error) };
  }
}
