/**
 * `detcd explore`: two searches beyond chance. One follows everything that can happen to a small raft cluster; the other runs a scenario again
 * and again, and changes the faults of those runs that reached something new.
 */
import { join } from 'node:path';
import type { BugId } from '../../core/bugs.ts';
import { explore, type ExploreBounds, type Explored } from '../../sim/services/etcd/raft_search.ts';
import { type Covered, exploreGuided } from '../../sim/search/guided.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { Option } from 'commander';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import {
  etcdBugNamed,
  integer,
  type OutputFlags,
  outputOptions,
  parseDurationMs,
  type RunFlags,
  runOptions,
} from '../shared/flags.ts';
import { scenarioRequest } from '../shared/which_run.ts';
import { Budget, grouped, plural, styleFor, locatedMessage, wrapped } from '../../sim/api/format.ts';
import { exitCodes } from '../../sim/api/errors.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { durationText, replayingLine } from '../../sim/api/command_lines.ts';
import { writeRunFiles } from '../../sim/api/run_files.ts';
import { violationKey } from '../../sim/trace/violation.ts';

const defaultBudgetMs = 60_000;
const exploredMembersMax = 4;

interface ExploreFlags extends RunFlags, OutputFlags, ExploreBounds {
  readonly time?: number;
  readonly depth: number;
  readonly states: number;
  readonly symmetry: boolean;
  readonly guided?: string;
  readonly runs?: number;
  readonly plain?: true;
}

/** Defines `detcd explore`. */
export function defineExplore(command: CliCommand): void {
  command
    .explain(
      `Without --guided, it follows everything that can happen to a raft cluster of 1 to
      ${exploredMembersMax} --members (3 by default; the core's own raft, each member with a disk that
      loses what was not synced): messages in any order, or never; elections, writes, power losses. States
      that differ only in the members' numbers count as one. Every state is judged by the safety
      properties of the Raft paper; the first violation is told with the shortest way to it.

      With --guided, it runs a scenario again and again, keeps the runs that reach states no run has
      reached, and changes their faults. It then does as many runs of new seeds, to say what was won.`,
    )
    .addOptions(runOptions())
    .option(
      '--time <T>',
      'stop after this long, with --guided half of it for each part (default: 60s)',
      parseDurationMs,
    )
    .json()
    .optionsGroup('Without --guided:')
    .option('--depth <N>', 'actions on a path', integer(1, 1000), 14)
    .option('--timeouts <N>', 'election timeouts, at most', integer(0, 1000), 2)
    .option('--proposals <N>', 'writes, at most', integer(0, 1000), 1)
    .option('--crashes <N>', 'power losses, at most', integer(0, 1000), 1)
    .option('--duplicates <N>', 'duplicated messages, at most', integer(0, 1000), 0)
    .option('--states <N>', 'stop at this many distinct states', integer(1, 10_000_000), 2_000_000)
    .option('--no-symmetry', "distinguish states that differ only in the members' numbers")
    .optionsGroup('With --guided:')
    .addOption(new Option('--guided <SCENARIO>', 'the scenario to search').conflicts(exhaustiveFlags))
    .option(
      '--runs <N>',
      'a number of runs instead of --time, for a repeatable result',
      integer(1, 1_000_000),
    )
    .option('--plain', 'only runs of new seeds')
    .addOptions(outputOptions('guided-SCENARIO'))
    .exitCodes('0 nothing broke, 1 a violation was found, 2 a mistake on the command line')
    .runs((flags: ExploreFlags) =>
      flags.guided === undefined ? exhaustive(flags) : guidedBy(flags, flags.guided),
    );
}

const guidedFlags = ['runs', 'plain', 'out', 'clients', 'duration', 'seed'];
const exhaustiveFlags = ['depth', 'timeouts', 'proposals', 'crashes', 'duplicates', 'states', 'symmetry'];

// --- everything that can happen

function exhaustive(flags: ExploreFlags): number {
  const json = flags.json === true;
  const { members = 3, depth, states: statesMax, timeouts, proposals, crashes, duplicates } = flags;
  const bounds = { timeouts, proposals, crashes, duplicates };
  const misplaced = guidedFlags.find((flag) => flag in flags);
  if (misplaced !== undefined)
    throw new UsageError(`detcd explore: --${misplaced}: only with --guided SCENARIO.`);
  if (members > exploredMembersMax)
    throw new UsageError(
      `--members: expected a whole number from 1 to ${exploredMembersMax}, got "${members}".`,
    );
  // Frozen: all states share it.
  const bugs = Object.freeze(new BugsMet(flags.bug?.map(etcdBugNamed)));
  const budget = new Budget(flags.time ?? defaultBudgetMs, 'explore', !json);
  const found = explore({
    members,
    depth,
    bounds,
    bugs,
    statesMax,
    symmetry: flags.symmetry,
    goOn: () => budget.goesOn,
    onDepth: (so) => budget.show(`depth ${so.depth}, ${plural(so.states, 'state')}`),
  });
  budget.clear();
  const wallMs = Math.round(budget.elapsedMs);
  if (json) printJson({ members, depthMax: depth, bounds, bugs: [...bugs], ...found, wallMs });
  else {
    printExplored(found, { members, depth, statesMax, wallMs });
    const unmet = [...bugs].filter((bug) => !bugs.met.has(bug));
    if (unmet.length > 0)
      print(`  not met     ${unmet.join(', ')}: what it changes is no part of this; try --guided SCENARIO`);
  }
  return found.violation === null ? exitCodes.passed : exitCodes.violation;
}

/** Planted bugs that know whether anything asked for them. */
class BugsMet extends Set<BugId> {
  readonly met = new Set<BugId>();

  override has(bug: BugId): boolean {
    const isOn = super.has(bug);
    if (isOn) this.met.add(bug);
    return isOn;
  }
}

function printExplored(
  found: Explored,
  {
    members,
    depth,
    statesMax,
    wallMs,
  }: { members: number; depth: number; statesMax: number; wallMs: number },
): void {
  const style = styleFor(process.stdout);
  const { violation, states, transitions, duplicates } = found;
  if (violation !== null) {
    print(style(`VIOLATED  ${violation.sentence}`, 'red'));
    violation.path.forEach((action, i) => print(`  ${String(i + 1).padStart(3)}  ${action}`));
  } else if (found.frontier === 0)
    print(style('HOLDS  in everything that can happen within these bounds', 'green'));
  else if (found.depth === depth) print(style(`HOLDS  on every path of ${plural(depth, 'action')}`, 'green'));
  else {
    const why = states >= statesMax ? 'there were too many states' : 'the time was up';
    print(
      style(
        `HOLDS  as far as was looked, on every path of ${plural(found.depth, 'action')}; then ${why}`,
        'yellow',
      ),
    );
  }
  print('');
  print(`  members     ${members}`);
  print(`  depth       ${found.depth} whole, of ${depth}`);
  print(`  states      ${grouped(states)} different ones, ${grouped(found.frontier)} of them at that depth`);
  print(
    `  actions     ${grouped(transitions)}, of which ${grouped(duplicates)} led to a state that was known`,
  );
  print(`  took        ${(wallMs / 1000).toFixed(1)} s`);
}

// --- runs that reach new states

function guidedBy(flags: ExploreFlags, name: string): number {
  const json = flags.json === true;
  const request = scenarioRequest(name, flags);
  const { seed } = request;
  const runsMax = flags.runs;
  const budgetMs = flags.time ?? defaultBudgetMs;
  const search = (guided: boolean, runs: number | undefined): Covered => {
    const budget = new Budget(
      runs === undefined ? budgetMs / 2 : Infinity,
      guided ? 'guided' : 'new seeds',
      !json,
    );
    const covered = exploreGuided(request, {
      seed,
      guided,
      goOn: (done) => (runs === undefined ? budget.goesOn : done < runs),
      onRun: (so) => budget.show(`${plural(so.runs, 'run')}, ${plural(so.states, 'state')}`),
    });
    budget.clear();
    return covered;
  };
  const guided = flags.plain === true ? null : search(true, runsMax);
  // As many runs, so that the two can be compared.
  const plain = search(false, runsMax ?? guided?.runs);
  const parts = [...(guided === null ? [] : [['guided', guided] as const]), ['new seeds', plain] as const];
  const failures = new Map(parts.flatMap(([, { failures: found }]) => [...found]));
  const traces = writeTraces(failures, flags, request.scenario.name);
  if (json) {
    const told = parts.map(([part, { runs, mutants, states, kept }]) => ({
      part,
      runs,
      mutants,
      states,
      kept: kept.length,
    }));
    const found = [...failures.keys()].map((signature) => ({
      signature,
      trace: traces.get(signature) ?? null,
    }));
    printJson({ scenario: request.scenario.name, seed, parts: told, failures: found });
  } else {
    const style = styleFor(process.stdout);
    print(
      style(
        `${request.scenario.name}  ${durationText(request.durationMs ?? request.scenario.durationMs)}`,
        'bold',
      ),
    );
    for (const [part, { runs, mutants, states, kept }] of parts) {
      print(
        `  ${part.padEnd(10)}  ${plural(runs, 'run')}${mutants > 0 ? ` (${grouped(mutants)} with changed faults)` : ''}, ${plural(states, 'state')} reached, ${plural(kept.length, 'run')} with something new`,
      );
    }
    for (const [signature, { info }] of failures) {
      const found = info.verdict.violations.find((one) => violationKey(one) === signature);
      print('');
      print(style(`VIOLATED  ${found?.id ?? ''}`, 'red'));
      print(wrapped(found === undefined ? '' : locatedMessage(found), '  '));
      print(`  seed ${info.seed}, ${plural(info.faultSchedule.length, 'intervention')}`);
      const path = traces.get(signature);
      if (path !== undefined) print(`  again   ${replayingLine(path, info, { scenario: name })}`);
    }
  }
  return failures.size === 0 ? exitCodes.passed : exitCodes.violation;
}

/** Changed faults have no seed, so the runs that failed are written down. By signature: the trace's path. */
function writeTraces(
  failures: ReadonlyMap<string, RunFile>,
  flags: ExploreFlags,
  scenario: string,
): ReadonlyMap<string, string> {
  if (flags.out === false) return new Map();
  const directory = flags.out ?? join('runs', `guided-${scenario}`);
  return new Map(
    [...failures].map(([signature, file], i) => [
      signature,
      writeRunFiles(join(directory, String(i + 1)), file).trace,
    ]),
  );
}
