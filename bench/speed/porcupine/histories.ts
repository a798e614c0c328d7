/** The history files that both checkers read, with their correct verdicts. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { drawFrom } from '../../../test/sim/checkers/linearizability/histories.ts';

/** A history file and its correct verdict. */
export interface KnownHistory {
  readonly path: string;
  readonly verdict: 'passed' | 'failed';
}

/** The parameters of a generated history. */
export interface Traffic {
  readonly operations: number;
  readonly clients: number;
  readonly keys: number;
  /** If set, clients only get and put, and draw from this many values. Otherwise every value is unique. */
  readonly values?: number;
  /** Whether a last get returns the value of the first put, long after it was overwritten. */
  readonly hasStaleRead?: boolean;
}

interface Request {
  readonly kind: 'get' | 'put' | 'append';
  readonly key: number;
  /** The value to write, or a get's response. */
  value: string | null;
  isApplied: boolean;
}

/** Returns the logs of Jepsen's etcd test in a directory of conformance data, or null if it lacks them. */
export function jepsenLogs(conformance: string): KnownHistory[] | null {
  const directory = join(conformance, 'linearizability/jepsen-etcd');
  const index = join(directory, 'verdicts.tsv');
  if (!existsSync(index)) return null;
  const [, ...rows] = readFileSync(index, 'utf8').trim().split('\n');
  return rows.map((row) => {
    const [name = '', isLinearizable] = row.trim().split('\t');
    return { path: join(directory, name), verdict: isLinearizable === 'true' ? 'passed' : 'failed' };
  });
}

/** Writes a history in the format of Porcupine's key-value logs. The same traffic gives the same file. */
export function writeHistory(path: string, traffic: Traffic): KnownHistory {
  writeFileSync(path, [...linesOf(traffic)].join(''));
  return { path, verdict: traffic.hasStaleRead ? 'failed' : 'passed' };
}

/** Each step advances a random client: it calls, its request takes effect, or it receives the response. */
function* linesOf({ operations, clients, keys, values, hasStaleRead }: Traffic): Generator<string> {
  const draw = drawFrom(7);
  const kinds = ['get', 'get', 'put', values === undefined ? 'append' : 'put'] as const;
  const store = new Map<number, string>();
  const pending = new Map<number, Request>();
  let firstPut: Request | undefined;
  for (let started = 0; started < operations || pending.size > 0;) {
    const client = draw(clients);
    const request = pending.get(client);
    if (request === undefined) {
      if (started === operations) continue;
      const kind = kinds[draw(kinds.length)] ?? 'get';
      const value = kind === 'get' ? null : `x ${values === undefined ? started : draw(values)} y`;
      const call = { kind, key: draw(keys), value, isApplied: false };
      pending.set(client, call);
      started++;
      yield formatEvent(client, 'invoke', call);
    } else if (request.isApplied) {
      pending.delete(client);
      yield formatEvent(client, 'ok', request);
    } else {
      const held = store.get(request.key) ?? '';
      if (request.value === null) request.value = held;
      else store.set(request.key, request.kind === 'put' ? request.value : held + request.value);
      if (request.kind === 'put') firstPut ??= request;
      request.isApplied = true;
    }
  }
  if (!hasStaleRead) return;
  if (firstPut === undefined)
    throw new Error(`a stale read needs a put, but ${operations} operations have none`);
  yield formatEvent(0, 'invoke', { ...firstPut, kind: 'get', value: null });
  yield formatEvent(0, 'ok', { ...firstPut, kind: 'get' });
}

function formatEvent(client: number, type: 'invoke' | 'ok', { kind, key, value }: Request): string {
  return `{:process ${client}, :type :${type}, :f :${kind}, :key "${key}", :value ${value === null ? 'nil' : `"${value}"`}}\n`;
}

interface RegisterCall {
  readonly f: 'read' | 'write' | 'cas';
  readonly key: number;
  readonly first: number;
  readonly second: number;
  value: string;
  status?: 'ok' | 'fail' | 'info';
}

/**
 * Writes a valid history in the shape of Jepsen's usual register test: 5 clients read, write and swap 5
 * values, the key changes every 200 operations, and 1 % of the operations time out.
 */
export function writeUsualRegisters(path: string, operations: number): KnownHistory {
  const draw = drawFrom(7);
  const clients = Array.from({ length: 5 }, (_, process) => ({ process, call: null as RegisterCall | null }));
  const store = new Map<number, number>();
  const lines: string[] = [];
  let [time, started, processes] = [0, 0, clients.length];
  const log = (process: number, type: string, { f, key, value }: RegisterCall): void => {
    time += 1 + draw(900_000);
    const stamps = `:index ${lines.length}, :time ${time}`;
    lines.push(`{${stamps}, :type :${type}, :process ${process}, :f :${f}, :value [${key} ${value}]}\n`);
  };
  const apply = (call: RegisterCall): 'ok' | 'fail' | 'info' => {
    const held = store.get(call.key);
    const isLost = draw(100) === 0;
    if (isLost && (call.f === 'read' || draw(2) === 0)) return 'info';
    if (call.f === 'read') call.value = String(held ?? 'nil');
    else if (call.f === 'write') store.set(call.key, call.first);
    else if (held === call.first) store.set(call.key, call.second);
    else if (!isLost) return 'fail';
    return isLost ? 'info' : 'ok';
  };
  while (started < operations || clients.some(({ call }) => call !== null)) {
    const client = clients[draw(clients.length)] as (typeof clients)[number];
    const { call } = client;
    if (call === null) {
      if (started === operations) continue;
      const f = (['read', 'read', 'write', 'cas'] as const)[draw(4)] ?? 'read';
      const [first, second] = [draw(5), draw(5)];
      const value = { read: 'nil', write: String(first), cas: `[${first} ${second}]` }[f];
      client.call = { f, key: Math.floor(started++ / 200), first, second, value };
      log(client.process, 'invoke', client.call);
    } else if (call.status === undefined) call.status = apply(call);
    else {
      log(client.process, call.status, call);
      if (call.status === 'info') client.process = processes++;
      client.call = null;
    }
  }
  writeFileSync(path, lines.join(''));
  return { path, verdict: 'passed' };
}
