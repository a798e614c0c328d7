/**
 * What an operator can do when a member does not start, with the commands for it. What went wrong matters less than what is left:
 *
 *     other members             they have everything: this one is taken out and added again with an empty directory
 *     the database is whole     a new cluster of one begins with its contents (`ctl snapshot restore`). It is at most a batch of 100 ms behind
 *     the log is whole          and begins with entry 1: without its snapshots and database the member makes them again from it
 *     nothing                   a backup
 *
 * A log that was made with a directory from a backup begins with entry 1, too, but what was in the backup is not in it.
 */
import { NodeIdTable } from '../../base/ids.ts';
import type { Disk } from '../../ports.ts';
import { EntryType } from '../../raft/entry.ts';
import { dbPath, snapDirectory, walDirectory } from '../../server/boot.ts';
import { Buckets } from '../../storage/backend/bucket_names.ts';
import { readDatabase } from '../../storage/backend/database.ts';
import { listSegments, noSnapshot } from '../../storage/wal/recover.ts';
import { readLog } from '../../storage/wal/replay.ts';
import { etcdVersion } from '../../version.ts';
import { readLogOwner } from '../config/member_config.ts';
import type { ServeConfig } from '../config/serve_config.ts';
import { shellWord } from './printing.ts';

/** What a member says that was removed, one whose place was taken before, and one that can't trust its directory. */
const removed = /permanently removed/;
const takenBefore = /^member ([0-9a-f]+) has already been bootstrapped/;
const damaged = /^(?:wal|snap|backend): /;
const newer = /^backend: newerVersion.*found (\S+)$/;
const ofDisk = /^(?:disk|E[A-Z]+): /;

/** The reason for which a member does not go on, and then what to do about it, if that is known. */
export function withWayOn(reason: string, config: ServeConfig, disk: Disk): string {
  const { dataDirectory } = config;
  if (removed.test(reason))
    return told(
      `${reason}. To have it back, add it again and start it with an empty directory`,
      again(config),
    );
  const id = takenBefore.exec(reason)?.[1];
  if (id !== undefined)
    return told(`${reason}. If its directory is lost, take it out and add it again`, anew(config, id));
  if (ofDisk.test(reason))
    return `${dataDirectory}: ${reason}. See to the disk (its room, its rights, its health), then start the member again`;
  const version = newer.exec(reason)?.[1];
  if (version !== undefined)
    return `${dataDirectory}: its cluster is of version ${version}, and this is an etcd ${etcdVersion}: start it with one of its own version`;
  if (!damaged.test(reason)) return reason;
  const sentence = `the member can't start on ${dataDirectory}: ${reason}`;
  const members = membersIn(disk);
  const [alone, commands] = wayAlone(config, disk, members !== null);
  const owner = readable(() => readLogOwner(disk))?.member.toString(16);
  if ((members ?? config.initialCluster.length) <= 1) return told(`${sentence}. ${alone}`, commands);
  const others =
    'The other members have everything: take this one out, and add it again with an empty directory';
  return `${told(`${sentence}. ${others}`, anew(config, owner ?? 'ID'))}\n${told(`If most of them are lost: ${alone}`, commands)}`;
}

function told(sentence: string, commands: readonly string[]): string {
  return [`${sentence}:`, ...commands.map((command) => `  ${command}`)].join('\n');
}

const ctl = 'detcd ctl --endpoints=ANOTHER_MEMBER member';

function again({ name, advertisePeerUrls }: ServeConfig): string[] {
  return [
    `${ctl} add ${shellWord(name)} --peer-urls=${shellWord(advertisePeerUrls.join(','))}`,
    'detcd serve --data-dir=EMPTY --initial-cluster-state=existing --initial-cluster=AS_PRINTED_BY_ADD ...',
  ];
}

function anew(config: ServeConfig, id: string): string[] {
  return [`${ctl} remove ${id}`, ...again(config)];
}

/** For a member without others. */
function wayAlone(config: ServeConfig, disk: Disk, hasDatabase: boolean): readonly [string, string[]] {
  const { dataDirectory } = config;
  if (hasDatabase) {
    const file = `${shellWord(`${dataDirectory}/${dbPath}`)} --skip-hash-check`;
    return ['Its database is whole: make a new directory of it, and start with that', restored(config, file)];
  }
  if (readable(() => hasEverything(disk)) === true) {
    const snaps = `${dataDirectory}/${snapDirectory}`;
    const move = `mv ${shellWord(snaps)} ${shellWord(`${snaps}.damaged`)}`;
    return ['Its log has everything: put the rest aside, and start it again', [move]];
  }
  return ['Neither its log nor its database is whole: go on from a backup', restored(config, 'BACKUP')];
}

function restored(config: ServeConfig, file: string): string[] {
  const { name, advertisePeerUrls, clusterToken, dataDirectory } = config;
  const directory = shellWord(`${dataDirectory}.restored`);
  const urls = advertisePeerUrls.join(',');
  const cluster = advertisePeerUrls.map((url) => `${name}=${url}`).join(',');
  const flags = {
    name,
    'initial-cluster': cluster,
    'initial-advertise-peer-urls': urls,
    'initial-cluster-token': clusterToken,
  };
  const given = Object.entries(flags).map(([flag, value]) => `--${flag}=${shellWord(value)}`);
  return [
    `detcd ctl snapshot restore ${file} --data-dir=${directory} ${given.join(' ')}`,
    `detcd serve --data-dir=${directory} ...`,
  ];
}

// --- what is left

/** Null: it is not there, or can't be trusted. */
function readable<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch {
    return null;
  }
}

/** How many members the database knows; null if it is not whole. */
function membersIn(disk: Disk): number | null {
  return readable(() => {
    const members = readDatabase(disk.read(dbPath, 0, disk.sizeBytes(dbPath))).root.bucket(Buckets.members);
    const cursor = members?.cursor();
    let count = 0;
    for (let found = cursor?.first() ?? false; found; found = cursor?.next() ?? false) count++;
    return count;
  });
}

function hasEverything(disk: Disk): boolean {
  const segments = listSegments(disk, walDirectory);
  const { entries, snapshots } = readLog(disk, walDirectory, segments, noSnapshot, new NodeIdTable()).replay;
  const firstRequest = entries.findIndex(({ type }) => type === EntryType.normal);
  const fromBackup = snapshots.some(({ index }) => index > 0 && index <= firstRequest);
  return entries[0]?.index === 1 && firstRequest >= 0 && !fromBackup;
}
