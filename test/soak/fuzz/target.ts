/**
 * The fuzzing target: a cluster of the built program, with the canary and the checks.
 *
 * - During the attacks, no process may exit or throw an uncaught error, and the canary must get timely
 *   responses.
 * - At the end, memory must return to its baseline and all members must have the same data. The data must
 *   survive a restart, with kill -9 for one member.
 *
 * Each failure lists the inputs that were in flight or had just finished as its `suspects`.
 */
import { connect, createServer } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { catchUpEntries } from '../../../core/limits.ts';
import { packageRoot } from '../../../core/host/package_root.ts';
import { Cluster, type ClusterMember, eventually } from '../../core/serve/cluster.ts';
import type { CanaryOptions, CanaryMember, CanaryEvent } from './canary.ts';
import { type ClusterIds, electionMs, type EntryPoint, lostProposalMsMax } from './entry_points.ts';
import { fillLargeStore } from './large_store.ts';

/** An input and the port to send it to. */
export interface Attack {
  readonly entryPoint: string;
  readonly number: number;
  readonly port: EntryPoint['port'];
  readonly waitMsMax: number;
  readonly bytes: Buffer;
}

export interface Failure {
  readonly what: string;
  /** The inputs that may have caused the failure, most likely last. */
  readonly suspects: readonly Attack[];
}

const firstPort = 24_790;
const portsApart = 10;
/**
 * How long after an input has finished it can still be blamed for a failure. That allows for replication,
 * plus one request of the well-behaved client (the canary).
 */
const suspectForMs = 600;
/** The timeout for the final cleanup. Compaction is incremental and can take long. */
const cleaningMsMax = 120_000;
const heapGrowthBytesMax = 96 * 1024 * 1024;

interface Sent extends Attack {
  readonly atMs: number;
  endedMs: number;
}

const snapshotCount = 2000;
const served = ['--enable-v2', `--snapshot-count=${snapshotCount}`, '--log-level=error'];
/** The key range of the canary, a well-behaved client whose latency is monitored during the attacks. */
const canaryPrefix = 'canary/';
const canaryRangeEnd = 'canary0';

type GatewayResponse = Readonly<Record<string, unknown>>;
type CanaryEnd = Extract<CanaryEvent, { readonly kind: 'end' }>;

export class Target {
  readonly failures: Failure[] = [];
  /**
   * If valid requests, such as raising an alarm, made the cluster unusable, this holds the reason. The
   * fuzzing round is then inconclusive instead of failed.
   */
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
    const options: CanaryOptions = {
      members,
      prefix: canaryPrefix,
      rangeEnd: canaryRangeEnd,
      errorStreakMsMax: lostProposalMsMax,
    };
    this.canary = new Worker(new URL('test/soak/fuzz/canary.ts', packageRoot), { workerData: options });
    this.canary.on('message', (event: CanaryEvent) => this.onCanaryEvent(event));
    this.canary.on('error', (error: Error) => this.fail(`the canary itself: ${error.stack}`));
    this.canaryEnd = new Promise((resolve) =>
      this.canary.on('message', (event: CanaryEvent) => {
        if (event.kind === 'end') resolve(event);
      }),
    );
    for (const member of cluster.members) void this.watchProcess(member);
  }

  static async begin(members: number): Promise<Target> {
    const cluster = await Cluster.begin(
      Array.from({ length: members }, () => 'detcd' as const),
      {
        args: [...served, `--heartbeat-interval=${electionMs / 10}`, `--election-timeout=${electionMs}`],
        env: { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(heapReporter)}` },
        firstPort: await freeBlock(),
      },
    );
    try {
      const [memberList] = await Promise.all(
        cluster.members.map((member) => member.call('cluster/member/list', {})),
      );
      const { cluster_id: id } = (memberList as GatewayResponse)['header'] as { readonly cluster_id: string };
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

  /** Sends an input and resolves when its connection is finished. */
  async attack(attack: Attack): Promise<void> {
    if (attack.entryPoint === 'large') {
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
    await sendRaw(Number(new URL(attack.port === 'peer' ? peerUrl : url).port), attack.bytes);
    sent.endedMs = Date.now();
  }

  /**
   * Resolves once the cluster has served a request that the well-behaved client (the canary) started after
   * this call, or once the cluster is known to be broken.
   */
  async settled(): Promise<void> {
    for (const now = Date.now(); this.aliveMs <= now && !this.isBroken;) await pause(20);
  }

  // --- checking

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

  private onCanaryEvent(event: CanaryEvent): void {
    if (event.kind === 'alive') this.aliveMs = event.fromMs;
    if (event.kind === 'refused') this.spent = event.text;
    if (event.kind === 'silence') this.fail(`the cluster stopped responding: ${event.text}`, event.fromMs);
    if (event.kind !== 'late') return;
    const { what, member, ms, machineMs, fromMs } = event;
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

  /** Runs the final checks and cleans up. Resolves to a one-line summary. */
  async end(): Promise<string> {
    try {
      if (this.isBroken) return `aborted: ${this.spent ?? 'it failed'}`;
      await this.settled();
      const heap = await this.checkMemory();
      // oxlint-disable-next-line unicorn/require-post-message-target-origin
      this.canary.postMessage('end');
      const { last, hashes, slowestMs, calls } = await this.canaryEnd;
      if (new Set(hashes).size > 1) this.fail(`the members differ:\n${hashes.join('\n')}`);
      const trace = this.cluster.members
        .map(({ log }) => /^.*\n +at .*\.js.*$/m.exec(log)?.[0] ?? '')
        .join('');
      if (trace !== '') this.fail(`an unexpected error: ${trace}`);
      await this.checkRestart(last);
      return `the canary made ${calls} calls, the slowest took ${slowestMs} ms; ${heap}`;
    } catch (error) {
      // Look back further for suspects, because the failing call may have waited for a long time.
      this.fail(`no response during the final checks: ${(error as Error).message}`, Date.now() - 20_000);
      return 'aborted';
    } finally {
      this.isEnding = true;
      await this.canary.terminate();
      await this.cluster.end();
    }
  }

  /**
   * Checks for leaks. First deletes all keys except the canary's, since stored data legitimately uses memory.
   */
  private async checkMemory(): Promise<string> {
    const [first] = this.cluster.members as [ClusterMember];
    await first.call('kv/deleterange', { key: btoa('\0'), range_end: btoa(canaryPrefix) }, cleaningMsMax);
    const response = await first.call(
      'kv/deleterange',
      { key: btoa(canaryRangeEnd), range_end: btoa('\0') },
      cleaningMsMax,
    );
    const { revision } = response['header'] as { readonly revision: string };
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

  /**
   * Frees the memory held by fuzzed v2 keys and log entries. It deletes the v2 keys, and then makes many
   * small writes, because a member retains its latest log entries and v2 events.
   */
  private async forgetV2AndLog(url: string): Promise<void> {
    const root = (await (await fetch(`${url}/v2/keys/`)).json()) as {
      readonly node?: { readonly nodes?: readonly { readonly key: string }[] };
    };
    // Also delete `/_d`, a hidden directory that the v2 inputs write to and that listings omit.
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

  private async checkRestart(last: CanaryEnd['last']): Promise<void> {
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

/** Returns the first port of an unused block. */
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

/**
 * Counts the HTTP/2 HEADERS frames in `bytes` that have `flag` set. With flag 0, that is the number of calls
 * that a request starts. With END_STREAM, it is the number of calls that a response ends.
 */
function countHeaders(bytes: Buffer, start: number, flag: number): number {
  let count = 0;
  for (let at = start; at + 9 <= bytes.length; at += 9 + bytes.readUIntBE(at, 3)) {
    if (bytes[at + 3] === headersFrame && ((bytes[at + 4] as number) & flag) === flag) count++;
  }
  return count;
}

/** Preloaded into each member. On SIGUSR2, runs the GC and logs the heap size. */
const heapReporter = `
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
  return eventually(`${member.name} reports its heap size`, () => {
    const bytes = /heap (\d+) bytes/.exec(member.log.slice(before))?.[1];
    return Promise.resolve(bytes === undefined ? null : Number(bytes));
  });
}

async function canaryKeys(member: ClusterMember): Promise<ReadonlyMap<string, string>> {
  await member.isReady();
  const response = await member.call('kv/range', {
    key: btoa(canaryPrefix),
    range_end: btoa(canaryRangeEnd),
  });
  const pairs = (response['kvs'] ?? []) as readonly { readonly key: string; readonly value?: string }[];
  return new Map(pairs.map(({ key, value = '' }) => [atob(key), atob(value)]));
}

/** A connection that is idle for this long is considered finished. */
const quietMs = 150;
const connectionMsMax = 2000;
/**
 * The size of the pieces in which an input is sent. One piece fits in the initial HTTP/2 window and in a
 * socket buffer.
 */
const pieceBytes = 48 * 1024;

/**
 * Sends the bytes to a port and reads the whole response. How the bytes are split into packets depends only
 * on their length, so a saved input replays exactly.
 */
function sendRaw(port: number, bytes: Buffer): Promise<void> {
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
    // For HTTP/2, close the connection once every call has ended. The count may miss a frame that is split
    // across packets, in which case the idle timeout closes the connection.
    let calls = bytes.subarray(0, 3).toString() === 'PRI' ? countHeaders(bytes, prefaceBytes, 0) : Infinity;
    socket.on('data', (piece: Buffer) => {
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
