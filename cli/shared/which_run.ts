/**
 * Which run a person means: a scenario by its name or file with `--seed`, `--members` and so on, or a trace, which says itself which run it
 * is. Either way the result is one `RunRequest`, and the same request is the same run.
 */
import { existsSync } from 'node:fs';
import { extname } from 'node:path';
import type { RunRequest } from '../../sim/run/run.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { type ImportedMember, importsFor } from '../data_directory/import_directory.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import type { Named } from '../../sim/api/command_lines.ts';
import { readRunFile } from '../../sim/api/run_files.ts';
import { namesFile } from '../../sim/api/scenario_file.ts';
import {
  recordedRequest,
  recordedScenario,
  scenarioChosen,
  type RunOverrides,
} from '../../sim/api/run_request.ts';
import type { CompleteScenario } from '../../sim/run/scenario.ts';
import { etcdBugNamed, runFlagNames, type RunFlags, type TraceFlags } from './flags.ts';

interface RunChoice extends RunOverrides {
  readonly seed: string;
  readonly bugs: readonly string[];
}

/** Converts flags to a run's parameters. Throws UsageError for a bug that none of the scenarios has. */
export function runChoice(
  { seed = 1, members, clients, duration, bug = [] }: RunFlags,
  ...scenarios: CompleteScenario[]
): RunChoice {
  const known = scenarios.flatMap(({ machines }) => Object.values(machines).flatMap(({ bugs = [] }) => bugs));
  const unknown = bug.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new UsageError(
      `--bug: ${etcdBugNamed(unknown)} needs a scenario that has etcd() among its machines.`,
    );
  return {
    seed: String(seed),
    bugs: bug,
    ...(members !== undefined && { members }),
    ...(clients !== undefined && { clients }),
    ...(duration !== undefined && { durationMs: duration }),
  };
}

/** The run that the flags select, of the scenario with this name or path. */
export function scenarioRequest(name: string, flags: RunFlags): RunRequest {
  const chosen = scenarioChosen(name);
  return { ...chosen, ...runChoice(flags, chosen.scenario) };
}

const scenarioExtensions = ['.ts', '.mts', '.js', '.mjs', '.cjs'];

/** The run that a person means. Throws UsageError. */
export function runMeant(command: string, name: string, flags: RunFlags & TraceFlags): RunRequest {
  if (!namesTrace(name)) {
    if (flags.import !== undefined)
      throw new UsageError(`detcd ${command}: --import: only with a trace that was recorded on directories.`);
    return scenarioRequest(name, flags);
  }
  const given = runFlagNames.find((flag) => flag in flags);
  if (given !== undefined)
    throw new UsageError(
      `detcd ${command}: --${given}: ${name} is a trace, which says itself which run it is.`,
    );
  const { info } = readRunFile(name);
  return requestOf(info, name, importsFor(command, name, info.options, flags.import), flags.scenario);
}

/** How the person named the run's scenario and directories, for the lines that do it again. */
export function namesGiven(run: string, flags: TraceFlags): Named {
  const scenario = flags.scenario ?? (namesFile(run) && !namesTrace(run) ? run : undefined);
  return { ...(scenario !== undefined && { scenario }), ...(flags.import && { imported: flags.import }) };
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
    ...recordedRequest(info),
    ...recordedScenario(info, path, scenarioFile),
    ...(imports.length === 0 ? {} : { imported: imports.map(({ directory }) => directory) }),
  };
}
