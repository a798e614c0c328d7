/**
 * A bounded model checker for core/raft. It explores every execution of a small cluster up to a depth. Disks
 * lose unsynced writes, and messages arrive in any order or never. The search is breadth-first, so the first
 * violation has a shortest path.
 *
 * A global state consists of each member's state, the messages in flight and a history summary
 * (`Past`). Equal parts are interned, so `===` compares them. A member's next state depends only on its
 * current state and the action, so each such step runs once and is memoized. At depth 11, 38,116 transitions
 * need only 1,144 steps.
 *
 *     state 7     n1 leads      n2 voted for n1   n3 has not voted   MsgApp to n2, MsgVote to n3
 *        |                                           | MsgVote arrives: a new step, which runs core/raft
 *     state 12    n1 leads      n2 voted for n1   n3 votes           MsgApp to n2
 *
 *     state 9     n1 campaigns  n2 voted for n1   n3 has not voted   MsgVote to n3
 *        |                                           | MsgVote arrives: a memoized step
 *     state 15    n1 campaigns  n2 voted for n1   n3 votes           no messages
 *
 * A state's digest is the sum of its parts' digests, so their order does not matter. For symmetry reduction,
 * each part has a digest for every renumbering of the members, and the smallest sum represents all symmetric
 * states.
 */
import { fromText, toBytes } from '../../../../core/base/bytes.ts';
import type { NodeId } from '../../../../core/base/ids.ts';
import { type BugSwitches, noBugs } from '../../../../core/bugs.ts';
import { type Message, messageTypeName } from '../../../../core/raft/message.ts';
import { Digest } from '../../../trace/trace.ts';
import {
  cloneState,
  entryText,
  ExploredNode,
  firstIndex,
  messageText,
  type Renumbering,
  nodeText,
  wholeText,
} from './explored_node.ts';

export interface ExploreOptions {
  /** The cluster size, from 1 to 4. Every state is hashed under all permutations of the members. */
  readonly members: number;
  /** The maximum number of actions on a path. */
  readonly depth: number;
  readonly bounds: ExploreBounds;
  readonly bugs?: BugSwitches;
  /** Whether states that differ only in the members' numbers count as one (default true). */
  readonly symmetry?: boolean;
  /** The search stops after this many distinct states. */
  readonly statesMax: number;
  /** Returns false to stop the search, for example on a timeout. */
  readonly shouldContinue: () => boolean;
  readonly onDepth?: (progress: ExploreResult) => void;
}

export interface ExploreResult {
  /** The number of distinct states, including the initial one. */
  readonly states: number;
  /** The number of actions executed. */
  readonly transitions: number;
  /** The number of actions that led to a known state. */
  readonly duplicates: number;
  /** All paths of this length have been explored. */
  readonly depth: number;
  /**
   * The number of states at that depth that were not expanded. 0 means that every state within the bounds was
   * explored.
   */
  readonly frontier: number;
  readonly violation: ExploredViolation | null;
}

interface ExploredViolation {
  readonly message: string;
  /** The shortest path to the violation, one action per element. */
  readonly path: readonly string[];
}

/** The sequence of actions that led to a global state, as a linked list from the last action backwards. */
interface PathNode {
  readonly from: PathNode | null;
  readonly action: Action;
}

/** A global state that the search has reached but not yet expanded, with the path that led to it. */
interface Visit {
  readonly state: GlobalState;
  readonly pathNode: PathNode | null;
}

export function explore(options: ExploreOptions): ExploreResult {
  return new Exploration(options).run();
}

class Exploration {
  private readonly options: ExploreOptions;
  private readonly space: StateSpace;
  private readonly seen = new DigestSet();
  private transitions = 0;
  private duplicates = 0;
  private violation: ExploredViolation | null = null;

  constructor(options: ExploreOptions) {
    this.options = options;
    const { members, bounds, bugs, symmetry } = options;
    this.space = new StateSpace(members, bounds, bugs ?? noBugs, symmetry ?? true);
  }

  run(): ExploreResult {
    const { options, space } = this;
    this.seen.add(space.digestOf(space.first));
    let frontier: Visit[] = [{ state: space.first, pathNode: null }];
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
    return this.seen.size >= this.options.statesMax || !this.options.shouldContinue();
  }

  /**
   * Applies every enabled action to a global state, and adds the new states to `next`. Returns false if an
   * action violates an invariant.
   */
  private visit({ state, pathNode: from }: Visit, next: Visit[]): boolean {
    for (const action of this.space.actionsIn(state)) {
      this.transitions++;
      const after = this.space.after(state, action);
      if (typeof after === 'string') {
        this.violation = { message: after, path: pathOf({ from, action }) };
        return false;
      }
      if (this.seen.add(this.space.digestOf(after))) next.push({ state: after, pathNode: { from, action } });
      else this.duplicates++;
    }
    return true;
  }

  private found(depth: number, frontier: number): ExploreResult {
    const { transitions, duplicates, violation } = this;
    return { states: this.seen.size, transitions, duplicates, depth, frontier, violation };
  }
}

function pathOf(last: PathNode): string[] {
  const path: string[] = [];
  for (let pathNode: PathNode | null = last; pathNode !== null; pathNode = pathNode.from)
    path.push(pathNode.action.text);
  return path.reverse();
}

/** A 64-bit digest as two 32-bit halves. */
type HalfDigests = readonly [high: number, low: number];

/** A hash set of digests in one typed array, with linear probing on the lower half. */
class DigestSet {
  size = 0;
  private places = new Int32Array(2 ** 12);

  /** Returns false if the digest was already in the set. */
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

// --- Global states and the transitions between them

/**
 * The maximum count of each kind of action on one path. Deliveries and syncs are limited only by the depth.
 */
export interface ExploreBounds {
  readonly timeouts: number;
  readonly proposals: number;
  readonly crashes: number;
  readonly duplicates: number;
}

/** A global state. It is immutable: an action creates a new one. */
export interface GlobalState {
  readonly members: readonly Member[];
  /** The messages in flight. Any of them may arrive next. A lost message is one that never arrives. */
  readonly network: readonly InFlightMessage[];
  readonly past: Past;
}

/**
 * A component of a global state: a member's state, a message in flight or the history summary. `digests`
 * holds its 64-bit digest, as two halves, under each renumbering of the members.
 */
interface Part {
  readonly digests: readonly number[];
}

/** The state of one member. */
interface Member extends Part {
  /** The member's Raft node. It is never mutated: each action runs on a clone. */
  readonly node: ExploredNode;
  readonly log: readonly string[];
  readonly steps: Map<Action, Step | string>;
}

interface InFlightMessage extends Part {
  readonly arrival: Action;
  /** The action that delivers the message and also keeps it in flight, so that it can arrive again. */
  readonly duplicate: Action;
}

/**
 * A summary of the path to a global state, with what the invariants and the action bounds need to know about
 * it.
 */
interface Past extends Part {
  /** Indexed by term: the member that was leader in that term, or 0 if none was. */
  readonly leaders: readonly number[];
  /** Every entry after `firstIndex` that any member has known to be committed. */
  readonly committed: readonly Committed[];
  readonly spent: ExploreBounds;
  readonly after: Map<Step, Past | string>;
}

interface Committed {
  readonly entry: string;
  /**
   * The term in which the entry was committed. Only leaders of later terms must have it, because a delayed
   * vote can still elect a leader of an earlier term.
   */
  readonly inTerm: number;
}

/** A possible next event, which always affects one member. */
interface Action {
  readonly at: number;
  readonly text: string;
  /** The count in `ExploreBounds` that this action uses up, or null if the action is unlimited. */
  readonly spends: keyof ExploreBounds | null;
  /** Applies the action to the node. Returns the messages that it sends. */
  readonly act: (node: ExploredNode) => readonly Message[];
}

/** The memoized result of an action on a member's state. */
interface Step {
  readonly action: Action;
  readonly before: Member;
  readonly member: Member;
  readonly sent: readonly InFlightMessage[];
  readonly changesLog: boolean;
}

/**
 * The state space that the model checker explores. It interns the components of global states. A
 * transition that violates an invariant returns the violation's message instead of a new state.
 */
export class StateSpace {
  readonly first: GlobalState;
  private readonly bounds: ExploreBounds;
  private readonly numberings: readonly Renumbering[];
  private readonly members = new Map<string, Member>();
  private readonly messages = new Map<string, InFlightMessage>();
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

  /** Returns all actions that are enabled in a global state. Identical in-flight messages count once. */
  actionsIn({ members, network, past: { spent } }: GlobalState): Action[] {
    const { bounds } = this;
    const actions: Action[] = [];
    network.forEach((envelope, i) => {
      if (network.indexOf(envelope) !== i) return;
      actions.push(envelope.arrival);
      if (spent.duplicates < bounds.duplicates) actions.push(envelope.duplicate);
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

  after({ members, network, past }: GlobalState, action: Action): GlobalState | string {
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
      return `log matching: the logs of n${action.at + 1} and n${mismatch + 1} share an entry but differ before it`;
    const arrived = network.findIndex(({ arrival }) => arrival === action);
    return {
      members: members.with(action.at, member),
      network: [...(arrived < 0 ? network : network.toSpliced(arrived, 1)), ...sent],
      past: next,
    };
  }

  /** Runs an action in core/raft and memoizes the result. */
  private step(before: Member, action: Action): Step | string {
    const node = cloneState(before.node);
    let step: Step | string;
    try {
      const sent = action.act(node).map((message) => this.envelope(message));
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
    const newEntries = committedBy(step.member).slice(past.committed.length);
    const committed = [...past.committed, ...newEntries.map((entry) => ({ entry, inTerm: raw.term }))];
    const { spends } = step.action;
    const spent = spends === null ? past.spent : { ...past.spent, [spends]: past.spent[spends] + 1 };
    const next = findViolation(step, past, leaders) ?? this.past(leaders, committed, spent);
    past.after.set(step, next);
    return next;
  }

  /**
   * Returns a global state's digest. It is the smallest digest among all renumberings of the members, so that
   * symmetric states have the same digest.
   */
  digestOf({ members, network, past }: GlobalState): HalfDigests {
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

  // --- Interning member states, messages and history summaries

  private member(node: ExploredNode): Member {
    return intern(this.members, node.wholeText(), () => ({
      node,
      log: node.log().map(entryText),
      steps: new Map(),
      digests: this.digests((names) => nodeText(node, names)),
    }));
  }

  private envelope(message: Message): InFlightMessage {
    return intern(this.messages, wholeText(message), () => {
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
    return intern(this.pasts, wholeText([leaders, committed, spent]), () => {
      // The digest leaves out the term in which each entry was committed. Members cannot observe that term,
      // so it does not affect later states.
      const entries = committed.map(({ entry }) => entry);
      const digests = this.digests((names) =>
        wholeText([leaders.map((leader) => names[leader]), entries, spent]),
      );
      return { leaders, committed, spent, after: new Map(), digests };
    });
  }

  private digests(textFor: (names: Renumbering) => string): readonly number[] {
    return this.numberings.flatMap((names) => {
      const digest = new Digest();
      digest.foldText(textFor(names));
      return [digest.high | 0, digest.low | 0];
    });
  }
}

function intern<Kind extends Part>(parts: Map<string, Kind>, text: string, make: () => Kind): Kind {
  return parts.getOrInsertComputed(text, make);
}

/** The actions that can happen at a member without a message arriving. */
interface OwnActions {
  readonly sync: Action;
  readonly timeout: Action;
  readonly crash: Action;
  /** One action per allowed proposal, each with different data. */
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
    sync: { at, text: `the disk of n${id} completes its sync`, spends: null, act: (node) => node.sync() },
    timeout: action(`n${id} campaigns`, 'timeouts', ({ raw }) => {
      raw.campaign();
    }),
    crash: action(`n${id} loses power and restarts`, 'crashes', (node) => {
      node.crash();
    }),
    proposals: Array.from({ length: bounds.proposals }, (_, i) =>
      action(`a client writes to n${id}`, 'proposals', ({ raw }) => {
        raw.propose(toBytes(fromText(`p${i + 1}`)));
      }),
    ),
  };
}

// --- invariants: the properties in figure 3 of the Raft paper

/** Returns the message of the invariant that a step violates, or null. */
function findViolation({ before, member }: Step, past: Past, leaders: readonly number[]): string | null {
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
    return `state machine safety: n${id} commits a different entry at index ${differs + firstIndex + 1} than was committed before`;
  return null;
}

function committedBy({ log, node }: Member): readonly string[] {
  return log.slice(0, node.raw.commitIndex - firstIndex);
}

/** Checks log matching: if two logs have the same entry at an index, they are identical up to it. */
function matches(one: readonly string[], other: readonly string[]): boolean {
  let same = true;
  for (let at = 0; at < Math.min(one.length, other.length); at++) {
    const equal = one[at] === other[at];
    if (equal && !same) return false;
    same = equal;
  }
  return true;
}

/** Returns all renumberings of the members. The first is the identity. */
export function numberingsOf(members: number): Renumbering[] {
  const permuted = (items: readonly number[]): number[][] =>
    items.length === 0
      ? [[]]
      : items.flatMap((item) =>
          permuted(items.filter((other) => other !== item)).map((rest) => [item, ...rest]),
        );
  return permuted(Array.from({ length: members }, (_, i) => i + 1)).map((names) => [0, ...names]);
}
