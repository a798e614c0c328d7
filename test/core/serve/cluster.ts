/** Runs a cluster of detcd and etcd processes on loopback. */
import { type ChildProcess, spawn } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../../core/host/package_root.ts';
import { etcdctl, guardOf, scratchDirectory } from '../../support/etcd_process.ts';
import { freePort } from '../../support/free_port.ts';
import { waitMsMax, waitUntil } from '../../support/timeouts.ts';

const detcdProgram = fileURLToPath(new URL('cli/detcd.mjs', packageRoot));
/** The timeout of a call that is retried, or that goes to a member that may be paused. */
const probeMs = 2000;

export type Program = 'detcd' | 'etcd';

export interface ClusterOptions {
  readonly args?: readonly string[];
  /** The scheme of the peer URLs. */
  readonly scheme?: 'http' | 'https';
  /**
   * Assigns two consecutive ports per member from here on, which makes member ids reproducible. Default: any
   * free ports.
   */
  readonly firstPort?: number;
  /** The executable of the program `etcd` (default: the one on the PATH). */
  readonly etcdPath?: string;
  /** Returns the group id of a member's process, which only root can set (default: that of this process). */
  readonly gidOf?: (member: ClusterMember) => number;
  /** Added to this process's environment. */
  readonly env?: Readonly<Record<string, string>>;
}

export async function eventually<Result>(what: string, probe: () => Promise<Result | null>): Promise<Result> {
  const deadline = Date.now() + waitMsMax;
  let failure: unknown = null;
  for (;;) {
    try {
      const found = await probe();
      if (found !== null) return found;
    } catch (error) {
      failure = error;
    }
    if (Date.now() > deadline) throw new Error(`${what}: not within ${waitMsMax} ms`, { cause: failure });
    await pause(50);
  }
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

export class ClusterMember {
  readonly name: string;
  readonly program: Program;
  readonly url: string;
  readonly peerUrl: string;
  readonly directory: string;
  log = '';
  private readonly options: ClusterOptions;
  private child: ChildProcess | null = null;
  private guard: ChildProcess | null = null;

  constructor(
    parts: Pick<ClusterMember, 'name' | 'program' | 'url' | 'peerUrl' | 'directory'>,
    options: ClusterOptions,
  ) {
    this.name = parts.name;
    this.program = parts.program;
    this.url = parts.url;
    this.peerUrl = parts.peerUrl;
    this.directory = parts.directory;
    this.options = options;
  }

  start(initialCluster: string, state: 'new' | 'existing'): void {
    const flags = [
      `--name=${this.name}`,
      `--data-dir=${this.directory}`,
      `--listen-client-urls=${this.url}`,
      `--advertise-client-urls=${this.url}`,
      `--listen-peer-urls=${this.peerUrl}`,
      `--initial-advertise-peer-urls=${this.peerUrl}`,
      `--initial-cluster=${initialCluster}`,
      `--initial-cluster-state=${state}`,
      ...(this.options.args ?? []),
    ];
    const env = { ...process.env, ...this.options.env };
    const [program, first] =
      this.program === 'etcd'
        ? [this.options.etcdPath ?? 'etcd', []]
        : [process.execPath, [detcdProgram, 'etcd', 'serve']];
    this.log = '';
    const gid = this.options.gidOf?.(this);
    const child = spawn(program, [...first, ...flags], { stdio: ['ignore', 'ignore', 'pipe'], env, gid });
    child.on('error', (error) => (this.log += error.message));
    child.stderr?.on('data', (text: Buffer) => (this.log += text.toString()));
    this.child = child;
    this.guard = guardOf(child, '');
  }

  get pid(): number | undefined {
    return this.child?.pid;
  }

  signal(signal: NodeJS.Signals): void {
    this.child?.kill(signal);
  }

  /** Waits for the process to exit and returns its exit code, or null if a signal killed it. */
  async ended(): Promise<number | null> {
    const { child } = this;
    if (child === null) return null;
    if (child.exitCode === null && child.signalCode === null) {
      await new Promise((resolve) => child.once('exit', resolve));
    }
    this.guard?.kill('SIGKILL');
    return child.exitCode;
  }

  async end(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.signal('SIGCONT');
    this.signal(signal);
    await this.ended();
  }

  /** Calls the JSON gateway. Rejects with the response body on an error. */
  async call(
    method: string,
    body: unknown,
    timeoutMs = waitMsMax,
  ): Promise<Readonly<Record<string, unknown>>> {
    const signal = AbortSignal.timeout(timeoutMs);
    const response = await fetch(`${this.url}/v3/${method}`, {
      method: 'POST',
      body: JSON.stringify(body),
      signal,
    });
    const text = await response.text();
    if (response.status !== 200) throw new Error(text);
    return JSON.parse(text) as Readonly<Record<string, unknown>>;
  }

  /** Puts a key. Retries if an election interrupts the put, because a starved leader can lose its term. */
  async put(key: string, value: string): Promise<void> {
    await waitUntil(`put ${key}`, () =>
      this.call('kv/put', { key: btoa(key), value: btoa(value) }).then(
        () => true,
        (error: unknown) => {
          if (/etcdserver: (?:leader changed|no leader|request timed out)/.test(String(error))) return false;
          throw error;
        },
      ),
    );
  }

  async isReady(): Promise<void> {
    await eventually(`${this.name} is ready: ${this.log.slice(-3000)}`, async () => {
      if (this.child?.exitCode !== null) throw new Error(this.log.slice(-3000));
      await this.call('kv/range', { key: btoa('ready') }, probeMs);
      return true;
    });
  }

  ctl(...args: readonly string[]): string {
    return etcdctl(`--endpoints=${this.url}`, ...args);
  }

  /** Returns the member's id and its leader's id, in hex. */
  async status(timeoutMs = waitMsMax): Promise<{ readonly id: string; readonly leader: string }> {
    const reply = await this.call('maintenance/status', {}, timeoutMs);
    const header = reply['header'] as { readonly member_id: string };
    const hex = (text: unknown): string => BigInt(typeof text === 'string' ? text : 0).toString(16);
    return { id: hex(header.member_id), leader: hex(reply['leader']) };
  }
}

/**
 * Retries a membership change until it succeeds. etcd requires that all members have been connected for five
 * seconds.
 */
export async function reconfigure(via: ClusterMember, ...args: readonly string[]): Promise<void> {
  await eventually(`member ${args.join(' ')}`, () => {
    via.ctl('member', ...args);
    return Promise.resolve(true);
  });
}

export class Cluster {
  readonly members: ClusterMember[] = [];
  private readonly root = scratchDirectory();
  private readonly options: ClusterOptions;
  private planned = 0;

  private constructor(options: ClusterOptions) {
    this.options = options;
  }

  /** Starts a new cluster and resolves when all members are ready. */
  static async begin(programs: readonly Program[], options: ClusterOptions = {}): Promise<Cluster> {
    const cluster = new Cluster(options);
    for (const program of programs) await cluster.plan(program);
    const initial = cluster.initialCluster;
    for (const member of cluster.members) member.start(initial, 'new');
    try {
      await Promise.all(cluster.members.map((member) => member.isReady()));
    } catch (error) {
      await cluster.end();
      throw error;
    }
    return cluster;
  }

  /** Allocates a member without starting it. */
  async plan(program: Program, args: readonly string[] = []): Promise<ClusterMember> {
    const { firstPort } = this.options;
    const [port, peerPort] =
      firstPort === undefined
        ? await Promise.all(Array.from({ length: 2 }, freePort))
        : [firstPort + 2 * this.planned, firstPort + 2 * this.planned + 1];
    const name = `m${++this.planned}`;
    const [url, peerUrl] = [
      `http://127.0.0.1:${port}`,
      `${this.options.scheme ?? 'http'}://127.0.0.1:${peerPort}`,
    ];
    const where = { name, program, url, peerUrl, directory: join(this.root, name) };
    const member = new ClusterMember(where, {
      ...this.options,
      args: [...(this.options.args ?? []), ...args],
    });
    this.members.push(member);
    return member;
  }

  get initialCluster(): string {
    return this.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
  }

  restart(member: ClusterMember): void {
    member.start(this.initialCluster, 'new');
  }

  /** Adds a member to the running cluster, starts it and resolves when it is ready. */
  async join(program: Program, args: readonly string[] = []): Promise<ClusterMember> {
    const via = this.members[0] as ClusterMember;
    const member = await this.plan(program, args);
    await reconfigure(via, 'add', member.name, `--peer-urls=${member.peerUrl}`);
    member.start(this.initialCluster, 'existing');
    await member.isReady();
    return member;
  }

  /** Excludes a member from --initial-cluster and from later checks. */
  forget(member: ClusterMember): void {
    this.members.splice(this.members.indexOf(member), 1);
  }

  /** Waits for a leader that a majority agrees on. */
  leader(): Promise<ClusterMember> {
    return eventually('a leader', async () => {
      const statuses = await Promise.all(
        this.members.map((member) =>
          member.status(probeMs).then(
            ({ id, leader }) => ({ member, id, leader }),
            () => null,
          ),
        ),
      );
      const found = statuses.find((one) => one !== null && one.id === one.leader);
      const followers = statuses.filter((one) => one?.leader === found?.id);
      return found && followers.length > this.members.length / 2 ? found.member : null;
    });
  }

  /** Waits until all members report the same hash at the same revision, and returns it. */
  agreedHash(): Promise<string> {
    const endpoints = this.members.map(({ url }) => url).join(',');
    return eventually('equal hashes', async () => {
      const statuses = JSON.parse(
        etcdctl(`--endpoints=${endpoints}`, 'endpoint', 'hashkv', '-w', 'json'),
      ) as readonly {
        readonly HashKV: { readonly hash: number; readonly header: { readonly revision: number } };
      }[];
      const hashes = new Set(statuses.map(({ HashKV }) => `${HashKV.header.revision}: ${HashKV.hash}`));
      if (statuses.length !== this.members.length || hashes.size !== 1)
        throw new Error([...hashes].join(', '));
      return [...hashes][0] as string;
    });
  }

  /** Writes `count` keys in concurrent batches. */
  async fill(count: number, prefix: string, via: ClusterMember): Promise<void> {
    const atOnce = 40;
    for (let at = 0; at < count; at += atOnce) {
      const puts = Array.from({ length: Math.min(atOnce, count - at) }, (_, i) =>
        via.put(`${prefix}${at + i}`, `value ${at + i}`),
      );
      await Promise.all(puts);
    }
  }

  async end(): Promise<void> {
    await Promise.all(this.members.map((member) => member.end()));
    rmSync(this.root, { recursive: true, force: true });
  }
}

export async function withCluster<Result>(
  programs: readonly Program[],
  options: ClusterOptions,
  work: (cluster: Cluster) => Promise<Result>,
): Promise<Result> {
  const cluster = await Cluster.begin(programs, options);
  try {
    return await work(cluster);
  } finally {
    await cluster.end();
  }
}
