/** `detcd replay --at`: replays a run up to a virtual time, and continues it with different faults. */
import { describeOtherBuild } from '../../sim/load/recorded_run.ts';
import { failpointSitesOf } from '../../sim/services/etcd/upstream/service.ts';
import { type RunRequest, runScenario } from '../../sim/run/run.ts';
import { type ScheduledFault, withoutRecovery } from '../../sim/faults/schedule.ts';
import { ForkError, forkRun } from '../../sim/search/fork.ts';
import { type Fork, type ForkContinuation, forkContinuations } from '../../sim/trace/fork.ts';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { firstDifference } from '../../sim/trace/trace.ts';
import { Option } from 'commander';
import { print, printJson } from '../shared/command.ts';
import {
  directoryOfRun,
  type OutputFlags,
  outputOptions,
  repeated,
  type RunFlags,
  runOptions,
  saveRun,
  type TraceFlags,
  type VerboseFlags,
} from '../shared/flags.ts';
import type { SelectedRun } from '../shared/run_selection.ts';
import { withExplainProgress, withProgress } from '../shared/step_progress.ts';
import { saveAtOnce } from '../../sim/report/failure_notice.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { formatEvent, formatScheduledFault } from '../../sim/report/events_text.ts';
import { formatRow, seconds, styleFor } from '../../sim/report/format.ts';
import { runExitCode } from '../../sim/report/verdict.ts';
import { hintFor } from '../../sim/base/near_name.ts';
import { printError } from '../../core/host/printing.ts';
import { sortedJson } from '../../sim/base/sorted_json.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { replayCommand } from '../../sim/report/command_lines.ts';
import { formatFooter } from '../../sim/report/summary_text.ts';
import { formatRunReport, runJson } from '../shared/run_report.ts';
import type { AnyAction } from '../../sim/faults/fault.ts';
import {
  type MachineRef,
  mapReferences,
  type ReferenceMapper,
  type ReferenceTarget,
  splitByMachine,
} from '../../sim/faults/fields.ts';
import { type FaultRegistry, faultsOf } from '../../sim/faults/registry.ts';
import { type Layout, layoutOf } from '../../sim/run/scenario/layout.ts';
import { addExperiments } from '../shared/experiments.ts';
import { explained } from '../../sim/report/explained_run.ts';
import { nsPerSecond } from '../../core/limits.ts';
import type { RunMoment } from '../../sim/trace/queries/listings.ts';
import { endpointsInZone, formatZones } from '../../sim/base/lane.ts';
import { withOutput } from '../../sim/pool/seed_console.ts';

const example = `'{"kind":"crash","member":2,"mode":"drop"}'`;

/** The flags of `detcd replay --at`. */
export interface ForkFlags extends RunFlags, TraceFlags, OutputFlags, VerboseFlags {
  readonly inject?: readonly string[];
  readonly rest: ForkContinuation;
  readonly label?: string;
}

/** Defines the flags that apply only to a fork. */
export function forkOptions(): Option[] {
  return [
    new Option(
      '--inject <JSON>',
      `a fault from docs/api/fault-kinds.md, such as ${example}, at T or at its "atMs" (repeatable)`,
    ).argParser(repeated),
    new Option(
      '--rest <WHAT>',
      'which other faults follow T: the recorded ones, none, or new ones from the nemesis',
    )
      .choices(forkContinuations)
      .default('recorded'),
    new Option('--label <LABEL>', 'names the fork (default: fork-T)').argParser(parseName),
    ...outputOptions('SCENARIO-SEED-LABEL'),
    ...runOptions('etcd', 'env'),
  ];
}

/** Forks a run at a time, prints the fork's report, and writes its files. Returns the exit code. */
export function runFork(
  { request, paths, recorded }: SelectedRun,
  at: RunMoment | 'end',
  flags: ForkFlags,
): number {
  if (at === 'end' || 'event' in at || at.atNs === 0)
    throw new UsageError('--at: expected the virtual time of the fork, such as 12.5s or 800ms.');
  const { atNs } = at;
  const { rest, label: name = `fork-${atNs / nsPerSecond}s`, inject = [] } = flags;
  const faultSchedule = parseFaults(inject, request, atNs);
  const original = withProgress('fork', 'repeating the original', () => runScenario(request));
  if (recorded !== undefined && recorded.digest !== original.info.digest)
    printError(
      `warning: the recorded run no longer replays exactly, so this forks a different run. ${describeOtherBuild(recorded) ?? '`detcd replay` shows why.'}\n`,
    );
  // The recorded schedule holds the faults of the original run, whether the nemesis chose them or the request
  // listed them.
  const faults = withoutRecovery(original.info.faultSchedule);
  const fork = withProgress('fork', 'running the fork', () =>
    forked(request, faults, { atNs, rest, faultSchedule }),
  );
  const folder = [fork.info.scenario, fork.info.seed, ...fork.info.options.bugs, name];
  const trace = saveAtOnce(request, fork, () => directoryOfRun(fork, flags, folder, paths.scenario));
  const reproduce = trace && replayCommand(trace, fork.info, paths);
  const file = withExplainProgress((explaining) => explained(request, fork, { ...explaining, reproduce }));
  const files = saveRun(file, flags, folder, paths.scenario);
  const reported = { request, failing: fork, file, written: files };
  const { digest } = original.info;
  const event = firstDifference(original.trace, file.trace);
  const isSame = event === file.trace.length && event === original.trace.length;
  if (flags.json === true) {
    printJson({
      fork: { digest, atNs, name },
      firstDifference: isSame ? null : event,
      ...runJson(addExperiments(reported, flags)),
      files,
    });
  } else {
    const first = event < file.trace.length ? formatEvent(file, event) : 'the fork ends there';
    const rows = [
      formatRow('fork', `${name}, at ${seconds(atNs)} of the run with digest ${digest}`),
      formatRow(
        'differs',
        isSame ? 'nowhere: it is the same run' : `from event ${grouped(event)} on: ${first}`,
      ),
      ...withoutEffect(faultSchedule, file.info).map((each) =>
        formatRow('no effect', formatScheduledFault(each, file.info)),
      ),
    ];
    const footer = [...rows, ...formatFooter(files && replayCommand(files.trace, file.info, paths), files)];
    print(formatRunReport(file, { verbose: flags.verbose, footer }, styleFor(process.stdout)));
    addExperiments(reported, flags);
  }
  return runExitCode(file.info.verdict);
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
      throw new UsageError(`--inject: expected atMs to be virtual milliseconds in ${json}.`);
    return { ...given, atNs: Math.round(atMs * 1_000_000) };
  });
  let faultSchedule: readonly ScheduledFault[];
  try {
    const [faults, layout] = [faultsOf(scenario), layoutOf(scenario, { members, clients })];
    const numbered = list.flatMap((fault) => resolveNames(fault, faults, layout));
    faultSchedule = faults.parseSchedule(numbered, layout.lanes);
  } catch (error) {
    if (error instanceof UsageError) throw new UsageError(`--inject: ${error.message}`);
    throw error;
  }
  const sites = Object.values(scenario.machines).flatMap((service) => failpointSitesOf(service, etcd));
  checkSites(faultSchedule, [...new Set(sites)]);
  return faultSchedule;
}

/**
 * Replaces the names of machines, groups, zones and clients in a fault with their numbers. Any other value
 * is left for `parseSchedule` to validate. Throws UsageError.
 */
function resolveNames(
  fault: object,
  faults: FaultRegistry,
  { lanes, dns, sizes, groups }: Layout,
): unknown[] {
  const fields = faults.find(fault as AnyAction)?.fields ?? {};
  const members = groups.flatMap((group) => group.members);
  const mapperFor = (target: ReferenceTarget, field: string): ReferenceMapper => {
    const isClient = target === 'client';
    const resolve = (given: MachineRef): readonly number[] => {
      if (typeof given !== 'string') return [given];
      const zone = endpointsInZone(lanes, given).filter(
        (id) => target === 'endpoint' || members.includes(id),
      );
      const numbers = [...dns.resolve(given), ...zone];
      if (numbers.length > 0 && !isClient) return numbers;
      // A fault names a client by its client number, which starts at 1. DNS returns an endpoint number
      // instead, in which the clients come after all machines.
      const [first = 0] = numbers;
      if (first > sizes.machines) return [first - sizes.machines];
      const known = lanes.slice(isClient ? sizes.machines + 1 : 1).map(({ name }) => name);
      throw new UsageError(
        `\`${field}\`: there is no ${isClient ? 'client' : 'machine'} "${given}": use ${formatZones(lanes) || known.join(', ')}.`,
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
  };
  const parts = splitByMachine(fields, fault, (name) => mapperFor('machine', 'member').many(name) ?? []);
  return parts.map((each) => mapReferences(fields, each, mapperFor));
}

/**
 * Returns the user's faults that the run skipped, and that are therefore missing from its fault schedule.
 * An example is a `kill` of a member that is already down.
 */
export function withoutEffect(
  given: readonly ScheduledFault[],
  { faultSchedule }: RunInfo,
): readonly ScheduledFault[] {
  // A fault on one connection is recorded with the identity of the one that it has hit.
  const keyOf = (each: ScheduledFault): string =>
    sortedJson('nth' in each || 'connection' in each ? { atNs: each.atNs, kind: each.kind } : each);
  const done = new Set(faultSchedule.map(keyOf));
  return given.filter((each) => !done.has(keyOf(each)));
}

function checkSites(faultSchedule: readonly ScheduledFault[], sites: readonly string[]): void {
  for (const each of faultSchedule) {
    if (each.kind !== 'failpoint' || sites.includes(each.site)) continue;
    const hint = hintFor(each.site, sites, `Known: ${sites.join(', ')}.`);
    throw new UsageError(`--inject: there is no failpoint "${each.site}". ${hint}`);
  }
}

function parseObject(json: string): Readonly<Record<string, unknown>> {
  const value = ignoringErrors((): unknown => JSON.parse(json));
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return { ...value };
  throw new UsageError(`--inject: expected JSON such as ${example}, got ${json}`);
}

/** Runs a fork of the run that has the `recorded` faults. Throws UsageError. */
export function forked(request: RunRequest, recorded: readonly ScheduledFault[], fork: Fork): RunFile {
  try {
    return forkRun(withOutput(request), recorded, fork);
  } catch (error) {
    if (error instanceof ForkError) throw new UsageError(`detcd replay: ${error.message}.`);
    throw error;
  }
}
