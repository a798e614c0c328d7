/**
 * Which run a person means: a scenario by its name or file with `--seed`, `--members` and so on, or a trace, which says itself which run it
 * is. Either way the result is one `RunRequest`, and the same request is the same run.
 */
import { existsSync } from 'node:fs';
import { extname } from 'node:path';
import { type BugId, bugIds, isBugId } from '../core/bugs.ts';
import { clientsMax, durationMsMax, membersMax, nsPerMs, nsPerSecond } from '../core/limits.ts';
import type { Scenario } from '../sim/services/etcd/scenario.ts';
import type { RunRequest } from '../sim/services/etcd/run.ts';
import type { RunInfo, ScenarioSource } from '../sim/trace/run_info.ts';
import { catalogue, findScenario } from '../scenarios/catalogue.ts';
import { flagInteger, flagText, onePositional, type Options, type Parsed } from './command.ts';
import { type ImportedMember, importFlag, importsFor, splitImports } from './import_directory.ts';
import { hintFor, UsageError } from '../sim/api/errors.ts';
import type { Named } from './report.ts';
import { readRunFile } from '../sim/api/run_files.ts';
import { loadScenario, namesFile } from '../sim/api/scenario_file.ts';

const unitMs: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };
const durationMsMin = 1000;

/** `1500ms`, `30s`, `10m`, `1h`. */
export function flagDurationMs(parsed: Parsed, flag: string): number | undefined {
  const given = flagText(parsed, flag);
  if (given === undefined) return undefined;
  const match = /^(\d+)(ms|s|m|h)$/.exec(given);
  const ms = match === null ? NaN : Number(match[1]) * (unitMs[match[2] as string] as number);
  if (ms >= durationMsMin && ms <= durationMsMax) return ms;
  throw new UsageError(
    `--${flag}: expected a time from 1s to 24h such as 1500ms, 30s or 10m, got "${given}".`,
  );
}

/** Flags that say which run, but for how many members: the directories that are imported say that. */
export const importRunFlags = {
  seed: { type: 'string' },
  clients: { type: 'string' },
  duration: { type: 'string' },
  bug: { type: 'string' },
} as const satisfies Options;

/** Flags that say which run: the same on every command that runs one. */
export const runFlags = { ...importRunFlags, members: { type: 'string' } } as const satisfies Options;

interface RunChoice {
  readonly seed: string;
  readonly members?: number;
  readonly clients?: number;
  readonly durationMs?: number;
  readonly bugs: readonly BugId[];
}

export function runChoice(parsed: Parsed): RunChoice {
  const members = flagInteger(parsed, 'members', 1, membersMax);
  const clients = flagInteger(parsed, 'clients', 1, clientsMax);
  const durationMs = flagDurationMs(parsed, 'duration');
  return {
    seed: String(flagInteger(parsed, 'seed', 0, Number.MAX_SAFE_INTEGER) ?? 1),
    bugs: bugsNamed(flagText(parsed, 'bug')),
    ...(members === undefined ? {} : { members }),
    ...(clients === undefined ? {} : { clients }),
    ...(durationMs === undefined ? {} : { durationMs }),
  };
}

/** Of `--bug A,B`. */
export function bugsNamed(given: string | undefined): BugId[] {
  if (given === undefined) return [];
  return given.split(',').map((name) => {
    if (isBugId(name)) return name;
    const hint = hintFor(name, bugIds, '`detcd bugs` shows all of them.');
    throw new UsageError(`--bug: there is no planted bug "${name}". ${hint}`);
  });
}

/** A scenario of the catalogue by its name, or of a file by its path; then with what a trace says of the file. */
export function scenarioChosen(name: string): {
  readonly scenario: Scenario;
  readonly source?: ScenarioSource;
} {
  if (!namesFile(name)) return { scenario: scenarioNamed(name) };
  const { scenario, source } = loadScenario(name);
  return { scenario, source };
}

export function scenarioNamed(name: string): Scenario {
  const scenario = findScenario(name);
  if (scenario !== undefined) return scenario;
  const names = catalogue.map((known) => known.name);
  const hint = hintFor(name, names, '`detcd list` shows all of them.');
  throw new UsageError(`there is no scenario "${name}". ${hint}`);
}

/** `--scenario FILE` on commands that run a trace again. */
export const scenarioFlag = { scenario: { type: 'string' } } as const;

export const scenarioHelp =
  '  --scenario FILE   the file of its scenario, if it is none of the catalogue; it must be unchanged';

/** Flags of commands that take a run: from its trace, or by its scenario and what `detcd run` takes. */
export const whichRunFlags = { ...runFlags, ...importFlag, ...scenarioFlag };

const scenarioExtensions = ['.ts', '.mts', '.js', '.mjs', '.cjs'];

/** The run that a person means. Throws UsageError. */
export function runMeant(command: string, parsed: Parsed): RunRequest {
  const { own, directories } = splitImports(parsed, 1);
  const name = onePositional(command, own, 'a trace file or the name of a scenario');
  if (!namesTrace(name)) {
    if (directories.length > 0)
      throw new UsageError(`detcd ${command}: --import: only with a trace that was recorded on directories.`);
    return { ...scenarioChosen(name), ...runChoice(parsed) };
  }
  const given = Object.keys(runFlags).find((flag) => parsed.values[flag] !== undefined);
  if (given !== undefined)
    throw new UsageError(
      `detcd ${command}: --${given}: ${name} is a trace, which says itself which run it is.`,
    );
  const { info } = readRunFile(name);
  const imports = importsFor(command, name, info.options, directories);
  return requestOf(info, name, imports, flagText(parsed, 'scenario'));
}

/** How the person named the run's scenario and directories, for the lines that do it again. */
export function namesGiven(parsed: Parsed): Named {
  const { own, directories } = splitImports(parsed, 1);
  const [run = ''] = own.positionals;
  const scenario = flagText(parsed, 'scenario') ?? (namesFile(run) && !namesTrace(run) ? run : undefined);
  return {
    ...(scenario === undefined ? {} : { scenario }),
    ...(directories.length === 0 ? {} : { imported: directories }),
  };
}

function namesTrace(name: string): boolean {
  if (findScenario(name) !== undefined || scenarioExtensions.includes(extname(name))) return false;
  return /[\\/]|\.detcd$/.test(name) || existsSync(name);
}

/**
 * What a trace file's head says must be run to have the same run again, on the directories it was recorded on (`importsFor`).
 * `scenarioFile`: the file of its scenario, if it is none of the catalogue. Throws UsageError if this build can't.
 */
export function requestOf(
  info: RunInfo,
  path: string,
  imports: readonly ImportedMember[],
  scenarioFile?: string,
): RunRequest {
  return {
    ...recordedRequest(info, path),
    ...recordedScenario(info, path, scenarioFile),
    ...(imports.length === 0 ? {} : { imported: imports.map(({ directory }) => directory) }),
  };
}

/** All of that but for the scenario and the directories. */
export function recordedRequest(info: RunInfo, path: string): Omit<RunRequest, 'scenario'> {
  const bugs = info.options.bugs.map((name) => {
    if (isBugId(name)) return name;
    throw new UsageError(
      `${path}: was recorded with the planted bug "${name}", which this build does not have.`,
    );
  });
  const { members, clients, durationMs, load, knobs = {} } = info.options;
  return {
    seed: info.seed,
    members,
    clients,
    durationMs,
    bugs,
    knobs,
    interventions: info.interventions,
    ...(load === undefined ? {} : { load }),
  };
}

function recordedScenario(
  { scenario: name, options: { source } }: RunInfo,
  path: string,
  file: string | undefined,
): Pick<RunRequest, 'scenario' | 'source'> {
  if (source === undefined) {
    if (file === undefined) return { scenario: scenarioNamed(name) };
    throw new UsageError(`--scenario: ${path} was recorded with ${name}, a scenario of the catalogue.`);
  }
  const recorded = `${path} was recorded with a scenario of its own, ${name} in ${source.file} (crc32c ${source.crc32c})`;
  if (file === undefined) throw new UsageError(`${recorded}: name that file with --scenario FILE.`);
  const found = loadScenario(file);
  if (found.source.crc32c !== source.crc32c || found.scenario.name !== name) {
    throw new UsageError(
      `--scenario: ${recorded}, but ${file} holds ${found.scenario.name} with crc32c ${found.source.crc32c}.`,
    );
  }
  return { scenario: found.scenario, source };
}

const unitNs: Readonly<Record<string, number>> = {
  ns: 1,
  us: 1000,
  ms: nsPerMs,
  s: nsPerSecond,
  m: 60 * nsPerSecond,
  h: 3600 * nsPerSecond,
};

/** A virtual time: `12.5s`, `800ms`, `1500000000ns`, or `end`. Undefined without the flag. */
export function flagTimeNs(parsed: Parsed, flag: string): number | 'end' | undefined {
  const given = flagText(parsed, flag);
  if (given === undefined || given === 'end') return given;
  const match = /^(\d+)(?:\.(\d+))?(ns|us|ms|s|m|h)$/.exec(given);
  if (match !== null) {
    const [, whole = '', fraction = '', unit = ''] = match;
    // By digits: 0.1 s is exactly 100,000,000 ns.
    const scale = BigInt(unitNs[unit] as number);
    const ns = (BigInt(whole + fraction) * scale) / 10n ** BigInt(fraction.length);
    if (ns <= BigInt(Number.MAX_SAFE_INTEGER)) return Number(ns);
  }
  throw new UsageError(`--${flag}: expected a virtual time such as 12.5s or 800ms, or end, got "${given}".`);
}
