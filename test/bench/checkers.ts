import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { EtcdOperation } from '../../sim/services/etcd/checkers/history/etcd_history.ts';
import { writeJsonLines } from '../../sim/services/etcd/checkers/history/json_lines.ts';
import type { KvOperation } from '../../sim/checkers/history/registers.ts';
import { checkLinearizability, kvModelFor } from '../../sim/checkers/linearizability/keys.ts';
import { judgeByModel } from '../../sim/checkers/linearizability/wing_gong_lowe.ts';
import { checkPacked, checkStore } from '../../sim/services/etcd/checkers/store/check.ts';
import { PackedHistory } from '../../sim/services/etcd/checkers/store/packed_history.ts';
import { judgeRecorded, parseRecorded } from '../../sim/api/history_file.ts';
import { checkWatches } from '../../sim/services/etcd/checkers/watches.ts';
import { drawFrom, type HistoryShape, realHistory } from '../checkers/linearizability/histories.ts';
import { lies } from '../checkers/linearizability/lies.ts';
import { recordStoreHistory } from '../checkers/store/real_store.ts';
import { watchedHistory } from '../checkers/watch/real_watches.ts';
import { historyOf, operationOf } from '../checkers/plain_history.ts';
import { asEdn, recordTransactions } from '../checkers/transactions/database.ts';
import type { Figure } from './measure.ts';

const stepsMax = 50_000_000;
const repeats = 3;

/** The fastest of a few, in ms. */
function milliseconds(once: () => string, wanted: string, times: number = repeats): number {
  let best = Infinity;
  for (let i = 0; i < times; i++) {
    const start = performance.now();
    const verdict = once();
    best = Math.min(best, performance.now() - start);
    if (verdict !== wanted) throw new Error(`expected ${wanted}, found ${verdict}`);
  }
  return Math.round(best * 10) / 10;
}

function shape(operations: number, keys: number, clients: number, unknownPer1000: number): HistoryShape {
  return { operations, keys, clients, unknownPer1000, values: 0, revisions: true };
}

const histories: readonly (readonly [string, HistoryShape])[] = [
  ['30k operations, 5 clients, 5 keys, 5 % unknown', shape(30_000, 5, 5, 50)],
  ['30k operations, 20 clients, 10 keys, 5 % unknown', shape(30_000, 10, 20, 50)],
  ['100k operations, 20 clients, 10 keys', shape(100_000, 10, 20, 0)],
  ['10k operations, 20 clients, 1 key', shape(10_000, 1, 20, 0)],
];

/** Registers per key, revisions, and for a lie its explanation. */
function benchRegisters(): Figure[] {
  const measures: Figure[] = [];
  const add = (name: string, value: number): void => {
    measures.push({ name, unit: 'ms', value });
  };
  const check = (history: readonly KvOperation[]) => (): string =>
    checkLinearizability(history, { stepsMax }).verdict;
  for (const [name, each] of histories) {
    add(`linearizability: ${name}`, milliseconds(check(realHistory(each, drawFrom(1))), 'linearizable'));
  }
  const draw = drawFrom(1);
  const lied = lies['staleRead']?.(realHistory(shape(30_000, 10, 20, 50), draw), draw);
  if (lied)
    add(
      'linearizability: 30k operations with a stale read, explained',
      milliseconds(check(lied), 'violation'),
    );
  const small = realHistory(shape(5_000, 1, 5, 0), drawFrom(2));
  const judge = judgeByModel(kvModelFor(small));
  add(
    'linearizability: 5k operations, 5 clients, 1 key, any-model search',
    milliseconds(() => judge(small, { stepsMax }).verdict, 'linearizable'),
  );
  return measures;
}

/** Operations with revisions: the whole store's check, from columns, with the memory that it leaves behind. */
const revisionHistories: readonly (readonly [string, number, number, number])[] = [
  ['5 clients, 1 key', 5, 1, 0],
  ['20 clients, 10 keys', 20, 10, 0],
  ['50 clients, 100 keys', 50, 100, 0],
  ['5 clients, 1 key, 5 % unknown', 5, 1, 50],
  ['20 clients, 10 keys, 5 % unknown', 20, 10, 50],
  ['50 clients, 100 keys, 5 % unknown', 50, 100, 50],
];

const million = 1_000_000;
const usualMix = { puts: 35, gets: 45, swaps: 10, deletes: 5, rich: false };

interface Packing {
  readonly packed: PackedHistory;
  /** Processor time of writing the columns, without that of whoever hands the operations over. */
  readonly ms: number;
}

/**
 * Operations that are handed over before any is packed: few enough to be in the processor's cache, as each is for a recorder that has just
 * made it. With 10,000 a third of the time went into fetching them.
 */
const batchOperations = 500;

/**
 * Packed as a recorder does, as operations return: no plain objects are left when the check begins. They are made up once and written
 * `times` times: to make them up costs more than all else.
 */
function packedHistory(
  [operations, clients, keys, unknownPer1000]: readonly [number, number, number, number],
  times: number,
): Packing {
  const size = { operations, clients, keys, unknownPer1000, values: 0, ...usualMix };
  const written: PackedHistory[] = [];
  const ms = Array.from({ length: times }, (_, n) =>
    cpuMs(() => (written[n] = new PackedHistory(operations))),
  );
  let batch: EtcdOperation[] = [];
  const write = (): void => {
    written.forEach((packed, n) => {
      const spent = cpuMs(() => {
        for (const operation of batch) packed.add(operation);
      });
      ms[n] = (ms[n] as number) + spent;
    });
    batch = [];
  };
  recordStoreHistory(size, drawFrom(7), (operation) => {
    if (batch.push(operationOf(operation)) === batchOperations) write();
  });
  write();
  const [packed] = written;
  if (packed?.count !== operations)
    throw new Error(`expected ${operations} operations, found ${packed?.count}`);
  return { packed, ms: Math.round(Math.min(...ms)) };
}

/** Processor time of this process, its collector of garbage included. */
function cpuMs(work: () => void): number {
  const start = process.cpuUsage();
  work();
  const { user, system } = process.cpuUsage(start);
  return (user + system) / 1000;
}

/** What must hold: half a second and less than a gigabyte. */
const storeBars = { ms: 500, megabytes: 1000 } as const;

function* benchStore(): Generator<Figure> {
  for (const [name, clients, keys, unknown] of revisionHistories) {
    const { packed, ms } = packedHistory([million, clients, keys, unknown], repeats);
    const value = checkMs(packed, repeats);
    yield {
      name: `store: 1M operations with revisions, ${name}`,
      unit: 'ms',
      value,
      bar: storeBars.ms,
      lower: true,
    };
    yield { name: '  writing them into columns, before that (processor time)', unit: 'ms', value: ms };
    yield { name: '  both', unit: 'ms', value: Math.round(value + ms) };
    yield memory(storeBars.megabytes);
  }
}

function checkMs(packed: PackedHistory, times: number): number {
  const check = (): string => checkPacked(packed, { watches: [] }, { stepsMax }).verdict;
  return milliseconds(check, 'linearizable', times);
}

function memory(bar: number): Figure {
  const value = heldMegabytes();
  return { name: '  memory behind the check, garbage included', unit: 'MB', value, bar, lower: true };
}

function heldMegabytes(): number {
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return Math.round((heapUsed + arrayBuffers) / 1e6);
}

/** The hardest of them at several lengths, checked once: how time and memory grow. */
function* benchStoreGrowth(): Generator<Figure> {
  for (const operations of [million / 2, million, 2 * million, 4 * million]) {
    const { packed } = packedHistory([operations, 50, 100, 50], 1);
    const value = checkMs(packed, 1);
    const name = `store: ${operations / million}M operations, 50 clients, 100 keys, 5 % unknown`;
    yield { name, unit: 'ms', value };
    yield { name: '  per million', unit: 'ms', value: Math.round((value * million) / operations) };
    const megabytes = Math.round((heldMegabytes() * million) / operations);
    yield { name: '  memory behind the check, garbage included, per million', unit: 'MB', value: megabytes };
  }
}

/** From the text of a file to the verdict. */
function benchReading(): Figure {
  const size = { operations: million, clients: 20, keys: 10, unknownPer1000: 0, values: 0, ...usualMix };
  const lines: string[] = [];
  recordStoreHistory(size, drawFrom(7), (operation) => {
    const withHead = writeJsonLines({ operations: [operationOf(operation)], watches: [] });
    lines.push(withHead.slice(withHead.indexOf('\n') + 1));
  });
  const text = lines.splice(0).join('');
  const value = milliseconds(() => judgeRecorded(parseRecorded(text), { stepsMax }).verdict, 'linearizable');
  return {
    name: 'store: 1M operations as JSON lines, read and judged',
    unit: 'ms',
    value,
    bar: 3000,
    lower: true,
  };
}

/** A history of watched changes, long enough for a million events. */
function benchWatches(): Figure[] {
  const history = historyOf(watchedHistory(1, 100_000, 8));
  let events = 0;
  for (const { responses } of history.watches)
    for (const { response } of responses) events += response.events?.length ?? 0;
  const changes = checkStore(history, { stepsMax }).changes();
  const check = (): string => checkWatches(history, changes).verdict;
  const value = milliseconds(check, 'passed');
  const perMillion = Math.round((value * million) / events);
  return [
    { name: `watch: ${events} events of 8 watches`, unit: 'ms', value },
    { name: 'watch: per 1M events', unit: 'ms', value: perMillion },
  ];
}

/** Reading and judging what Jepsen wrote of transactions on lists. */
export function* benchTransactions(): Generator<Figure> {
  const jar = elleJar();
  for (const writesPerKey of [50, 500]) {
    const size = { transactions: 100_000, clients: 20, keys: 20, stepsMax: 4, writesPerKey };
    const history = recordTransactions(
      { ...size, isolation: 'serializable', isList: true, unknownPer100: 1 },
      drawFrom(7),
    );
    const text = asEdn(history);
    const check = (): string => judgeRecorded(parseRecorded(text), { stepsMax }).verdict;
    const value = milliseconds(check, 'linearizable');
    const name = `transactions: 100k on lists of ${writesPerKey}, 20 clients, read and judged`;
    yield { name, unit: 'ms', value, bar: 5000, lower: true };
    if (jar === null) continue;
    // What Java and Clojure take to start is not counted against it.
    const start = elleMs(jar, asEdn(history.slice(0, 1)));
    const { verdict, ms } = elleMs(jar, text);
    yield ratio(
      `elle-cli's time${verdict === 'true' ? '' : `, which said "${verdict}"`}`,
      value,
      ms - start.ms,
    );
  }
}

// --- beside other checkers

function skip(peer: string, why: string): null {
  process.stdout.write(`SKIPPED   beside ${peer}: ${why}\n`);
  return null;
}

function ratio(of: string, ours: number, theirs: number): Figure {
  if (!(theirs > 0)) throw new Error(`expected ${of}, found ${theirs}`);
  return {
    name: `  of ${of}`,
    unit: 'x',
    value: Math.round((ours / theirs) * 100) / 100,
    bar: 1,
    lower: true,
  };
}

function elleJar(): string | null {
  const jar = process.env['DETCD_ELLE_JAR'] ?? '';
  if (jar === '') return skip('elle-cli', 'DETCD_ELLE_JAR does not name its standalone jar');
  if (!existsSync(jar)) return skip('elle-cli', `DETCD_ELLE_JAR names ${jar}, which is not there`);
  return spawnSync('java', ['-version']).status === 0 ? jar : skip('elle-cli', 'Java is not installed');
}

/** It judges by strict serializability unless told, and prints the file's name and its verdict. */
function elleMs(jar: string, text: string): { readonly verdict: string; readonly ms: number } {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-peer-'));
  try {
    const file = join(folder, 'history.edn');
    writeFileSync(file, text);
    const start = performance.now();
    const { stdout, stderr } = spawnSync('java', ['-jar', jar, '--model', 'list-append', file], {
      encoding: 'utf8',
    });
    const ms = performance.now() - start;
    const verdict = /history\.edn\s+:?(true|false|unknown)/.exec(stdout)?.[1];
    if (verdict === undefined) throw new Error(`expected a verdict of elle-cli, found: ${stdout}${stderr}`);
    return { verdict, ms };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const compared: readonly (readonly [string, HistoryShape])[] = [
  ['10k operations, 3 clients, 100 keys', { ...shape(10_000, 100, 3, 0), deletes: 0, revisions: false }],
  ['100k operations, 5 clients, 100 keys', { ...shape(100_000, 100, 5, 0), deletes: 0, revisions: false }],
  ['10k operations, 20 clients, 1 key', { ...shape(10_000, 1, 20, 0), deletes: 0, revisions: false }],
  ['10k operations, 50 clients, 1 key', { ...shape(10_000, 1, 50, 0), deletes: 0, revisions: false }],
  [
    '10k operations, 50 clients, 1 key, 20 values that come again',
    { ...shape(10_000, 1, 50, 0), values: 20, deletes: 0, revisions: false },
  ],
];

/** Enough for the compiler of JavaScript to have done its work. */
const peerRepeats = 10;

/** Both judge the same operations, one after the other: what else the machine does touches both. Porcupine gives up after 5 s. */
export function* benchPorcupine(): Generator<Figure> {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-peer-'));
  try {
    const program = join(folder, 'peer');
    const built = spawnSync('go', ['build', '-o', program, '.'], {
      cwd: resolve('test/bench/peer'),
      encoding: 'utf8',
    });
    if (built.status !== 0) {
      skip('Porcupine', built.error === undefined ? built.stderr.trim() : 'Go is not installed');
      return;
    }
    for (const [name, each] of compared) {
      const history = realHistory(each, drawFrom(1));
      const file = join(folder, 'history');
      writeFileSync(file, history.map(peerLine).join('\n'));
      const ours = milliseconds(
        () => checkLinearizability(history, { stepsMax }).verdict,
        'linearizable',
        peerRepeats,
      );
      const [verdict, micros] = spawnSync(program, [file], { encoding: 'utf8' }).stdout.trim().split(' ');
      const theirs = Number(micros) / 1000;
      yield { name: `registers: ${name}`, unit: 'ms', value: ours };
      const decided = verdict === 'Ok' ? '' : ', which did not decide it';
      yield ratio(`Porcupine's time${decided}`, ours, theirs);
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** As test/bench/peer/main.go reads it. */
function peerLine({ input, outcome, process: client, callSequence, returnSequence }: KvOperation): string {
  const number = (value: string | null): number => (value === null ? -1 : Number(value.slice(1)));
  const output = outcome.status === 'ok' ? outcome.output : null;
  const times = [input.key.slice(1), client, callSequence, returnSequence];
  if (input.kind === 'get')
    return [...times, 0, 0, 0, output?.kind === 'get' ? number(output.value) : 0].join(' ');
  if (input.kind === 'put') return [...times, 1, 0, number(input.value), 0].join(' ');
  if (input.kind !== 'compareAndSwap' || !('value' in input.expected))
    throw new Error(`no ${input.kind} for the peer`);
  const succeeded = Number(output?.kind === 'compareAndSwap' && output.succeeded);
  return [...times, 2, number(input.expected.value), number(input.value), succeeded].join(' ');
}

/** Times are of whole checks; the fastest of three. Some take seconds: each figure is told when it is there. */
export function* benchCheckers(): Generator<Figure> {
  yield* benchRegisters();
  yield* benchPorcupine();
  yield* benchStore();
  yield* benchStoreGrowth();
  yield* benchWatches();
  yield* benchTransactions();
  yield benchReading();
}
