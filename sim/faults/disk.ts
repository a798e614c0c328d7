/**
 * Faults of disks, as a nemesis does them. What each does to a member's copy of the log, and how much of that a run may have, is the fault
 * model (sim/world/disk/faults.ts): every record here says what it `harms`, and the atlas lets it through or not.
 */
import { nsPerMs, sectorBytes } from '../../core/limits.ts';
import {
  type AtlasMode,
  type DamageKind,
  defaultDiskLatency,
  type DiskFaultSettings,
  faultSettings,
  isUnder,
  noDiskFaults,
} from '../world/disk/faults.ts';
import type { RandomStream } from '../world/random.ts';
import {
  aMember,
  aText,
  boolean,
  type DiskView,
  durationText,
  fault,
  type Field,
  isRecord,
  isUpTo,
  type Machine,
  membersText,
  milliseconds,
  namesIn,
  type Nemesis,
  ns,
  oneOf,
  optional,
  withoutOne,
} from './fault.ts';

/** Where the write-ahead log lies; its records have checksums. */
export const logFolder = 'member/wal';

/** The log and the snapshots' records have checksums, so a member notices; bbolt's pages have none, so it goes on with a wrong state. */
function rotOf(place: string): DamageKind {
  const checked = place === logFolder || isUnder(place, logFolder) || place.endsWith('.snap');
  return checked ? 'bitRot' : 'stateRot';
}

/** As a disk names it; any other spelling would hold no file. */
const aFolder: Field<string> = {
  expects: (value) =>
    typeof value === 'string' && value.split('/').every((part) => !['', '.', '..'].includes(part))
      ? null
      : `a folder such as "${logFolder}"`,
};

const disk = fault('disk', {
  member: aMember,
  syncMinNs: ns,
  syncMeanNs: ns,
  lyingSync: boolean,
  under: optional(aFolder),
})({
  does: "sets a member's fsync latency (minimum plus exponential), with `under` only for that folder; with `lyingSync` its fsync also lies, until `diskFaults` ends that",
  harms: (_, action) => (action.lyingSync ? { kinds: ['lyingSync'], members: [action.member] } : null),
  act: (world, action, cause) =>
    world.changeDisk(action.member, cause, (changed) => {
      const { syncMinNs, syncMeanNs, under } = action;
      changed.latency = { syncMinNs, syncMeanNs, ...(under === undefined ? {} : { under }) };
      if (action.lyingSync) changed.faults.lyingSync = true;
    }),
  restoresMachine({ number, disk: { latency } }) {
    const { syncMinNs, syncMeanNs } = defaultDiskLatency;
    return latency.syncMinNs === syncMinNs && latency.syncMeanNs === syncMeanNs
      ? []
      : [{ kind: 'disk', member: number, ...defaultDiskLatency, lyingSync: false }];
  },
  sentence: (action, nameOf) =>
    `fsync of ${nameOf(action.member) + (action.under === undefined ? '' : ` (${action.under})`)} takes from ${milliseconds(action.syncMinNs)}, on average ${milliseconds(
      action.syncMinNs + action.syncMeanNs,
    )}${action.lyingSync ? ', and lies' : ''}`,
  flag(actions) {
    const [{ lyingSync, syncMinNs, syncMeanNs }] = actions;
    if (lyingSync) return { long: `disks of ${namesIn(actions)} lie about fsync`, short: 'lying disks' };
    const takes = durationText(syncMinNs + syncMeanNs);
    return { long: `fsync takes ${takes} on ${namesIn(actions)}`, short: `fsync ${takes}` };
  },
  milder(action) {
    const usual = { ...action, ...defaultDiskLatency };
    const same = JSON.stringify(usual) === JSON.stringify(action);
    return [
      ...(action.lyingSync ? [{ ...action, lyingSync: false }] : []),
      ...(same || !action.lyingSync ? [] : [usual]),
    ];
  },
  line(action) {
    const [min, mean, { under }] = [action.syncMinNs / nsPerMs, action.syncMeanNs / nsPerMs, action];
    const change =
      under === undefined
        ? `{ syncMinMs: ${min}, syncMeanMs: ${mean} }`
        : `{ syncMinMs: ${min}, syncMeanMs: ${mean}, under: ${JSON.stringify(under)} }`;
    return action.lyingSync ? null : `slowDisk(${action.member}, ${change})`;
  },
  verbs: {
    /** Changes a member's fsync latency in ms from now on; with `under` that of the files in this folder, and the others' is as usual. */
    slowDisk(
      this: Nemesis,
      member: number,
      change: { readonly syncMinMs: number; readonly syncMeanMs: number; readonly under?: string },
    ): void {
      this.intervene({
        kind: 'disk',
        member,
        syncMinNs: Math.round(change.syncMinMs * nsPerMs),
        syncMeanNs: Math.round(change.syncMeanMs * nsPerMs),
        lyingSync: false,
        ...(change.under === undefined ? {} : { under: change.under }),
      });
    },
  },
  menu(target) {
    if (target.kind !== 'member') return [];
    const { member } = target;
    const sync = (meanMs: number, lyingSync = false) =>
      ({
        kind: 'disk',
        member,
        syncMinNs: meanMs > 2 ? meanMs * 500_000 : 300_000,
        syncMeanNs: meanMs > 2 ? meanMs * 500_000 : 1_700_000,
        lyingSync,
      }) as const;
    return [
      ['slow-20', 'fsync takes 20 ms', sync(20)],
      ['slow-200', 'fsync takes 200 ms', sync(200)],
      ['disk-usual', 'fsync as usual (2 ms)', sync(2)],
      ['lying', 'fsync lies: it says done and keeps nothing safe', sync(2, true)],
    ];
  },
});

// --- switches

const switches: Field<DiskFaultSettings> = {
  expects(value) {
    if (!isRecord(value)) return 'an object of switches';
    const all: Readonly<Record<string, unknown>> = { ...noDiskFaults() };
    for (const [name, setting] of Object.entries(value)) {
      const known = all[name];
      if (known === undefined) return `switches among ${Object.keys(all).join(', ')}`;
      if (typeof setting !== typeof known) return `${name} to be a ${typeof known}`;
    }
    return null;
  },
};

/** What these settings do, as the atlas names it. */
export function kindsOf(faults: DiskFaultSettings): DamageKind[] {
  const kinds: DamageKind[] = [];
  const set = { ...noDiskFaults(), ...faults };
  if (set.lyingSync) kinds.push('lyingSync');
  if (set.syncError) kinds.push('syncError');
  if (set.readError) kinds.push('readError');
  if (set.fullAtBytes !== Infinity) kinds.push('full');
  if (set.lostDirectorySync) kinds.push('lostDirectorySync');
  if (set.lostRename) kinds.push('lostRename');
  if (set.writeErrorPer10k > 0) kinds.push('writeError');
  if (set.misdirectPer10k > 0) kinds.push('misdirectedWrite');
  if (set.staleReadPer10k > 0) kinds.push('staleRead');
  if (set.bitRotPer10k > 0) kinds.push('bitRot');
  const media = set.misdirectPer10k > 0 || set.staleReadPer10k > 0 || set.bitRotPer10k > 0;
  if (media && rotOf(set.mediaUnder) === 'stateRot') kinds.push('stateRot');
  if (set.bytesPerSecond !== Infinity) kinds.push('slow');
  return kinds;
}

function switchFlags(faults: DiskFaultSettings): string[] {
  const chance = (per10k: number | undefined, words: string): string[] =>
    per10k === undefined ? [] : [`${per10k / 100} % ${words}`];
  return [
    ...(faults.lyingSync === true ? ['fsync lies'] : []),
    ...(faults.syncError === true ? ['fsync fails'] : []),
    ...(faults.readError === true ? ['reads fail'] : []),
    ...(faults.fullAtBytes === undefined ? [] : [`full at ${faults.fullAtBytes} bytes`]),
    ...(faults.lostDirectorySync === true ? ['directory syncs are lost'] : []),
    ...(faults.lostRename === true ? ['renames are lost'] : []),
    ...chance(faults.writeErrorPer10k, 'of writes fail'),
    ...chance(faults.misdirectPer10k, 'of syncs misdirected'),
    ...chance(faults.staleReadPer10k, 'of reads stale'),
    ...chance(faults.bitRotPer10k, 'bit rot per sync'),
    ...(faults.bytesPerSecond === undefined ? [] : [`${faults.bytesPerSecond} bytes per second`]),
  ];
}

/** Sets all switches; returns false if the atlas forbids it. */
function setSwitches(nemesis: Nemesis, member: number, faults: DiskFaultSettings): boolean {
  const chances = [faults.bitRotPer10k, faults.misdirectPer10k, faults.staleReadPer10k];
  const media = chances.some((per10k) => (per10k ?? 0) > 0);
  const where = media ? { mediaUnder: logFolder, ...faults } : faults;
  return nemesis.intervene({ kind: 'diskFaults', member, faults: faultSettings(where) });
}

const diskFaults = fault('diskFaults', { member: aMember, faults: switches })({
  does: "sets all switches of a member's disk at once: what is left out is off, so `{}` ends them all",
  harms: (_, action) => ({ kinds: kindsOf(action.faults), members: [action.member] }),
  act: (world, action, cause) =>
    world.changeDisk(action.member, cause, (changed) => {
      Object.assign(changed.faults, noDiskFaults(), faultSettings(action.faults));
    }),
  restoresMachine: ({ number, disk: { faults } }) =>
    Object.keys(faultSettings(faults)).length > 0 ? [{ kind: 'diskFaults', member: number, faults: {} }] : [],
  sentence(action, nameOf) {
    const words = Object.entries(action.faults)
      .map(([name, setting]) => (setting === true ? name : `${name} ${String(setting)}`))
      .join(', ');
    return `disk of ${nameOf(action.member)}: ${words === '' ? 'no faults' : words}`;
  },
  flag(actions) {
    const words = switchFlags(actions[0].faults);
    if (words.length === 0) return { long: `disk of ${namesIn(actions)} is good again`, short: 'good disk' };
    return { long: `disk of ${namesIn(actions)}: ${words.join(', ')}`, short: words[0] ?? '' };
  },
  repairs: (action) => Object.keys(action.faults).length === 0,
  milder: (action) => withoutOne(action.faults).map((faults) => ({ ...action, faults })),
  line: (action, literal) => `diskFaults(${action.member}, ${literal(action.faults)})`,
  verbs: {
    /**
     * Sets all switches of a member's disk (see `DiskFaults`): what is left out is off, so `{}` ends all. False if the atlas forbids it.
     * Bits flip, sectors are misdirected and reads are stale only in the log unless `mediaUnder` says where: other files have no
     * checksums.
     */
    diskFaults(this: Nemesis, member: number, faults: DiskFaultSettings): boolean {
      return setSwitches(this, member, faults);
    },

    /** Lets a disk have only so many bytes more than it has now. Its other faults stay. */
    fillDisk(this: Nemesis, member: number, spareBytes = 0): boolean {
      const { faults, usedSpaceBytes } = this.disk(member);
      return setSwitches(this, member, { ...faults, fullAtBytes: usedSpaceBytes + spareBytes });
    },
  },
});

// --- stalls

const diskStall = fault('diskStall', { member: aMember })({
  does: 'no sync completes, and no process starts, until the release',
  permits: (world, action) => !world.machine(action.member).disk.stalled,
  harms: (_, action) => ({ kinds: ['stall'], members: [action.member] }),
  act: (world, action, cause) => world.changeDisk(action.member, cause, (changed) => changed.stall()),
  sentence: (action, nameOf) => `disk of ${nameOf(action.member)} stands still`,
  flag: (actions) => ({
    long: `disk of ${namesIn(actions)} stands still`,
    short: `stall ${namesIn(actions)}`,
  }),
  line: (action) => `stallDisk(${action.member})`,
  verbs: {
    /** From now on no sync of the member completes, until `releaseDisk`. */
    stallDisk(this: Nemesis, member: number): boolean {
      return this.intervene({ kind: 'diskStall', member });
    },
  },
  menu(target) {
    if (target.kind !== 'member') return [];
    const { member } = target;
    return [['stall', 'stall: no fsync completes', { kind: 'diskStall', member }]];
  },
});

const diskRelease = fault('diskRelease', { member: aMember })({
  does: 'a stall ends: all that waited is done in its order',
  permits: (world, action) => world.machine(action.member).disk.stalled,
  act: (world, action, cause) => world.releaseDisk(action.member, cause),
  restoresMachine: ({ number, disk: { stalled } }) =>
    stalled ? [{ kind: 'diskRelease', member: number }] : [],
  sentence: (action, nameOf) => `disk of ${nameOf(action.member)} goes on`,
  flag: (actions) => ({
    long: `disk of ${namesIn(actions)} goes on`,
    short: `release ${namesIn(actions)}`,
  }),
  repairs: () => true,
  line: (action) => `releaseDisk(${action.member})`,
  verbs: {
    releaseDisk(this: Nemesis, member: number): boolean {
      return this.intervene({ kind: 'diskRelease', member });
    },
  },
  menu(target) {
    if (target.kind !== 'member') return [];
    const { member } = target;
    return [['release', 'end the stall', { kind: 'diskRelease', member }]];
  },
});

// --- bit rot

/** Where bits are to flip, and how many. */
export interface RotPlace {
  /** A file, or else `under` a folder: the log's unless told, '' for anywhere. */
  readonly file?: string;
  readonly under?: string;
  /** All in one sector; 1 unless told. */
  readonly bits?: number;
}

/** Draws a sector, each with the same chance, and different bits in it; null if there is none. */
export function drawBits(
  files: ReturnType<DiskView['durableFiles']>,
  { file, under = logFolder, bits = 1 }: RotPlace,
  random: RandomStream,
): { readonly file: string; readonly bits: readonly number[] } | null {
  const possible = files.filter(({ path }) => (file === undefined ? isUnder(path, under) : path === file));
  const sectorsOf = ({ bytes }: (typeof possible)[number]): number => Math.ceil(bytes / sectorBytes);
  const total = possible.reduce((sum, each) => sum + sectorsOf(each), 0);
  if (total === 0) return null;
  let place = random.below(total);
  for (const each of possible) {
    if (place >= sectorsOf(each)) {
      place -= sectorsOf(each);
      continue;
    }
    const start = place * sectorBytes;
    const bitsThere = Math.min(sectorBytes, each.bytes - start) * 8;
    const drawn = new Set<number>();
    while (drawn.size < Math.min(bits, bitsThere)) drawn.add(start * 8 + random.below(bitsThere));
    return { file: each.path, bits: [...drawn].sort((a, b) => a - b) };
  }
  return null;
}

const bitList: Field<readonly number[]> = {
  expects: (value) =>
    Array.isArray(value) && value.every((each) => Number.isSafeInteger(each) && (each as number) >= 0)
      ? null
      : 'a list of bits, numbers from 0',
};

const diskRot = fault('diskRot', { member: aMember, file: aText, bits: bitList })({
  does: 'flips the given bits of what is durable of a file (bit 0 is the lowest of byte 0). A story may let the place be drawn; the list has the place, not the draw',
  permits(world, action) {
    const files = world.machine(action.member).disk.durableFiles();
    const bytes = files.find(({ path }) => path === action.file)?.bytes ?? 0;
    return action.bits.some((bit) => bit < bytes * 8);
  },
  harms: (_, action) => ({ kinds: [rotOf(action.file)], members: [action.member] }),
  act: (world, action, cause) =>
    world.changeDisk(action.member, cause, (changed) => {
      for (const bit of action.bits) changed.flipBit(action.file, bit);
    }),
  sentence: ({ bits, file, member }, nameOf) =>
    `flip ${bits.length === 1 ? `bit ${bits.join('')}` : `bits ${bits.join(', ')}`} of ${file} on ${nameOf(member)}`,
  flag(actions) {
    const [{ bits, file }] = actions;
    const what = bits.length === 1 ? `a bit of ${file} flips` : `${bits.length} bits of ${file} flip`;
    return { long: `${what} on ${namesIn(actions)}`, short: `bit rot ${namesIn(actions)}` };
  },
  milder: (action) => (action.bits.length < 2 ? [] : action.bits.map((bit) => ({ ...action, bits: [bit] }))),
  line: () => null,
  verbs: {
    /** Flips bits in one sector of what is durable: of a file, or of any in a folder. False if there is none, or the atlas forbids it. */
    rotDisk(this: Nemesis, member: number, place: RotPlace = {}): boolean {
      const drawn = drawBits(this.disk(member).durableFiles(), place, this.random);
      return drawn !== null && this.intervene({ kind: 'diskRot', member, ...drawn });
    },
  },
});

// --- other disks in their places

/** A process that stopped by itself leaves a machine that runs, and a page cache. */
function switchOff(nemesis: Nemesis, member: number): void {
  if (!nemesis.isUp(member) && nemesis.disk(member).hasUnsynced()) {
    nemesis.intervene({ kind: 'crash', member, mode: 'drop' });
  }
}

const pair: Field<readonly [number, number]> = {
  expects: (value, run) => {
    const fits =
      Array.isArray(value) && value.length === 2 && value.every((each) => isUpTo(each, run.machines));
    return fits ? null : `two numbers of members (${membersText(run)})`;
  },
  moved(value, { endpoints }) {
    const [one, two] = value.map((each) => endpoints.get(each));
    return one === undefined || two === undefined ? undefined : [one, two];
  },
};

const diskSwap = fault('diskSwap', { members: pair })({
  does: "puts the disks of two members that are down into each other's machines; once more puts them back",
  permits: (world, { members: [one, two] }) =>
    one !== two && [one, two].every((each) => isQuiet(world.machine(each))),
  harms: (world, { members }) => (world.areSwapped(members) ? null : { kinds: ['swap'], members }),
  act: (world, action, cause) => world.swapDisks(action.members, cause),
  sentence: (action, nameOf) => `swap the disks of ${action.members.map(nameOf).join(' and ')}`,
  flag([{ members }]) {
    const [one, two] = members;
    return { long: `disks of n${one} and n${two} change places`, short: `swap n${one} n${two}` };
  },
  line: (action) => `swapDisks(${action.members.join(', ')})`,
  verbs: {
    /** Puts the disks of two members that are down into each other's machines. False if one runs, or the atlas forbids it. */
    swapDisks(this: Nemesis, one: number, two: number): boolean {
      for (const each of [one, two]) switchOff(this, each);
      return this.intervene({ kind: 'diskSwap', members: [one, two] });
    },
  },
});

/** Down, and nothing of its own is on its way to the platter. */
function isQuiet({ isUp, booting, disk: own }: Machine): boolean {
  return !isUp && !booting && !own.hasUnsynced();
}

const diskWipe = fault('diskWipe', { member: aMember })({
  does: 'gives a member that is down an empty disk',
  permits: (world, action) => isQuiet(world.machine(action.member)),
  harms: (_, action) => ({ kinds: ['emptied'], members: [action.member] }),
  act: (world, action, cause) => world.wipeDisk(action.member, cause),
  sentence: (action, nameOf) => `wipe the disk of ${nameOf(action.member)}`,
  flag: (actions) => ({
    long: `disk of ${namesIn(actions)} is replaced by an empty one`,
    short: `wipe ${namesIn(actions)}`,
  }),
  line: (action) => `wipeDisk(${action.member})`,
  verbs: {
    /** Gives a member that is down an empty disk. False if it runs, or the atlas forbids it. */
    wipeDisk(this: Nemesis, member: number): boolean {
      switchOff(this, member);
      return this.intervene({ kind: 'diskWipe', member });
    },
  },
});

const atlas = fault('atlas', { mode: oneOf<AtlasMode>('recoverable', 'unrestricted') })({
  does: '`recoverable` (as every run begins) or `unrestricted`: which disk faults are let through from now on',
  act: (world, action) => world.setAtlas(action.mode),
  sentence: (action) =>
    action.mode === 'unrestricted'
      ? 'let any disk fault through from now on'
      : 'let only disk faults through that can be recovered from',
  flag: ([{ mode }]) => ({
    long: mode === 'unrestricted' ? 'any disk fault from now on' : 'only disk faults to recover from',
    short: mode,
  }),
  line: (action) => (action.mode === 'unrestricted' ? 'unrestricted()' : null),
  verbs: {
    /** From now on any disk fault goes, also beyond what can be recovered from; safety is judged as far as Raft still promises it. */
    unrestricted(this: Nemesis): void {
      this.intervene({ kind: 'atlas', mode: 'unrestricted' });
    },
  },
});

export const diskFaultRecords = [
  disk,
  diskFaults,
  diskStall,
  diskRelease,
  diskRot,
  diskSwap,
  diskWipe,
  atlas,
] as const;
