/** `detcd etcd explore`: tries every order of events in a small Raft cluster. */
import type { BugId } from '../../core/bugs.ts';
import {
  explore,
  type ExploreBounds,
  type ExploreResult,
} from '../../sim/services/etcd/explore/raft_search.ts';
import { type CliCommand, type JsonFlags, print, printJson } from '../shared/command.ts';
import { bugNamed } from '../shared/bug_names.ts';
import { integer, sharedOption } from '../shared/flags.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { formatVerdict, formatRow, Budget, plural, styleFor } from '../../sim/report/format.ts';

const defaultBudgetMs = 60_000;
const exploredMembersMax = 4;

interface ExploreFlags extends JsonFlags, ExploreBounds {
  readonly members: number;
  readonly bug?: readonly string[];
  readonly time?: number;
  readonly depth: number;
  readonly states: number;
  readonly symmetry: boolean;
}

/** Defines `detcd etcd explore`. */
export function defineExplore(command: CliCommand): void {
  command
    .explain(
      "Explores every execution of a small Raft cluster: message reordering and loss, elections, writes, and power loss, which discards unsynced data. States that differ only in member ids count as one. Every state is checked against the Raft paper's safety properties, and the first violation is reported with the shortest path to it.",
    )
    .addOptions([
      sharedOption('members', `1 to ${exploredMembersMax}`)
        .argParser(integer(1, exploredMembersMax))
        .default(3),
      sharedOption('bug'),
      sharedOption('time', 'default: 60s'),
    ])
    .option('--depth <N>', 'maximum number of actions on a path', integer(1, 1000), 14)
    .option('--timeouts <N>', 'election timeouts, at most', integer(0, 1000), 2)
    .option('--proposals <N>', 'writes, at most', integer(0, 1000), 1)
    .option('--crashes <N>', 'power losses, at most', integer(0, 1000), 1)
    .option('--duplicates <N>', 'duplicated messages, at most', integer(0, 1000), 0)
    .option('--states <N>', 'stop at this many distinct states', integer(1, 10_000_000), 2_000_000)
    .option('--no-symmetry', 'distinguish states that differ only in member ids')
    .json()
    .exitCodes('0 PASSED, 1 FAILED, 2 usage error')
    .runs(runExhaustive);
}

function runExhaustive(flags: ExploreFlags): number {
  const json = flags.json === true;
  const { members, depth, states: statesMax, timeouts, proposals, crashes, duplicates } = flags;
  const bounds = { timeouts, proposals, crashes, duplicates };
  // The set of injected bugs is frozen because all explored states share it.
  const bugs = Object.freeze(new TrackedBugs(flags.bug?.map((name) => bugNamed(name, '--bug').id)));
  const budget = new Budget(flags.time ?? defaultBudgetMs, 'explore', !json);
  const found = explore({
    members,
    depth,
    bounds,
    bugs,
    statesMax,
    symmetry: flags.symmetry,
    shouldContinue: () => budget.hasTimeLeft,
    onDepth: (progress) => budget.show(`depth ${progress.depth}, ${plural(progress.states, 'state')}`),
  });
  budget.clear();
  const wallMs = Math.round(budget.elapsedMs);
  if (json) printJson({ members, depthMax: depth, bounds, bugs: [...bugs], ...found, wallMs });
  else {
    const unreached = [...bugs].filter((bug) => !bugs.queried.has(bug));
    printExplored(found, { members, depth, statesMax, wallMs, unreached });
  }
  return found.violation === null ? exitCodes.passed : exitCodes.failed;
}

/** A set of injected bugs that records which of them the code under test has queried. */
class TrackedBugs extends Set<BugId> {
  readonly queried = new Set<BugId>();

  override has(bug: BugId): boolean {
    const isOn = super.has(bug);
    if (isOn) this.queried.add(bug);
    return isOn;
  }
}

interface ExhaustiveSearch {
  readonly members: number;
  readonly depth: number;
  readonly statesMax: number;
  readonly wallMs: number;
  /** The injected bugs whose code the search never executed. */
  readonly unreached: readonly BugId[];
}

function printExplored(found: ExploreResult, search: ExhaustiveSearch): void {
  const style = styleFor(process.stdout);
  const { violation, states, transitions, duplicates } = found;
  print(formatRow('members', String(search.members)));
  print(formatRow('depth', `${found.depth} of ${search.depth} fully explored`));
  print(formatRow('states', `${grouped(states)} distinct, ${grouped(found.frontier)} of them at that depth`));
  print(
    formatRow('actions', `${grouped(transitions)}, of which ${grouped(duplicates)} led to a known state`),
  );
  print(formatRow('took', `${(search.wallMs / 1000).toFixed(1)} s`));
  for (const bug of search.unreached)
    print(
      formatRow('not reached', `${bug}: this search never executes its code; try detcd swarm --bug ${bug}`),
    );
  print('');
  if (violation === null) return print(formatVerdict('passed', describeCoverage(found, search), style));
  violation.path.forEach((action, i) => print(`  ${String(i + 1).padStart(3)}  ${action}`));
  print('');
  print(formatVerdict('failed', violation.message, style));
}

function describeCoverage(found: ExploreResult, { depth, statesMax }: ExhaustiveSearch): string {
  if (found.frontier === 0) return 'no violation in any execution within these limits';
  const covered = `no violation on any path of ${plural(found.depth, 'action')}`;
  if (found.depth === depth) return covered;
  return `${covered}; ${found.states >= statesMax ? '--states' : '--time'} ended the search there`;
}
