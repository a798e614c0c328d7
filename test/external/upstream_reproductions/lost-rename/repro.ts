#!/usr/bin/env node
/**
 * A follower loses acknowledged writes if it loses power just after it has installed a snapshot.
 *
 * The follower keeps its data in a loop image, and a copy of the mounted image is what a power loss leaves.
 * So the script needs Linux, root and the filesystem's mkfs. XFS keeps the rename, and serves as a control.
 *
 *     repro.ts ETCD [ext4|xfs]
 *
 * Like the other scripts, it uses ports from PORT (default 23800), and exits with 1 if the bug shows, 0 if it
 * does not, and 2 on errors.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

const [etcd, filesystem = 'ext4'] = process.argv.slice(2);
const port = Number(process.env['PORT'] ?? 23_800);
const clientUrl = (member: number): string => `http://127.0.0.1:${port + member}`;
const peerUrl = (member: number): string => `http://127.0.0.1:${port + 10 + member}`;

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const run = (command: string, ...args: string[]): string =>
  execFileSync(command, args, { encoding: 'utf8', stdio: 'pipe' }).trim();

/** A running member. Disposing of it kills it. */
interface Member extends AsyncDisposable {
  readonly child: ChildProcess;
  stop(signal: NodeJS.Signals): Promise<void>;
}

function start(
  binary: string,
  member: number,
  directory: string,
  onLine = (_line: string): void => {},
): Member {
  const flags = {
    name: `n${member}`,
    'data-dir': join(directory, `n${member}`),
    'listen-client-urls': clientUrl(member),
    'advertise-client-urls': clientUrl(member),
    'listen-peer-urls': peerUrl(member),
    'initial-advertise-peer-urls': peerUrl(member),
    'initial-cluster': [1, 2, 3].map((each) => `n${each}=${peerUrl(each)}`).join(),
    'snapshot-count': 50,
    'snapshot-catchup-entries': 5,
  };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const child = spawn(binary, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  const exited = once(child, 'exit');
  createInterface(child.stderr).on('line', onLine);
  const stop = async (signal: NodeJS.Signals): Promise<void> => {
    child.kill(signal);
    await exited;
  };
  return { child, stop, [Symbol.asyncDispose]: () => stop('SIGKILL') };
}

/** Sends a request to a member's JSON gateway, and retries it for 30 s. */
async function call(member: number, path: string, body: object): Promise<{ readonly count?: string }> {
  for (const deadline = Date.now() + 30_000; Date.now() < deadline; await sleep(50)) {
    const request = { method: 'POST', body: JSON.stringify(body), signal: AbortSignal.timeout(3000) };
    const response = await fetch(`${clientUrl(member)}/v3/${path}`, request).catch(() => null);
    if (response?.ok === true) return (await response.json()) as { count?: string };
  }
  throw new Error(`n${member} does not respond to ${path}`);
}

/** Counts a member's keys with a linearizable read. */
async function countKeys(member: number): Promise<number> {
  const { count = 0 } = await call(member, 'kv/range', {
    key: btoa('k'),
    range_end: btoa('l'),
    count_only: true,
  });
  return Number(count);
}

function mount(image: string): Disposable & { readonly path: string } {
  const path = `${image}.mount`;
  mkdirSync(path);
  run('mount', '-o', 'loop', image, path);
  return { path, [Symbol.dispose]: () => void run('umount', path) };
}

/** Copies a mounted image while its device gets no write. */
function copyQuietly(image: string, mountPoint: string, copy: string): void {
  const device = basename(run('findmnt', '-no', 'SOURCE', mountPoint));
  // The fifth counter is that of the completed writes.
  const countWrites = () => readFileSync(`/sys/block/${device}/stat`, 'utf8').trim().split(/\s+/)[4];
  const before = countWrites();
  run('cp', '--sparse=always', image, copy);
  if (countWrites() !== before) throw new Error('the kernel wrote to the image during the copy: try again');
}

/** Returns whether the follower lacks keys in the end. */
async function reproduce(binary: string): Promise<boolean> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lost-rename-'));
  const [image, copy] = [join(folder.path, 'disk.img'), join(folder.path, 'copy.img')];
  run('truncate', '-s', '1G', image);
  run(`mkfs.${filesystem}`, '-q', image);
  await using others = new AsyncDisposableStack();
  for (const member of [1, 2]) others.use(start(binary, member, folder.path));
  let acknowledged = 0;
  const put = async (count: number): Promise<void> => {
    for (const end = acknowledged + count; acknowledged < end; acknowledged++)
      await call(1, 'kv/put', { key: btoa(`k${acknowledged}`) });
  };
  {
    using disk = mount(image);
    await using first = start(binary, 3, disk.path);
    await put(20);
    await countKeys(3);
    await first.stop('SIGTERM');
    await put(200);
    const closed = Promise.withResolvers<void>();
    await using second: Member = start(binary, 3, disk.path, (line) => {
      if (!line.includes('closed old backend file')) return;
      second.child.kill('SIGSTOP');
      closed.resolve();
    });
    AbortSignal.timeout(30_000).onabort = () => closed.reject(new Error('n3 has installed no snapshot'));
    await closed.promise;
    // A sync that the member has begun still ends.
    await sleep(100);
    copyQuietly(image, disk.path, copy);
  }
  using disk = mount(copy);
  await using _restarted = start(binary, 3, disk.path);
  await put(1);
  const counts = await Promise.all([1, 2, 3].map(countKeys));
  print(`${acknowledged} keys were acknowledged, and the members have ${counts.join(', ')}`);
  return counts.some((count) => count < acknowledged);
}

try {
  if (etcd === undefined) throw new Error('usage: repro.ts ETCD [ext4|xfs], with the path of an etcd binary');
  if (await reproduce(etcd)) {
    print('BUG: the power loss undid the rename of the snapshot, and the old database had its index');
    process.exitCode = 1;
  }
} catch (error) {
  process.stderr.write(`${String(error)}\n`);
  process.exitCode = 2;
}
