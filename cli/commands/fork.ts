/** `detcd fork`: a run that is as it was until a virtual time, and goes on otherwise from there. */
import { failpointSites } from '../../core/server/config.ts';
import { type RunRequest, runScenario } from '../../sim/run/run.ts';
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import { type Fork, ForkError, forkRun, type Rest } from '../../sim/search/timeline.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { firstDifference } from '../../sim/trace/trace.ts';
import { Option } from 'commander';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import {
  type OutputFlags,
  outputOptions,
  parseTimeNs,
  repeated,
  type RunFlags,
  runOptions,
  saveRun,
  type TraceFlags,
  traceOptions,
} from '../shared/flags.ts';
import { namesGiven, runMeant } from '../shared/which_run.ts';
import { grouped, seconds, styleFor } from '../../sim/api/format.ts';
import { exitCodes } from '../../sim/api/errors.ts';
import { hintFor } from '../../sim/base/near_name.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { type Named, replayingLine } from '../../sim/api/command_lines.ts';
import { report } from '../shared/run_report.ts';
import { eventWords, interventionWords } from '../../sim/api/run_files.ts';
import { faultsOf } from '../../sim/faults/registry.ts';
import { layoutOf } from '../../sim/run/layout.ts';

const rests: readonly Rest[] = ['recorded', 'nothing', 'nemesis'];

const example = `'{"kind":"crash","member":2,"mode":"drop"}'`;

interface ForkFlags extends RunFlags, TraceFlags, OutputFlags {
  readonly at: { readonly text: string; readonly ns: number };
  readonly inject?: readonly string[];
  readonly rest: Rest;
  readonly name?: string;
}

/** Defines `detcd fork`. */
export function defineFork(command: CliCommand): void {
  command
    .explain(
      `Goes on otherwise: until the time T everything is as it was, event by event, and from then on the
      given faults happen, too. The result is an ordinary trace with its own list of faults, which
      replays.`,
    )
    .argument('<RUN>', 'a trace file, or a scenario with the flags of `detcd run`')
    .requiredOption('--at <T>', 'virtual time of the fork, such as 12.5s or 800ms', parseForkTime)
    .option(
      '--intervene <JSON>',
      `a fault from docs/reference/faults.md, such as ${example}, at T or at its "atMs" (repeatable)`,
      repeated,
    )
    .addOption(
      new Option(
        '--rest <WHAT>',
        "which other faults follow: the run's as they were, none, or what its nemesis now decides",
      )
        .choices(rests)
        .default('recorded'),
    )
    .option('--name <NAME>', 'names the fork (default: fork-T)', parseName)
    .addOptions([...outputOptions('SCENARIO-SEED-NAME'), ...runOptions(), ...traceOptions()])
    .json()
    .exitCodes('0 every guarantee held in the fork, 1 a violation was found, 2 a mistake on the command line')
    .runs(runFork);
}

function runFork(run: string, flags: ForkFlags): number {
  const { at, rest, name = `fork-${at.text}`, inject = [] } = flags;
  const atNs = at.ns;
  const request = runMeant('fork', run, flags);
  const faultSchedule = interventionsOf(inject, request, atNs);
  const original = runScenario(request);
  const file = forked(request, original.info, { atNs, rest, faultSchedule });
  return finish(flags, namesGiven(run, flags), original, file, { atNs, name, given: faultSchedule });
}

function parseForkTime(text: string): ForkFlags['at'] {
  const ns = parseTimeNs(text);
  if (typeof ns === 'number' && ns > 0) return { text, ns };
  throw new UsageError('expected the virtual time of the fork, such as 12.5s or 800ms.');
}

function parseName(name: string): string {
  if (/^[\w.-]+$/.test(name)) return name;
  throw new UsageError(`expected letters, digits, '-', '_' and '.', got "${name}".`);
}

/** The faults that a person wrote, at times in ns. */
function interventionsOf(
  texts: readonly string[],
  { scenario, members, clients }: RunRequest,
  atNs: number,
): readonly ScheduledFault[] {
  const list = texts.map((json) => {
    const { atMs, ...given } = objectIn(json);
    if (atMs === undefined) return { atNs, ...given };
    if (typeof atMs !== 'number' || !Number.isSafeInteger(Math.round(atMs * 1_000_000)))
      throw new UsageError(`detcd fork: --intervene: expected atMs to be virtual milliseconds in ${json}.`);
    return { ...given, atNs: Math.round(atMs * 1_000_000) };
  });
  let faultSchedule: readonly ScheduledFault[];
  try {
    faultSchedule = faultsOf(scenario).parseSchedule(list, layoutOf(scenario, { members, clients }).lanes);
  } catch (error) {
    if (error instanceof UsageError) throw new UsageError(`detcd fork: --intervene: ${error.message}`);
    throw error;
  }
  checkSites(faultSchedule);
  return faultSchedule;
}

/** What made no sense when its time came was not recorded: the crash of a member that is down, a disk fault that the atlas refuses. */
function withoutEffect(given: readonly ScheduledFault[], { faultSchedule }: RunInfo): readonly ScheduledFault[] {
  // Whatever the order in which a person named the fields.
  const shown = (each: ScheduledFault): string =>
    JSON.stringify(Object.entries(each).toSorted(([a], [b]) => (a < b ? -1 : 1)));
  const done = new Set(faultSchedule.map(shown));
  return given.filter((each) => !done.has(shown(each)));
}

function checkSites(faultSchedule: readonly ScheduledFault[]): void {
  for (const each of faultSchedule) {
    if (each.kind !== 'failpoint' || failpointSites.some((site) => site === each.site)) continue;
    const hint = hintFor(each.site, failpointSites, `Known: ${failpointSites.join(', ')}.`);
    throw new UsageError(`detcd fork: --intervene: there is no failpoint "${each.site}". ${hint}`);
  }
}

function objectIn(json: string): Readonly<Record<string, unknown>> {
  const refuse = (): never => {
    throw new UsageError(`detcd fork: --intervene: expected JSON such as ${example}, got ${json}`);
  };
  try {
    const value: unknown = JSON.parse(json);
    return typeof value === 'object' && value !== null && !Array.isArray(value)
      ? (value as Readonly<Record<string, unknown>>)
      : refuse();
  } catch (error) {
    if (error instanceof SyntaxError) return refuse();
    throw error;
  }
}

function forked(request: RunRequest, original: RunInfo, fork: Fork): RunFile {
  // What the scenario's script did is recorded now; a run from a list has its list.
  const recorded = original.faultSchedule;
  try {
    return forkRun(request, recorded, fork);
  } catch (error) {
    if (error instanceof ForkError) throw new UsageError(`detcd fork: ${error.message}.`);
    throw error;
  }
}

function finish(
  flags: ForkFlags,
  named: Named,
  original: RunFile,
  file: RunFile,
  {
    atNs,
    name,
    given,
  }: { readonly atNs: number; readonly name: string; readonly given: readonly ScheduledFault[] },
): number {
  const { scenario, seed, options, verdict } = file.info;
  const written = saveRun(file, flags, [scenario, seed, ...options.bugs, name]);
  const at = firstDifference(original.trace, file.trace);
  const same = at === file.trace.length && at === original.trace.length;
  const forkOf = { digest: original.info.digest, atNs, name };
  if (flags.json === true) {
    printJson({ fork: forkOf, firstDifference: same ? null : at, ...file.info, files: written });
  } else {
    print(report(file.info, styleFor(process.stdout)));
    print('');
    print(`  fork        ${name}, at ${seconds(atNs)} of the run with digest ${original.info.digest}`);
    print(
      same
        ? '  differs     nowhere: it is the same run'
        : `  differs     from event ${grouped(at)} on: ${at < file.trace.length ? eventWords(file, at) : 'it ends there'}`,
    );
    for (const each of withoutEffect(given, file.info))
      print(`  no effect   ${interventionWords(each, file.info)}`);
    if (written !== null) {
      print(`  trace       ${written.trace}`);
      print(`  again       ${replayingLine(written.trace, file.info, named)}`);
    }
  }
  return verdict.passed ? exitCodes.passed : exitCodes.violation;
}
