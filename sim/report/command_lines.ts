/** The shell commands that reproduce a run. */
import { shellQuote } from '../../core/host/printing.ts';
import { formatRow } from './format.ts';
import { deferredExperiments } from '../trace/summary/unanswered_text.ts';
import { type RunInfo } from '../trace/run_info.ts';
import { parseGoAddress } from '../runtimes/go/address.ts';
import { durationText } from '../base/format_values.ts';
import type { ScenarioSizes } from '../run/scenario/layout.ts';
import { checkoutOf } from '../services/etcd/checkout.ts';

/** The paths that a command needs but a trace does not record, as the user wrote them. */
export interface CommandPaths {
  /** The imported data directories, if any. */
  readonly imported?: readonly string[] | undefined;
  /** The path of the scenario's file. */
  readonly scenario?: string | undefined;
  /** The value of `--known-failures`. */
  readonly knownFailures?: string | undefined;
  /** The value of `--against`. The command is then a swarm of one seed. */
  readonly against?: string | undefined;
}

type SeededRun = Pick<RunInfo, 'scenario' | 'seed' | 'options'>;

/**
 * Returns the command that reproduces a run from its scenario and seed. It omits the sizes that equal
 * `defaults`, which are the scenario's.
 */
export function reproduceCommand(
  run: SeededRun,
  defaults: Partial<ScenarioSizes>,
  paths: CommandPaths = {},
): string {
  const { members, clients, durationMs, bugs, etcd, imported } = run.options;
  const { pattern, goArgs } = parseGoAddress(paths.scenario ?? run.scenario);
  const words = [`npx detcd ${commandWithSeed(run, { ...paths, scenario: pattern })}`];
  // An import has one member for each directory.
  if (!imported && members !== defaults.members) words.push(`--members ${members}`);
  if (clients > 0 && clients !== defaults.clients) words.push(`--clients ${clients}`);
  if (durationMs !== defaults.durationMs) words.push(`--duration ${durationText(durationMs)}`);
  if (bugs.length > 0) words.push(`--bug ${shellQuote(bugs.join(','))}`);
  if (etcd !== undefined) words.push(`--etcd ${shellQuote(etcd)}`);
  if (paths.against !== undefined) words.push(`--against ${shellQuote(paths.against)}`);
  words.push(...envFlags(run.options));
  if (paths.knownFailures !== undefined) words.push(`--known-failures ${shellQuote(paths.knownFailures)}`);
  if (goArgs.length > 0)
    words.push('--', ...goArgs.map((word) => word.replace(/(?<=^-*)[^-].*|^$/s, shellQuote)));
  return words.join(' ');
}

/** A variable whose value was not saved is only named, so that the command takes the shell's. */
function envFlags({ env = {} }: RunInfo['options']): string[] {
  return Object.entries(env).map(
    ([name, value]) => `--env ${shellQuote(value === null ? name : `${name}=${value}`)}`,
  );
}

/** Returns the start of a reproduce command, such as `run split-vote --seed 3`. */
function commandWithSeed({ scenario: name, seed, options }: SeededRun, paths: CommandPaths): string {
  const scenario = shellQuote(paths.scenario ?? name);
  if (paths.against !== undefined) return `swarm ${scenario} --from ${shellQuote(seed)} --seeds 1`;
  if (options.imported === undefined) return `run ${scenario} --seed ${shellQuote(seed)}`;
  return `etcd import ${(paths.imported ?? []).map(shellQuote).join(' ')} --scenario ${scenario} --seed ${shellQuote(seed)}`;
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
  const line = [`npx detcd replay ${shellQuote(trace)}${etcd}`, ...envFlags(options)].join(' ');
  // A trace records the name of the scenario's file, but not its path.
  const scenario =
    options.source === undefined ? '' : ` --scenario ${shellQuote(paths.scenario ?? options.source.file)}`;
  if (options.imported === undefined) return line + scenario;
  const directories = paths.imported?.map(shellQuote) ?? ['DIR...'];
  return `${line}${scenario} --import ${directories.join(' ')}`;
}

/** Returns a first question about a saved run, with another as a comment. */
export function showCommand(directory: string): string {
  return `npx detcd show ${shellQuote(directory)} logs  # or calls`;
}

/** Returns the row with the command that runs a saved run's deferred experiments, if it has any. */
export function causeRows({ explanation }: RunInfo, run: string): string[] {
  if (deferredExperiments(explanation).length === 0 || process.env['DETCD_EXPERIMENTS'] === '0') return [];
  return [formatRow('cause', `npx detcd show ${shellQuote(run)} cause`)];
}
