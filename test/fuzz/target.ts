/**
 * What is attacked: members of the built program, in processes of their own, with the canary beside them, and what they are judged by.
 *
 *     while it is attacked   no process ends, nothing is thrown that nobody caught, and the canary is answered in time
 *     at the end             memory is what it was, all members hold the same data, and that is still there after a restart, of one with kill -9
 *
 * Whatever breaks names the inputs that were on their way, or had been just before: `suspects`.
 */
import { connect, createServer } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { catchUpEntries } from '../../core/limits.ts';
import { packageRoot } from '../../core/serve/config/package_root.ts';
import { Cluster, type ClusterMember, eventually } from '../serve/server/cluster.ts';
import type { CanaryCage, CanaryMember, CanaryNews } from './canary.ts';
import type { ClusterIds, Door } from './doors.ts';
import { fillLargeStore } from './large_store.ts';

/** An input that a port is given. */
export interface Attack {
  readonly door: string;
  readonly number: number;
  readonly port: Door['port'];
  readonly waitMsMax: number;
  readonly bytes: Buffer;
}

export interface Failure {
  readonly what: string;
  /** That may have done it; the likeliest last. */
  readonly suspects: readonly Attack[];
}

const firstPort = 24_790;
const portsApart = 10;
/** The commit's way to the last member, and a canary's step. */
const suspectForMs = 600;
/** A compaction goes through all revisions in steps, and others are served meanwhile. */
const cleaningMsMax = 120_000;
const heapGrowthBytesMax = 96 * 1024 * 1024;

interface Sent extends Attack {
  readonly atMs: number;
  endedMs: number;
}

const snapshotCount = 2000;
const served = ['--enable-v2', `--snapshot-count=${snapshotCount}`, '--log-level=error'];
/** The canary's keys, and the first behind them. */
const canaryPrefix = 'canary/';
const behindCanary = 'canary0';

type Answer = Readonly<Record<string, unknown>>;
type CanaryEnd = Extract<CanaryNews, { readonly kind: 'end' }>;

export class Target {
  readonly failures: Failure[] = [];
  /** The members did what they were told, and serve nobody any more, such as after an alarm: begin anew. */
  spent: string | null = null;
  readonly ids: ClusterIds;
  private readonly cluster: Cluster;
  private readonly canary: Worker;
  private readonly canaryEnd: Promise<CanaryEnd>;
  private readonly heapBefore: readonly number[];
  private sent: Sent[] = [];
  private isEnding = false;
  private aliveMs = 0;
  private filled: Promise<void> | undefined;

  private constructor(cluster: Cluster, ids: ClusterIds, heapBefore: readonly number[]) {
    this.cluster = cluster;
    this.ids = ids;
    this.heapBefore = heapBefore;
    const members = cluster.members.map(({ name, url, pid = 0 }): CanaryMember => ({
      name,
      address: url.replace('http://', ''),
      pid,
    }));
    const cage: CanaryCage = { members, prefix: canaryPrefix, behind: behindCanary };
    this.canary = new Worker(new URL('dist/test/fuzz/canary.js', packageRoot), { workerData: cage });
    this.canary.on('message', (news: CanaryNews) => this.onNews(news));
    this.canary.on('error', (error) => this.fail(`the canary itself: ${error.stack}`));
    this.canaryEnd = new Promise((resolve) =>
      this.canary.on('message', (news: CanaryNews) => {
        if (news.kind === 'end') resolve(news);
      }),
    );
    for (const member of cluster.members) void this.watchProcess(member);
  }

  static async begin(members: number): Promise<Target> {
    const cluster = await Cluster.begin(
      Array.from({ length: members }, () => 'detcd' as const),
      {
        // Long enough for a busy machine: an election is no failure, and yet it is a pause.
        args: [...served, '--heartbeat-interval=300', '--election-timeout=3000'],
        env: { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(tellHeap)}` },
        firstPort: await freeBlock(),
      },
    );
    try {
      const [told] = await Promise.all(
        cluster.members.map((member) => member.call('cluster/member/list', {})),
      );
      const { cluster_id: id } = (told as Answer)['header'] as { readonly cluster_id: string };
      const ids = await Promise.all(cluster.members.map((member) => member.status()));
      const hex = { cluster: BigInt(id).toString(16), members: ids.map((each) => each.id) };
      const target = new Target(cluster, hex, await Promise.all(cluster.members.map(heapBytes)));
      await new Promise((resolve) => target.canary.once('message', resolve));
      return target;
    } catch (error) {
      await cluster.end();
      throw error;
    }
  }

  get isBroken(): boolean {
    return this.failures.length > 0 || this.spent !== null;
  }

  // --- attacking

  /** Resolves when it was answered, or nobody will. */
  async attack(attack: Attack): Promise<void> {
    if (attack.door === 'large') {
      this.filled ??= fillLargeStore(this.cluster.members[0] as ClusterMember).catch((error: Error) =>
        this.fail(`could not fill the store: ${error.message}`),
      );
      await this.filled;
    }
    const sent: Sent = { ...attack, atMs: Date.now(), endedMs: Infinity };
    this.sent.push(sent);
    if (this.sent.length > 4000) this.sent = this.sent.filter(({ endedMs }) => endedMs > Date.now() - 30_000);
    const { url, peerUrl } = this.cluster.members[
      attack.bytes.length % this.cluster.members.length
    ] as ClusterMember;
    await say(Number(new URL(attack.port === 'peer' ? peerUrl : url).port), attack.bytes);
    sent.endedMs = Date.now();
  }

  /** Resolves when the canary has been answered in all it began from now on, or this is broken. */
  async settled(): Promise<void> {
    for (const now = Date.now(); this.aliveMs <= now && !this.isBroken;) await pause(20);
  }

  // --- judging

  private fail(what: string, fromMs = Date.now()): void {
    if (this.isEnding) return;
    const suspects = this.sent.filter(
      ({ atMs, endedMs }) => endedMs >= fromMs - suspectForMs && atMs <= Date.now(),
    );
    this.failures.push({ what, suspects });
  }

  private async watchProcess(member: ClusterMember): Promise<void> {
    const code = await member.ended();
    if (!this.isEnding)
      this.fail(`${member.name} ended (${code ?? 'by a signal'}):\n${member.log.slice(-3000)}`);
  }

  private onNews(news: CanaryNews): void {
    if (news.kind === 'alive') this.aliveMs = news.fromMs;
    if (news.kind === 'refused') this.spent = news.text;
    if (news.kind === 'silence') this.fail(`nobody answers any more: ${news.text}`, news.fromMs);
    if (news.kind !== 'late') return;
    const { what, member, ms, machineMs, fromMs } = news;
    const limitMs = Math.max(
      1000,
      ...this.sent.filter(({ endedMs }) => endedMs >= fromMs - 5000).map((each) => each.waitMsMax),
    );
    if (ms <= limitMs) return;
    this.fail(
      `${what} at ${member} took ${ms} ms (and ${machineMs} ms more because the machine was busy), expected ${limitMs} ms at most`,
      fromMs,
    );
  }

  /** Judges what can only be seen afterwards, and removes everything. Resolves with what is worth a line. */
  async end(): Promise<string> {
    try {
      if (this.isBroken) return `broken off: ${this.spent ?? 'it failed'}`;
      await this.settled();
      const heap = await this.judgeMemory();
      // oxlint-disable-next-line unicorn/require-post-message-target-origin
      this.canary.postMessage('end');
      const { last, hashes, slowestMs, calls } = await this.canaryEnd;
      if (new Set(hashes).size > 1) this.fail(`the members differ:\n${hashes.join('\n')}`);
      const trace = this.cluster.members
        .map(({ log }) => /^.*\n +at .*\.js.*$/m.exec(log)?.[0] ?? '')
        .join('');
      if (trace !== '') this.fail(`an error that nobody expected: ${trace}`);
      await this.judgeRestart(last);
      return `the canary made ${calls} calls, the slowest took ${slowestMs} ms; ${heap}`;
    } catch (error) {
      // The canary may have waited for less time than this took.
      this.fail(`no answer afterwards: ${(error as Error).message}`, Date.now() - 20_000);
      return 'broken off';
    } finally {
      this.isEnding = true;
      await this.canary.terminate();
      await this.cluster.end();
    }
  }

  /** What was written may stay, so it is deleted first, but for the canary's. */
  private async judgeMemory(): Promise<string> {
    const [first] = this.cluster.members as [ClusterMember];
    await first.call('kv/deleterange', { key: btoa('\0'), range_end: btoa(canaryPrefix) }, cleaningMsMax);
    const answer = await first.call(
      'kv/deleterange',
      { key: btoa(behindCanary), range_end: btoa('\0') },
      cleaningMsMax,
    );
    const { revision } = answer['header'] as { readonly revision: string };
    await first.call('kv/compaction', { revision, physical: true }, cleaningMsMax);
    await pause(1000);
    let grown = await this.heapGrowth();
    if (Math.max(...grown) > heapGrowthBytesMax) {
      await this.forgetV2AndLog(first.url);
      grown = await this.heapGrowth();
    }
    const inMb = grown.map((bytes) => Math.round(bytes / 1e6)).join(', ');
    if (Math.max(...grown) > heapGrowthBytesMax)
      this.fail(`memory grew by ${inMb} MB, with all keys deleted`);
    return `memory grew by ${inMb} MB`;
  }

  private async heapGrowth(): Promise<number[]> {
    const after = await Promise.all(this.cluster.members.map(heapBytes));
    return after.map((bytes, i) => bytes - (this.heapBefore[i] as number));
  }

  /** A member keeps its last entries for those that are behind, and the v2 API's last events: small ones take the place of large ones. */
  private async forgetV2AndLog(url: string): Promise<void> {
    const root = (await (await fetch(`${url}/v2/keys/`)).json()) as {
      readonly node?: { readonly nodes?: readonly { readonly key: string }[] };
    };
    // No list shows the hidden directory that the v2 door writes to.
    for (const { key } of [...(root.node?.nodes ?? []), { key: '/_d' }]) {
      const path = encodeURIComponent(key.slice(1));
      await (await fetch(`${url}/v2/keys/${path}?recursive=true`, { method: 'DELETE' })).text();
    }
    const writeAll = async (count: number): Promise<void> => {
      for (let left = count; left > 0; left--)
        await (await fetch(`${url}/v2/keys/small?value=1`, { method: 'PUT' })).text();
    };
    await Promise.all(Array.from({ length: 32 }, () => writeAll((catchUpEntries + 2 * snapshotCount) / 32)));
    await pause(1000);
  }

  private async judgeRestart(last: CanaryEnd['last']): Promise<void> {
    const { members } = this.cluster;
    const wasBroken = this.failures.length > 0;
    this.isEnding = true;
    await Promise.all(members.map((member, i) => member.end(i === 0 ? 'SIGKILL' : 'SIGTERM')));
    for (const member of members) this.cluster.restart(member);
    const found = await Promise.all(members.map((member) => canaryKeys(member))).catch(
      (error: Error) => error,
    );
    this.isEnding = wasBroken;
    if (found instanceof Error) this.fail(`a member does not start again: ${found.message}`);
    else for (const [i, pairs] of found.entries()) this.compare(members[i]?.name ?? '', last, pairs);
  }

  private compare(name: string, last: CanaryEnd['last'], found: ReadonlyMap<string, string>): void {
    const wrong = last
      .filter(([key, value]) => found.get(key) !== value)
      .map(([key, value]) => `${key}: ${value}, found ${found.get(key)}`);
    if (wrong.length > 0) this.fail(`${name} lost data in a restart: ${wrong.slice(0, 5).join('; ')}`);
  }
}

/** The first port of a block that nobody uses. */
async function freeBlock(): Promise<number> {
  for (let port = firstPort; port < firstPort + 100 * portsApart; port += portsApart) {
    const server = createServer();
    const isFree = await new Promise<boolean>((resolve) => {
      server.once('error', () => resolve(false));
      server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
    });
    if (isFree) return port;
  }
  throw new Error(`no free ports from ${firstPort} on`);
}

const prefaceBytes = 24;
const headersFrame = 1;

/** HEADERS among whole HTTP/2 frames: those of the calls in what is said, those that end one (END_STREAM) in what is heard. */
function countHeaders(bytes: Buffer, start: number, flag: number): number {
  let count = 0;
  for (let at = start; at + 9 <= bytes.length; at += 9 + bytes.readUIntBE(at, 3)) {
    if (bytes[at + 3] === headersFrame && ((bytes[at + 4] as number) & flag) === flag) count++;
  }
  return count;
}

/** Runs in a member before the program: tells of its memory on a signal, without what is only waiting to be collected. */
const tellHeap = `
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc');
process.on('SIGUSR2', () => {
  collect();
  const { heapUsed, external } = process.memoryUsage();
  process.stderr.write('heap ' + (heapUsed + external) + ' bytes\\n');
});`;

async function heapBytes(member: ClusterMember): Promise<number> {
  const before = member.log.length;
  member.signal('SIGUSR2');
  return eventually(`${member.name} tells of its memory`, () => {
    const bytes = /heap (\d+) bytes/.exec(member.log.slice(before))?.[1];
    return Promise.resolve(bytes === undefined ? null : Number(bytes));
  });
}

async function canaryKeys(member: ClusterMember): Promise<ReadonlyMap<string, string>> {
  await member.isReady();
  const answer = await member.call('kv/range', { key: btoa(canaryPrefix), range_end: btoa(behindCanary) });
  const pairs = (answer['kvs'] ?? []) as readonly { readonly key: string; readonly value?: string }[];
  return new Map(pairs.map(({ key, value = '' }) => [atob(key), atob(value)]));
}

/** Whoever says nothing for so long has said all. */
const quietMs = 150;
const connectionMsMax = 2000;
/** What a server takes at once of an HTTP/2 body, and less than a socket's buffer. */
const pieceBytes = 48 * 1024;

/**
 * Says this to a port and hears the answer out. How it is cut into packets follows from its length, so that a file of it says everything.
 */
function say(port: number, bytes: Buffer): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    const end = (): void => void socket.destroy();
    const timer = setTimeout(end, connectionMsMax);
    socket.setTimeout(quietMs, end);
    socket.on('error', () => undefined);
    socket.on('close', () => {
      clearTimeout(timer);
      resolve();
    });
    // Where frames are cut it may miss some, and silence tells.
    let calls = bytes.subarray(0, 3).toString() === 'PRI' ? countHeaders(bytes, prefaceBytes, 0) : Infinity;
    socket.on('data', (piece) => {
      calls -= countHeaders(piece, 0, 1);
      if (calls <= 0) end();
    });
    const step = bytes.length % 5 === 0 ? Math.max(1, Math.ceil(bytes.length / 3)) : pieceBytes;
    const write = (at: number): void => {
      if (socket.destroyed) return;
      socket.write(bytes.subarray(at, at + step));
      if (at + step < bytes.length) setTimeout(() => write(at + step), 3);
    };
    socket.once('connect', () => write(0));
  });
}
