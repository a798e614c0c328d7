/**
 * `check perf` and `check datascale` write many keys and report whether the cluster kept up. Writes follow a
 * fixed schedule: the nth write is due `n / rate` seconds after the first, however long earlier writes took.
 */
import { randomBytes } from 'node:crypto';
import { get as getPlain, type IncomingMessage } from 'node:http';
import { get as getSecure } from 'node:https';
import { fromBytes, fromText } from '../../core/base/bytes.ts';
import { prefixEnd } from '../../core/client/keys.ts';
import { reasonOf } from '../../core/serve/config/errors.ts';
import { CallFailure, type CtlClient } from './client.ts';
import type { Ctl, CtlCommand } from './command.ts';
import { clientTlsOf, parseEndpoint, tlsChoiceOf } from './connection.ts';
import { ctlExit, CtlFailure } from './failure.ts';
import { boolFlag, type FlagSpec, textFlag } from './flags.ts';
import { goDuration } from './go_format.ts';

const mebibyte = 1024 * 1024;

function checkFlags(prefix: string, loads: string): readonly FlagSpec[] {
  return [
    boolFlag('auto-compact', 'compact up to the last revision afterwards'),
    boolFlag('auto-defrag', 'defragment all endpoints afterwards'),
    textFlag('load', loads, 's'),
    textFlag('prefix', 'the prefix of the keys to write', prefix),
  ];
}

const loadNames: Readonly<Record<string, string>> = {
  small: 's',
  medium: 'm',
  large: 'l',
  xLarge: 'xl',
};

function loadOf<Load>(ctl: Ctl, loads: Readonly<Record<string, Load>>): Load {
  const given = ctl.flags.text('load');
  const load = loads[loadNames[given] ?? given];
  if (load === undefined) throw new CtlFailure(ctlExit.badFeature, `unknown load option ${given}`);
  return load;
}

/** Fails if any key exists under the prefix, because the check deletes all keys under it afterwards. */
async function checkNoKeys(client: CtlClient, prefix: string): Promise<void> {
  const key = fromText(prefix);
  const { kvs } = await client.call('range', { key, range_end: prefixEnd(key), limit: 1 });
  if (kvs.length > 0)
    throw new CtlFailure(
      ctlExit.invalidInput,
      `prefix ${JSON.stringify(prefix)} has keys. Delete with etcdctl del --prefix ${prefix} first`,
    );
}

/** Deletes the written keys, then compacts and defragments if the flags request it. */
async function cleanUp(ctl: Ctl, client: CtlClient, prefix: string): Promise<void> {
  const key = fromText(prefix);
  const { header } = await client.call('delete_range', { key, range_end: prefixEnd(key) });
  const { revision } = header;
  if (ctl.flags.isSet('auto-compact')) {
    ctl.println(`Compacting with revision ${revision}`);
    await client.call('compact', { revision, physical: true });
    ctl.println(`Compacted with revision ${revision}`);
  }
  if (!ctl.flags.isSet('auto-defrag')) return;
  for (const endpoint of ctl.endpoints) {
    ctl.println(`Defragmenting ${JSON.stringify(endpoint)}`);
    const one = await ctl.connect({ endpoints: [endpoint] });
    await one.call('defragment', {});
    one.close();
    ctl.println(`Defragmented ${JSON.stringify(endpoint)}`);
  }
}

function perfCommand(loads: Readonly<Record<string, CheckLoad>>): CtlCommand {
  return {
    name: 'check perf',
    usage: '[flags]',
    summary: 'writes for a minute, then checks throughput, maximum latency and standard deviation',
    flags: checkFlags('/etcdctl-check-perf/', 'writes per second: s 150, m 1000, l 8000, xl 15000'),
    async run(ctl) {
      const load = loadOf(ctl, loads);
      const prefix = ctl.flags.text('prefix');
      const client = await ctl.connect();
      await checkNoKeys(client, prefix);
      const result = await runLoad(ctl, prefix, load);
      await cleanUp(ctl, client, prefix);
      const { lines, passed } = verdictOf(result, load.writesPerSecond);
      for (const line of lines) ctl.println(line);
      ctl.println(passed ? 'PASS' : 'FAIL');
      if (!passed) throw new CtlFailure(ctlExit.error, '');
    },
  };
}

const datascale: CtlCommand = {
  name: 'check datascale',
  usage: '[flags]',
  summary: 'writes keys and reports the memory growth of the first endpoint',
  flags: checkFlags('/etcdctl-check-datascale/', 'number of keys: s 10000, m 100000, l 1000000, xl 3000000'),
  async run(ctl) {
    const load = loadOf(ctl, dataLoads);
    const prefix = ctl.flags.text('prefix');
    const client = await ctl.connect();
    await checkNoKeys(client, prefix);
    const before = await residentBytes(ctl);
    const { writes, writers, valueBytes } = load;
    ctl.println(
      `Start data scale check for work load [${writes} key-value pairs, ${valueBytes} bytes per key-value, ${writers} concurrent clients].`,
    );
    const { failures } = await runLoad(ctl, prefix, load);
    const after = await residentBytes(ctl);
    await cleanUp(ctl, client, prefix);
    if (failures.size > 0) {
      ctl.println('FAIL: too many errors');
      for (const [text, count] of failures) ctl.println(`FAIL: ERROR(${text}) -> ${count}`);
      throw new CtlFailure(ctlExit.error, '');
    }
    const used = ((after - before) / mebibyte).toFixed(2);
    ctl.println(`PASS: Approximate system memory used : ${used} MB.`);
  },
};

/**
 * Returns the `check` subcommands. `loads` are the workloads of `check perf`, which tests replace with
 * shorter ones.
 */
export function checkCommands(loads: Readonly<Record<string, CheckLoad>> = perfLoads): readonly CtlCommand[] {
  return [perfCommand(loads), datascale];
}

/** The write load that `check perf` or `check datascale` generates. */
interface CheckLoad {
  /** The number of concurrent writers. */
  readonly writers: number;
  readonly valueBytes: number;
  /** The rate limit, or Infinity for none. */
  readonly writesPerSecond: number;
  /** The load ends after `writes` writes or `durationMs`, whichever comes first. */
  readonly writes: number;
  readonly durationMs: number;
}

const minuteMs = 60_000;

function perf(writesPerSecond: number, writers: number): CheckLoad {
  return { writers, valueBytes: 1024, writesPerSecond, writes: Infinity, durationMs: minuteMs };
}

function data(writes: number, writers: number): CheckLoad {
  return { writers, valueBytes: 1024, writesPerSecond: Infinity, writes, durationMs: Infinity };
}

/** The same loads as etcdctl's. */
const perfLoads: Readonly<Record<string, CheckLoad>> = {
  s: perf(150, 50),
  m: perf(1000, 200),
  l: perf(8000, 500),
  xl: perf(15_000, 1000),
};

const dataLoads: Readonly<Record<string, CheckLoad>> = {
  s: data(10_000, 50),
  m: data(100_000, 100),
  l: data(1_000_000, 500),
  xl: data(3_000_000, 1000),
};

interface LoadResult {
  readonly tookMs: number;
  /** The latencies of successful writes. */
  readonly latenciesMs: readonly number[];
  /** Failure counts by error message. */
  readonly failures: ReadonlyMap<string, number>;
}

/**
 * The concurrent writers that share one connection. An HTTP/2 connection typically allows about 100
 * concurrent requests.
 */
const writersPerConnection = 50;
const barEveryMs = 200;
const millisecondsPerSecond = 1000;

/** Runs the load and draws a progress bar. */
async function runLoad(ctl: Ctl, prefix: string, load: CheckLoad): Promise<LoadResult> {
  const clients: CtlClient[] = [];
  for (let count = 0; count < load.writers; count += writersPerConnection) clients.push(await ctl.connect());
  const startedMs = performance.now();
  const elapsedMs = (): number => performance.now() - startedMs;
  const latenciesMs: number[] = [];
  const failures = new Map<string, number>();
  let begun = 0;
  const write = async (writer: number): Promise<void> => {
    const client = clients[Math.floor(writer / writersPerConnection)] as CtlClient;
    while (begun < load.writes) {
      const number = begun++;
      const dueMs = (number * millisecondsPerSecond) / load.writesPerSecond;
      if (dueMs >= load.durationMs) return;
      if (dueMs > elapsedMs()) await new Promise((resolve) => setTimeout(resolve, dueMs - elapsedMs()));
      if (elapsedMs() >= load.durationMs) return;
      const value = fromBytes(randomBytes(load.valueBytes));
      const sentMs = performance.now();
      try {
        await client.call('put', { key: fromText(`${prefix}${number}`), value });
        latenciesMs.push(performance.now() - sentMs);
      } catch (error) {
        if (!(error instanceof CallFailure)) throw error;
        failures.set(error.message, (failures.get(error.message) ?? 0) + 1);
      }
    }
  };
  const bar = progressBar(ctl, load, elapsedMs, () => latenciesMs.length);
  const timer = setInterval(() => bar(false), barEveryMs);
  try {
    await Promise.all(Array.from({ length: load.writers }, (_, writer) => write(writer)));
  } finally {
    clearInterval(timer);
    for (const client of clients) client.close();
  }
  bar(true);
  return { tookMs: elapsedMs(), latenciesMs, failures };
}

/**
 * Returns a function that redraws the progress line, such as ` 3 / 60    5.00%`. It counts seconds for a
 * timed workload, and writes otherwise.
 */
function progressBar(
  ctl: Ctl,
  load: CheckLoad,
  elapsedMs: () => number,
  writes: () => number,
): (isLast: boolean) => void {
  const isTimed = Number.isFinite(load.durationMs);
  const all = isTimed ? load.durationMs / millisecondsPerSecond : load.writes;
  return (isLast) => {
    const soFar = isTimed ? Math.floor(elapsedMs() / millisecondsPerSecond) : writes();
    const count = isLast ? all : Math.min(all, soFar);
    const percent = ((count * 100) / all).toFixed(2).padStart(7);
    const seconds = Math.round(elapsedMs() / millisecondsPerSecond);
    const end = isLast ? ` ${goDuration(seconds * millisecondsPerSecond)}\n` : '';
    ctl.io.out(fromText(`\r ${count} / ${all} ${percent}%${end}`));
  };
}

/** The thresholds with which etcdctl decides whether `check perf` passes. */
const throughputShareMin = 0.9;
const slowestSecondsMax = 0.5;
const deviationSecondsMax = 0.1;

/** Checks the result against the thresholds and formats etcdctl's PASS and FAIL lines. */
export function verdictOf(
  { tookMs, latenciesMs, failures }: LoadResult,
  writesPerSecond: number,
): { readonly lines: readonly string[]; readonly passed: boolean } {
  const lines: string[] = [];
  let passed = true;
  const check = (isGood: boolean, good: string, bad: string): void => {
    lines.push(isGood ? `PASS: ${good}` : `FAIL: ${bad}`);
    passed &&= isGood;
  };
  if (failures.size > 0) {
    check(false, '', 'too many errors');
    for (const [text, count] of failures) lines.push(`FAIL: ERROR(${text}) -> ${count}`);
  }
  const perSecond = (latenciesMs.length * 1000) / tookMs;
  const throughput = `${Math.floor(perSecond) + 1} writes/s`;
  const isFast = perSecond / writesPerSecond > throughputShareMin;
  check(isFast, `Throughput is ${throughput}`, `Throughput too low: ${throughput}`);
  const slowest = latenciesMs.reduce((most, one) => Math.max(most, one), 0) / 1000;
  const slow = `${slowest.toFixed(6)}s`;
  check(
    slowest <= slowestSecondsMax,
    `Slowest request took ${slow}`,
    `Slowest request took too long: ${slow}`,
  );
  const deviation = deviationMs(latenciesMs) / 1000;
  const spread = `${deviation.toFixed(6)}s`;
  check(deviation <= deviationSecondsMax, `Stddev is ${spread}`, `Stddev too high: ${spread}`);
  return { lines, passed };
}

/** The standard deviation. */
function deviationMs(values: readonly number[]): number {
  if (values.length === 0) return 0;
  const mean = values.reduce((sum, one) => sum + one, 0) / values.length;
  return Math.sqrt(values.reduce((sum, one) => sum + (one - mean) ** 2, 0) / values.length);
}

const metric = 'process_resident_memory_bytes';

/** Reads the first endpoint's resident memory from /metrics. Rejects with CtlFailure. */
async function residentBytes(ctl: Ctl): Promise<number> {
  const [endpoint = ''] = ctl.endpoints;
  const { target, isSecure } = parseEndpoint(endpoint);
  const url = `${isSecure === true ? 'https' : 'http'}://${target.replace(/^dns:/, '')}/metrics`;
  const failed = (reason: string): CtlFailure => new CtlFailure(ctlExit.error, `${url}: ${reason}`);
  const text = await new Promise<string>((resolve, reject) => {
    const read = (response: IncomingMessage): void => {
      let body = '';
      response.setEncoding('utf8');
      response.on('data', (part: string) => void (body += part));
      response.on('end', () => resolve(body));
    };
    const timeout = ctl.commandTimeoutMs;
    const request =
      isSecure === true
        ? getSecure(url, { timeout, ...clientTlsOf(tlsChoiceOf(ctl.flags)) }, read)
        : getPlain(url, { timeout }, read);
    request.on('timeout', () => request.destroy(new Error('request timed out')));
    request.on('error', (error) => reject(failed(reasonOf(error))));
  });
  const found = text.split('\n').find((line) => line.startsWith(`${metric} `));
  const value = Number(found?.slice(metric.length) ?? NaN);
  if (!Number.isFinite(value)) throw failed(`expected ${metric}, found none`);
  return value;
}
