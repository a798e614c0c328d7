/**
 * A well-behaved client that runs in its own thread during the attacks. Every 100 ms it puts a key, waits for
 * the event on all members' watches and reads the key back, rotating through the members. It must always get
 * timely responses.
 *
 * To avoid false positives on a busy machine, each latency excludes this thread's own pauses and the time
 * that members waited for a CPU (/proc/PID/schedstat, if available).
 *
 * After a restart, every member must hold the last value that the watches reported for each key.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { Client, type ClientDuplexStream, credentials, type ServiceError, status } from '@grpc/grpc-js';
import {
  type RequestBodies,
  type RequestKind,
  type ResponseBodies,
  type Rpc,
  rpcs,
  watchRpc,
} from '../../../core/api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../../../core/api/watch.ts';
import { fromText, toText } from '../../../core/base/bytes.ts';
import { methodOf } from '../../../core/serve/endpoints/grpc_server.ts';

export interface CanaryMember {
  readonly name: string;
  /** Host and port. */
  readonly address: string;
  readonly pid: number;
}

export interface CanaryOptions {
  readonly members: readonly CanaryMember[];
  /** The canary's keys are in the range [prefix, rangeEnd). */
  readonly prefix: string;
  readonly rangeEnd: string;
  /** How long all requests may fail. One that times out must not be enough. */
  readonly errorStreakMsMax: number;
}

/** A message from the canary thread. Timestamps come from Date.now(). */
export type CanaryEvent =
  | { readonly kind: 'ready' }
  /** A slow or missing response. `ms` is the part of the delay that machine load does not explain. */
  | {
      readonly kind: 'late';
      readonly what: string;
      readonly member: string;
      readonly ms: number;
      readonly machineMs: number;
      readonly fromMs: number;
    }
  /**
   * For several seconds, every request has failed, either with a rejection ('refused') or with a timeout
   * ('silence').
   */
  | {
      readonly kind: 'refused' | 'silence';
      readonly text: string;
      readonly fromMs: number;
    }
  /** The put and get that started at `fromMs` succeeded. */
  | { readonly kind: 'alive'; readonly fromMs: number }
  | {
      readonly kind: 'end';
      readonly last: readonly (readonly [string, string])[];
      readonly hashes: readonly string[];
      readonly slowestMs: number;
      readonly calls: number;
    };

const periodMs = 100;
const keys = 200;
/** The timeout for one call. It is longer than the member's own request timeout. */
const callMsMax = 15_000;
/** A response that is delayed by more than this is reported as late. */
const lateMs = 500;
const beatMs = 10;

const { members, prefix, rangeEnd, errorStreakMsMax } = workerData as CanaryOptions;

/** Measures the time during which this thread or a member could not run. */
class MachinePauses {
  private ownMs = 0;
  private readonly waited = new Map<number, number>();
  private readonly timer: NodeJS.Timeout;

  constructor() {
    let before = performance.now();
    this.timer = setInterval(() => {
      const now = performance.now();
      this.ownMs += Math.max(0, now - before - 2 * beatMs);
      before = now;
    }, beatMs);
  }

  soFarMs(): number {
    // Keep the last value for a process that has exited.
    for (const { pid } of members) this.waited.set(pid, waitedMs(pid) || (this.waited.get(pid) ?? 0));
    return [...this.waited.values()].reduce((sum, ms) => sum + ms, this.ownMs);
  }

  stop(): void {
    clearInterval(this.timer);
  }
}

function waitedMs(pid: number): number {
  try {
    return Number(readFileSync(`/proc/${pid}/schedstat`, 'latin1').split(' ')[1]) / 1e6;
  } catch {
    return 0;
  }
}

function report(event: CanaryEvent): void {
  // oxlint-disable-next-line unicorn/require-post-message-target-origin
  parentPort?.postMessage(event);
}

class CanaryLink {
  readonly member: CanaryMember;
  private readonly client: Client;
  private stream: ClientDuplexStream<WatchRequest, WatchResponse> | null = null;
  /** The latest value that the watch reported for each key. */
  readonly last = new Map<string, string>();
  private readonly waiting = new Map<string, () => void>();

  constructor(member: CanaryMember) {
    this.member = member;
    this.client = new Client(member.address, credentials.createInsecure());
  }

  call<Kind extends RequestKind>(kind: Kind, body: RequestBodies[Kind]): Promise<ResponseBodies[Kind]> {
    const rpc = rpcs[kind] as unknown as Rpc<RequestBodies[Kind], ResponseBodies[Kind]>;
    const { path, requestSerialize, responseDeserialize } = methodOf(rpc, 'unary');
    const deadline = Date.now() + callMsMax;
    return new Promise((resolve, reject) => {
      this.client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        body,
        { deadline },
        (error, response) => {
          if (error === null && response !== undefined) resolve(response);
          else reject(error ?? new Error('no response'));
        },
      );
    });
  }

  /** Resolves when the watch has been created. */
  watch(): Promise<void> {
    const { path, requestSerialize, responseDeserialize } = methodOf(watchRpc, 'bothStream');
    const stream = this.client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    this.stream = stream;
    stream.on('error', () => undefined);
    stream.on('data', ({ events }: WatchResponse) => {
      for (const { type, kv } of events)
        this.onEvent(toText(kv.key), type === 'PUT' ? toText(kv.value) : null);
    });
    const created = new Promise<void>((resolve) => stream.once('data', () => resolve()));
    const [key, range_end] = [fromText(prefix), fromText(rangeEnd)];
    stream.write({ kind: 'create', create: { key, range_end } } as unknown as WatchRequest);
    return created;
  }

  private onEvent(key: string, value: string | null): void {
    if (value === null) this.last.delete(key);
    else this.last.set(key, value);
    this.waiting.get(`${key}=${value}`)?.();
  }

  /** Resolves when the watch reports this value, or after `callMsMax`. */
  async awaitEvent(key: string, value: string): Promise<void> {
    const event = `${key}=${value}`;
    const observed = new Promise<void>((resolve) => this.waiting.set(event, resolve));
    const given = new AbortController();
    await Promise.race([observed, pause(callMsMax, null, { signal: given.signal }).catch(() => null)]);
    given.abort();
    this.waiting.delete(event);
  }

  close(): void {
    this.stream?.cancel();
    this.client.close();
  }
}

const pauses = new MachinePauses();
const links = members.map((member) => new CanaryLink(member));
/** The start of the current streak of errors, and the machine's pause total at that time. */
let errorStreak: { readonly fromMs: number; readonly machineMs: number } | null = null;
let slowestMs = 0;
let calls = 0;
const ending = new AbortController();

/** The gRPC codes that mean that the member did not respond. */
const silence: ReadonlySet<number> = new Set([
  status.DEADLINE_EXCEEDED,
  status.UNAVAILABLE,
  status.CANCELLED,
]);

/** Times a call and reports slowness or persistent errors. Returns false if the call failed. */
async function timeCall(what: string, { member }: CanaryLink, work: Promise<unknown>): Promise<boolean> {
  const [fromMs, begun, machineBefore] = [Date.now(), performance.now(), pauses.soFarMs()];
  const failure = await work.then(
    () => null,
    (error: ServiceError) => error,
  );
  const tookMs = performance.now() - begun;
  // Pauses of several processes can overlap, so excuse at most 90% of the latency.
  const machineMs = Math.round(Math.min(0.9 * tookMs, pauses.soFarMs() - machineBefore));
  const ms = Math.round(tookMs) - machineMs;
  slowestMs = Math.max(slowestMs, ms);
  calls++;
  if (ms > lateMs) report({ kind: 'late', what, member: member.name, ms, machineMs, fromMs });
  if (failure === null) errorStreak = null;
  else {
    errorStreak ??= { fromMs, machineMs: machineBefore };
    const isRejection = failure.code !== undefined && !silence.has(failure.code);
    const streakMs = Date.now() - errorStreak.fromMs;
    if (streakMs > errorStreakMsMax) {
      // Do not blame the cluster if the machine was too busy for more than half of this time. Members that
      // are starved of CPU keep electing new leaders.
      const isStarved = pauses.soFarMs() - errorStreak.machineMs > streakMs / 2;
      const text = `${what} at ${member.name}: ${failure.message}${isStarved ? ' (the machine is too busy)' : ''}`;
      report({ kind: isRejection || isStarved ? 'refused' : 'silence', text, fromMs: errorStreak.fromMs });
      errorStreak = null;
    }
  }
  return failure === null;
}

async function put(link: CanaryLink, key: string, value: string): Promise<boolean> {
  const observed = links.map((each) => [each, each.awaitEvent(key, value)] as const);
  const isWritten = await timeCall(
    'put',
    link,
    link.call('put', { key: fromText(key), value: fromText(value) }),
  );
  if (isWritten) await Promise.all(observed.map(([each, event]) => timeCall('watch', each, event)));
  // The put may have failed because a fuzzed input raised an alarm, which is a valid request. Disarm any
  // alarms.
  else await endAlarms(link).catch(() => undefined);
  return isWritten;
}

async function endAlarms(link: CanaryLink): Promise<void> {
  const { alarms } = await link.call('alarm', { action: 'GET', memberID: 0n, alarm: 'NONE' });
  for (const { memberID, alarm } of alarms)
    await link.call('alarm', { action: 'DEACTIVATE', memberID, alarm });
}

async function runLoop(): Promise<void> {
  for (let count = 0; !ending.signal.aborted; count++) {
    const link = links[count % links.length] as CanaryLink;
    const key = `${prefix}${count % keys}`;
    const [fromMs, begun] = [Date.now(), performance.now()];
    const isPut = await put(link, key, String(count));
    const isRead = await timeCall('get', link, link.call('range', { key: fromText(key) }));
    if (isPut && isRead) report({ kind: 'alive', fromMs });
    await pause(Math.max(0, periodMs - (performance.now() - begun)));
  }
}

/** Polls until all members report the same hash, which requires the same revision and compaction. */
async function hashes(): Promise<readonly string[]> {
  for (let tries = 0; ; tries++) {
    const reported = await Promise.all(
      links.map(async (link) => {
        const { hash, compact_revision, header } = await link.call('hash_kv', { revision: 0 });
        return `revision ${header?.revision}, compacted ${compact_revision}: ${hash}`;
      }),
    );
    if (new Set(reported).size === 1 || tries === 50) return reported;
    await pause(200);
  }
}

async function finish(loop: Promise<void>): Promise<void> {
  ending.abort();
  await loop;
  for (
    let tries = 0;
    tries < 20 && !(await put(links[0] as CanaryLink, `${prefix}end`, String(tries)));
    tries++
  )
    await pause(periodMs);
  const last = [...(links[0] as CanaryLink).last];
  report({
    kind: 'end',
    last,
    hashes: await hashes().catch((error: Error) => [error.message]),
    slowestMs,
    calls,
  });
  pauses.stop();
  for (const link of links) link.close();
  parentPort?.close();
}

await Promise.all(links.map((link) => link.watch()));
report({ kind: 'ready' });
const loop = runLoop();
parentPort?.once('message', () => void finish(loop));
