/**
 * Runs a real etcd 3.4 on loopback, with etcdctl, as the oracle for data directories, responses and hashes.
 */
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasOracle } from './oracle.ts';
import { freePort } from './free_port.ts';
import { waitMsMax, withCtlTimeouts } from './timeouts.ts';

const probeMs = 5000;
/**
 * The maximum number of attempts to start etcd. A start can fail because another process takes a chosen port
 * before etcd listens on it.
 */
const startsMax = 3;
/**
 * The free space that /dev/shm needs in order to hold data directories. It is enough for a few concurrent
 * etcd processes, each with two preallocated WAL segments and a database.
 */
const memoryBytesMin = 2 ** 30;
const remedy = 'apt-get install etcd-server etcd-client';

function isVersion34(program: string, word: string): boolean {
  const env = { ...process.env, ETCDCTL_API: '3' };
  const { status, stdout } = spawnSync(program, [word], { encoding: 'utf8', env });
  return status === 0 && /^etcd(ctl)? version: 3\.4\./i.test(stdout);
}

const isInstalled = isVersion34('etcd', '--version') && isVersion34('etcdctl', 'version');

/** Whether the tests that need etcd should run. */
export const hasEtcd = hasOracle('etcd 3.4', isInstalled, remedy);

export interface EtcdOptions {
  /** An existing data directory, which is never removed. Default: a new one that `end` removes. */
  readonly directory?: string;
  /** A database file that the new data directory is restored from. */
  readonly snapshot?: Uint8Array;
  readonly args?: readonly string[];
}

/** A response of the JSON gateway. It encodes int64 as strings and bytes as base64. */
export type GatewayResponse = Readonly<Record<string, unknown>>;

export type GatewayReply =
  | { readonly kind: 'ok'; readonly body: GatewayResponse }
  | { readonly kind: 'error'; readonly code: number; readonly message: string };

/** Runs etcdctl; throws if it fails. */
export function etcdctl(...args: readonly string[]): string {
  return execFileSync('etcdctl', withCtlTimeouts(args), {
    env: { ...process.env, ETCDCTL_API: '3' },
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: waitMsMax,
  }).toString();
}

/** Creates a temporary directory, in memory if there is room, because etcd syncs every write. */
export function scratchDirectory(): string {
  const memory = '/dev/shm';
  const { bavail, bsize } = existsSync(memory) ? statfsSync(memory) : { bavail: 0, bsize: 0 };
  return mkdtempSync(join(bavail * bsize >= memoryBytesMin ? memory : tmpdir(), 'detcd-etcd-'));
}

export class EtcdProcess {
  readonly directory: string;
  readonly url: string;
  /** The auth token to send with every gateway call. */
  token: string | null = null;
  private readonly owned: string | null;
  private readonly child: ChildProcess;
  private readonly guard: ChildProcess;
  private log = '';

  private constructor(options: EtcdOptions, url: string, peerUrl: string) {
    this.owned = options.directory === undefined ? scratchDirectory() : null;
    this.directory = options.directory ?? join(this.owned ?? '', 'data');
    this.url = url;
    try {
      if (options.snapshot !== undefined) restore(options.snapshot, this.directory, peerUrl);
    } catch (failure) {
      this.remove();
      throw failure;
    }
    const flags = {
      name: 's1',
      'data-dir': this.directory,
      'listen-client-urls': url,
      'advertise-client-urls': url,
      'listen-peer-urls': peerUrl,
      'initial-advertise-peer-urls': peerUrl,
      'initial-cluster': `s1=${peerUrl}`,
      logger: 'zap',
      'log-level': 'error',
    };
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    this.child = spawn('etcd', [...args, ...(options.args ?? [])], {
      stdio: ['ignore', 'ignore', 'pipe'],
      // Fix the time zone, because etcd writes the expiry times in a v2 snapshot in local time.
      env: { ...process.env, TZ: 'UTC' },
    });
    const keep = (text: string): void => void (this.log = (this.log + text).slice(-4000));
    this.child.on('error', (error) => keep(error.message));
    this.child.stderr?.on('data', (text: Buffer) => keep(text.toString()));
    this.guard = guardOf(this.child, this.owned ?? '');
  }

  /** Starts etcd and waits until it is healthy. Otherwise cleans up and rejects with etcd's log. */
  static async start(options: EtcdOptions = {}): Promise<EtcdProcess> {
    if (!isInstalled) throw new Error(`etcd 3.4 not found; ${remedy}`);
    for (let attempt = 1; ; attempt++) {
      const [port, peerPort] = [await freePort(), await freePort()];
      const etcd = new EtcdProcess(options, `http://127.0.0.1:${port}`, `http://127.0.0.1:${peerPort}`);
      if (await etcd.becomesHealthy()) return etcd;
      await etcd.end('SIGKILL');
      if (attempt === startsMax || !etcd.log.includes('address already in use')) {
        throw new Error(
          `etcd in ${etcd.directory} ended, or was not healthy within ${waitMsMax} ms:\n${etcd.log}`,
        );
      }
    }
  }

  private get isRunning(): boolean {
    return this.child.pid !== undefined && this.child.exitCode === null && this.child.signalCode === null;
  }

  private async becomesHealthy(): Promise<boolean> {
    const deadline = Date.now() + waitMsMax;
    while (Date.now() < deadline && this.isRunning) {
      // Each attempt is short, because another process may have taken the port and may never respond.
      const health = await fetch(`${this.url}/health`, { signal: AbortSignal.timeout(probeMs) }).then(
        (response) => response.text(),
        () => '',
      );
      if (health.includes('"true"')) return true;
      await new Promise((resolve) => setTimeout(resolve, 30));
    }
    return false;
  }

  /** Sends one raw HTTP request, such as POST `/v3/kv/put`. */
  async request(
    method: string,
    path: string,
    body: string | null = null,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<{ readonly status: number; readonly body: string }> {
    const signal = AbortSignal.timeout(waitMsMax);
    const response = await fetch(`${this.url}${path}`, { method, body, headers: { ...headers }, signal });
    return { status: response.status, body: await response.text() };
  }

  /** Calls the JSON gateway, such as `kv/put`, and returns the response or the error. */
  async reply(method: string, body: unknown): Promise<GatewayReply> {
    const headers = this.token === null ? {} : { authorization: this.token };
    const response = await this.request('POST', `/v3/${method}`, JSON.stringify(body), headers);
    const parsed = JSON.parse(response.body) as GatewayResponse;
    if (response.status === 200) return { kind: 'ok', body: parsed };
    return { kind: 'error', code: Number(parsed['code']), message: String(parsed['message']) };
  }

  /** Like `reply`, but rejects on an error. */
  async call(method: string, body: unknown): Promise<GatewayResponse> {
    const reply = await this.reply(method, body);
    if (reply.kind === 'error') throw new Error(`${method}: ${reply.code} ${reply.message}`);
    return reply.body;
  }

  /** Runs etcdctl against this etcd. Throws if it fails. */
  ctl(...args: readonly string[]): string {
    return etcdctl(`--endpoints=${this.url}`, ...args);
  }

  /** Pauses or resumes etcd. */
  signal(name: 'SIGSTOP' | 'SIGCONT'): void {
    this.child.kill(name);
  }

  /** Sends the signal and waits for etcd to exit, so that its files no longer change. Idempotent. */
  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    if (this.isRunning) {
      const exited = new Promise((resolve) => this.child.once('exit', resolve));
      this.child.kill(signal);
      const killer = setTimeout(() => this.child.kill('SIGKILL'), waitMsMax);
      await exited;
      clearTimeout(killer);
    }
    this.guard.kill('SIGKILL');
  }

  /** Reads a file of the data directory. Call `stop` first. */
  file(path: string): Uint8Array {
    return new Uint8Array(readFileSync(join(this.directory, path)));
  }

  /** Lists the files in `path` with this extension, such as `.snap`, sorted by name. */
  files(path: string, ending: string): readonly string[] {
    const names = readdirSync(join(this.directory, path)).filter((name) => name.endsWith(ending));
    return names.toSorted((a, b) => (a < b ? -1 : 1));
  }

  /** Reads the database file. Call `stop` first, unless a torn or outdated copy is acceptable. */
  database(): Uint8Array {
    return this.file('member/snap/db');
  }

  /** Reads the WAL, which must have exactly one segment. Call `stop` first. */
  segment(): Uint8Array {
    const names = this.files('member/wal', '.wal');
    if (names.length !== 1) throw new Error(`expected one segment, found ${names.length}`);
    return this.file(`member/wal/${names[0]}`);
  }

  /** Stops etcd and removes its data directory, unless the caller provided the directory. */
  async end(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    await this.stop(signal);
    this.remove();
  }

  private remove(): void {
    if (this.owned !== null) rmSync(this.owned, { recursive: true, force: true });
  }
}

/** Runs `work` with a fresh etcd, and cleans up even if `work` fails. */
export async function withEtcd<Result>(
  options: EtcdOptions,
  work: (etcd: EtcdProcess) => Promise<Result>,
): Promise<Result> {
  const etcd = await EtcdProcess.start(options);
  try {
    return await work(etcd);
  } finally {
    await etcd.end();
  }
}

/**
 * Starts a shell that kills the child and removes `directory` when its stdin closes. That happens whenever
 * this process exits, even by a crash.
 */
export function guardOf({ pid }: ChildProcess, directory: string): ChildProcess {
  const script = 'read -r _; kill -9 "$0"; [ -z "$1" ] || rm -rf "$1"';
  const stdio = ['pipe', 'ignore', 'ignore'] as const;
  const guard = spawn('sh', ['-c', script, String(pid), directory], { stdio: [...stdio], detached: true });
  guard.on('error', () => undefined);
  guard.unref();
  return guard;
}

function restore(snapshot: Uint8Array, directory: string, peerUrl: string): void {
  const path = `${directory}.snapshot`;
  writeFileSync(path, snapshot);
  const cluster = [
    '--name=s1',
    `--initial-cluster=s1=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ];
  etcdctl('snapshot', 'restore', path, '--skip-hash-check', `--data-dir=${directory}`, ...cluster);
}
