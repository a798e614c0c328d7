/**
 * Cycles in the graph of dependencies: whether there is one, and the smallest.
 *
 * Whether there is one takes a single walk (strongly connected components: Tarjan 1972), whatever the size of the history. Snapshot isolation
 * forbids only cycles in which no two transactions in a row missed something (Fekete et al. 2005). To find these each transaction is two
 * nodes, its start and its commit: who missed a write had started before that was committed, every other edge leads from a commit to a start.
 *
 *     T1 -rw-> T2 -rw-> T1    start 1 -> commit 2, start 2 -> commit 1: no way back, allowed
 *     T1 -rw-> T2 -wr-> T1    start 1 -> commit 2 -> start 1: forbidden
 *
 * Real time is a chain of moments, one for each answer: it comes before all that were called after it. So is the order of each process.
 *
 * The smallest cycle is sought from where one of its edges ends back to where that begins: first the cycles of two transactions, then of
 * three, then all.
 */
import type { Transaction } from '../history/operation.ts';
import { type Dependencies, process, realtime, rw } from './dependencies.ts';

/** Which cycles count. */
export interface Rule {
  /** Kinds of edges, as bits. */
  readonly edges: number;
  /** Only those in which no two transactions in a row missed something. */
  readonly isApart: boolean;
}

/**
 * One step of a cycle: an edge of the graph, or an order, as the negative of its bit. `joined`: the second edge where there is a joint between,
 * else -1.
 */
export interface Link {
  readonly from: number;
  readonly to: number;
  readonly edge: number;
  readonly joined: number;
}

/** Edges that one search looks at before it is content with the smallest cycle so far: less than a second. */
const searchStepsMax = 20_000_000;

export class Cycles {
  private readonly graph: Dependencies;
  /** Edges and transactions, in the order of their calls, that can be in a cycle. */
  private edges: Int32Array;
  private called: Int32Array;

  /** `widest` allows every edge of the other rules. */
  constructor(graph: Dependencies, widest: Rule) {
    this.graph = graph;
    const { from, to, committed, timeline } = graph;
    this.edges = Int32Array.from(from, (_, edge) => edge);
    this.called = timeline.events.filter((at) => at >= 0 && committed[at] === 1);
    const component = this.componentsOf(widest);
    const isIn = (at: number): boolean => component !== null && (component[at] as number) >= 0;
    this.called = this.called.filter(isIn);
    this.edges = this.edges.filter((edge) => {
      const source = from[edge] as number;
      return isIn(source) && component?.[source] === component?.[to[edge] as number];
    });
  }

  /**
   * The component of each node, and behind them that of each commit if these are apart from the starts; -1: it is in no cycle. Null: there is no
   * cycle.
   */
  componentsOf({ edges: allowed, isApart }: Rule): Int32Array | null {
    if (this.called.length === 0) return null;
    const { from, to, kind, nodes, transactions } = this.graph;
    const commits = isApart ? nodes : 0;
    const ends: number[] = [];
    for (const edge of this.edges) {
      const own = kind[edge] as number;
      if ((own & ~allowed) !== 0) continue;
      const [source, target] = [from[edge] as number, to[edge] as number];
      const isMissed = (own & rw) !== 0;
      // A joint is no transaction, and has no commit.
      ends.push(isMissed ? source : source + commits);
      ends.push(isMissed && target < transactions.length ? target + commits : target);
    }
    if (isApart) for (const at of this.called) ends.push(at, at + commits);
    const count = nodes + commits;
    const moments = this.addMoments(ends, commits, count, allowed);
    const component = stronglyConnected(count + moments, ends);
    // Moments and joints make no cycle alone, and none with a single transaction.
    const sizes = new Int32Array(count + moments);
    const grow = (node: number): void => {
      const own = component[node] as number;
      sizes[own] = (sizes[own] as number) + 1;
    };
    for (const at of this.called) {
      grow(at);
      if (isApart) grow(at + commits);
    }
    if (!sizes.some((size) => size > 1)) return null;
    return component.subarray(0, count).map((own) => ((sizes[own] as number) > 1 ? own : -1));
  }

  /** Of real time, or else of each process. Returns how many. */
  private addMoments(ends: number[], commits: number, first: number, allowed: number): number {
    if ((allowed & (realtime | process)) === 0) return 0;
    const { committed, timeline, transactions } = this.graph;
    const isIn = new Uint8Array(committed.length);
    for (const at of this.called) isIn[at] = 1;
    /** The last moment of each process; in real time all are one. */
    const last = new Map<number, number>();
    let next = first;
    for (const event of timeline.events) {
      const at = event < 0 ? ~event : event;
      if (isIn[at] === 0) continue;
      const line = (allowed & realtime) === 0 ? (transactions[at] as Transaction).process : 0;
      const moment = last.get(line);
      if (event >= 0) {
        if (moment !== undefined) ends.push(moment, at);
        continue;
      }
      if (moment !== undefined) ends.push(moment, next);
      ends.push(at + commits, next);
      last.set(line, next++);
    }
    return next - first;
  }

  /**
   * The smallest cycle that has an edge of a kind in `closing`, and right behind it one of a kind in `first`. Null: there is none, or none was
   * found in time.
   */
  smallest(rule: Rule, closing: number, first = ~0): Link[] | null {
    const component = this.componentsOf(rule);
    if (component === null) return null;
    const search = new Search(this.graph, this.edges, this.called, rule, component);
    // Whether the closing edge is one that missed something says what may come behind it.
    const hunts = (rule.isApart ? [closing & rw, closing & ~rw] : [closing]).filter((kinds) => kinds !== 0);
    for (const limit of [2, 3, Infinity]) {
      let best: Link[] | null = null;
      search.steps = 0;
      for (const kinds of hunts) {
        for (const at of this.called) {
          const mayStop = best !== null || limit < Infinity || first !== ~0;
          if (mayStop && search.steps > searchStepsMax) break;
          best = search.from(at, kinds, first, best === null ? limit : best.length - 1) ?? best;
          if (best !== null && best.length <= limit && limit < Infinity) return best;
        }
      }
      if (best !== null) return best;
    }
    return null;
  }
}

/** The edges of each node, one behind the other: those of node n are `edges[start[n]]` to `edges[start[n + 1] - 1]`. */
interface Grouped {
  readonly start: Int32Array;
  readonly edges: Int32Array;
}

function grouped(nodes: number, edges: ArrayLike<number>, nodeOf: (edge: number) => number): Grouped {
  const start = new Int32Array(nodes + 1);
  for (let at = 0; at < edges.length; at++) {
    const node = nodeOf(edges[at] as number);
    start[node + 1] = (start[node + 1] as number) + 1;
  }
  for (let node = 0; node < nodes; node++)
    start[node + 1] = (start[node + 1] as number) + (start[node] as number);
  const next = start.slice();
  const sorted = new Int32Array(edges.length);
  for (let at = 0; at < edges.length; at++) {
    const node = nodeOf(edges[at] as number);
    sorted[next[node] as number] = edges[at] as number;
    next[node] = (next[node] as number) + 1;
  }
  return { start, edges: sorted };
}

/** Tarjan's algorithm without recursion. `ends`: source and target of each edge. Returns a number for each node's component. */
function stronglyConnected(nodes: number, ends: readonly number[]): Int32Array {
  const targets = new Int32Array(ends.length / 2);
  const { start, edges } = grouped(
    nodes,
    targets.map((_, edge) => edge),
    (edge) => ends[2 * edge] as number,
  );
  for (let at = 0; at < edges.length; at++) targets[at] = ends[2 * (edges[at] as number) + 1] as number;
  const component = new Int32Array(nodes).fill(-1);
  /** When a node was reached, from 1; 0: not yet. Then the earliest that it leads back to. */
  const low = new Int32Array(nodes);
  const next = start.slice();
  const [path, open] = [new Int32Array(nodes), new Int32Array(nodes)];
  let [depth, opened, reached] = [0, 0, 0];
  const order = new Int32Array(nodes);
  const enter = (node: number): void => {
    order[node] = low[node] = ++reached;
    path[depth++] = node;
    open[opened++] = node;
  };
  for (let root = 0; root < nodes; root++) {
    if (order[root] === 0) enter(root);
    while (depth > 0) {
      const node = path[depth - 1] as number;
      const edge = next[node] as number;
      if (edge < (start[node + 1] as number)) {
        next[node] = edge + 1;
        const target = targets[edge] as number;
        if (order[target] === 0) enter(target);
        else if (component[target] === -1 && (order[target] as number) < (low[node] as number))
          low[node] = order[target] as number;
        continue;
      }
      depth--;
      const above = path[depth - 1] as number;
      if (depth > 0 && (low[node] as number) < (low[above] as number)) low[above] = low[node] as number;
      if (low[node] !== order[node]) continue;
      let member;
      do {
        member = open[--opened] as number;
        component[member] = node;
      } while (member !== node);
    }
  }
  return component;
}

/** Of edges between any things, none from one to itself: the shortest way round from the first that is on one. Null: there is none. */
export function roundOf<Edge extends { readonly from: unknown; readonly to: unknown }>(
  all: readonly Edge[],
): Edge[] | null {
  const nodes = new Map<unknown, number>();
  const ends = all.flatMap(({ from, to }) =>
    [from, to].map((each) => nodes.get(each) ?? nodes.set(each, nodes.size).size - 1),
  );
  const component = stronglyConnected(nodes.size, ends);
  const [sourceOf, targetOf] = [
    (edge: number) => ends[2 * edge] as number,
    (edge: number) => ends[2 * edge + 1] as number,
  ];
  const inner = [...all.keys()].filter((edge) => component[sourceOf(edge)] === component[targetOf(edge)]);
  if (inner.length === 0) return null;
  const home = sourceOf(inner[0] as number);
  const { start, edges } = grouped(nodes.size, inner, sourceOf);
  const reachedBy = new Map<number, number>();
  const queue = [home];
  for (const node of queue)
    for (const edge of edges.subarray(start[node], start[node + 1])) {
      if (reachedBy.has(targetOf(edge))) continue;
      reachedBy.set(targetOf(edge), edge);
      queue.push(targetOf(edge));
    }
  const round = [reachedBy.get(home) as number];
  for (let node; (node = sourceOf(round.at(-1) as number)) !== home;)
    round.push(reachedBy.get(node) as number);
  return round.reverse().map((edge) => all[edge] as Edge);
}

/** Walks from where an edge ends to where it begins: breadth first, so that the first way round is the shortest. */
class Search {
  /** Edges looked at. */
  steps = 0;
  private readonly graph: Dependencies;
  private readonly rule: Rule;
  private readonly component: Int32Array;
  private readonly out: Grouped;
  private readonly into: Grouped;
  /** What is marked with the number of this walk was marked in it. */
  private walk = 0;
  private home = 0;
  /** By transaction: the edges that lead from it to where the walk began, and the walk. */
  private readonly closes: Int32Array;
  private readonly closingEdge: Int32Array;
  private readonly closingJoined: Int32Array;
  /** Of those the one of each process that was called last; in real time all are one. */
  private readonly latest = new Map<number, number>();
  /** The closing edge missed something, and these must be apart. */
  private isMissed = false;
  /** By place: twice the node, and one more if it was reached over something missed and these must be apart. */
  private readonly seen: Int32Array;
  /** Places in the order in which they were reached, each with the entry it was reached from and the edges between. */
  private readonly places: Int32Array;
  private readonly parents: Int32Array;
  private readonly edges: Int32Array;
  private readonly joined: Int32Array;
  private count = 0;
  /** The transactions of each process, or all, in the order of their calls, and from which on they have been reached. */
  private readonly lines = new Map<number, number[]>();
  private readonly reached = new Map<number, number>();
  /** The order that counts, if any. */
  private readonly order: number;

  constructor(graph: Dependencies, edges: Int32Array, called: Int32Array, rule: Rule, component: Int32Array) {
    this.graph = graph;
    this.rule = rule;
    this.order = (rule.edges & realtime) === 0 ? rule.edges & process : realtime;
    for (const at of this.order === 0 ? [] : called) {
      const line = this.lines.get(this.lineOf(at));
      if (line === undefined) this.lines.set(this.lineOf(at), [at]);
      else line.push(at);
    }
    this.component = component;
    const { from, to, kind, nodes } = graph;
    const allowed = edges.filter((edge) => ((kind[edge] as number) & ~rule.edges) === 0);
    this.out = grouped(nodes, allowed, (edge) => from[edge] as number);
    this.into = grouped(nodes, allowed, (edge) => to[edge] as number);
    const columns = (size: number): Int32Array => new Int32Array(size);
    [this.closes, this.closingEdge, this.closingJoined] = [columns(nodes), columns(nodes), columns(nodes)];
    [this.seen, this.places, this.parents] = [columns(2 * nodes), columns(2 * nodes), columns(2 * nodes)];
    [this.edges, this.joined] = [columns(2 * nodes), columns(2 * nodes)];
  }

  private lineOf(at: number): number {
    return this.order === process ? (this.graph.transactions[at] as Transaction).process : 0;
  }

  /** The smallest cycle, of `limit` transactions at most, with an edge of a kind in `closing` that ends here. */
  from(at: number, closing: number, first: number, limit: number): Link[] | null {
    this.isMissed = this.rule.isApart && (closing & rw) !== 0;
    this.home = this.component[this.isMissed ? at + this.graph.nodes : at] as number;
    if (this.home < 0) return null;
    this.walk++;
    this.findClosing(at, closing);
    if (this.latest.size === 0) return null;
    this.reached.clear();
    this.count = 0;
    this.reach(at, this.isMissed, -1, -1, -1, true);
    let head = 0;
    for (let length = 2; length <= limit && head < this.count; length++) {
      for (const end = this.count; head < end; head++) {
        if (this.goOn(head, length === 2 ? first : ~0, length < limit, limit > 3)) return this.cycle(at);
      }
    }
    return null;
  }

  private findClosing(at: number, closing: number): void {
    const { from, kind, transactions, nodes, timeline } = this.graph;
    this.latest.clear();
    const close = (source: number, edge: number, joined: number): void => {
      const isStart = this.isMissed || !this.rule.isApart;
      if (source === at || this.component[isStart ? source : source + nodes] !== this.home) return;
      this.closes[source] = this.walk;
      this.closingEdge[source] = edge;
      this.closingJoined[source] = joined;
      const line = this.lineOf(source);
      const latest = this.latest.get(line) ?? source;
      const isLater = (timeline.callRank[source] as number) >= (timeline.callRank[latest] as number);
      if (isLater) this.latest.set(line, source);
    };
    const { start, edges } = this.into;
    for (let i = start[at] as number; i < (start[at + 1] as number); i++) {
      const edge = edges[i] as number;
      this.steps++;
      if (((kind[edge] as number) & closing) === 0) continue;
      const source = from[edge] as number;
      if (source < transactions.length) close(source, edge, -1);
      else {
        for (let j = start[source] as number; j < (start[source + 1] as number); j++) {
          this.steps++;
          close(from[edges[j] as number] as number, edges[j] as number, edge);
        }
      }
    }
  }

  /** Reaches all that comes next to an entry of the queue; true: a cycle is closed, by the last entry. */
  private goOn(head: number, first: number, mayGoOn: boolean, isWide: boolean): boolean {
    const { to, kind, transactions } = this.graph;
    const { start, edges } = this.out;
    const place = this.places[head] as number;
    const at = place >> 1;
    for (let i = start[at] as number; i < (start[at + 1] as number); i++) {
      const edge = edges[i] as number;
      const own = kind[edge] as number;
      const isMissed = (own & rw) !== 0;
      this.steps++;
      if ((own & first) === 0 || (isMissed && (place & 1) === 1)) continue;
      const target = to[edge] as number;
      if (target < transactions.length) {
        if (this.reach(target, isMissed, head, edge, -1, mayGoOn)) return true;
      } else if (this.seen[2 * target] !== this.walk) {
        this.seen[2 * target] = this.walk;
        for (let j = start[target] as number; j < (start[target + 1] as number); j++) {
          this.steps++;
          const next = edges[j] as number;
          if (this.reach(to[next] as number, true, head, edge, next, mayGoOn)) return true;
        }
      }
    }
    return (first & this.order) !== 0 && this.goOnInTime(head, at, mayGoOn && isWide);
  }

  /**
   * All that were called after the answer come next. In the search for the smallest cycles it is enough to see whether one of them closes it:
   * these are found from the edge behind the order.
   */
  private goOnInTime(head: number, at: number, isWide: boolean): boolean {
    const { callRank, returnRank } = this.graph.timeline;
    const answered = returnRank[at] as number;
    const line = this.lineOf(at);
    const latest = this.latest.get(line);
    const isClosed = latest !== undefined && (callRank[latest] as number) > answered;
    if (isClosed && this.reach(latest, false, head, -this.order, -1, true)) return true;
    if (!isWide) return false;
    const all = this.lines.get(line) as number[];
    let reached = this.reached.get(line) ?? all.length;
    while (reached > 0 && (callRank[all[reached - 1] as number] as number) > answered) {
      this.steps++;
      if (this.reach(all[--reached] as number, false, head, -this.order, -1, true)) return true;
    }
    this.reached.set(line, reached);
    return false;
  }

  private reach(
    at: number,
    isMissed: boolean,
    parent: number,
    edge: number,
    joined: number,
    mayGoOn: boolean,
  ): boolean {
    const isBehind = isMissed && this.rule.isApart;
    const place = 2 * at + (isBehind ? 1 : 0);
    if (this.seen[2 * at] === this.walk || this.seen[place] === this.walk) return false;
    if (this.component[isBehind ? at + this.graph.nodes : at] !== this.home) return false;
    const isClosed = this.closes[at] === this.walk && !(this.isMissed && isBehind);
    if (!isClosed && !mayGoOn) return false;
    this.seen[place] = this.walk;
    this.places[this.count] = place;
    this.parents[this.count] = parent;
    this.edges[this.count] = edge;
    this.joined[this.count++] = joined;
    return isClosed;
  }

  /** From the last entry back to where the walk began. Null: it comes by one transaction twice, and falls into smaller ones of other kinds. */
  private cycle(at: number): Link[] | null {
    let entry = this.count - 1;
    const end = (this.places[entry] as number) >> 1;
    const edge = this.closingEdge[end] as number;
    const links: Link[] = [{ from: end, to: at, edge, joined: this.closingJoined[end] as number }];
    for (; (this.parents[entry] as number) >= 0; entry = this.parents[entry] as number) {
      const from = (this.places[this.parents[entry] as number] as number) >> 1;
      const to = (this.places[entry] as number) >> 1;
      links.push({ from, to, edge: this.edges[entry] as number, joined: this.joined[entry] as number });
    }
    links.reverse();
    return new Set(links.map(({ from }) => from)).size === links.length ? links : null;
  }
}
