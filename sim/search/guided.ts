/**
 * Coverage-guided search. `coverageOf` extracts abstract states from a run's trace. A run that reaches a new
 * state joins the corpus, and its fault schedule is later mutated and run again.
 */
import { compareStrings } from '../../core/base/bytes.ts';
import { nsPerMs } from '../../core/limits.ts';
import { type ScheduledFault, withoutRecovery } from '../faults/schedule.ts';
import { layoutOf } from '../run/scenario/layout.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import { argument, Kind } from '../trace/kinds.ts';
import { RandomStream } from '../world/random.ts';
import { violationKey } from '../trace/violation.ts';

export interface GuidedOptions {
  /** The seed of the search's own random stream. */
  readonly seed: string;
  /** False uses a new seed for every run, as a baseline for comparison. */
  readonly guided: boolean;
  /** Called before every run. Returning false ends the search. */
  readonly shouldContinue: (runs: number) => boolean;
  readonly onRun?: (progress: GuidedResult) => void;
}

/** A run that reached a new state. Its seed and fault schedule reproduce it. */
interface CorpusEntry {
  readonly seed: string;
  readonly faultSchedule: readonly ScheduledFault[];
  /** See `RunInfo.bootMs`. */
  readonly bootMs: number;
  /** The number of abstract states that no earlier run had reached. */
  readonly newStates: number;
}

export interface GuidedResult {
  readonly runs: number;
  /** The number of runs that used a mutated fault schedule. */
  readonly mutants: number;
  readonly states: number;
  /** The runs that reached a new state. */
  readonly corpus: readonly CorpusEntry[];
  /** The first run with each violation, by `violationKey`. */
  readonly failures: ReadonlyMap<string, RunFile>;
}

/** One run in this many uses the currently less productive strategy, in case it has become better. */
const otherShare = 4;

/** A strategy's recent yield: an exponential moving average of new states per run, with weight 1/4. */
class Yield {
  private recent = Infinity;

  get perRun(): number {
    return this.recent;
  }

  add(newStates: number): void {
    this.recent = this.recent === Infinity ? newStates : (3 * this.recent + newStates) / 4;
  }
}

/**
 * Runs a coverage-guided search of one scenario. Each run uses either a new seed, or the seed and a mutated
 * fault schedule of a corpus entry. The search prefers whichever strategy has recently found more new states.
 * It is deterministic for the same options and number of runs.
 */
export function exploreGuided(request: RunRequest, options: GuidedOptions): GuidedResult {
  const random = new RandomStream(`explore/${options.seed}`);
  const members = layoutOf(request.scenario, request).groups.flatMap((group) => group.members);
  const durationMs = request.durationMs ?? request.scenario.durationMs;
  const states = new Set<string>();
  const corpus: CorpusEntry[] = [];
  const failures = new Map<string, RunFile>();
  const [ofSeeds, ofMutants] = [new Yield(), new Yield()];
  let [runs, mutants, seeds] = [0, 0, 0];
  const now = (): GuidedResult => ({ runs, mutants, states: states.size, corpus, failures });
  while (options.shouldContinue(runs)) {
    const isBetter = ofSeeds.perRun >= ofMutants.perRun;
    const isFresh = !options.guided || corpus.length === 0 || isBetter !== random.chance(1, otherShare);
    const parent = isFresh ? null : pickCorpusEntry(corpus, random);
    const seed = parent === null ? `${options.seed}.${seeds++}` : parent.seed;
    const { faultSchedule: _, ...live }: RunRequest = request;
    const candidate =
      parent === null
        ? { ...live, seed }
        : {
            ...live,
            seed,
            faultSchedule: mutateSchedule(
              parent.faultSchedule,
              random.pick(corpus).faultSchedule,
              { members, endNs: (parent.bootMs + durationMs) * nsPerMs },
              random,
            ),
          };
    const file = runScenario(candidate);
    runs++;
    if (parent !== null) mutants++;
    const before = states.size;
    for (const state of coverageOf(file)) states.add(state);
    const newStates = states.size - before;
    (parent === null ? ofSeeds : ofMutants).add(newStates);
    const { faultSchedule, bootMs = 0 } = file.info;
    if (newStates > 0)
      corpus.push({ seed, faultSchedule: withoutRecovery(faultSchedule), bootMs, newStates });
    for (const violation of file.info.verdict.violations) {
      const signature = violationKey(violation);
      if (!failures.has(signature)) failures.set(signature, file);
    }
    options.onRun?.(now());
  }
  return now();
}

/** Prefers recent corpus entries, which are likely to be closest to unexplored states. */
function pickCorpusEntry(corpus: readonly CorpusEntry[], random: RandomStream): CorpusEntry {
  const newest = corpus.slice(-8);
  return random.chance(2, 3) ? random.pick(newest) : random.pick(corpus);
}

interface MutationWorld {
  readonly members: readonly number[];
  readonly endNs: number;
}

/** Applies one to three mutations to a fault schedule. `other` is a schedule to splice faults from. */
export function mutateSchedule(
  list: readonly ScheduledFault[],
  other: readonly ScheduledFault[],
  world: MutationWorld,
  random: RandomStream,
): ScheduledFault[] {
  let next: readonly ScheduledFault[] = list;
  for (let times = random.between(1, 3); times > 0; times--) {
    next = random.pick([removed, moved, retargeted, repeated, spliced])(next, random, world, other);
  }
  return [...next].filter(({ atNs }) => atNs <= world.endNs).sort((a, b) => a.atNs - b.atNs);
}

type Mutation = (
  list: readonly ScheduledFault[],
  random: RandomStream,
  world: MutationWorld,
  other: readonly ScheduledFault[],
) => readonly ScheduledFault[];

const removed: Mutation = (list, random) => {
  if (list.length === 0) return list;
  const start = random.below(list.length);
  return [...list.slice(0, start), ...list.slice(start + random.between(1, 3))];
};

/** Moves one fault by up to half a second, which changes its order relative to messages. */
const moved: Mutation = (list, random) => {
  if (list.length === 0) return list;
  const at = random.below(list.length);
  const byNs = (random.below(1001) - 500) * nsPerMs;
  return list.map((each, i) => (i === at ? { ...each, atNs: Math.max(0, each.atNs + byNs) } : each));
};

const retargeted: Mutation = (list, random, { members }) => {
  if (list.length === 0) return list;
  const at = random.below(list.length);
  const member = random.pick(members);
  return list.map((each, i) => (i === at && 'member' in each ? { ...each, member } : each));
};

/** Repeats a slice of the schedule at a later time. */
const repeated: Mutation = (list, random, { endNs }) => {
  if (list.length === 0) return list;
  const piece = pieceOf(list, random);
  const byNs = random.below(Math.max(1, Math.floor(endNs / nsPerMs / 4))) * nsPerMs;
  return [...list, ...piece.map((each) => ({ ...each, atNs: each.atNs + byNs }))];
};

const spliced: Mutation = (list, random, _, other) =>
  other.length === 0 ? list : [...list, ...pieceOf(other, random)];

function pieceOf(list: readonly ScheduledFault[], random: RandomStream): readonly ScheduledFault[] {
  const start = random.below(list.length);
  return list.slice(start, start + random.between(1, 6));
}

/** The event kinds that change a member's state. Routine events, such as messages and writes, are ignored. */
const stateKindNames: readonly (keyof typeof Kind)[] = [
  'boot',
  'recovered',
  'crash',
  'pause',
  'resume',
  'failed',
  'role',
  'vote',
  'truncate',
  'diskFault',
  'snapshotSaved',
  'snapshotInstalled',
];
const stateKinds: ReadonlySet<number> = new Set(stateKindNames.map((name) => Kind[name]));

const role = argument('role', 'role');
const roleTerm = argument('role', 'term');
const commitIndex = argument('commit', 'index');
const lastOfAppend = argument('append', 'firstIndex');
const countOfAppend = argument('append', 'count');

/** A member's state, reconstructed from its trace events. */
interface MemberState {
  isUp: boolean;
  role: number;
  term: number;
  commit: number;
  last: number;
}

/**
 * Returns the abstract states of a run. Each state-changing event of a member contributes two states:
 *
 * - the member's last three such events
 * - its role, and for each peer: the role, and whether term, last index and commit index are lower, equal or
 *   higher
 *
 * Absolute terms and indexes are omitted, so that runs in the same situation produce the same state.
 */
export function coverageOf({ trace, info }: RunFile): ReadonlySet<string> {
  const members = info.lanes
    .filter(({ kind }) => kind === 'member' || kind === 'machine')
    .map(({ id }) => id);
  const seen = new Map(
    members.map((id): [number, MemberState] => [id, { isUp: false, role: 0, term: 0, commit: 0, last: 0 }]),
  );
  const before = new Map(members.map((id): [number, readonly string[]] => [id, []]));
  const states = new Set<string>();
  for (let i = 0; i < trace.length; i++) {
    const lane = trace.lanes[i] as number;
    const member = seen.get(lane);
    const kind = trace.kinds[i] as number;
    if (member === undefined) continue;
    applyEvent(member, kind, (position) => trace.arg(i, position));
    if (!stateKinds.has(kind)) continue;
    const gram = [...(before.get(lane) ?? []), eventText(kind, (position) => trace.arg(i, position))].slice(
      -3,
    );
    before.set(lane, gram);
    states.add(gram.join(' '));
    states.add(relativeState(seen, lane));
  }
  return states;
}

type ArgumentOf = (position: number) => number;

function applyEvent(member: MemberState, kind: number, arg: ArgumentOf): void {
  if (kind === Kind.boot) member.isUp = true;
  else if (kind === Kind.crash || kind === Kind.failed || kind === Kind.stopped) member.isUp = false;
  else if (kind === Kind.role) [member.role, member.term] = [arg(role), arg(roleTerm)];
  else if (kind === Kind.commit) member.commit = arg(commitIndex);
  else if (kind === Kind.append) member.last = arg(lastOfAppend) + arg(countOfAppend) - 1;
}

function eventText(kind: number, arg: ArgumentOf): string {
  return kind === Kind.role ? `${kind}.${arg(role)}` : String(kind);
}

/** Encodes a member's state relative to its peers. Peers are sorted, so their identities do not matter. */
function relativeState(seen: ReadonlyMap<number, MemberState>, lane: number): string {
  const own = seen.get(lane) as MemberState;
  const others = [...seen].flatMap(([id, other]) => (id === lane ? [] : [comparePeer(own, other)]));
  return `${own.isUp ? own.role : 'down'}: ${others.sort(compareStrings).join(' ')}`;
}

function comparePeer(own: MemberState, other: MemberState): string {
  const relation = (a: number, b: number): string => (a < b ? '<' : a > b ? '>' : '=');
  const where = other.isUp ? String(other.role) : 'down';
  return (
    where +
    relation(other.term, own.term) +
    relation(other.last, own.last) +
    relation(other.commit, own.commit)
  );
}
