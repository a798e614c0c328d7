/**
 * The canary: an honest client beside the attacks, in a thread of its own. Every 100 ms it puts a key, waits until its watches on all members have
 * told of that, and reads it, each time through the next member. Whoever attacks, it must be answered in time.
 *
 * A machine that is busy with other things makes everybody wait, and that is nobody's fault. So what is judged is the time that a call took, less
 * the pauses of this thread and the time that members stood ready to run without a processor (/proc/PID/schedstat, where there is one).
 *
 * What the watches told last of each key is what a member must hold when it is started again, whoever else wrote or deleted it.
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
} from '../../core/api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../../core/api/watch.ts';
import { fromText, toText } from '../../core/base/bytes.ts';
import { methodOf } from '../../core/serve/endpoints/grpc_server.ts';

export interface CanaryMember {
  readonly name: string;
  /** Host and port. */
  readonly address: string;
  readonly pid: number;
}

export interface CanaryCage {
  readonly members: readonly CanaryMember[];
  /** Of its keys, and the first key behind them. */
  readonly prefix: string;
  readonly behind: string;
}

/** What it tells; times are those of Date.now(). */
export type CanaryNews =
  | { readonly kind: 'ready' }
  /** Answered late, or not at all: `ms` of it nobody but the member can explain. */
  | {
      readonly kind: 'late';
      readonly what: string;
      readonly member: string;
      readonly ms: number;
      readonly machineMs: number;
      readonly fromMs: number;
    }
  /** For some seconds nothing but errors, of members that answer or of those that do not. */
  | {
      readonly kind: 'refused' | 'silence';
      readonly text: string;
      readonly fromMs: number;
    }
  /** All that was begun then has been answered. */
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
/** Longer than a member takes to give up on a request by itself. */
const callMsMax = 15_000;
/** Shorter ones are not worth a word. */
const lateMs = 500;
const refusedMsMax = 8000;
const beatMs = 10;

const { members, prefix, behind } = workerData as CanaryCage;

/** Time that went by while this thread, or a member, could not run. */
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
    // Of a process that has ended nothing more is told.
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

function tell(news: CanaryNews): void {
  // oxlint-disable-next-line unicorn/require-post-message-target-origin
  parentPort?.postMessage(news);
}

class CanaryLink {
  readonly member: CanaryMember;
  private readonly client: Client;
  private stream: ClientDuplexStream<WatchRequest, WatchResponse> | null = null;
  /** What the watch told last, by key. */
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
        (error, answer) => {
          if (error === null && answer !== undefined) resolve(answer);
          else reject(error ?? new Error('no answer'));
        },
      );
    });
  }

  /** Resolves when the watch is there. */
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
    const [key, range_end] = [fromText(prefix), fromText(behind)];
    stream.write({ kind: 'create', create: { key, range_end } } as unknown as WatchRequest);
    return created;
  }

  private onEvent(key: string, value: string | null): void {
    if (value === null) this.last.delete(key);
    else this.last.set(key, value);
    this.waiting.get(`${key}=${value}`)?.();
  }

  /** Resolves when the watch tells of it, at the latest when nobody would wait any longer. */
  async hears(key: string, value: string): Promise<void> {
    const event = `${key}=${value}`;
    const heard = new Promise<void>((resolve) => this.waiting.set(event, resolve));
    const given = new AbortController();
    await Promise.race([heard, pause(callMsMax, null, { signal: given.signal }).catch(() => null)]);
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
/** Since when nothing but errors came, and what the machine had taken by then. */
let trouble: { readonly fromMs: number; readonly machineMs: number } | null = null;
let slowestMs = 0;
let calls = 0;
const ending = new AbortController();

/** Codes of gRPC that say that nobody answered. */
const silence: ReadonlySet<number> = new Set([
  status.DEADLINE_EXCEEDED,
  status.UNAVAILABLE,
  status.CANCELLED,
]);

/** Waits for an answer of any kind. False: it was an error. */
async function judged(what: string, { member }: CanaryLink, work: Promise<unknown>): Promise<boolean> {
  const [fromMs, begun, machineBefore] = [Date.now(), performance.now(), pauses.soFarMs()];
  const failure = await work.then(
    () => null,
    (error: ServiceError) => error,
  );
  const tookMs = performance.now() - begun;
  // Several may have waited at the same time, but not for all of it.
  const machineMs = Math.round(Math.min(0.9 * tookMs, pauses.soFarMs() - machineBefore));
  const ms = Math.round(tookMs) - machineMs;
  slowestMs = Math.max(slowestMs, ms);
  calls++;
  if (ms > lateMs) tell({ kind: 'late', what, member: member.name, ms, machineMs, fromMs });
  if (failure === null) trouble = null;
  else {
    trouble ??= { fromMs, machineMs: machineBefore };
    const isAnswer = failure.code !== undefined && !silence.has(failure.code);
    const troubledMs = Date.now() - trouble.fromMs;
    if (troubledMs > refusedMsMax) {
      // Members that can't run half of the time elect one leader after the other.
      const isStarved = pauses.soFarMs() - trouble.machineMs > troubledMs / 2;
      const text = `${what} at ${member.name}: ${failure.message}${isStarved ? ' (the machine is too busy)' : ''}`;
      tell({ kind: isAnswer || isStarved ? 'refused' : 'silence', text, fromMs: trouble.fromMs });
      trouble = null;
    }
  }
  return failure === null;
}

async function put(link: CanaryLink, key: string, value: string): Promise<boolean> {
  const heard = links.map((each) => [each, each.hears(key, value)] as const);
  const isWritten = await judged(
    'put',
    link,
    link.call('put', { key: fromText(key), value: fromText(value) }),
  );
  if (isWritten) await Promise.all(heard.map(([each, event]) => judged('watch', each, event)));
  // An alarm may have been raised: whoever may raise it may end it.
  else await endAlarms(link).catch(() => undefined);
  return isWritten;
}

async function endAlarms(link: CanaryLink): Promise<void> {
  const { alarms } = await link.call('alarm', { action: 'GET', memberID: 0n, alarm: 'NONE' });
  for (const { memberID, alarm } of alarms)
    await link.call('alarm', { action: 'DEACTIVATE', memberID, alarm });
}

async function sing(): Promise<void> {
  for (let count = 0; !ending.signal.aborted; count++) {
    const link = links[count % links.length] as CanaryLink;
    const key = `${prefix}${count % keys}`;
    const [fromMs, begun] = [Date.now(), performance.now()];
    const isPut = await put(link, key, String(count));
    const isRead = await judged('get', link, link.call('range', { key: fromText(key) }));
    if (isPut && isRead) tell({ kind: 'alive', fromMs });
    await pause(Math.max(0, periodMs - (performance.now() - begun)));
  }
}

/** At one revision all members must give the same hash, as soon as the same compaction is done everywhere. */
async function hashes(): Promise<readonly string[]> {
  for (let tries = 0; ; tries++) {
    const told = await Promise.all(
      links.map(async (link) => {
        const { hash, compact_revision, header } = await link.call('hash_kv', { revision: 0 });
        return `revision ${header?.revision}, compacted ${compact_revision}: ${hash}`;
      }),
    );
    if (new Set(told).size === 1 || tries === 50) return told;
    await pause(200);
  }
}

async function finish(singing: Promise<void>): Promise<void> {
  ending.abort();
  await singing;
  for (
    let tries = 0;
    tries < 20 && !(await put(links[0] as CanaryLink, `${prefix}end`, String(tries)));
    tries++
  )
    await pause(periodMs);
  const last = [...(links[0] as CanaryLink).last];
  tell({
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
tell({ kind: 'ready' });
const singing = sing();
parentPort?.once('message', () => void finish(singing));
