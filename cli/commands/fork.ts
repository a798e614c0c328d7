/** `detcd fork`: replays a run up to a virtual time, and continues it with different faults. */
import { failpointSitesOf } from '../../sim/services/etcd/upstream/service.ts';
import { type RunRequest, runScenario } from '../../sim/run/run.ts';
import { type ScheduledFault, withoutRecovery } from '../../sim/faults/schedule.ts';
import { type Fork, ForkError, forkRun, type ForkContinuation } from '../../sim/search/timeline.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { firstDifference } from '../../sim/trace/trace.ts';
import { Option } from 'commander';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import {
  directoryOfRun,
  type OutputFlags,
  outputOptions,
  parseTimeNs,
  repeated,
  type RunFlags,
  runOptions,
  saveRun,
  type TraceFlags,
  traceOptions,
  type VerboseFlags,
  verboseOption,
} from '../shared/flags.ts';
import { userPaths, resolveRun } from '../shared/run_selection.ts';
import { withExplainProgress } from '../shared/step_progress.ts';
import { reportAtOnce } from '../../sim/report/failure_notice.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { formatEvent, formatScheduledFault } from '../../sim/report/events_text.ts';
import { seconds, styleFor } from '../../sim/report/format.ts';
import { runExitCode } from '../../sim/report/verdict.ts';
import { hintFor } from '../../sim/base/near_name.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { type CommandPaths, replayCommand } from '../../sim/report/command_lines.ts';
import { formatFooter, formatRow, formatRunReport } from '../shared/run_report.ts';
import type { AnyAction } from '../../sim/faults/fault.ts';
import { type MachineRef, mapReferences } from '../../sim/faults/fields.ts';
import { type FaultRegistry, faultsOf } from '../../sim/faults/registry.ts';
import { type Layout, layoutOf } from '../../sim/run/scenario/layout.ts';
import { explained } from '../../sim/report/explained_run.ts';

const rests: readonly ForkContinuation[] = ['recorded', 'nothing', 'nemesis'];

const example = `'{"kind":"crash","member":2,"mode":"drop"}'`;

interface ForkFlags extends RunFlags, TraceFlags, OutputFlags, VerboseFlags {
  readonly at: { readonly text: string; readonly ns: number };
  readonly inject?: readonly string[];
  readonly rest: ForkContinuation;
  readonly name?: string;
}

/** Defines `detcd fork`. */
export function defineFork(command: CliCommand): void {
  command
    .explain(
      'Replays a run up to the virtual time T, and then injects the given faults. The result is an ordinary trace with its own fault schedule, which can be replayed.',
    )
    .argument('<RUN>', 'a trace file, or a scenario with the flags of `detcd run`')
    .requiredOption('--at <T>', 'virtual time of the fork, such as 12.5s or 800ms', parseForkTime)
    .option(
      '--inject <JSON>',
      `a fault from docs/reference/faults.md, such as ${example}, at T or at its "atMs" (repeatable)`,
      repeated,
    )
    .addOption(
      new Option(
        '--rest <WHAT>',
        'which other faults follow T: the recorded ones, none, or new ones from the nemesis',
      )
        .choices(rests)
        .default('recorded'),
    )
    .option('--name <NAME>', 'names the fork (default: fork-T)', parseName)
    .addOptions([...outputOptions('SCENARIO-SEED-NAME'), ...runOptions(), ...traceOptions(), verboseOption()])
    .json()
    .exitCodes('0 PASSED, 1 FAILED, 2 usage error, 3 INCONCLUSIVE')
    .runs(runFork);
}

function runFork(run: string, flags: ForkFlags): number {
  const { at, rest, name = `fork-${at.text}`, inject = [] } = flags;
  const atNs = at.ns;
  const request = resolveRun('fork', run, flags);
  const faultSchedule = parseFaults(inject, request, atNs);
  const original = runScenario(request);
  const fork = forked(request, original.info, { atNs, rest, faultSchedule });
  const named = userPaths(run, flags);
  const reproduce = reportAtOnce(request, fork, {
    directory: () => directoryOfRun(fork, flags, folderOf(fork, name), named.scenario),
    reproduce: (trace) => trace && replayCommand(trace, fork.info, named),
  });
  const file = withExplainProgress((explaining) => explained(request, fork, { ...explaining, reproduce }));
  return finish(flags, named, original, file, { atNs, name, given: faultSchedule });
}

function folderOf({ info: { scenario, seed, options } }: RunFile, name: string): string[] {
  return [scenario, seed, ...options.bugs, name];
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

/** Parses the values of `--inject`. A fault without `atMs` happens at `atNs`. Throws UsageError. */
function parseFaults(
  texts: readonly string[],
  { scenario, members, clients, etcd }: RunRequest,
  atNs: number,
): readonly ScheduledFault[] {
  const list = texts.map((json) => {
    const { atMs, ...given } = parseObject(json);
    if (atMs === undefined) return { atNs, ...given };
    if (typeof atMs !== 'number' || !Number.isSafeInteger(Math.round(atMs * 1_000_000)))
      throw new UsageError(`detcd fork: --inject: expected atMs to be virtual milliseconds in ${json}.`);
    return { ...given, atNs: Math.round(atMs * 1_000_000) };
  });
  let faultSchedule: readonly ScheduledFault[];
  try {
    const [faults, layout] = [faultsOf(scenario), layoutOf(scenario, { members, clients })];
    const numbered = list.map((fault) => resolveNames(fault, faults, layout));
    faultSchedule = faults.parseSchedule(numbered, layout.lanes);
  } catch (error) {
    if (error instanceof UsageError) throw new UsageError(`detcd fork: --inject: ${error.message}`);
    throw error;
  }
  const sites = Object.values(scenario.machines).flatMap((service) => failpointSitesOf(service, etcd));
  checkSites(faultSchedule, [...new Set(sites)]);
  return faultSchedule;
}

/**
 * Replaces the names of machines, groups and clients in a fault with their numbers. Any other value is left
 * for `parseSchedule` to validate. Throws UsageError.
 */
function resolveNames(fault: object, faults: FaultRegistry, { lanes, dns, sizes }: Layout): unknown {
  const fields = faults.find(fault as AnyAction)?.fields ?? {};
  return mapReferences(fields, fault, (target, field) => {
    const isClient = target === 'client';
    const resolve = (given: MachineRef): readonly number[] => {
      if (typeof given !== 'string') return [given];
      const numbers = dns.resolve(given);
      if (numbers.length > 0 && !isClient) return numbers;
      // A fault names a client by its client number, which starts at 1. DNS returns an endpoint number
      // instead, in which the clients come after all machines.
      const [first = 0] = numbers;
      if (first > sizes.machines) return [first - sizes.machines];
      const known = lanes.slice(isClient ? sizes.machines + 1 : 1).map(({ name }) => name);
      throw new UsageError(
        `\`${field}\`: there is no ${isClient ? 'client' : 'machine'} "${given}": use ${known.join(', ')}.`,
      );
    };
    return {
      one(given) {
        const [first = 0, ...others] = resolve(given);
        if (others.length === 0) return first;
        throw new UsageError(
          `\`${field}\`: ${given} is ${others.length + 1} machines: name one, such as ${lanes[first]?.name}.`,
        );
      },
      many: (given) => [given].flat().flatMap(resolve),
    };
  });
}

/**
 * Returns the user's faults that the run skipped, and that are therefore missing from its fault schedule.
 * Examples are a `kill` of a member that is already down, and a disk fault that was refused because the
 * cluster could not have recovered from it.
 */
function withoutEffect(
  given: readonly ScheduledFault[],
  { faultSchedule }: RunInfo,
): readonly ScheduledFault[] {
  // Sort the fields, so that the order in which the user wrote them does not matter.
  const keyOf = (each: ScheduledFault): string =>
    JSON.stringify(Object.entries(each).toSorted(([a], [b]) => (a < b ? -1 : 1)));
  const done = new Set(faultSchedule.map(keyOf));
  return given.filter((each) => !done.has(keyOf(each)));
}

function checkSites(faultSchedule: readonly ScheduledFault[], sites: readonly string[]): void {
  for (const each of faultSchedule) {
    if (each.kind !== 'failpoint' || sites.includes(each.site)) continue;
    const hint = hintFor(each.site, sites, `Known: ${sites.join(', ')}.`);
    throw new UsageError(`detcd fork: --inject: there is no failpoint "${each.site}". ${hint}`);
  }
}

function parseObject(json: string): Readonly<Record<string, unknown>> {
  const refuse = (): never => {
    throw new UsageError(`detcd fork: --inject: expected JSON such as ${example}, got ${json}`);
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
  // The recorded schedule holds the faults of the original run, whether the nemesis chose them or the request
  // listed them.
  const recorded = withoutRecovery(original.faultSchedule);
  try {
    return forkRun(request, recorded, fork);
  } catch (error) {
    if (error instanceof ForkError) throw new UsageError(`detcd fork: ${error.message}.`);
    throw error;
  }
}

function finish(
  flags: ForkFlags,
  named: CommandPaths,
  original: RunFile,
  file: RunFile,
  {
    atNs,
    name,
    given,
  }: { readonly atNs: number; readonly name: string; readonly given: readonly ScheduledFault[] },
): number {
  const written = saveRun(file, flags, folderOf(file, name), named.scenario);
  const at = firstDifference(original.trace, file.trace);
  const same = at === file.trace.length && at === original.trace.length;
  const forkOf = { digest: original.info.digest, atNs, name };
  if (flags.json === true) {
    printJson({
      fork: forkOf,
      firstDifference: same ? null : at,
      ...file.info,
      detail: undefined,
      files: written,
    });
  } else {
    const firstEvent = at < file.trace.length ? formatEvent(file, at) : 'the fork ends there';
    const rows = [
      formatRow('fork', `${name}, at ${seconds(atNs)} of the run with digest ${original.info.digest}`),
      formatRow(
        'differs',
        same ? 'nowhere: it is the same run' : `from event ${grouped(at)} on: ${firstEvent}`,
      ),
      ...withoutEffect(given, file.info).map((each) =>
        formatRow('no effect', formatScheduledFault(each, file.info)),
      ),
    ];
    const footer = formatFooter(written && replayCommand(written.trace, file.info, named), written);
    print(formatRunReport(file.info, { verbose: flags.verbose, rows, footer }, styleFor(process.stdout)));
  }
  return runExitCode(file.info.verdict);
}
