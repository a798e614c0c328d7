/**
 * Determines which isolation levels a history of transactions satisfies, and which anomalies violate the
 * others.
 *
 * A level is defined by the anomalies it forbids (Adya 1999). An anomaly violates one level and all stronger
 * ones.
 *
 *     read uncommitted     no G0: a cycle of ww
 *     read committed       no G1c: a cycle of ww and wr; no aborted (G1a) or intermediate (G1b) reads
 *     snapshot isolation   no G-single: one rw, the rest ww and wr; no G-nonadjacent: several rw, apart
 *     repeatable read      no G2-item: any number of rw. Without predicates, the same cycles as serializable
 *     serializable         no cycle at all
 *
 * Each level has three strengths: any order, process order ("strong session") and real time ("strong").
 * Strong serializable is called strict serializable. A cycle that needs such an order is named
 * G-single-process, G-single-realtime, and so on.
 */
import type { HistoryCheck, TimeText } from '../linearizability/report.ts';
import { Cycles, type Link, type Rule } from './cycles.ts';
import type { TransactionStep, Transaction, TransactionValue } from '../history/operation.ts';
import { concluded, Dependencies, presumed, process, realtime, rw, wr, ww } from './dependencies.ts';
import { type Misread, Versions } from './versions.ts';
import { keyText, nameOf, textOf } from './text.ts';
import type { KeyOrder } from './register_order.ts';
import { type MessageField, msg, type StructuredMessage } from '../../base/message.ts';
import { counted, groupedCount, joined, tiedTimes, withSuffix } from '../history/messages.ts';

interface Isolation {
  readonly name: string;
  /** Higher ranks forbid more. Levels of equal rank are incomparable. */
  readonly rank: number;
  readonly rule: Rule;
  /**
   * Every cycle that only this level forbids has an edge of a kind in `closing`, followed by one of a kind in
   * `first`.
   */
  readonly closing: number;
  readonly first: number;
}

const any = ~0;
const ofCommitted = ww | wr | presumed;
const ofSnapshots = ofCommitted | rw | concluded;
const isolations: readonly Isolation[] = [
  { name: 'read uncommitted', rank: 0, rule: { edges: ww, isApart: false }, closing: ww, first: any },
  { name: 'read committed', rank: 1, rule: { edges: ofCommitted, isApart: false }, closing: wr, first: any },
  {
    name: 'snapshot isolation',
    rank: 2,
    rule: { edges: ofSnapshots, isApart: true },
    closing: rw,
    first: any,
  },
  { name: 'serializable', rank: 3, rule: { edges: ofSnapshots, isApart: false }, closing: rw, first: rw },
];

const strengths = [
  { prefix: '', edges: 0, suffix: '' },
  { prefix: 'strong session ', edges: process, suffix: '-process' },
  { prefix: 'strong ', edges: process | realtime, suffix: '-realtime' },
] as const;

interface Level {
  readonly name: string;
  readonly isolation: string;
  readonly rank: number;
  readonly strength: number;
}

const levels: readonly Level[] = [
  ...strengths.flatMap(({ prefix }, strength) =>
    isolations.map(({ name: isolation, rank }): Level => {
      const name = `${prefix}${isolation}`;
      return {
        name: name === 'strong serializable' ? 'strict serializable' : name,
        isolation,
        rank,
        strength,
      };
    }),
  ),
  { name: 'repeatable read', isolation: 'repeatable read', rank: 2, strength: 0 },
];

/** The names of all isolation levels, grouped by strength. */
export const levelNames: readonly string[] = levels.map(({ name }) => name);

/** Whether every history that satisfies `a` also satisfies `b`. */
function implies(a: Level, b: Level): boolean {
  return a.strength >= b.strength && (a.rank > b.rank || a.isolation === b.isolation);
}

/** Whether violating any of the `broken` levels also violates the level `name`. */
export function isBroken(name: string, broken: readonly string[]): boolean {
  const level = levels.find((each) => each.name === name) as Level;
  return levels.some((each) => broken.includes(each.name) && implies(level, each));
}

/** The weakest levels that each non-cycle anomaly violates. */
const misreads: Readonly<Record<Misread, readonly string[]>> = {
  'cyclic versions': ['read uncommitted'],
  'duplicate elements': ['read uncommitted'],
  'garbage read': ['read uncommitted'],
  'cyclic versions with an indeterminate write': ['read committed'],
  'future read': ['read committed'],
  G1a: ['read committed'],
  G1b: ['read committed'],
  'dirty update': ['read committed'],
  'incompatible order': ['read committed'],
  internal: ['snapshot isolation'],
  'non-repeatable read': ['repeatable read'],
  'lost update': ['snapshot isolation', 'repeatable read'],
};

/** A pattern of transactions that some isolation levels forbid. */
export interface Anomaly extends StructuredMessage {
  /** The name used in the literature, such as G-single or lost update. */
  readonly name: string;
  /** The weakest levels that forbid it. */
  readonly breaks: readonly string[];
  /** The transactions involved, as indexes into the input history. */
  readonly transactions: readonly number[];
  /** A diagram of the cycle. Null for other anomalies. */
  readonly picture: CycleDiagram | null;
}

/** A cycle of transactions, with the edge from each to the next. */
export interface CycleDiagram {
  /** The transactions, each with its name and a description of its steps. */
  readonly nodes: readonly { readonly name: string; readonly text: string }[];
  /** The dependencies. `from` and `to` are names of nodes. */
  readonly edges: readonly {
    readonly from: string;
    readonly to: string;
    readonly kind: string;
    readonly label: string;
  }[];
}

/** The result of `checkIsolation`. */
export interface TransactionReport {
  /** The strongest levels with no violation found. */
  readonly holds: readonly string[];
  /** The weakest levels that are broken. */
  readonly broken: readonly string[];
  /** One example of each kind of anomaly found. Those that violate the weakest levels come first. */
  readonly anomalies: readonly Anomaly[];
  /**
   * The number of keys whose write order is not fully known. If it is not 0, a level in `holds` may still be
   * violated.
   */
  readonly unordered: number;
}

/**
 * Finds the anomalies in a history. `keys` is the order assumed within each register (lists reveal their own
 * order). Throws HistoryFormatError if a value is written twice to a key, or if a key is used as both a list
 * and a register.
 *
 * @example
 * import { calls, checkIsolation, type TransactionStep, virtualTime } from 'detcd/checkers';
 *
 * function transaction(client: number, steps: TransactionStep[]) {
 *   return { client, input: { kind: 'txn' as const, steps }, output: steps, start: 0, end: 10 };
 * }
 * // Both transactions read the empty register and then write it: a lost update.
 * const history = calls([
 *   transaction(1, [{ kind: 'read', key: 'x', value: null }, { kind: 'write', key: 'x', value: 1 }]),
 *   transaction(2, [{ kind: 'read', key: 'x', value: null }, { kind: 'write', key: 'x', value: 2 }]),
 * ]);
 * console.log(checkIsolation(history, virtualTime).broken);
 */
export function checkIsolation(
  transactions: readonly Transaction[],
  time: TimeText,
  keys?: KeyOrder,
): TransactionReport {
  return analyze(new Dependencies(transactions), time, keys, false);
}

function analyze(
  graph: Dependencies,
  time: TimeText,
  keys: KeyOrder | undefined,
  hasTies: boolean,
): TransactionReport {
  const { findings, unordered } = new Versions(graph, keys);
  if (hasTies) graph.addTiedProcessOrder();
  const anomalies = [...findings.values()].map(
    ({ name, summary, transactions: involved, count }): Anomaly => {
      const more =
        count > 1
          ? msg('isolation/occurrences', ' (the first of {count})', { count: groupedCount(count) })
          : '';
      return {
        name,
        breaks: misreads[name],
        ...withSuffix(summary, more),
        transactions: involved,
        picture: null,
      };
    },
  );
  anomalies.push(...cyclesOf(graph).map((links) => explainCycle(graph, links, time)));
  const breaks = anomalies.flatMap((anomaly) => anomaly.breaks);
  const broken = levels.filter(({ name }) => isBroken(name, breaks));
  const holding = levels.filter((level) => !broken.includes(level));
  const weakest = (level: Level): boolean => !broken.some((each) => each !== level && implies(level, each));
  const strongest = (level: Level): boolean =>
    !holding.some((each) => each !== level && implies(each, level));
  const rankOf = ({ breaks: [name] }: Anomaly): number => levelNames.indexOf(name as string);
  return {
    holds: holding.filter(strongest).map(({ name }) => name),
    broken: broken.filter(weakest).map(({ name }) => name),
    anomalies: anomalies.sort((a, b) => rankOf(a) - rankOf(b)),
    unordered,
  };
}

const isolationGuarantee = {
  id: 'history/isolation',
  guarantee:
    'Transactions satisfy the requested isolation level: no anomaly that it forbids was observed (Adya 1999).',
};

interface LevelViolation extends StructuredMessage {
  readonly details: readonly StructuredMessage[];
  readonly data: unknown;
  readonly picture?: CycleDiagram;
}

/**
 * Checks one isolation level. Anomalies that only violate stronger levels are not violations. The check's
 * detail lists the levels that hold. `hasTies` is as in `CheckOptions`.
 */
export function checkLevel(
  transactions: readonly Transaction[],
  level: string,
  {
    time,
    keys,
    hasTies,
  }: { readonly time: TimeText; readonly keys: KeyOrder | undefined; readonly hasTies: boolean },
): { readonly check: HistoryCheck; readonly violations: readonly LevelViolation[] } {
  const graph = new Dependencies(transactions);
  const { holds, broken, anomalies, unordered } = analyze(graph, time, keys, hasTies);
  const breaking = anomalies.filter(({ breaks }) => isBroken(level, breaks));
  const listed = (names: readonly string[]): MessageField =>
    names.length === 0 ? msg('isolation/no-level', 'nothing') : joined(names, 'and');
  const [kept, lost] = [listed(holds), listed(broken)];
  // The order of a register's writes is inferred from the timeline, which lacks the order within ties.
  const doubt = !hasEdge(graph, level)
    ? msg('isolation/no-dependency', 'no transaction depends on another, so the history tests no isolation')
    : hasTies && unordered > 0 && hasRegister(transactions)
      ? tiedTimes()
      : null;
  if (breaking.length === 0 && doubt !== null)
    return { check: { ...isolationGuarantee, status: 'unknown', detail: doubt }, violations: [] };
  const status = breaking.length > 0 ? 'violated' : 'passed';
  const open =
    unordered === 0
      ? ''
      : msg(
          'isolation/unordered-keys',
          '; anomalies may be missed, because no read shows the order of all writes to {keys}',
          { keys: counted(unordered, 'key') },
        );
  const detail = msg('isolation/summary', '{transactions}; satisfies {kept}, violates {lost}{open}', {
    transactions: counted(transactions.length, 'transaction'),
    kept,
    lost,
    open,
  });
  const violations = breaking.map(({ name, breaks, transactions: involved, picture, ...summary }, at) => {
    const all = involved.map((each) => transactions[each] as Transaction);
    const lines = truncateList(
      all.map((each) => lineOf(each, time)),
      'transaction',
    );
    return {
      ...msg('isolation/level-violated', 'not {level} ({anomaly}, which breaks {levels}): {reason}', {
        level,
        anomaly: name,
        levels: listed(breaks),
        reason: summary,
      }),
      details:
        at === 0
          ? [...lines, msg('isolation/levels-kept', 'The history satisfies: {kept}{open}.', { kept, open })]
          : lines,
      data: { anomaly: name, breaks, holds, broken, transactions: all.map(({ id }) => id) },
      ...(picture === null ? {} : { picture }),
    };
  });
  return { check: { ...isolationGuarantee, status, detail }, violations };
}

function hasRegister(transactions: readonly Transaction[]): boolean {
  return transactions.some(({ input }) => input.steps.some(({ kind }) => kind === 'write'));
}

/** Whether the graph has an edge that a level considers. Elle's verdict on an empty graph is unknown. */
function hasEdge({ from, timeline, transactions }: Dependencies, level: string): boolean {
  if (from.length > 0) return true;
  const { strength } = levels.find(({ name }) => name === level) as Level;
  const processes = transactions.filter(({ outcome }) => outcome.status === 'ok').map((each) => each.process);
  if (strength > 0 && new Set(processes).size < processes.length) return true;
  const { events } = timeline;
  const firstReturn = events.findIndex((event) => event < 0);
  return strength > 1 && firstReturn >= 0 && events.subarray(firstReturn).some((event) => event >= 0);
}

/** Formats a transaction on one line: `T4: process 3, line 7 to line 8: read x as [15]`. */
function lineOf(transaction: Transaction, time: TimeText): StructuredMessage {
  const { process: own, callNs, returnNs } = transaction;
  const span =
    returnNs === null
      ? time(callNs)
      : msg('isolation/interval', '{from} to {to}', { from: time(callNs), to: time(returnNs) });
  return msg('isolation/transaction', '{transaction}: process {process}, {span}: {steps}', {
    transaction: nameOf(transaction),
    process: own,
    span,
    steps: stepsText(transaction),
  });
}

// --- cycles

/**
 * Finds the shortest cycle of each kind. Cycles that need process or real-time order are reported only if
 * they violate an additional level, because those orders put almost every transaction on some cycle.
 */
function cyclesOf(graph: Dependencies): Link[][] {
  const found: Link[][] = [];
  const broken: Level[] = [];
  const cycles = new Cycles(graph, { edges: ofSnapshots | process | realtime, isApart: false });
  strengths.forEach(({ edges }, strength) => {
    for (const { name, rule, closing, first } of isolations) {
      const level = levels.find((each) => each.isolation === name && each.strength === strength) as Level;
      const isNew = !broken.some((each) => implies(level, each));
      if (!isNew && strength > 0) continue;
      const wider = { ...rule, edges: rule.edges | edges };
      const typical = strength === 0 ? cycles.smallest(wider, closing, first) : null;
      const smallest = typical ?? (isNew ? cycles.smallest(wider, any) : null);
      if (smallest === null) continue;
      found.push(smallest);
      broken.push(level);
    }
  });
  return found;
}

function kindOf(graph: Dependencies, { edge }: Link): number {
  return edge < 0 ? -edge : (graph.kind[edge] as number);
}

function isConcludedFromReads(kind: number): boolean {
  return (kind & (concluded | process | realtime)) === concluded;
}

/** Returns a cycle's anomaly name and the weakest levels that forbid it. */
function classifyCycle(kinds: readonly number[]): Pick<Anomaly, 'name' | 'breaks'> {
  const all = kinds.reduce((a, b) => a | b, 0);
  const strength = (all & realtime) !== 0 ? 2 : (all & process) !== 0 ? 1 : 0;
  const { suffix, edges } = strengths[strength];
  const missed = kinds.filter((kind) => (kind & rw) !== 0).length;
  const isApart = !kinds.some((kind, at) => (kind & (kinds[(at + 1) % kinds.length] as number) & rw) !== 0);
  const isolation = isolations.find(
    ({ rule }) => (all & ~(rule.edges | edges)) === 0 && (isApart || !rule.isApart),
  );
  const breaks = levels.filter((each) => each.isolation === isolation?.name && each.strength === strength);
  const several = isApart ? 'G-nonadjacent' : 'G2-item';
  // A fractured read: the version order follows only from atomic visibility (Bailis et al. 2014).
  const isFractured = isConcludedFromReads(all);
  const without = isFractured ? 'fractured read' : (all & wr) === 0 ? 'G0' : 'G1c';
  const name = missed === 0 ? without : missed === 1 ? 'G-single' : several;
  // Repeatable read also forbids this cycle and is weaker than serializable, so report that level instead.
  const isRepeatable = (missed > 0 || isFractured) && strength === 0;
  const others = breaks.filter((each) => !isRepeatable || each.isolation !== 'serializable');
  return {
    name: name + suffix,
    breaks: [...others.map((each) => each.name), ...(isRepeatable ? ['repeatable read'] : [])],
  };
}

function explainCycle(graph: Dependencies, found: readonly Link[], time: TimeText): Anomaly {
  const earliest = found.reduce((at, { from }, each) => (from < (found[at] as Link).from ? each : at), 0);
  const links = [...found.slice(earliest), ...found.slice(0, earliest)];
  const { name, breaks } = classifyCycle(links.map((link) => kindOf(graph, link)));
  const names = links.map(({ from }) => nameOf(graph.transactions[from] as Transaction));
  const next = (at: number): string => names[(at + 1) % names.length] as string;
  const steps = links.map((link) => reasonOf(graph, link, time));
  const order = names.map((each, at) =>
    msg('isolation/precedes', '{first} {verb}before {second}', {
      first: each,
      verb: at === 0 ? msg('isolation/comes', 'comes ') : '',
      second: next(at),
    }),
  );
  return {
    name,
    breaks,
    ...msg('isolation/cycle', '{steps}. So {order}, and {last}', {
      steps: joined(steps, 'semicolon'),
      order: order.slice(0, -1),
      last: order.slice(-1),
    }),
    transactions: links.map(({ from }) => from),
    picture: {
      nodes: links.map(({ from }, at) => ({
        name: names[at] as string,
        text: stepsText(graph.transactions[from] as Transaction)
          .map(({ message }) => message)
          .join(', '),
      })),
      edges: links.map((link, at) => ({
        from: names[at] as string,
        to: next(at),
        kind: kindText(kindOf(graph, link)),
        label: (steps[at] as StructuredMessage).message,
      })),
    },
  };
}

function kindText(kind: number): string {
  if ((kind & ww) !== 0) return 'ww';
  if ((kind & wr) !== 0) return 'wr';
  if ((kind & rw) !== 0) return 'rw';
  return (kind & process) !== 0 ? 'process' : 'realtime';
}

// --- formatting

/** Explains one edge of a cycle: why one transaction must come before the other. */
function reasonOf(graph: Dependencies, link: Link, time: TimeText): StructuredMessage {
  const [from, to] = [graph.transactions[link.from], graph.transactions[link.to]] as [
    Transaction,
    Transaction,
  ];
  const [first, second] = [nameOf(from), nameOf(to)];
  const kind = kindOf(graph, link);
  const { edge } = link;
  if ((kind & (ww | wr | rw)) === 0) {
    const returned = msg('isolation/returned', '{first} returned ({time})', {
      first,
      time: time(from.returnNs as number),
    });
    const called = msg('isolation/before', 'before {next}', {
      next:
        (kind & process) === 0
          ? second
          : msg('isolation/process-began', 'process {process} began {second}', {
              process: to.process,
              second,
            }),
    });
    return (kind & process) === 0
      ? msg('isolation/real-time-edge', '{returned} {called} was called ({time})', {
          returned,
          called,
          time: time(to.callNs),
        })
      : msg('isolation/process-edge', '{returned} {called} ({time})', {
          returned,
          called,
          time: time(to.callNs),
        });
  }
  const key = graph.key[edge] as string;
  const before = graph.before[edge];
  const after = graph.after[link.joined < 0 ? edge : link.joined] as TransactionValue;
  const isList = stepsOf(to)
    .concat(stepsOf(from))
    .some((step) => step.key === key && step.kind === 'append');
  const wrote = isList ? msg('isolation/appended', 'appended') : msg('isolation/wrote', 'wrote');
  if ((kind & ww) !== 0) {
    const overwrite = msg(
      'isolation/write-write-edge',
      '{second} {verb} {after} to {key} after the value {before} from {first}',
      { second, verb: wrote, after: textOf(after), key: keyText(key), before: textOf(before ?? null), first },
    );
    return isConcludedFromReads(kind)
      ? msg(
          'isolation/inferred-edge',
          '{edge} (otherwise a transaction missed a write that preceded what it read)',
          { edge: overwrite },
        )
      : overwrite;
  }
  const read = (reader: Transaction): StructuredMessage =>
    msg('isolation/read', '{reader} read {key} as {value}', {
      reader: nameOf(reader),
      key: keyText(key),
      value: textOf(readOf(reader, key, before)),
    });
  if ((kind & wr) !== 0)
    return msg('isolation/write-read-edge', '{read}, with the {value} that {writer} {verb}', {
      read: read(to),
      value: textOf(before ?? null),
      writer: first,
      verb: wrote,
    });
  return msg('isolation/read-write-edge', '{read}, without the {value} that {writer} {verb}', {
    read: read(from),
    value: textOf(after),
    writer: second,
    verb: wrote,
  });
}

/** Returns the transaction's read of `key` that ends with `last`, or else its first read of the key. */
function readOf(
  reader: Transaction,
  key: string,
  last: TransactionValue | undefined,
): TransactionValue | readonly TransactionValue[] {
  const reads = stepsOf(reader).filter((step) => step.kind === 'read' && step.key === key);
  const exact = reads.find(({ value }) =>
    Array.isArray(value) ? (value as TransactionValue[]).at(-1) === last : value === (last ?? null),
  );
  return (exact ?? reads[0])?.value ?? null;
}

function stepsOf({ outcome, input }: Transaction): readonly TransactionStep[] {
  return outcome.status === 'ok' ? outcome.output : input.steps;
}

/** The maximum number of steps, or of transactions, to list in a message. */
const listedMax = 12;

function truncateList(
  all: readonly StructuredMessage[],
  unit: 'step' | 'transaction',
): readonly StructuredMessage[] {
  if (all.length <= listedMax) return all;
  const count = groupedCount(all.length - listedMax);
  const rest = {
    step:
      count === 1
        ? msg('isolation/one-more-step', 'and 1 more step')
        : msg('isolation/more-steps', 'and {count} more steps', { count }),
    transaction:
      count === 1
        ? msg('isolation/one-more-transaction', 'and 1 more transaction')
        : msg('isolation/more-transactions', 'and {count} more transactions', { count }),
  };
  return [...all.slice(0, listedMax), rest[unit]];
}

/** Formats a transaction's steps: `append 3 to x, read y as [1 2]`. */
function stepsText(transaction: Transaction): readonly StructuredMessage[] {
  const isKnown = transaction.outcome.status === 'ok';
  const steps = stepsOf(transaction).map(({ kind, key, value }) => {
    if (kind !== 'read')
      return msg('isolation/write-step', '{kind} {value} to {key}', {
        kind,
        value: textOf(value),
        key: keyText(key),
      });
    return isKnown
      ? msg('isolation/read-step', 'read {key} as {value}', { key: keyText(key), value: textOf(value) })
      : msg('isolation/unknown-read-step', 'read {key}', { key: keyText(key) });
  });
  return truncateList(steps, 'step');
}

// --- the cycle diagram

const [lineHeight, boxWidth, gap, margin] = [18, 460, 92, 12];

/**
 * The cycle as SVG: transactions one below the other, each with an arrow to the next, and the last with one
 * back to the first.
 */
export function pictureSvg({ nodes, edges }: CycleDiagram): string {
  const escaped = (text: string): string => text.replace(/[&<>"]/g, (each) => `&#${each.charCodeAt(0)};`);
  const top = (at: number): number => margin + at * gap;
  const [boxHeight, right] = [2 * lineHeight + 8, margin + boxWidth];
  const boxes = nodes.map(({ name, text }, at) => {
    const y = top(at);
    return `<rect x="${margin}" y="${y}" width="${boxWidth}" height="${boxHeight}" rx="6" fill="#f6f8fa" stroke="#57606a"/>
<text x="${margin + 10}" y="${y + lineHeight}" font-weight="600">${escaped(name)}</text>
<text x="${margin + 10}" y="${y + 2 * lineHeight}">${escaped(shortened(text))}</text>`;
  });
  const arrows = edges.map(({ kind }, at) => {
    const x = margin + 30;
    if (at < edges.length - 1) {
      const from = top(at) + boxHeight;
      return `<path d="M${x} ${from}V${top(at + 1) - 3}"/><text x="${x + 10}" y="${from + 28}">${kind}</text>`;
    }
    const [from, to, bend] = [top(at) + boxHeight / 2, top(0) + boxHeight / 2, right + 50];
    return `<path d="M${right} ${from}H${bend}V${to}H${right + 3}"/><text x="${bend + 8}" y="${(from + to) / 2}">${kind}</text>`;
  });
  const [width, height] = [right + 130, top(nodes.length - 1) + boxHeight + margin];
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" font-family="system-ui, sans-serif" font-size="13">
<style>path{fill:none;stroke:#c62828;stroke-width:1.5;marker-end:url(#tip)}</style>
<defs><marker id="tip" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="8" markerHeight="8" orient="auto"><path d="M0 0L8 4L0 8" style="marker-end:none"/></marker></defs>
${[...boxes, ...arrows].join('\n')}
</svg>`;
}

/** The maximum number of characters of a transaction's description that fit into its box in the diagram. */
const boxCharactersMax = 64;

function shortened(text: string): string {
  return text.length <= boxCharactersMax ? text : `${text.slice(0, boxCharactersMax)}...`;
}
