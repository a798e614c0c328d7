/**
 * Runs that prefer what leads to new states. What a run has been in is read from its trace (`coverageOf`); a run that reached something new is
 * kept, and its faults are changed in a few places (`mutated`) and run again.
 */
import { compareStrings } from '../../core/base/bytes.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import { layoutOf } from '../run/layout.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import { argument, Kind } from '../trace/kinds.ts';
import { RandomStream } from '../world/random.ts';
import { violationKey } from '../trace/violation.ts';

export interface GuidedOptions {
  /** Names the search's own random stream. */
  readonly seed: string;
  /** False: every run is of a new seed, for comparison. */
  readonly guided: boolean;
  /** Asked before every run. */
  readonly goOn: (runs: number) => boolean;
  readonly onRun?: (covered: Covered) => void;
}

/** A run that reached something new: its seed and its faults make it again. */
interface Kept {
  readonly seed: string;
  readonly faultSchedule: readonly ScheduledFault[];
  /** Abstract states that no run before it had reached. */
  readonly newStates: number;
}

export interface Covered {
  readonly runs: number;
  /** Of these, those whose faults were another run's, changed. */
  readonly mutants: number;
  readonly states: number;
  /** Runs that reached something new. */
  readonly kept: readonly Kept[];
  /** By signature: the first run with this violation. */
  readonly failures: ReadonlyMap<string, RunFile>;
}

/** One run in so many is of the kind that found less lately, for that may change. */
const otherShare = 4;

/** What runs of one kind found lately: new states per run, of which the last run counts a quarter. */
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
 * Runs of one scenario that prefer what leads to new states: a run that reaches one is kept, and its list of faults is changed in a few
 * places and run again, with its seed. Whether the next run is such a one or of a new seed goes by what either found lately. With the same
 * options and the same number of runs the search is the same.
 */
export function exploreGuided(request: RunRequest, options: GuidedOptions): Covered {
  const random = new RandomStream(`explore/${options.seed}`);
  const members = layoutOf(request.scenario, request).groups.flatMap((group) => group.members);
  const endNs = (request.durationMs ?? request.scenario.durationMs) * nsPerMs;
  const states = new Set<string>();
  const kept: Kept[] = [];
  const failures = new Map<string, RunFile>();
  const [ofSeeds, ofMutants] = [new Yield(), new Yield()];
  let [runs, mutants, seeds] = [0, 0, 0];
  const now = (): Covered => ({ runs, mutants, states: states.size, kept, failures });
  while (options.goOn(runs)) {
    const isBetter = ofSeeds.perRun >= ofMutants.perRun;
    const isFresh = !options.guided || kept.length === 0 || isBetter !== random.chance(1, otherShare);
    const parent = isFresh ? null : pickKept(kept, random);
    const seed = parent === null ? `${options.seed}.${seeds++}` : parent.seed;
    const { faultSchedule: _, ...live }: RunRequest = request;
    const candidate =
      parent === null
        ? { ...live, seed }
        : {
            ...live,
            seed,
            faultSchedule: mutated(
              parent.faultSchedule,
              random.pick(kept).faultSchedule,
              { members, endNs },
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
    if (newStates > 0) kept.push({ seed, faultSchedule: file.info.faultSchedule, newStates });
    for (const violation of file.info.verdict.violations) {
      const signature = violationKey(violation);
      if (!failures.has(signature)) failures.set(signature, file);
    }
    options.onRun?.(now());
  }
  return now();
}

/** Mostly of the newest: what was new lately is nearest to what nobody has seen. */
function pickKept(kept: readonly Kept[], random: RandomStream): Kept {
  const newest = kept.slice(-8);
  return random.chance(2, 3) ? random.pick(newest) : random.pick(kept);
}

interface MutationWorld {
  readonly members: readonly number[];
  readonly endNs: number;
}

/** Changes a list of faults in one to three places. `other` is a list to take a piece from. */
export function mutated(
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

/** One fault comes up to half a second earlier or later: the order of faults and messages changes. */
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

/** A piece happens once more, later. */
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

/** Kinds that say something about where a member is, in place of the many that only say that it works. */
const tellingKinds: readonly (keyof typeof Kind)[] = [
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
const kindsThatTell: ReadonlySet<number> = new Set(tellingKinds.map((name) => Kind[name]));

const role = argument('role', 'role');
const roleTerm = argument('role', 'term');
const commitIndex = argument('commit', 'index');
const lastOfAppend = argument('append', 'firstIndex');
const countOfAppend = argument('append', 'count');

/** What is known of a member from its lane. */
interface Seen {
  isUp: boolean;
  role: number;
  term: number;
  commit: number;
  last: number;
}

/**
 * The abstract states that a run has been in: whenever something happens to a member, how it stands to the others (role, who runs, whose
 * term is behind, whose log is longer, who knows less to be committed), and the last three things that happened to it. Numbers that only
 * grow are left out, so that two runs in the same situation count as one.
 */
export function coverageOf({ trace, info }: RunFile): ReadonlySet<string> {
  const members = info.lanes
    .filter(({ kind }) => kind === 'member' || kind === 'machine')
    .map(({ id }) => id);
  const seen = new Map(
    members.map((id): [number, Seen] => [id, { isUp: false, role: 0, term: 0, commit: 0, last: 0 }]),
  );
  const before = new Map(members.map((id): [number, readonly string[]] => [id, []]));
  const states = new Set<string>();
  for (let i = 0; i < trace.length; i++) {
    const lane = trace.lanes[i] as number;
    const member = seen.get(lane);
    const kind = trace.kinds[i] as number;
    if (member === undefined) continue;
    note(member, kind, (position) => trace.arg(i, position));
    if (!kindsThatTell.has(kind)) continue;
    const gram = [...(before.get(lane) ?? []), eventText(kind, (position) => trace.arg(i, position))].slice(
      -3,
    );
    before.set(lane, gram);
    states.add(gram.join(' '));
    states.add(standing(seen, lane));
  }
  return states;
}

type ArgumentOf = (position: number) => number;

function note(member: Seen, kind: number, arg: ArgumentOf): void {
  if (kind === Kind.boot) member.isUp = true;
  else if (kind === Kind.crash || kind === Kind.failed || kind === Kind.stopped) member.isUp = false;
  else if (kind === Kind.role) [member.role, member.term] = [arg(role), arg(roleTerm)];
  else if (kind === Kind.commit) member.commit = arg(commitIndex);
  else if (kind === Kind.append) member.last = arg(lastOfAppend) + arg(countOfAppend) - 1;
}

function eventText(kind: number, arg: ArgumentOf): string {
  return kind === Kind.role ? `${kind}.${arg(role)}` : String(kind);
}

/** The member against the others, who are told in no order. */
function standing(seen: ReadonlyMap<number, Seen>, lane: number): string {
  const own = seen.get(lane) as Seen;
  const others = [...seen].flatMap(([id, other]) => (id === lane ? [] : [against(own, other)]));
  return `${own.isUp ? own.role : 'down'}: ${others.sort(compareStrings).join(' ')}`;
}

function against(own: Seen, other: Seen): string {
  const relation = (a: number, b: number): string => (a < b ? '<' : a > b ? '>' : '=');
  const where = other.isUp ? String(other.role) : 'down';
  return (
    where +
    relation(other.term, own.term) +
    relation(other.last, own.last) +
    relation(other.commit, own.commit)
  );
}
