/** The shell commands that reproduce a run. */
import { shellQuote } from '../../core/host/printing.ts';
import { checkoutOf, type RunInfo } from '../trace/run_info.ts';
import { durationText } from '../base/format_values.ts';
import type { CrashPointLabel } from '../search/crash_points.ts';

/** The paths that a command needs but a trace does not record, as the user wrote them. */
export interface CommandPaths {
  /** The imported data directories, if any. */
  readonly imported?: readonly string[];
  /** The path of the scenario's file. */
  readonly scenario?: string;
  /** The value of `--known-failures`. */
  readonly knownFailures?: string | undefined;
}

/** Returns the command that reproduces a run from its scenario and seed. */
export function reproduceCommand(
  info: Pick<RunInfo, 'scenario' | 'seed' | 'options'> & {
    readonly crashPoint?: CrashPointLabel | undefined;
  },
  paths: CommandPaths = {},
): string {
  const { seed, options } = info;
  const scenario = shellQuote(paths.scenario ?? info.scenario);
  const bug = options.bugs.length > 0 ? ` --bug ${shellQuote(options.bugs.join(','))}` : '';
  const clients = options.clients > 0 ? `--clients ${options.clients} ` : '';
  const etcd = options.etcd === undefined ? '' : ` --etcd ${shellQuote(options.etcd)}`;
  const known =
    paths.knownFailures === undefined ? '' : ` --known-failures ${shellQuote(paths.knownFailures)}`;
  const sizes = `${clients}--duration ${durationText(options.durationMs)}${bug}${etcd}${known}`;
  if (info.crashPoint !== undefined)
    return `npx detcd swarm ${scenario} ${crashPointFlags(info.crashPoint)} --from ${seed} --members ${options.members} ${sizes}`;
  if (options.imported === undefined)
    return `npx detcd run ${scenario} --seed ${shellQuote(seed)} --members ${options.members} ${sizes}`;
  return `npx detcd import ${(paths.imported ?? []).map(shellQuote).join(' ')} --scenario ${scenario} --seed ${shellQuote(seed)} ${sizes}`;
}

/**
 * Returns the command that replays a trace. Shrunk and forked runs need it, because the scenario and
 * seed do not determine their faults.
 */
export function replayCommand(
  trace: string,
  { options }: Pick<RunInfo, 'options'>,
  paths: CommandPaths = {},
): string {
  const checkout = checkoutOf(options);
  const etcd = checkout === undefined ? '' : ` --etcd ${shellQuote(checkout)}`;
  const line = `npx detcd replay ${shellQuote(trace)}${etcd}`;
  // A trace records the name of the scenario's file, but not its path.
  const scenario =
    options.source === undefined ? '' : ` --scenario ${shellQuote(paths.scenario ?? options.source.file)}`;
  if (options.imported === undefined) return line + scenario;
  const directories = paths.imported?.map(shellQuote) ?? ['DIR...'];
  return `${line}${scenario} --import ${directories.join(' ')}`;
}

/** Returns the flags that select one run of a search of crash points. */
function crashPointFlags({ point, fault, machines, downMs }: CrashPointLabel): string {
  const flags = ['--crash-points'];
  if (fault !== undefined) flags.push(`--point ${point} --faults ${fault}`);
  if (machines !== undefined) flags.push(`--machines ${shellQuote(machines.join(','))}`);
  if (downMs !== undefined) flags.push(`--downtime ${durationText(downMs)}`);
  return flags.join(' ');
}
