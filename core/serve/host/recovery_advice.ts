/**
 * Adds recovery instructions to the error of a member that has failed or cannot start. For corrupt data, the
 * advice depends on what is intact:
 *
 * - Other members: remove this member and add it again with an empty directory.
 * - The database: restore a one-member cluster from it (`ctl snapshot restore`). The database may lack the
 *   last 100 ms of writes.
 * - The WAL, from entry 1 on: move the snapshots and database aside. The member rebuilds them from the WAL.
 * - Nothing: restore a backup.
 *
 * A WAL does not count as intact if its directory was restored from a backup. It starts at entry 1, but lacks
 * the backup's data.
 */
import { NodeIdTable } from '../../base/ids.ts';
import type { Disk } from '../../ports.ts';
import { EntryType } from '../../raft/entry.ts';
import { dbPath, snapDirectory, walDirectory } from '../../server/boot.ts';
import { Buckets } from '../../storage/backend/bucket_names.ts';
import { readDatabase } from '../../storage/backend/database.ts';
import { listSegments, noSnapshot } from '../../storage/wal/recover.ts';
import { readLog } from '../../storage/wal/replay.ts';
import { peerVersion } from '../../version.ts';
import { readLogOwner } from '../config/member_config.ts';
import type { ServeConfig } from '../config/serve_config.ts';
import { shellQuote } from '../../host/printing.ts';

/** Patterns that classify the reason a member failed. */
const removed = /permanently removed/;
const alreadyBootstrapped = /^member ([0-9a-f]+) has already been bootstrapped/;
const damaged = /^(?:wal|snap|backend): /;
const newer = /^backend: newerVersion.*found (\S+)$/;
const ofDisk = /^(?:disk|E[A-Z]+): /;

/** Returns `reason`, followed by recovery instructions if there are any for it. */
export function withRecoveryAdvice(reason: string, config: ServeConfig, disk: Disk): string {
  const { dataDirectory } = config;
  if (removed.test(reason))
    return formatAdvice(
      `${reason}. To rejoin, add the member again and start it with an empty directory`,
      addCommands(config),
    );
  const id = alreadyBootstrapped.exec(reason)?.[1];
  if (id !== undefined)
    return formatAdvice(
      `${reason}. If its directory is lost, remove the member and add it again`,
      replaceCommands(config, id),
    );
  if (ofDisk.test(reason))
    return `${dataDirectory}: ${reason}. Check the disk (free space, permissions, health), then restart the member`;
  const version = newer.exec(reason)?.[1];
  if (version !== undefined)
    return `${dataDirectory}: the cluster version is ${version}, but this server has the file formats of etcd ${peerVersion}: use a server of the cluster's version`;
  if (!damaged.test(reason)) return reason;
  const problem = `the member can't start on ${dataDirectory}: ${reason}`;
  const members = countMembers(disk);
  const [alone, commands] = standaloneAdvice(config, disk, members !== null);
  const owner = tryRead(() => readLogOwner(disk))?.member.toString(16);
  if ((members ?? config.initialCluster.length) <= 1) return formatAdvice(`${problem}. ${alone}`, commands);
  const others =
    'The other members have all the data: remove this member and add it again with an empty directory';
  return `${formatAdvice(`${problem}. ${others}`, replaceCommands(config, owner ?? 'ID'))}\n${formatAdvice(`If a majority of them is lost: ${alone}`, commands)}`;
}

function formatAdvice(problem: string, commands: readonly string[]): string {
  return [`${problem}:`, ...commands.map((command) => `  ${command}`)].join('\n');
}

const ctl = 'detcd etcd ctl --endpoints=ANOTHER_MEMBER member';

function addCommands({ name, advertisePeerUrls }: ServeConfig): string[] {
  return [
    `${ctl} add ${shellQuote(name)} --peer-urls=${shellQuote(advertisePeerUrls.join(','))}`,
    'detcd etcd serve --data-dir=EMPTY --initial-cluster-state=existing --initial-cluster=AS_PRINTED_BY_ADD ...',
  ];
}

function replaceCommands(config: ServeConfig, id: string): string[] {
  return [`${ctl} remove ${id}`, ...addCommands(config)];
}

/** Returns the advice and commands for recovering without other members. */
function standaloneAdvice(
  config: ServeConfig,
  disk: Disk,
  hasDatabase: boolean,
): readonly [string, string[]] {
  const { dataDirectory } = config;
  if (hasDatabase) {
    const file = `${shellQuote(`${dataDirectory}/${dbPath}`)} --skip-hash-check`;
    return [
      'The database is intact: restore it into a new directory and start from there',
      restoreCommands(config, file),
    ];
  }
  if (tryRead(() => isWalComplete(disk)) === true) {
    const snaps = `${dataDirectory}/${snapDirectory}`;
    const move = `mv ${shellQuote(snaps)} ${shellQuote(`${snaps}.damaged`)}`;
    return ['The WAL is complete: move the snapshots and database aside, then restart the member', [move]];
  }
  return ['Neither the WAL nor the database is intact: restore a backup', restoreCommands(config, 'BACKUP')];
}

function restoreCommands(config: ServeConfig, file: string): string[] {
  const { name, advertisePeerUrls, clusterToken, dataDirectory } = config;
  const directory = shellQuote(`${dataDirectory}.restored`);
  const urls = advertisePeerUrls.join(',');
  const cluster = advertisePeerUrls.map((url) => `${name}=${url}`).join(',');
  const flags = {
    name,
    'initial-cluster': cluster,
    'initial-advertise-peer-urls': urls,
    'initial-cluster-token': clusterToken,
  };
  const given = Object.entries(flags).map(([flag, value]) => `--${flag}=${shellQuote(value)}`);
  return [
    `detcd etcd ctl snapshot restore ${file} --data-dir=${directory} ${given.join(' ')}`,
    `detcd etcd serve --data-dir=${directory} ...`,
  ];
}

// --- Checking which parts of the data directory are intact

/** Returns the result of `read`, or null if it throws, as it does for missing or corrupt data. */
function tryRead<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch {
    return null;
  }
}

/** Counts the members in the database. Returns null if the database is corrupt. */
function countMembers(disk: Disk): number | null {
  return tryRead(() => {
    const members = readDatabase(disk.read(dbPath, 0, disk.sizeBytes(dbPath))).root.bucket(Buckets.members);
    const cursor = members?.cursor();
    let count = 0;
    for (let found = cursor?.first() ?? false; found; found = cursor?.next() ?? false) count++;
    return count;
  });
}

function isWalComplete(disk: Disk): boolean {
  const segments = listSegments(disk, walDirectory);
  const { entries, snapshots } = readLog(disk, walDirectory, segments, noSnapshot, new NodeIdTable()).replay;
  const firstRequest = entries.findIndex(({ type }) => type === EntryType.normal);
  const fromBackup = snapshots.some(({ index }) => index > 0 && index <= firstRequest);
  return entries[0]?.index === 1 && firstRequest >= 0 && !fromBackup;
}
