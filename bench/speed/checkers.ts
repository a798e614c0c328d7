import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { EtcdOperation } from '../../sim/services/etcd/checkers/history/etcd_history.ts';
import { writeJsonLines } from '../../sim/services/etcd/checkers/history/json_lines.ts';
import type { KvOperation } from '../../sim/checkers/history/registers.ts';
import { checkLinearizability, kvModelFor } from '../../sim/checkers/linearizability/keys.ts';
import { searchByModel } from '../../sim/checkers/linearizability/model_search.ts';
import { checkStore } from '../../sim/services/etcd/checkers/store/check.ts';
import { checkParsedHistory, parseRecorded } from '../../sim/files/history_file.ts';
import { checkWatches } from '../../sim/services/etcd/checkers/watches.ts';
import {
  drawFrom,
  type HistoryShape,
  realHistory,
} from '../../test/sim/checkers/linearizability/histories.ts';
import { anomalies } from '../../test/sim/checkers/linearizability/anomalies.ts';
import { recordStoreHistory } from '../../test/sim/services/etcd/checkers/store/real_store.ts';
import { watchedHistory } from '../../test/sim/services/etcd/checkers/watch/real_watches.ts';
import { historyOf, operationOf } from '../../test/sim/services/etcd/checkers/plain_history.ts';
import { asEdn, recordTransactions } from '../../test/sim/checkers/transactions/database.ts';
import type { Figure } from './measure.ts';

const stepsMax = 50_000_000;
const repeats = 3;

/** Returns the best of `times` runs in milliseconds. Throws if a verdict is not `wanted`. */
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

/** Measures per-key register checks, including the explanation of a violation. */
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
  const corrupted = anomalies['staleRead']?.(realHistory(shape(30_000, 10, 20, 50), draw), draw);
  if (corrupted)
    add(
      'linearizability: 30k operations with a stale read, explained',
      milliseconds(check(corrupted), 'violation'),
    );
  const small = realHistory(shape(5_000, 1, 5, 0), drawFrom(2));
  const checker = searchByModel(kvModelFor(small));
  add(
    'linearizability: 5k operations, 5 clients, 1 key, any-model search',
    milliseconds(() => checker(small, { stepsMax }).verdict, 'linearizable'),
  );
  return measures;
}

/**
 * Histories with revisions for the whole-store checker: name, clients, keys and unknown outcomes per 1,000.
 */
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

function storeHistory(
  operations: number,
  clients: number,
  keys: number,
  unknownPer1000: number,
): EtcdOperation[] {
  const history: EtcdOperation[] = [];
  const size = { operations, clients, keys, unknownPer1000, values: 0, ...usualMix };
  recordStoreHistory(size, drawFrom(7), (operation) => history.push(operationOf(operation)));
  return history;
}

/** The time and memory targets for checking a history of a million operations. */
const storeTargets = { ms: 500, megabytes: 1000 } as const;

function* benchStore(): Generator<Figure> {
  for (const [name, clients, keys, unknown] of revisionHistories) {
    const value = checkMs(storeHistory(million, clients, keys, unknown), repeats);
    yield {
      name: `store: 1M operations with revisions, ${name}`,
      unit: 'ms',
      value,
      target: storeTargets.ms,
      lower: true,
    };
    yield memory(storeTargets.megabytes);
  }
}

function checkMs(operations: readonly EtcdOperation[], times: number): number {
  const check = (): string => checkStore({ operations, watches: [] }, { stepsMax }).verdict;
  return milliseconds(check, 'linearizable', times);
}

function memory(target: number): Figure {
  const value = heldMegabytes();
  return { name: '  memory after the check, garbage included', unit: 'MB', value, target, lower: true };
}

function heldMegabytes(): number {
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return Math.round((heapUsed + arrayBuffers) / 1e6);
}

/** Measures how time and memory grow with the length of the hardest history. */
function* benchStoreGrowth(): Generator<Figure> {
  for (const operations of [million / 4, million / 2, million]) {
    const value = checkMs(storeHistory(operations, 50, 100, 50), 1);
    const name = `store: ${operations / million}M operations, 50 clients, 100 keys, 5 % unknown`;
    yield { name, unit: 'ms', value };
    yield { name: '  per million', unit: 'ms', value: Math.round((value * million) / operations) };
    const megabytes = Math.round((heldMegabytes() * million) / operations);
    yield { name: '  memory after the check, garbage included, per million', unit: 'MB', value: megabytes };
  }
}

/** Measures parsing and checking a history file. */
function benchReading(): Figure {
  const size = { operations: million, clients: 20, keys: 10, unknownPer1000: 0, values: 0, ...usualMix };
  const lines: string[] = [];
  recordStoreHistory(size, drawFrom(7), (operation) => {
    const withHead = writeJsonLines({ operations: [operationOf(operation)], watches: [] });
    lines.push(withHead.slice(withHead.indexOf('\n') + 1));
  });
  const text = lines.splice(0).join('');
  const value = milliseconds(() => checkParsedHistory(parseRecorded(text), { stepsMax }).verdict, 'passed');
  return {
    name: 'store: 1M operations as JSON lines, parsed and checked',
    unit: 'ms',
    value,
    target: 3000,
    lower: true,
  };
}

/** Measures the watch checker on a history with about a million watch events. */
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

/** Measures parsing and checking Jepsen list-append histories. */
export function* benchTransactions(): Generator<Figure> {
  const jar = elleJar();
  for (const writesPerKey of [50, 500]) {
    const size = { transactions: 100_000, clients: 20, keys: 20, stepsMax: 4, writesPerKey };
    const history = recordTransactions(
      { ...size, isolation: 'serializable', isList: true, unknownPer100: 1 },
      drawFrom(7),
    );
    const text = asEdn(history);
    const check = (): string => checkParsedHistory(parseRecorded(text), { stepsMax }).verdict;
    const value = milliseconds(check, 'passed');
    const name = `transactions: 100k on lists of ${writesPerKey}, 20 clients, parsed and checked`;
    yield { name, unit: 'ms', value, target: 5000, lower: true };
    if (jar === null) continue;
    // Subtract the startup time of the JVM and Clojure.
    const start = elleMs(jar, asEdn(history.slice(0, 1)));
    const { verdict, ms } = elleMs(jar, text);
    yield ratio(
      `elle-cli's time${verdict === 'true' ? '' : `, with verdict "${verdict}"`}`,
      value,
      ms - start.ms,
    );
  }
}

// --- comparison with Elle

function skip(peer: string, why: string): null {
  process.stdout.write(`SKIPPED   comparison with ${peer}: ${why}\n`);
  return null;
}

function ratio(of: string, ours: number, theirs: number): Figure {
  if (!(theirs > 0)) throw new Error(`expected ${of}, found ${theirs}`);
  return {
    name: `  of ${of}`,
    unit: 'x',
    value: Math.round((ours / theirs) * 100) / 100,
    target: 1,
    lower: true,
  };
}

function elleJar(): string | null {
  const jar = process.env['DETCD_ELLE_JAR'] ?? '';
  if (jar === '') return skip('elle-cli', 'set DETCD_ELLE_JAR to its standalone jar');
  if (!existsSync(jar)) return skip('elle-cli', `DETCD_ELLE_JAR is ${jar}, which does not exist`);
  return spawnSync('java', ['-version']).status === 0 ? jar : skip('elle-cli', 'Java is not installed');
}

/** Runs elle-cli, which checks strict serializability by default and prints the file name and verdict. */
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

/**
 * Runs all checker benchmarks. Each time is for a whole check, best of three. Some take seconds, so each
 * result is yielded as soon as it is ready.
 */
export function* benchCheckers(): Generator<Figure> {
  yield* benchRegisters();
  yield* benchStore();
  yield* benchStoreGrowth();
  yield* benchWatches();
  yield* benchTransactions();
  yield benchReading();
}
