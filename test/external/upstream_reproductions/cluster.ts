/**
 * Starts a disposable etcd cluster on loopback for each repro.ts, as cluster.sh does for each repro.sh.
 *
 *     NAME/repro.ts ETCD
 *
 * ETCD is a binary of etcd 3.6 or later. The scripts use ports from PORT (default 23800).
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

const etcd = process.argv[2] ?? '';
const port = Number(process.env['PORT'] ?? 23_800);
const clientUrl = (member: number): string => `http://127.0.0.1:${port + member}`;
const peerUrl = (member: number): string => `http://127.0.0.1:${port + 10 + member}`;

export const print = (line: string): void => void process.stdout.write(`${line}\n`);
/** A running member. Disposing of it kills it. */
export interface Member extends AsyncDisposable {
  readonly child: ChildProcess;
  stop(signal: NodeJS.Signals): Promise<void>;
}

/** Starts a member of a cluster of `size`, with its data below `directory`. `onLine` receives its log. */
export function start(
  member: number,
  size: number,
  directory: string,
  onLine = (_line: string): void => {},
  moreFlags: Readonly<Record<string, string>> = {},
): Member {
  const flags = {
    name: `n${member}`,
    'data-dir': join(directory, `n${member}`),
    'listen-client-urls': clientUrl(member),
    'advertise-client-urls': clientUrl(member),
    'listen-peer-urls': peerUrl(member),
    'initial-advertise-peer-urls': peerUrl(member),
    'initial-cluster': Array.from({ length: size }, (_, at) => `n${at + 1}=${peerUrl(at + 1)}`).join(),
    'snapshot-count': 50,
    'snapshot-catchup-entries': 5,
    ...moreFlags,
  };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const child = spawn(etcd, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  const exited = once(child, 'exit');
  createInterface(child.stderr).on('line', onLine);
  const stop = async (signal: NodeJS.Signals): Promise<void> => {
    child.kill(signal);
    await exited;
  };
  return { child, stop, [Symbol.asyncDispose]: () => stop('SIGKILL') };
}

/** Sends a request to a member's JSON gateway. */
export function send(member: number, path: string, body: object, token?: string): Promise<Response> {
  return fetch(`${clientUrl(member)}/v3/${path}`, {
    method: 'POST',
    headers: token === undefined ? {} : { authorization: token },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(10_000),
  });
}

/** Like `send`, but retries for 30 s until the request succeeds. Returns the response's body. */
export async function call(
  member: number,
  path: string,
  body: object,
  token?: string,
): Promise<Record<string, unknown>> {
  for (const deadline = Date.now() + 30_000; Date.now() < deadline; await sleep(50)) {
    const response = await send(member, path, body, token).catch(() => null);
    if (response?.ok === true) return (await response.json()) as Record<string, unknown>;
  }
  throw new Error(`n${member} does not respond to ${path}`);
}

/** Waits until a member of a cluster of `size` takes itself for the leader, and returns its number. */
export async function findLeader(size: number): Promise<number> {
  for (; ; await sleep(50))
    for (let member = 1; member <= size; member++) {
      const { header, leader } = await call(member, 'maintenance/status', {});
      if ((header as { member_id: string }).member_id === leader) return member;
    }
}

/**
 * Runs a script in a temporary directory. It returns whether the bug has shown. The exit code is 1 if it has,
 * 0 if it has not, and 2 on errors.
 */
export async function main(bug: string, script: (directory: string) => Promise<boolean>): Promise<void> {
  try {
    if (!existsSync(etcd)) throw new Error('usage: repro.ts ETCD, the path of an etcd binary');
    using folder = mkdtempDisposableSync(join(tmpdir(), 'etcd-repro-'));
    if (!(await script(folder.path))) return;
    print(`BUG: ${bug}`);
    process.exitCode = 1;
  } catch (error) {
    process.stderr.write(`${String(error)}\n`);
    process.exitCode = 2;
  }
}
