/**
 * `detcd export` writes a failure as a `simTest` with a nemesis script. It runs what it has written, and
 * keeps the first of these scripts that shows the violation:
 *
 *     general    selects replicas by role, and repeats its faults if the scenario has the default nemesis
 *     exact      names the machines, and injects each fault once
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { baseSeedOf } from '../../sim/base/seed.ts';
import { createRequire } from 'node:module';
import { basename, dirname, extname, join, relative, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Prettier from 'prettier';
import { Expression, fieldsOf, literal } from '../../sim/base/literal.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import { createExclusively, inFileName } from '../../sim/files/run_files.ts';
import { splitParameters } from '../../sim/load/parameters.ts';
import { namesTestFile, parseTestPath, selectTest, testsIn } from '../../sim/load/test_file.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { runScenario } from '../../sim/run/run.ts';
import { layoutOf } from '../../sim/run/scenario/layout.ts';
import { replayFailure } from '../../sim/search/stored/neighbourhood.ts';
import { findObstacle } from '../../sim/search/step_obstacles.ts';
import { exportedCommentStart, exportedTestName } from '../../sim/testing/exported_test.ts';
import { scriptedEtcd } from '../../sim/services/etcd/scripted_source.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { failureSignature, type Violation } from '../../sim/trace/violation.ts';
import { type FailureSource, findFailure } from './failure_source.ts';
import { scriptsFor } from '../../sim/search/stored/nemesis_script.ts';
import { testCall, type TestParts, withOnlyTest } from './test_source.ts';
import { print } from '../shared/command.ts';
import type { RunFlags, TraceFlags } from '../shared/flags.ts';
import { loader } from '../shared/run_selection.ts';
import { StepProgress, withProgress } from '../shared/step_progress.ts';
import { type GivenVariable, recordedEnvOf } from '../../sim/load/variables.ts';
import { type LoadedScenario, withVariables } from '../../sim/load/loader.ts';

/** The number of seeds of an exported test. */
const seedCount = 10;
/** If none of those fails, the general script is tried with this many. */
const searchedSeedCount = 100;

/** The flags of `detcd export` for a test. */
export interface ExportTestFlags extends RunFlags, TraceFlags {
  readonly out?: string;
}

/** A script, and the seeds on which to try it. */
interface Draft {
  readonly script: readonly string[];
  readonly seeds: number;
}

/** Writes the test for the failure that `name` selects, and returns the exit code. */
export async function exportTest(name: string | undefined, flags: ExportTestFlags): Promise<number> {
  const progress = new StepProgress('export');
  const failure = withProgress('export', 'repeating the failure', () =>
    findFailure(name, flags, ({ tried }) => progress.show(`shrinking, attempt ${tried}`)),
  );
  const { base, stored, reproduction } = failure;
  const path = flags.out ?? defaultPath(failure);
  checkPath(path, failure);
  const obstacle = findObstacle(base, stored);
  if (obstacle !== undefined)
    throw new UsageError(
      `${name ?? base.scenario.name}: the failure of seed ${stored.seed} cannot be exported, because ${obstacle.message}. Edit its stored steps.`,
    );
  // A line of the test itself moves when the test is copied.
  const ownFiles = [path, parseTestPath(failure.address ?? '').file].map((each) => basename(each));
  const placeOf = (violation: Violation): string => {
    const { location } = violation;
    if (location === undefined) return failureSignature('', violation);
    return ownFiles.includes(basename(location.file)) ? '' : `${location.file}:${location.line}`;
  };
  // Stored steps have only the property's id. The first run that violates it tells which bug is meant.
  let wanted = failure.violation && placeOf(failure.violation);
  const isFailure = ({ verdict }: RunInfo): boolean =>
    verdict.violations.some(
      (each) => each.id === stored.violation && (wanted ??= placeOf(each)) === placeOf(each),
    );
  // Only a run knows the goals inside a program.
  let hasGoals = Object.keys(base.scenario.sometimes ?? {}).length > 0;
  const inspect = (info: RunInfo): boolean => {
    hasGoals ||= info.sometimes.length > 0;
    return isFailure(info);
  };
  const recurs =
    (reproduction !== undefined && inspect(reproduction)) ||
    withProgress('export', 'replaying the steps', () => replayFailure(base, stored, { isFailure: inspect }))
      .failing !== undefined;
  const [general, ...others] = draftsFor(failure);
  const first = Number(baseSeedOf(stored.seed));
  const write = async ({ script }: Draft, from: number): Promise<void> =>
    writeFileSync(path, await formatted(path, sourceOf(failure, path, script, from, hasGoals)));
  if (!createExclusively(path, ''))
    throw new UsageError(`${path} exists already. Delete it, or name another file with --out.`);
  let failingSeed: number | undefined;
  try {
    for (const draft of recurs ? [general, ...others] : []) {
      await write(draft, first); // oxlint-disable-line no-await-in-loop
      const scenario = withVariables(loader.load(path), base.scenario.origin.variables);
      failingSeed = Array.from({ length: draft.seeds }, (_, i) => first + i).find((seed) => {
        progress.show(`checking the test, seed ${seed}`);
        return isFailure(runScenario({ ...base, scenario, seed: String(seed) }).info);
      });
      if (failingSeed === undefined) continue;
      if (failingSeed >= first + seedCount) await write(draft, failingSeed); // oxlint-disable-line no-await-in-loop
      break;
    }
    if (failingSeed === undefined) await write(general, first);
  } catch (error) {
    rmSync(path);
    throw error;
  } finally {
    progress.clear();
  }
  print(`wrote ${path}`);
  if (failingSeed !== undefined)
    print(`The new test fails as expected (seed ${failingSeed}, ${stored.violation}).`);
  else if (recurs)
    print(
      `None of ${searchedSeedCount} seeds violates ${stored.violation}, so it does not guard against the bug yet. Edit its script, and keep the stored failure.`,
    );
  else
    print(
      'The failure no longer occurs, so the test could not be checked. To check it, undo the fix and run it.',
    );
  return failingSeed === undefined && recurs ? exitCodes.failed : exitCodes.passed;
}

function draftsFor({ base, stored: { steps } }: FailureSource): [Draft, ...Draft[]] {
  const { general, exact } = scriptsFor(base, steps);
  return [
    { script: general, seeds: seedCount },
    { script: exact, seeds: seedCount },
    { script: general, seeds: searchedSeedCount },
  ];
}

function usesVitest(path: string): boolean {
  return ignoringErrors(() => createRequire(resolve(path)).resolve('vitest/package.json')) !== undefined;
}

function defaultPath({ address, base, stored }: FailureSource): string {
  const suffix = `seed-${inFileName(stored.seed)}`;
  if (address === undefined)
    return `${base.scenario.name}.${suffix}.test.${usesVitest('package.json') ? 'ts' : 'mjs'}`;
  const { file } = parseTestPath(address);
  const [, stem, kind = '.test'] = /^(.*?)(\.(?:test|spec))?\.\w+$/.exec(basename(file)) ?? [];
  return join(dirname(file), `${stem}.${suffix}${kind}${extname(file)}`);
}

function checkPath(path: string, { address }: FailureSource): void {
  if (!namesTestFile(path) || parseTestPath(path).test !== undefined)
    throw new UsageError(
      `--out: expected the name of a test file, such as lost_write.test.ts, got "${path}".`,
    );
  if (address === undefined || !namesTestFile(address)) return;
  const directory = dirname(parseTestPath(address).file);
  if (resolve(dirname(path)) !== resolve(directory))
    throw new UsageError(
      `--out: ${path} must be in ${directory}, because it copies the test's relative paths.`,
    );
}

function sourceOf(
  failure: FailureSource,
  path: string,
  script: readonly string[],
  from: number,
  hasGoals: boolean,
): string {
  const { address, base, stored } = failure;
  const { scenario } = base;
  const test =
    address !== undefined && namesTestFile(address) ? selectTest(address, testsIn(address)) : undefined;
  const imported =
    address &&
    relative(dirname(path), parseTestPath(address).file)
      .replaceAll('\\', '/')
      .replace(/^(?!\.\.\/)/, './');
  const query = splitParameters(address ?? '').query.replace(/^./, '?$&');
  const programs =
    test === undefined ? `${imported}${query}` : (test.options['programs'] ?? test.options['file']);
  const settings = {
    // The new test has a modified copy of the scenario, so it cannot have `file`.
    programs: scenario.origin.reloadMachines && programs,
    members: base.members === layoutOf(scenario).primary.members.length ? undefined : base.members,
    clients: base.clients === scenario.clients ? undefined : base.clients,
    durationMs: base.durationMs === scenario.durationMs ? undefined : base.durationMs,
    bugs: base.bugs?.length === 0 ? undefined : base.bugs,
    etcd: base.etcd,
    env: exportedEnv(scenario) ?? test?.options['env'],
    knownFailures: test === undefined ? base.knownFailures : undefined,
  };
  // A setting that the copied test has already keeps its source.
  const added = Object.entries(settings).filter(
    ([key, value]) => literal(value) !== literal(test?.options[key]),
  );
  const parts: TestParts = {
    name: exportedTestName(test?.name ?? scenario.name, stored.seed),
    comment: [
      `${exportedCommentStart} ${stored.violation}${stored.message === undefined ? '.' : ':'}`,
    ].concat(stored.message?.match(/\S.{0,90}(?=\s|$)|\S+/g) ?? []),
    fields: fieldsOf({
      ...Object.fromEntries(added),
      seeds: seedCount,
      from,
      goals: hasGoals ? false : undefined,
    }),
    script,
  };
  if (address !== undefined && test !== undefined) {
    const { file } = parseTestPath(address);
    const tests = testsIn(address);
    const original = {
      path: file,
      source: readFileSync(file, 'utf8'),
      name: test.name,
      isOnlyTest: tests.length === 1,
      options: test.options,
      table: test.table,
    };
    return withOnlyTest(original, parts, tests.filter(({ name }) => name === test.name).indexOf(test));
  }
  const parameters = address === undefined ? undefined : loader.load(address).origin.parameters;
  const ofFile = parameters === undefined ? 'original' : `original(${literal(parameters)})`;
  const inherited = address === undefined ? `findScenario(${literal(scenario.name)})` : ofFile;
  const machines = scriptedEtcd(scenario, stored, inherited);
  const fromDetcd = [...(machines === undefined ? [] : ['etcd']), ...(usesVitest(path) ? [] : ['simTest'])];
  return [
    ...(fromDetcd.length === 0 ? [] : [`import { ${fromDetcd.join(', ')} } from 'detcd';`]),
    ...(imported === undefined ? [`import { findScenario } from 'detcd/etcd';`] : []),
    ...(usesVitest(path) ? [`import { simTest } from 'detcd/vitest';`] : []),
    ...(imported === undefined ? [] : [`import original from ${literal(imported)};`]),
    '',
    testCall([`...${inherited}`, ...(machines === undefined ? [] : [machines])], parts),
    '',
  ].join('\n');
}

/** Returns the scenario's `env` if `--env` has changed it. The test reads a credential from its own. */
function exportedEnv({ env = {}, origin: { variables } }: LoadedScenario): object | undefined {
  if (variables === undefined) return undefined;
  const own = Object.entries(env).flatMap(([name, value]): GivenVariable[] =>
    value === undefined ? [] : [{ name, value }],
  );
  const entries = Object.entries(recordedEnvOf([...own, ...variables]));
  return Object.fromEntries(
    entries.map(([name, value]) => [name, value ?? new Expression(`process.env[${literal(name)}]`)]),
  );
}

/** Applies the project's Prettier, if it has one. The source is readable without it. */
async function formatted(path: string, source: string): Promise<string> {
  const entry = ignoringErrors(() => createRequire(resolve(path)).resolve('prettier'));
  if (entry === undefined) return source;
  try {
    const { default: prettier } = (await import(pathToFileURL(entry).href)) as {
      default: typeof Prettier;
    };
    return await prettier.format(source, { ...(await prettier.resolveConfig(path)), filepath: path });
  } catch {
    return source;
  }
}
