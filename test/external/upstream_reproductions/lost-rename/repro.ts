#!/usr/bin/env node
/**
 * A follower loses acknowledged writes if it loses power just after it has installed a snapshot. It
 * renames the received database without syncing the directory, and its old database gets the snapshot's index
 * when it is closed. ext4 undoes the rename for up to 5 s, and the member then takes the old one to be current.
 *
 * The follower keeps its data in a loop image, and a copy of the mounted image is what a power loss leaves.
 * So the script needs Linux, root and the filesystem's mkfs. XFS keeps the rename, and serves as a control.
 *
 *     repro.ts ETCD [ext4|xfs]
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { call, main, type Member, print, start } from '../cluster.ts';

const filesystem = process.argv[3] ?? 'ext4';

const run = (command: string, ...args: string[]): string =>
  execFileSync(command, args, { encoding: 'utf8', stdio: 'pipe' }).trim();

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
async function reproduce(directory: string): Promise<boolean> {
  const [image, copy] = [join(directory, 'disk.img'), join(directory, 'copy.img')];
  run('truncate', '-s', '1G', image);
  run(`mkfs.${filesystem}`, '-q', image);
  await using others = new AsyncDisposableStack();
  for (const member of [1, 2]) others.use(start(member, 3, directory));
  let acknowledged = 0;
  const put = async (count: number): Promise<void> => {
    for (const end = acknowledged + count; acknowledged < end; acknowledged++)
      await call(1, 'kv/put', { key: btoa(`k${acknowledged}`) });
  };
  {
    using disk = mount(image);
    await using first = start(3, 3, disk.path);
    await put(20);
    await countKeys(3);
    await first.stop('SIGTERM');
    await put(200);
    const closed = Promise.withResolvers<void>();
    await using second: Member = start(3, 3, disk.path, (line) => {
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
  await using _restarted = start(3, 3, disk.path);
  await put(1);
  const counts = await Promise.all([1, 2, 3].map(countKeys));
  print(`${acknowledged} keys were acknowledged, and the members have ${counts.join(', ')}`);
  return counts.some((count) => count < acknowledged);
}

await main('the power loss undid the rename of the snapshot, and the old database had its index', reproduce);
