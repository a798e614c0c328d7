/**
 * The disk fault model: what can go wrong, when, and how it makes a member's copy of the log fail. The
 * `FailureMode` type below defines the words in the mode column. The platter is a disk's durable contents.
 *
 *     fault                 affects                          mode      remark
 *     slow, low bandwidth   every sync                       delays
 *     slow read             a program's asynchronous reads   delays
 *     open file limit       a program's `open`               none      etcd members have no descriptors
 *     stall                 every sync, until released       stops
 *     sync error            every sync                       stops     reads still return the lost data
 *     write error, full     a write, dropped or cut          stops     the file's next sync reports it
 *     read error            every read                       stops
 *     bit rot               bits on the platter              stops     corrupts, in files without checksums
 *     misdirected write     one sector of a sync             forgets   corrupts, in files without checksums
 *     stale read            one sector of a read             forgets   corrupts, in files without checksums
 *     lying sync            every sync                       forgets
 *     lost directory sync   every directory sync             forgets
 *     lost rename           a directory sync's first rename  forgets   later name changes are lost too
 *     swap                  two disks                        stops
 *     wipe                  the whole disk                   forgets   once the member starts on it
 *     power loss            unsynced sectors                 none      they were never guaranteed
 *
 * One disk may have several faults at once. The fault atlas (`Atlas`) limits the faults that detcd draws,
 * so that acknowledged data is never lost and a leader can always be elected. It never limits a fault that
 * the user names.
 */
import { assert } from '../../../core/base/assert.ts';

/** The latency of a disk's syncs. Each sync takes a minimum time plus an exponentially distributed delay. */
export interface DiskLatency {
  /** The minimum duration of an fsync. */
  readonly syncMinNs: number;
  /** The mean of the exponential delay that is added to the minimum. */
  readonly syncMeanNs: number;
  /** Limits this latency to the files in this folder. Other files get the default latency. */
  readonly under?: string;
}

/** The fsync latency of an SSD: at least 0.3 ms, and 2 ms on average. */
export const defaultDiskLatency: DiskLatency = { syncMinNs: 300_000, syncMeanNs: 1_700_000 };

/**
 * The disk faults that can be switched on and off. They are plain data, so that a fault schedule can store
 * them. All are off by default. Probabilities are in parts per 10,000. Each probabilistic fault has its own
 * random stream, which is used only while its probability is above 0.
 *
 * See also `stall`, `flipBit`, `swapWith` and `wipe` of `VirtualDisk`.
 */
export interface DiskFaults {
  /** Syncs report success and make nothing durable. */
  lyingSync: boolean;
  /**
   * Syncs fail with EIO. As on Linux, reads still return the affected data, but it is lost at the next crash.
   */
  syncError: boolean;
  /** Every read throws EIO. */
  readError: boolean;
  /**
   * The space for the files' blocks of 4 KiB. A write that needs more is cut after the last block that
   * fits. A program gets a short write or ENOSPC. For etcd and `callback`, the file's next sync fails.
   */
  fullAtBytes: number;
  /** Directory syncs report success but make no name change durable. */
  lostDirectorySync: boolean;
  /** Directory syncs report success but lose the first rename and all name changes after it. */
  lostRename: boolean;
  /**
   * The probability that a write is dropped whole. A program's write fails with EIO. For etcd and `callback`,
   * the file's next sync does.
   */
  writeErrorPer10k: number;
  /**
   * The probability that a sync writes one sector to the wrong place. The intended sector keeps its old
   * contents.
   */
  misdirectPer10k: number;
  /**
   * The probability that a read returns one sector's contents from before that sector's last sync. Only
   * sectors that were synced while this fault was on can be stale.
   */
  staleReadPer10k: number;
  /** The probability that a sync flips one random bit of the disk's durable data. */
  bitRotPer10k: number;
  /**
   * Limits bit rot, misdirected writes and stale reads to the files below this folder. Empty means anywhere.
   */
  mediaUnder: string;
  /** The disk's bandwidth. A sync takes longer the more bytes it writes. */
  bytesPerSecond: number;
  /**
   * The mean of an exponential delay that is added to each asynchronous read of a program, in nanoseconds.
   */
  readDelayNs: number;
  /** The number of files and sockets that one process can have open. One more fails with EMFILE. */
  openFilesMax: number;
}

export function noDiskFaults(): DiskFaults {
  return {
    lyingSync: false,
    syncError: false,
    readError: false,
    fullAtBytes: Infinity,
    lostDirectorySync: false,
    lostRename: false,
    writeErrorPer10k: 0,
    misdirectPer10k: 0,
    staleReadPer10k: 0,
    bitRotPer10k: 0,
    mediaUnder: '',
    bytesPerSecond: Infinity,
    readDelayNs: 0,
    openFilesMax: Infinity,
  };
}

const healthyDisk = noDiskFaults();
const faultNames = Object.keys(healthyDisk) as (keyof DiskFaults)[];

/** The fault settings that differ from those of a healthy disk. */
export type DiskFaultSettings = Readonly<Partial<DiskFaults>>;

/** Whether a path is in or below a folder. The folder '' contains every path. */
export function isUnder(path: string, folder: string): boolean {
  return folder === '' || path.startsWith(`${folder}/`);
}

/**
 * The effect of a power loss on unsynced data: keep all of it, drop all of it, keep random parts, or one of
 * these at random.
 */
export type CrashMode = 'keep' | 'drop' | 'tear' | 'random';

/** Returns only the settings that differ from those of a healthy disk, in the field order of `DiskFaults`. */
export function faultSettings(faults: DiskFaultSettings): DiskFaultSettings {
  const set = faultNames.filter((name) => faults[name] !== undefined && faults[name] !== healthyDisk[name]);
  return Object.fromEntries(set.map((name) => [name, faults[name]]));
}

export function isFaultless(faults: DiskFaults): boolean {
  return faultNames.every((name) => faults[name] === healthyDisk[name]);
}

/** The ways in which a disk can fail. */
export type DiskFaultKind =
  | 'lyingSync'
  | 'syncError'
  | 'readError'
  | 'writeError'
  | 'full'
  | 'lostDirectorySync'
  | 'lostRename'
  | 'bitRot'
  | 'misdirectedWrite'
  | 'staleRead'
  | 'stall'
  | 'slow'
  | 'swap'
  | 'wipe';

/**
 * The effect of a fault on a member's copy of the log:
 *
 * - `delays`: the copy is intact, but slower to reach.
 * - `stops`: the member detects the fault and stops, or cannot start. The copy is unavailable, but the member
 *   sends nothing wrong.
 * - `forgets`: the member cannot detect the fault. It keeps running and voting with a log that lacks entries
 *   it acknowledged.
 * - `corrupts`: the member cannot detect the fault. It serves a wrong state to clients, which no quorum can
 *   prevent.
 */
type FailureMode = 'delays' | 'stops' | 'forgets' | 'corrupts';

/**
 * The effect of each kind of fault on a member's copy of the log. Misdirected writes, stale reads and wipes
 * count as `forgets` because the member cannot detect them. A wrong sector at the end of the log looks like a
 * write that a power loss interrupted, and a wiped disk looks like a new one.
 */
export const failureModeOf: Readonly<Record<DiskFaultKind, FailureMode>> = {
  slow: 'delays',
  syncError: 'stops',
  readError: 'stops',
  writeError: 'stops',
  full: 'stops',
  bitRot: 'stops',
  stall: 'stops',
  swap: 'stops',
  lyingSync: 'forgets',
  lostDirectorySync: 'forgets',
  lostRename: 'forgets',
  misdirectedWrite: 'forgets',
  staleRead: 'forgets',
  wipe: 'forgets',
};

/**
 * A cause of damage to a member's copy of the log: a disk fault, or one of the consequences listed below.
 *
 * @useDeclaredType
 */
export type DamageKind =
  | DiskFaultKind
  /** Flipped, misdirected or stale bytes in a file without checksums. */
  | 'stateRot'
  /** The disk was wiped and the member is still down. Starting the member turns this into a `wipe`. */
  | 'emptied'
  /**
   * A process started after a failed sync, while the page cache still served the data that was not persisted.
   */
  | 'hiddenLoss';

export const failureModeOfDamage: Readonly<Record<DamageKind, FailureMode>> = {
  ...failureModeOf,
  stateRot: 'corrupts',
  emptied: 'stops',
  hiddenLoss: 'forgets',
};

const severity: Readonly<Record<FailureMode, number>> = { delays: 0, stops: 1, forgets: 2, corrupts: 3 };

/** The damage to one member's copy of the log. */
interface Damage {
  readonly member: number;
  readonly failureMode: Exclude<FailureMode, 'delays'>;
}

/**
 * The fault atlas: tracks which members' copies of the log are damaged, and decides whether one more may be
 * damaged.
 *
 * Take n voters and a quorum of q. Of the voters, s have been stopped by a disk fault, and f have lost
 * (forgotten) entries that they acknowledged. The atlas requires:
 *
 * - No voter has a corrupt state. Otherwise safety is lost.
 * - n - s - f >= q. Otherwise no leader can be elected and availability is lost. The f voters do not count as
 *   available, because a gap in the middle of a log prevents a member from starting.
 * - f < 2q - n. Otherwise safety is lost: n - q voters may never have had a committed entry, and together
 *   with the f voters they could elect a leader without it. So three or five members allow f = 0, and four or
 *   six allow f = 1. See section 3.8 of the Raft thesis.
 */
export class Atlas {
  /** The numbers of the voting members, in ascending order. */
  private voters: readonly number[] = [];
  private readonly failureModes = new Map<number, Damage['failureMode']>();
  private readonly history = new Map<number, DamageKind[]>();

  constructor(voters: readonly number[]) {
    this.setVoters(voters);
  }

  /** Whether the current damage can make the cluster lose or corrupt acknowledged data. */
  get isUnsafe(): boolean {
    return !this.isSafe(this.failureModes);
  }

  /**
   * Updates the voters after a membership change. Damage to other members does not count towards the limits.
   */
  setVoters(voters: readonly number[]): void {
    assert(voters.length > 0, 'a cluster must have at least one voter');
    this.voters = [...voters].sort((a, b) => a - b);
  }

  /** Whether the cluster tolerates these faults on these members (two for a swap). */
  allows(kinds: DamageKind | readonly DamageKind[], members: readonly number[]): boolean {
    const failureModes = this.failureModesWith(kinds, members);
    // A fault that changes no failure mode is allowed even if the limits are already exceeded.
    const same = [...failureModes].every(
      ([member, failureMode]) => this.failureModes.get(member) === failureMode,
    );
    return same || (this.isAvailable(failureModes) && this.isSafe(failureModes));
  }

  /** Records the damage from these faults, whether or not it is allowed. */
  damage(kinds: DamageKind | readonly DamageKind[], members: readonly number[]): void {
    for (const [member, failureMode] of this.failureModesWith(kinds, members))
      this.failureModes.set(member, failureMode);
    for (const member of members) {
      const known = this.history.get(member) ?? [];
      const added = listOf(kinds).filter(
        (kind) => failureModeOfDamage[kind] !== 'delays' && !known.includes(kind),
      );
      if (added.length > 0) this.history.set(member, [...known, ...added]);
    }
  }

  /**
   * Marks the member's copy of the log as intact again. Call this once the member has caught up on a healthy
   * disk, or has been removed and has rejoined under a new id.
   */
  repaired(member: number): void {
    this.failureModes.delete(member);
  }

  /** Returns the damaged copies, sorted by member. */
  damaged(): readonly Damage[] {
    return [...this.failureModes]
      .map(([member, failureMode]) => ({ member, failureMode }))
      .sort((a, b) => a.member - b.member);
  }

  failureModeAt(member: number): Damage['failureMode'] | null {
    return this.failureModes.get(member) ?? null;
  }

  /** Returns every kind of damage that the member has ever had, in order of first occurrence. */
  faultsOf(member: number): readonly DamageKind[] {
    return this.history.get(member) ?? [];
  }

  private failureModesWith(
    kinds: DamageKind | readonly DamageKind[],
    members: readonly number[],
  ): Map<number, Damage['failureMode']> {
    const failureModes = new Map(this.failureModes);
    for (const kind of listOf(kinds)) {
      const failureMode = failureModeOfDamage[kind];
      if (failureMode === 'delays') continue;
      // Keep each member's worst failure mode. A member that has lost entries and is also stopped may
      // restart, and the entries are then still missing.
      for (const member of members) {
        if (severity[failureMode] > severity[failureModes.get(member) ?? 'delays'])
          failureModes.set(member, failureMode);
      }
    }
    return failureModes;
  }

  private isAvailable(failureModes: ReadonlyMap<number, FailureMode>): boolean {
    return this.voters.filter((voter) => !failureModes.has(voter)).length >= this.quorum;
  }

  private isSafe(failureModes: ReadonlyMap<number, FailureMode>): boolean {
    if (this.count(failureModes, 'corrupts') > 0) return false;
    const forgetful = this.count(failureModes, 'forgets');
    return forgetful === 0 || forgetful < 2 * this.quorum - this.voters.length;
  }

  private get quorum(): number {
    return Math.floor(this.voters.length / 2) + 1;
  }

  private count(failureModes: ReadonlyMap<number, FailureMode>, failureMode: FailureMode): number {
    return this.voters.filter((voter) => failureModes.get(voter) === failureMode).length;
  }
}

function listOf(kinds: DamageKind | readonly DamageKind[]): readonly DamageKind[] {
  return typeof kinds === 'string' ? [kinds] : kinds;
}
