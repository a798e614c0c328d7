/**
 * Everything that can happen to a small raft cluster, to a depth: core/raft as it is, on disks that lose what was not synced, with messages that
 * arrive in any order or never. Breadth first, so that the first violation is one of the nearest.
 *
 * A world is a few references: the state of each member, the messages on their way, and the past. Whatever is equal is one object, so `===`
 * compares. And a member's next state rests on nothing but its last one and what happens to it: the core does each such step once, and every
 * world in which the same happens shares the result. To depth 11, 38,116 actions are 1,144 steps of the core.
 *
 *     world 7     n1 leads      n2 voted for n1   n3 knows nothing   MsgApp to n2, MsgVote to n3
 *        |                                           | MsgVote arrives: a new step, which the core does
 *     world 12    n1 leads      n2 voted for n1   n3 votes           MsgApp to n2
 *
 *     world 9     n1 campaigns  n2 voted for n1   n3 knows nothing   MsgVote to n3
 *        |                                           | MsgVote arrives: a known step
 *     world 15    n1 campaigns  n2 voted for n1   n3 votes           nothing
 *
 * The digest of a world is the sum of those of its parts, so that their order does not count. Each part has one for every numbering of the
 * members, and the least sum stands for all worlds that differ only in the members' numbers.
 */
import { fromText, toBytes } from '../../../core/base/bytes.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import { type BugSwitches, noBugs } from '../../../core/bugs.ts';
import { type Message, messageTypeName } from '../../../core/raft/message.ts';
import { Digest } from '../../trace/trace.ts';
import {
  cloneState,
  entryText,
  ExploredNode,
  firstIndex,
  messageText,
  type Names,
  nodeText,
  wholeText,
} from './explored_node.ts';

export interface ExploreOptions {
  /** 1 to 4: every state is looked at in all numberings of its members. */
  readonly members: number;
  /** Actions on a path. */
  readonly depth: number;
  readonly bounds: ExploreBounds;
  readonly bugs?: BugSwitches;
  /** States that are the same but for the members' numbers count as one. Default true. */
  readonly symmetry?: boolean;
  /** The search ends when so many different states were seen. */
  readonly statesMax: number;
  /** False when the time is up. */
  readonly goOn: () => boolean;
  readonly onDepth?: (progress: Explored) => void;
}

export interface Explored {
  /** Different states, the first included. */
  readonly states: number;
  /** Actions that were done. */
  readonly transitions: number;
  /** Of these, those that led to a state that was known. */
  readonly duplicates: number;
  /** Every path of so many actions has been followed. */
  readonly depth: number;
  /** States at that depth from which the search has not gone on. 0: there is nothing more within the bounds. */
  readonly frontier: number;
  readonly violation: ExploredViolation | null;
}

interface ExploredViolation {
  readonly sentence: string;
  /** The shortest way to it, an action each. */
  readonly path: readonly string[];
}

/** How a world was reached. */
interface Way {
  readonly from: Way | null;
  readonly action: Action;
}

/** A world to go on from. */
interface Visit {
  readonly world: World;
  readonly way: Way | null;
}

export function explore(options: ExploreOptions): Explored {
  return new Exploration(options).run();
}

class Exploration {
  private readonly options: ExploreOptions;
  private readonly worlds: Worlds;
  private readonly seen = new DigestSet();
  private transitions = 0;
  private duplicates = 0;
  private violation: ExploredViolation | null = null;

  constructor(options: ExploreOptions) {
    this.options = options;
    const { members, bounds, bugs, symmetry } = options;
    this.worlds = new Worlds(members, bounds, bugs ?? noBugs, symmetry ?? true);
  }

  run(): Explored {
    const { options, worlds } = this;
    this.seen.add(worlds.digestOf(worlds.first));
    let frontier: Visit[] = [{ world: worlds.first, way: null }];
    for (let depth = 0; ; depth++) {
      if (depth === options.depth || frontier.length === 0) return this.found(depth, frontier.length);
      options.onDepth?.(this.found(depth, frontier.length));
      const next: Visit[] = [];
      for (const visit of frontier) {
        if (this.over || !this.visit(visit, next)) return this.found(depth, frontier.length);
      }
      frontier = next;
    }
  }

  private get over(): boolean {
    return this.seen.size >= this.options.statesMax || !this.options.goOn();
  }

  /** Follows all that can happen next. False if something broke. */
  private visit({ world, way: from }: Visit, next: Visit[]): boolean {
    for (const action of this.worlds.actionsIn(world)) {
      this.transitions++;
      const after = this.worlds.after(world, action);
      if (typeof after === 'string') {
        this.violation = { sentence: after, path: pathOf({ from, action }) };
        return false;
      }
      if (this.seen.add(this.worlds.digestOf(after))) next.push({ world: after, way: { from, action } });
      else this.duplicates++;
    }
    return true;
  }

  private found(depth: number, frontier: number): Explored {
    const { transitions, duplicates, violation } = this;
    return { states: this.seen.size, transitions, duplicates, depth, frontier, violation };
  }
}

function pathOf(last: Way): string[] {
  const path: string[] = [];
  for (let way: Way | null = last; way !== null; way = way.from) path.push(way.action.text);
  return path.reverse();
}

/** 64 bits, in two halves. */
type HalfDigests = readonly [high: number, low: number];

/** A set of digests in one typed array: each stands at the first free place from where its lower half points to. */
class DigestSet {
  size = 0;
  private places = new Int32Array(2 ** 12);

  /** False if it was there. */
  add([high, low]: HalfDigests): boolean {
    if (this.size * 4 >= this.places.length) this.grow();
    if (!put(this.places, high, low)) return false;
    this.size++;
    return true;
  }

  private grow(): void {
    const grown = new Int32Array(this.places.length * 2);
    for (let at = 0; at < this.places.length; at += 2) {
      const [high, low] = [this.places[at] as number, this.places[at + 1] as number];
      if (high !== 0 || low !== 0) put(grown, high, low);
    }
    this.places = grown;
  }
}

function put(places: Int32Array, high: number, low: number): boolean {
  const mask = places.length - 1;
  let at = (low << 1) & mask;
  while (places[at] !== 0 || places[at + 1] !== 0) {
    if (places[at] === high && places[at + 1] === low) return false;
    at = (at + 2) & mask;
  }
  places[at] = high;
  places[at + 1] = low;
  return true;
}

// --- worlds

/** How often what costs the world something may happen on one path. Deliveries and syncs are bounded by the depth alone. */
export interface ExploreBounds {
  readonly timeouts: number;
  readonly proposals: number;
  readonly crashes: number;
  readonly duplicates: number;
}

/** What there is between two actions. It never changes: an action makes a new one. */
export interface World {
  readonly members: readonly Member[];
  /** What is on its way. Any of it may arrive next, or never: a message that is lost is one that never arrives. */
  readonly network: readonly Letter[];
  readonly past: Past;
}

/** What worlds are made of. For each numbering of the members it has a digest, in two halves. */
interface Part {
  readonly digests: readonly number[];
}

/** The state of one member. */
interface Member extends Part {
  /** Never acts: its copies do. */
  readonly node: ExploredNode;
  readonly log: readonly string[];
  readonly steps: Map<Action, Step | string>;
}

interface Letter extends Part {
  readonly arrival: Action;
  /** It arrives, and stays on its way. */
  readonly duplicate: Action;
}

/** What all members together have been through. */
interface Past extends Part {
  /** By term, who led in it; 0 for nobody. */
  readonly leaders: readonly number[];
  /** Every entry that any member has ever known to be committed, behind the first index. */
  readonly committed: readonly Committed[];
  readonly spent: ExploreBounds;
  readonly after: Map<Step, Past | string>;
}

interface Committed {
  readonly entry: string;
  /** Leaders of later terms must have it. One of an earlier term may still win its election, if the last vote was long on its way. */
  readonly inTerm: number;
}

/** Something that can happen next, always to one member. */
interface Action {
  readonly at: number;
  readonly text: string;
  /** What it uses up. */
  readonly spends: keyof ExploreBounds | null;
  /** Lets it happen. Returns what the member sends. */
  readonly act: (node: ExploredNode) => readonly Message[];
}

/** What an action made of a member. */
interface Step {
  readonly action: Action;
  readonly before: Member;
  readonly member: Member;
  readonly sent: readonly Letter[];
  readonly changesLog: boolean;
}

/** All worlds of one search, and the parts that they share. What breaks is told in a sentence, which stands in place of what would follow. */
export class Worlds {
  readonly first: World;
  private readonly bounds: ExploreBounds;
  private readonly numberings: readonly Names[];
  private readonly members = new Map<string, Member>();
  private readonly letters = new Map<string, Letter>();
  private readonly pasts = new Map<string, Past>();
  private readonly own: readonly OwnActions[];

  constructor(members: number, bounds: ExploreBounds, bugs: BugSwitches, symmetry: boolean) {
    this.bounds = bounds;
    this.numberings = symmetry ? numberingsOf(members) : numberingsOf(members).slice(0, 1);
    const voters = Array.from({ length: members }, (_, i) => (i + 1) as NodeId);
    this.own = voters.map((id) => ownActions(id, bounds));
    this.first = {
      members: voters.map((id) => this.member(new ExploredNode(id, voters, bugs))),
      network: [],
      past: this.past([], [], { timeouts: 0, proposals: 0, crashes: 0, duplicates: 0 }),
    };
  }

  /** All that can happen next. Equal messages count once. */
  actionsIn({ members, network, past: { spent } }: World): Action[] {
    const { bounds } = this;
    const actions: Action[] = [];
    network.forEach((letter, i) => {
      if (network.indexOf(letter) !== i) return;
      actions.push(letter.arrival);
      if (spent.duplicates < bounds.duplicates) actions.push(letter.duplicate);
    });
    members.forEach(({ node }, i) => {
      const { sync, timeout, proposals, crash } = this.own[i] as OwnActions;
      const leads = node.raw.role === 'leader';
      if (node.writing !== null) actions.push(sync);
      if (spent.timeouts < bounds.timeouts && !leads) actions.push(timeout);
      if (spent.proposals < bounds.proposals && leads) actions.push(proposals[spent.proposals] as Action);
      if (spent.crashes < bounds.crashes) actions.push(crash);
    });
    return actions;
  }

  after({ members, network, past }: World, action: Action): World | string {
    const before = members[action.at] as Member;
    const step = before.steps.get(action) ?? this.step(before, action);
    if (typeof step === 'string') return step;
    const next = past.after.get(step) ?? this.pastAfter(past, step);
    if (typeof next === 'string') return next;
    const { member, sent, changesLog } = step;
    const mismatch = changesLog
      ? members.findIndex(({ log }, i) => i !== action.at && !matches(member.log, log))
      : -1;
    if (mismatch >= 0)
      return `log matching: the logs of n${action.at + 1} and n${mismatch + 1} have an equal entry, and differ before it`;
    const arrived = network.findIndex(({ arrival }) => arrival === action);
    return {
      members: members.with(action.at, member),
      network: [...(arrived < 0 ? network : network.toSpliced(arrived, 1)), ...sent],
      past: next,
    };
  }

  /** The core does it, this once. */
  private step(before: Member, action: Action): Step | string {
    const node = cloneState(before.node);
    let step: Step | string;
    try {
      const sent = action.act(node).map((message) => this.letter(message));
      const member = this.member(node);
      step = { action, before, member, sent, changesLog: member.log.join() !== before.log.join() };
    } catch (error) {
      step = `no member panics: ${error instanceof Error ? error.message : String(error)}`;
    }
    before.steps.set(action, step);
    return step;
  }

  private pastAfter(past: Past, step: Step): Past | string {
    const { id, raw } = step.member.node;
    const leaders = [...past.leaders];
    while (leaders.length <= raw.term) leaders.push(0);
    if (raw.role === 'leader') leaders[raw.term] ||= id;
    const news = committedBy(step.member).slice(past.committed.length);
    const committed = [...past.committed, ...news.map((entry) => ({ entry, inTerm: raw.term }))];
    const { spends } = step.action;
    const spent = spends === null ? past.spent : { ...past.spent, [spends]: past.spent[spends] + 1 };
    const next = brokenBy(step, past, leaders) ?? this.past(leaders, committed, spent);
    past.after.set(step, next);
    return next;
  }

  /** Of all worlds that differ only in how members are numbered, the least digest. */
  digestOf({ members, network, past }: World): HalfDigests {
    let leastHigh = 0;
    let leastLow = 0;
    for (let i = 0; i < past.digests.length; i += 2) {
      let high = past.digests[i] as number;
      let low = past.digests[i + 1] as number;
      for (const { digests } of members) {
        high = (high + (digests[i] as number)) | 0;
        low = (low + (digests[i + 1] as number)) | 0;
      }
      for (const { digests } of network) {
        high = (high + (digests[i] as number)) | 0;
        low = (low + (digests[i + 1] as number)) | 0;
      }
      if (i > 0 && (high > leastHigh || (high === leastHigh && low >= leastLow))) continue;
      leastHigh = high;
      leastLow = low;
    }
    return [leastHigh, leastLow];
  }

  // --- the parts. Equal ones are one object

  private member(node: ExploredNode): Member {
    return known(this.members, node.wholeText(), () => ({
      node,
      log: node.log().map(entryText),
      steps: new Map(),
      digests: this.digests((names) => nodeText(node, names)),
    }));
  }

  private letter(message: Message): Letter {
    return known(this.letters, wholeText(message), () => {
      const { type, from, to, term } = message;
      const text = `${messageTypeName(type)} of term ${term} from n${from} arrives at n${to}`;
      const arrival: Action = {
        at: to - 1,
        text,
        spends: null,
        act(node) {
          node.raw.step(message);
          return node.work();
        },
      };
      return {
        arrival,
        duplicate: { ...arrival, text: `${text}, and will arrive again`, spends: 'duplicates' },
        digests: this.digests((names) => messageText(message, names)),
      };
    });
  }

  private past(leaders: readonly number[], committed: readonly Committed[], spent: ExploreBounds): Past {
    return known(this.pasts, wholeText([leaders, committed, spent]), () => {
      // Not in which term: members can't tell, so nothing else follows from it.
      const entries = committed.map(({ entry }) => entry);
      const digests = this.digests((names) =>
        wholeText([leaders.map((leader) => names[leader]), entries, spent]),
      );
      return { leaders, committed, spent, after: new Map(), digests };
    });
  }

  private digests(textFor: (names: Names) => string): readonly number[] {
    return this.numberings.flatMap((names) => {
      const digest = new Digest();
      digest.foldText(textFor(names));
      return [digest.high | 0, digest.low | 0];
    });
  }
}

function known<Kind extends Part>(parts: Map<string, Kind>, text: string, make: () => Kind): Kind {
  const part = parts.get(text) ?? make();
  parts.set(text, part);
  return part;
}

/** What a member does without a message. */
interface OwnActions {
  readonly sync: Action;
  readonly timeout: Action;
  readonly crash: Action;
  /** One for each that is still to come: every write is another. */
  readonly proposals: readonly Action[];
}

function ownActions(id: NodeId, bounds: ExploreBounds): OwnActions {
  const at = id - 1;
  const action = (text: string, spends: Action['spends'], happen: (node: ExploredNode) => void): Action => ({
    at,
    text,
    spends,
    act(node) {
      happen(node);
      return node.work();
    },
  });
  return {
    sync: { at, text: `the disk of n${id} has what was written`, spends: null, act: (node) => node.sync() },
    timeout: action(`n${id} campaigns`, 'timeouts', ({ raw }) => {
      raw.campaign();
    }),
    crash: action(`n${id} loses power and starts again`, 'crashes', (node) => {
      node.crash();
    }),
    proposals: Array.from({ length: bounds.proposals }, (_, i) =>
      action(`a client writes to n${id}`, 'proposals', ({ raw }) => {
        raw.propose(toBytes(fromText(`p${i + 1}`)));
      }),
    ),
  };
}

// --- what must hold: the properties of the Raft paper's figure 3

/** What a step from a world with this past has broken: a sentence, or null. */
function brokenBy({ before, member }: Step, past: Past, leaders: readonly number[]): string | null {
  const { id, raw } = member.node;
  if (raw.role === 'leader') {
    const other = leaders[raw.term];
    if (other !== id) return `election safety: n${String(other)} and n${id} lead in term ${raw.term}`;
    const isNew = before.node.raw.role !== 'leader' || before.node.raw.term !== raw.term;
    const lacks = past.committed.findIndex(
      ({ entry, inTerm }, at) => inTerm < raw.term && member.log[at] !== entry,
    );
    if (isNew && lacks >= 0)
      return `leader completeness: n${id} leads in term ${raw.term} without the committed entry ${lacks + firstIndex + 1}`;
  }
  const differs = committedBy(member).findIndex(
    (entry, at) => entry !== (past.committed[at]?.entry ?? entry),
  );
  if (differs >= 0)
    return `state machine safety: n${id} takes another entry for committed at ${differs + firstIndex + 1} than was`;
  return null;
}

function committedBy({ log, node }: Member): readonly string[] {
  return log.slice(0, node.raw.commitIndex - firstIndex);
}

/** If two logs have the same entry at an index, they are the same up to it. */
function matches(one: readonly string[], other: readonly string[]): boolean {
  let same = true;
  for (let at = 0; at < Math.min(one.length, other.length); at++) {
    const equal = one[at] === other[at];
    if (equal && !same) return false;
    same = equal;
  }
  return true;
}

/** All numberings of so many members; the first leaves every number as it is. */
export function numberingsOf(members: number): Names[] {
  const permuted = (items: readonly number[]): number[][] =>
    items.length === 0
      ? [[]]
      : items.flatMap((item) =>
          permuted(items.filter((other) => other !== item)).map((rest) => [item, ...rest]),
        );
  return permuted(Array.from({ length: members }, (_, i) => i + 1)).map((names) => [0, ...names]);
}
