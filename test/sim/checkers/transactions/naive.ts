/**
 * A brute-force reference for isolation levels (Adya 1999), for tiny histories. A "world" is one version
 * order per key, plus one choice of which transactions without a response committed. A level holds if some
 * world has none of its forbidden cycles.
 */
import type {
  TransactionStep,
  Transaction,
  TransactionValue,
} from '../../../../sim/checkers/history/operation.ts';
import type { KeyOrder } from '../../../../sim/checkers/transactions/register_order.ts';

const [ww, wr, rw, order] = [1, 2, 4, 8];

/**
 * The anomalies that each isolation level forbids. `kinds` are the dependency edges that must not form a
 * cycle. A level is also violated by any single bad read whose rank (see `misreadRank`) is at most `misread`.
 */
const rules = [
  { name: 'read uncommitted', misread: 0, kinds: ww | order, isApart: false },
  { name: 'read committed', misread: 1, kinds: ww | wr | order, isApart: false },
  { name: 'repeatable read', misread: 1, kinds: ww | wr | rw | order, isApart: false },
  { name: 'snapshot isolation', misread: 2, kinds: ww | wr | rw | order, isApart: true },
  { name: 'serializable', misread: 2, kinds: ww | wr | rw | order, isApart: false },
] as const;

const strengths = ['', 'strong session ', 'strong '] as const;

interface Edge {
  readonly from: number;
  readonly to: number;
  readonly kind: number;
}

/**
 * Histories with more possible worlds (combinations of version orders and commit outcomes) than this are
 * skipped.
 */
const worldsMax = 50;

/**
 * Returns, for each isolation level, the length of its shortest forbidden cycle in the world where that
 * length is greatest. A world is one choice of version orders and commit outcomes. Infinity means that the
 * level holds, and 0 that it is violated without a cycle.
 *
 * With `keys`, only the worlds that satisfy that assumption about the order of register writes count. Returns
 * null if there are too many worlds.
 */
export function naiveLevels(
  transactions: readonly Transaction[],
  keys?: KeyOrder,
): { sizes: Map<string, number>; worlds: number } | null {
  const sizes = new Map<string, number>();
  let worlds = 0;
  for (const committed of choices(transactions)) {
    const misread = misreadRank(transactions, committed);
    for (const versions of ordersOf(transactions, committed)) {
      if (++worlds > worldsMax) return null;
      const edges = edgesOf(transactions, versions);
      const isPossible =
        keys === undefined || [...versions].every(([key, all]) => keeps(transactions, key, all, keys));
      strengths.forEach((strength, at) => {
        const all = [...edges, ...timesOf(transactions, committed, at)];
        rules.forEach(({ name, kinds, isApart, misread: rank }) => {
          const allowed = all.filter(({ kind }) => (kind & kinds) !== 0);
          const size = misread <= rank || !isPossible ? 0 : smallest(allowed, isApart);
          sizes.set(strength + name, Math.max(sizes.get(strength + name) ?? 0, size));
        });
      });
    }
  }
  return { sizes, worlds };
}

function* choices(transactions: readonly Transaction[]): Generator<boolean[]> {
  const open = transactions.flatMap(({ outcome }, at) => (outcome.status === 'unknown' ? [at] : []));
  for (let choice = 0; choice < 1 << open.length; choice++) {
    const chosen = new Set(open.filter((_, bit) => ((choice >> bit) & 1) === 1));
    yield transactions.map(({ outcome }, at) => outcome.status === 'ok' || chosen.has(at));
  }
}

const stepsOf = ({ outcome, input }: Transaction): readonly TransactionStep[] =>
  outcome.status === 'ok' ? outcome.output : input.steps;

interface Read {
  readonly at: number;
  readonly step: number;
  readonly key: string;
  readonly value: TransactionValue | readonly TransactionValue[];
  /**
   * True if the read's transaction has not written this key before, so that the value comes from another
   * transaction.
   */
  readonly isOutside: boolean;
}

function readsOf(transactions: readonly Transaction[]): Read[] {
  return transactions.flatMap((transaction, at) => {
    if (transaction.outcome.status !== 'ok') return [];
    const steps = stepsOf(transaction);
    return steps.flatMap(({ kind, key, value }, step) => {
      const isOutside = !steps.slice(0, step).some((each) => each.kind !== 'read' && each.key === key);
      return kind === 'read' ? [{ at, step, key, value, isOutside }] : [];
    });
  });
}

const listOf = (value: TransactionValue | readonly TransactionValue[]): readonly TransactionValue[] =>
  Array.isArray(value)
    ? (value as readonly TransactionValue[])
    : value === null
      ? []
      : [value as TransactionValue];

const isBeginning = (a: readonly TransactionValue[], b: readonly TransactionValue[]): boolean =>
  a.every((each, at) => each === b[at]);

/**
 * Ranks the anomalies that are visible in a single read, without any cycle, and returns the lowest rank
 * found. A lower rank is more severe and violates more isolation levels. Infinity means that there is none.
 */
function misreadRank(transactions: readonly Transaction[], committed: readonly boolean[]): number {
  const reads = readsOf(transactions);
  const ranks = reads.map((read) => {
    const { at, step, key, value, isOutside } = read;
    const isList = Array.isArray(value);
    const seen = listOf(value);
    const writes = transactions.flatMap((each, writer) =>
      stepsOf(each).flatMap((own, place) =>
        own.kind !== 'read' && own.key === key ? [{ writer, place, value: own.value }] : [],
      ),
    );
    const found = seen.map((each) => writes.find((write) => write.value === each));
    const isOwn = isInternal(stepsOf(transactions[at] as Transaction), read) ? 2 : Infinity;
    if (found.includes(undefined)) return 0;
    if (new Set(seen).size < seen.length) return 0;
    if (found.some((write) => write?.writer === at && write.place > step)) return 1;
    if (found.some((write) => !committed[write?.writer ?? -1])) return 1;
    const last = found.at(-1);
    const goesOn = writes.some(({ writer, place }) => writer === last?.writer && place > last.place);
    if (last !== undefined && last.writer !== at && goesOn && (isOutside || !isList)) return 1;
    const others = reads.filter((other) => other.key === key && Array.isArray(other.value));
    const isFork = (other: Read): boolean =>
      !isBeginning(seen, listOf(other.value)) && !isBeginning(listOf(other.value), seen);
    if (isList && others.some(isFork)) return 1;
    return isOwn;
  });
  return Math.min(Infinity, ...ranks);
}

/** Whether a read is inconsistent with its own transaction's earlier reads and writes. */
function isInternal(steps: readonly TransactionStep[], { step, key, value }: Read): boolean {
  let known: readonly TransactionValue[] | null = null;
  const own: TransactionValue[] = [];
  const isList = Array.isArray(value);
  for (const each of steps.slice(0, step)) {
    if (each.key !== key) continue;
    if (each.kind !== 'read') own.push(each.value);
    else if (own.length === 0) known = listOf(each.value);
  }
  const seen = listOf(value);
  if (known === null && own.length === 0) return false;
  if (!isList) return seen[0] !== (own.at(-1) ?? known?.[0]);
  const expected = [...(known ?? seen.slice(0, Math.max(0, seen.length - own.length))), ...own];
  return expected.length !== seen.length || !isBeginning(expected, seen);
}

/** One installed version of a key. */
interface Version {
  readonly writer: number;
  readonly value: TransactionValue;
}

type Versions = ReadonlyMap<string, readonly Version[]>;

function* ordersOf(transactions: readonly Transaction[], committed: readonly boolean[]): Generator<Versions> {
  const reads = readsOf(transactions);
  const written = new Map<string, Version[]>();
  transactions.forEach((transaction, writer) => {
    if (committed[writer] !== true) return;
    const steps = stepsOf(transaction);
    steps.forEach(({ kind, key, value }, place) => {
      const isReplaced = steps.slice(place + 1).some((later) => later.kind === 'write' && later.key === key);
      if (kind !== 'read' && !isReplaced) written.set(key, [...(written.get(key) ?? []), { writer, value }]);
    });
  });
  const choose = function* (keys: readonly string[]): Generator<Versions> {
    const [key, ...rest] = keys;
    if (key === undefined) return yield new Map();
    const lists = reads
      .filter((read) => read.key === key && Array.isArray(read.value))
      .map(({ value }) => listOf(value));
    const longest = lists.reduce((a, b) => (b.length > a.length ? b : a), []);
    // If reads conflict, the version order is unknown.
    const isKnown = lists.every((each) => isBeginning(each, longest));
    const all = written.get(key) ?? [];
    const seen = longest.flatMap((value) => all.filter((version) => version.value === value));
    const unseen = all.filter((version) => !longest.includes(version.value));
    for (const others of choose(rest)) {
      if (!isKnown) yield others;
      else for (const end of permutations(unseen)) yield new Map([...others, [key, [...seen, ...end]]]);
    }
  };
  yield* choose([...written.keys()]);
}

function* permutations<Item>(items: readonly Item[]): Generator<Item[]> {
  if (items.length === 0) yield [];
  for (const [at, item] of items.entries())
    for (const rest of permutations(items.toSpliced(at, 1))) yield [item, ...rest];
}

/** Whether this order of a register's versions satisfies the assumption `keys`. */
function keeps(
  transactions: readonly Transaction[],
  key: string,
  all: readonly Version[],
  keys: KeyOrder,
): boolean {
  const values = [null, ...all.map(({ value }) => value)];
  const reads = readsOf(transactions)
    .filter((read) => read.key === key && read.isOutside)
    .map(({ at, step, value }) => ({ at, step, place: values.indexOf(value as TransactionValue) }))
    .filter(({ at, place }) => place >= 0 && all[place - 1]?.writer !== at);
  const met = [...reads, ...all.map(({ writer }, at) => ({ at: writer, step: Infinity, place: at + 1 }))];
  return met.every((a) =>
    met.every((b) => {
      const [first, second] = [transactions[a.at], transactions[b.at]] as [Transaction, Transaction];
      const isWrite = b.step === Infinity;
      const isOver = first.outcome.status === 'ok' && (first.returnNs as number) < second.callNs;
      const isInside = a.at === b.at && a.step < b.step;
      const isBefore = {
        none: false,
        wfr: isInside && isWrite,
        sequential: isInside || (isOver && first.process === second.process),
        linearizable: isInside || isOver,
      }[keys];
      return !isBefore || a.place < b.place || (a.place === b.place && !isWrite);
    }),
  );
}

function edgesOf(transactions: readonly Transaction[], versions: Versions): Edge[] {
  const edges: Edge[] = [];
  for (const all of versions.values())
    all
      .slice(1)
      .forEach(({ writer }, at) => edges.push({ from: (all[at] as Version).writer, to: writer, kind: ww }));
  for (const { at, key, value, isOutside } of readsOf(transactions)) {
    const all = versions.get(key);
    if (all === undefined) continue;
    const place = all.findIndex((version) => version.value === listOf(value).at(-1));
    if (place < 0 && listOf(value).length > 0) continue;
    const [seen, next] = [all[place], all[place + 1]];
    if (seen !== undefined) edges.push({ from: seen.writer, to: at, kind: wr });
    if (next !== undefined && isOutside) edges.push({ from: at, to: next.writer, kind: rw });
  }
  return edges.filter(({ from, to }) => from !== to);
}

/**
 * Returns the ordering edges between transactions: none for strength 0, the order within each process for 1,
 * and real-time order for 2.
 */
function timesOf(
  transactions: readonly Transaction[],
  committed: readonly boolean[],
  strength: number,
): Edge[] {
  if (strength === 0) return [];
  return transactions.flatMap((a, from) =>
    transactions.flatMap((b, to) => {
      const isBefore =
        a.outcome.status === 'ok' && committed[to] === true && (a.returnNs ?? Infinity) < b.callNs;
      return isBefore && (strength === 2 || a.process === b.process) ? [{ from, to, kind: order }] : [];
    }),
  );
}

/** The length of the shortest cycle. With `isApart`, only cycles without two consecutive rw edges count. */
function smallest(edges: readonly Edge[], isApart: boolean): number {
  let best = Infinity;
  const go = (first: Edge, last: Edge, visited: readonly number[]): void => {
    if (visited.length >= best) return;
    for (const edge of edges) {
      if (edge.from !== last.to || (isApart && edge.kind === rw && last.kind === rw)) continue;
      if (edge.to === first.from) {
        if (!(isApart && edge.kind === rw && first.kind === rw)) best = Math.min(best, visited.length + 1);
      } else if (!visited.includes(edge.to)) go(first, edge, [...visited, edge.to]);
    }
  };
  for (const edge of edges) go(edge, edge, [edge.to]);
  return best;
}
