/** Finds the history in the folder that a test left. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { UsageError } from '../../sim/base/usage_error.ts';
import type { ParsedHistory } from '../../sim/files/history_file.ts';
import { HistoryDecoder } from '../../sim/files/history_text.ts';
import { readOpened } from '../../sim/files/opened_file.ts';
import type { EtcdOperation, WatchRecord } from '../../sim/services/etcd/checkers/history/etcd_history.ts';
import {
  joinClients,
  parseRobustnessOperations,
  parseRobustnessWatches,
} from '../../sim/services/etcd/checkers/history/robustness.ts';

/** The files of a Jepsen or Maelstrom test that have its history, the most complete first. */
const jepsenFiles = ['history.edn', 'history.json', 'history.jsonl', 'history.txt', 'jepsen.log'];

/** Returns the path of the history in a Jepsen test's folder, or undefined if it has none. */
export function findJepsenHistory(folder: string): string | undefined {
  return jepsenFiles.flatMap((name) => [join(folder, name), join(folder, `${name}.gz`)]).find(existsSync);
}

/** Reads a robustness report, which has one `client-N` folder per client, or a single client's folder. */
export function readReports(path: string): ParsedHistory {
  const clients = readdirSync(path)
    .filter((name) => /^client-\d+$/.test(name))
    .sort((a, b) => Number(a.slice('client-'.length)) - Number(b.slice('client-'.length)));
  const folders =
    clients.length > 0
      ? clients.map((name) => [name, join(path, name)] as const)
      : [['client', path] as const];
  const operations: EtcdOperation[][] = [];
  const watches: WatchRecord[][] = [];
  for (const [name, folder] of folders) {
    const [operationsFile, watchFile] = [join(folder, 'operations.json'), join(folder, 'watch.json')];
    if (existsSync(operationsFile)) {
      operations.push(
        readOpened(operationsFile, (bytes) => parseRobustnessOperations(new HistoryDecoder().decode(bytes))),
      );
    }
    if (existsSync(watchFile)) {
      watches.push(
        readOpened(watchFile, (bytes) => parseRobustnessWatches(new HistoryDecoder().decode(bytes), name)),
      );
    }
  }
  if (operations.length === 0 && watches.length === 0) {
    throw new UsageError(
      `${path}: expected a report of etcd's robustness suite (client-N/operations.json) or a Jepsen test's folder (history.edn), found none. For other histories, name each file.`,
    );
  }
  const numbered = watches.flat().map((watch, at) => ({ ...watch, id: at + 1 }));
  return {
    form: "etcd's robustness report",
    history: { operations: joinClients(operations), watches: numbered },
  };
}
