/**
 * Faults of disks, as a nemesis does them. What each does to a member's copy of the log, and how much of that a run may have, is the fault
 * model (sim/world/disk/faults.ts): every record here says what it `harms`, and the atlas lets it through or not.
 */
import * as z from 'zod';
import { nsPerMs, sectorBytes } from '../../core/limits.ts';
import { checkInput, wholeNumber } from '../base/input.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import {
  type DamageKind,
  defaultDiskLatency,
  type DiskFaultSettings,
  faultSettings,
  isUnder,
  noDiskFaults,
} from '../world/disk/faults.ts';
import type { RandomStream } from '../world/random.ts';
import {
  type DiskPolicy,
  type DiskView,
  durationText,
  fault,
  flagOf,
  type Machine,
  milliseconds,
  namesIn,
  percent,
  type VerbHost,
  withoutOne,
} from './fault.ts';
import {
  aDuration,
  aMachine,
  checkArguments,
  type MachineList,
  type MachineRef,
  nanoseconds,
  per10k,
  type Reference,
} from './fields.ts';

/** A service notices corruption where it has checksums. Elsewhere it continues with a wrong state. */
function rotOf(place: string, policy: DiskPolicy): DamageKind {
  return policy.hasChecksums?.(place) === true ? 'bitRot' : 'stateRot';
}

/** As a disk names it; any other spelling would hold no file. */
const aFolder = z.custom<string>(
  (value) => typeof value === 'string' && value.split('/').every((part) => !['', '.', '..'].includes(part)),
  'a folder such as "data/log"',
);

/** The options of `slowDisk`. */
export const latencyChange = z.strictObject({
  syncMinMs: aDuration,
  syncMeanMs: aDuration,
  under: aFolder.optional(),
});

const disk = fault('disk', {
  member: aMachine,
  syncMinNs: nanoseconds,
  syncMeanNs: nanoseconds,
  lyingSync: z.boolean(),
  under: aFolder.optional(),
})({
  does: "sets a member's fsync latency (minimum plus exponential), with `under` only for that folder; with `lyingSync` its fsync also lies, until `diskFaults` ends that",
  harms: (_, action) => (action.lyingSync ? { kinds: ['lyingSync'], members: [action.member] } : null),
  apply: (world, action, cause) =>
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
  describe: (action, nameOf) => {
    const place = nameOf(action.member) + (action.under === undefined ? '' : ` (${action.under})`);
    const latency = msg('fault/sync-latency', 'fsync of {place} takes from {min}, on average {mean}', {
      place,
      min: milliseconds(action.syncMinNs),
      mean: milliseconds(action.syncMinNs + action.syncMeanNs),
    });
    return action.lyingSync ? msg('fault/sync-latency-lying', '{latency}, and lies', { latency }) : latency;
  },
  flag: (actions, nameOf) => {
    const [{ lyingSync, syncMinNs, syncMeanNs }] = actions;
    if (lyingSync)
      return flagOf(
        msg('fault/lying-disks-flag', 'disks of {machines} lie about fsync', {
          machines: namesIn(actions, nameOf),
        }),
        msg('fault/lying-disks-short', 'lying disks'),
      );
    const time = durationText(syncMinNs + syncMeanNs);
    return flagOf(
      msg('fault/sync-latency-flag', 'fsync takes {time} on {machines}', {
        time,
        machines: namesIn(actions, nameOf),
      }),
      msg('fault/sync-latency-short', 'fsync {time}', { time }),
    );
  },
  shrink(action) {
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
      this: VerbHost,
      member: MachineRef,
      change: { readonly syncMinMs: number; readonly syncMeanMs: number; readonly under?: string },
    ): void {
      checkInput(latencyChange, change, 'slowDisk');
      this.inject({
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
      ['slow-20', msg('fault/menu-slow-sync', 'fsync takes 20 ms'), sync(20)],
      ['slow-200', msg('fault/menu-very-slow-sync', 'fsync takes 200 ms'), sync(200)],
      ['disk-usual', msg('fault/menu-usual-sync', 'fsync as usual (2 ms)'), sync(2)],
      [
        'lying',
        msg('fault/menu-lying-sync', 'fsync lies: it says done and keeps nothing safe'),
        sync(2, true),
      ],
    ];
  },
});

// --- switches

const switches: z.ZodType<DiskFaultSettings> = z.strictObject(
  Object.fromEntries(
    Object.entries(noDiskFaults()).map(([name, off]) => {
      const schema =
        typeof off === 'boolean' ? z.boolean() : typeof off === 'string' ? z.string() : z.number();
      return [name, schema.optional()];
    }),
  ),
);

const byteLimit = z.union([z.number().min(0), z.literal(Infinity)]);

/** As a script writes them. A limit of Infinity is off, and is not recorded. */
const switchesChange = z
  .strictObject(
    Object.fromEntries(
      Object.entries(noDiskFaults()).map(([name, off]) => {
        if (typeof off === 'number') return [name, off === Infinity ? byteLimit : per10k];
        return [name, typeof off === 'string' ? z.string() : z.boolean()];
      }),
    ),
  )
  .partial();

/** What these settings do, as the atlas names it. */
function kindsOf(faults: DiskFaultSettings, policy: DiskPolicy): DamageKind[] {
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
  if (media && rotOf(set.mediaUnder, policy) === 'stateRot') kinds.push('stateRot');
  if (set.bytesPerSecond !== Infinity) kinds.push('slow');
  return kinds;
}

function switchFlags(faults: DiskFaultSettings): StructuredMessage[] {
  const { fullAtBytes, writeErrorPer10k, misdirectPer10k, staleReadPer10k, bitRotPer10k, bytesPerSecond } =
    faults;
  return [
    faults.lyingSync === true && msg('fault/lying-sync', 'fsync lies'),
    faults.syncError === true && msg('fault/sync-error', 'fsync fails'),
    faults.readError === true && msg('fault/read-error', 'reads fail'),
    fullAtBytes !== undefined && msg('fault/disk-full', 'full at {fullAtBytes} bytes', { fullAtBytes }),
    faults.lostDirectorySync === true && msg('fault/lost-directory-sync', 'directory syncs are lost'),
    faults.lostRename === true && msg('fault/lost-rename', 'renames are lost'),
    writeErrorPer10k !== undefined &&
      msg('fault/write-errors', '{share} of writes fail', { share: percent(writeErrorPer10k) }),
    misdirectPer10k !== undefined &&
      msg('fault/misdirected-syncs', '{share} of syncs misdirected', { share: percent(misdirectPer10k) }),
    staleReadPer10k !== undefined &&
      msg('fault/stale-reads', '{share} of reads stale', { share: percent(staleReadPer10k) }),
    bitRotPer10k !== undefined &&
      msg('fault/rot-per-sync', '{share} bit rot per sync', { share: percent(bitRotPer10k) }),
    bytesPerSecond !== undefined &&
      msg('fault/bandwidth', '{bytesPerSecond} bytes per second', { bytesPerSecond }),
  ].filter((each) => each !== false);
}

/** Sets all switches; returns false if the atlas forbids it. */
function setSwitches(nemesis: VerbHost, member: MachineRef, faults: DiskFaultSettings): boolean {
  const chances = [faults.bitRotPer10k, faults.misdirectPer10k, faults.staleReadPer10k];
  const media = chances.some((chance) => (chance ?? 0) > 0);
  const where = media ? { mediaUnder: nemesis.mediaFolder(member), ...faults } : faults;
  return nemesis.inject({ kind: 'diskFaults', member, faults: faultSettings(where) });
}

const diskFaults = fault('diskFaults', { member: aMachine, faults: switches })({
  does: "sets all switches of a member's disk at once: what is left out is off, so `{}` ends them all",
  harms: (world, action) => ({
    kinds: kindsOf(action.faults, world.diskPolicy(action.member)),
    members: [action.member],
  }),
  apply: (world, action, cause) =>
    world.changeDisk(action.member, cause, (changed) => {
      Object.assign(changed.faults, noDiskFaults(), faultSettings(action.faults));
    }),
  restoresMachine: ({ number, disk: { faults } }) =>
    Object.keys(faultSettings(faults)).length > 0 ? [{ kind: 'diskFaults', member: number, faults: {} }] : [],
  describe: (action, nameOf) => {
    const settings = Object.entries(action.faults).map(([name, value]) =>
      value === true ? name : `${name} ${String(value)}`,
    );
    return settings.length === 0
      ? msg('fault/disk-good', 'disk of {machine}: no faults', { machine: nameOf(action.member) })
      : msg('fault/disk-faults', 'disk of {machine}: {settings}', {
          machine: nameOf(action.member),
          settings,
        });
  },
  flag: (actions, nameOf) => {
    const settings = switchFlags(actions[0].faults);
    if (settings.length === 0)
      return flagOf(
        msg('fault/disk-good-flag', 'disk of {machines} is good again', {
          machines: namesIn(actions, nameOf),
        }),
        msg('fault/disk-good-short', 'good disk'),
      );
    return flagOf(
      msg('fault/disk-faults-flag', 'disk of {machines}: {settings}', {
        machines: namesIn(actions, nameOf),
        settings,
      }),
      settings[0],
    );
  },
  repairs: (action) => Object.keys(action.faults).length === 0,
  shrink: (action) => withoutOne(action.faults).map((faults) => ({ ...action, faults })),
  line: (action, literal) => `diskFaults(${action.member}, ${literal(action.faults)})`,
  verbs: {
    /**
     * Sets all switches of a member's disk (see `DiskFaults`): what is left out is off, so `{}` ends all. False if the atlas forbids it.
     * Bits flip, sectors are misdirected and reads are stale only in the service's `mediaFolder`, unless
     * `mediaUnder` says where.
     */
    diskFaults(this: VerbHost, member: MachineRef, faults: DiskFaultSettings): boolean {
      checkInput(switchesChange, faults, 'diskFaults');
      return setSwitches(this, member, faults);
    },

    /** Lets a disk have only so many bytes more than it has now. Its other faults stay. */
    fillDisk(this: VerbHost, member: MachineRef, spareBytes = 0): boolean {
      checkArguments('fillDisk', { spareBytes }, { spareBytes: z.int() });
      const { faults, usedSpaceBytes } = this.disk(member);
      return setSwitches(this, member, { ...faults, fullAtBytes: usedSpaceBytes + spareBytes });
    },
  },
});

// --- stalls

const diskStall = fault('diskStall', { member: aMachine })({
  does: 'no sync completes, and no process starts, until the release',
  permits: (world, action) => !world.machine(action.member).disk.stalled,
  harms: (_, action) => ({ kinds: ['stall'], members: [action.member] }),
  apply: (world, action, cause) => world.changeDisk(action.member, cause, (changed) => changed.stall()),
  describe: (action, nameOf) =>
    msg('fault/disk-stall', 'disk of {machine} stands still', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    flagOf(
      msg('fault/disk-stall-flag', 'disk of {machines} stands still', { machines: namesIn(actions, nameOf) }),
      msg('fault/disk-stall-short', 'stall {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  line: (action) => `stallDisk(${action.member})`,
  verbs: {
    /** From now on no sync of the member completes, until `releaseDisk`. */
    stallDisk(this: VerbHost, member: MachineRef): boolean {
      return this.inject({ kind: 'diskStall', member });
    },
  },
  menu(target) {
    if (target.kind !== 'member') return [];
    const { member } = target;
    return [['stall', msg('fault/menu-stall', 'stall: no fsync completes'), { kind: 'diskStall', member }]];
  },
});

const diskRelease = fault('diskRelease', { member: aMachine })({
  does: 'a stall ends: all that waited is done in its order',
  permits: (world, action) => world.machine(action.member).disk.stalled,
  apply: (world, { member }, cause) =>
    world.changeDisk(member, cause, (changed) => {
      changed.release();
      world.diskPolicy(member).released?.(member);
    }),
  restoresMachine: ({ number, disk: { stalled } }) =>
    stalled ? [{ kind: 'diskRelease', member: number }] : [],
  describe: (action, nameOf) =>
    msg('fault/disk-release', 'disk of {machine} goes on', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    flagOf(
      msg('fault/disk-release-flag', 'disk of {machines} goes on', { machines: namesIn(actions, nameOf) }),
      msg('fault/disk-release-short', 'release {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  repairs: () => true,
  line: (action) => `releaseDisk(${action.member})`,
  verbs: {
    releaseDisk(this: VerbHost, member: MachineRef): boolean {
      return this.inject({ kind: 'diskRelease', member });
    },
  },
  menu(target) {
    if (target.kind !== 'member') return [];
    const { member } = target;
    return [['release', msg('fault/menu-release', 'end the stall'), { kind: 'diskRelease', member }]];
  },
});

// --- bit rot

/** Where bits are to flip, and how many. */
export interface RotPlace {
  /** A file, or else `under` a folder: by default the service's `mediaFolder`, '' for anywhere. */
  readonly file?: string;
  readonly under?: string;
  /** All in one sector; 1 unless told. */
  readonly bits?: number;
}

const rotPlace = z.strictObject({ file: z.string(), under: z.string(), bits: wholeNumber(1) }).partial();

/** Draws a sector, each with the same chance, and different bits in it; null if there is none. */
export function drawBits(
  files: ReturnType<DiskView['durableFiles']>,
  { file, under = '', bits = 1 }: RotPlace,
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

const bitList: z.ZodType<readonly number[]> = z.array(wholeNumber(0));

const diskRot = fault('diskRot', { member: aMachine, file: z.string(), bits: bitList })({
  does: 'flips the given bits of what is durable of a file (bit 0 is the lowest of byte 0). A story may let the place be drawn; the list has the place, not the draw',
  permits(world, action) {
    const files = world.machine(action.member).disk.durableFiles();
    const bytes = files.find(({ path }) => path === action.file)?.bytes ?? 0;
    return action.bits.some((bit) => bit < bytes * 8);
  },
  harms: (world, action) => ({
    kinds: [rotOf(action.file, world.diskPolicy(action.member))],
    members: [action.member],
  }),
  apply: (world, action, cause) =>
    world.changeDisk(action.member, cause, (changed) => {
      for (const bit of action.bits) changed.flipBit(action.file, bit);
    }),
  describe: (action, nameOf) => {
    const { bits, file } = action;
    return bits.length === 1
      ? msg('fault/flip-bit', 'flip bit {bits} of {file} on {machine}', {
          bits,
          file,
          machine: nameOf(action.member),
        })
      : msg('fault/flip-bits', 'flip bits {bits} of {file} on {machine}', {
          bits,
          file,
          machine: nameOf(action.member),
        });
  },
  flag: (actions, nameOf) => {
    const [{ bits, file }] = actions;
    return flagOf(
      bits.length === 1
        ? msg('fault/flip-bit-flag', 'a bit of {file} flips on {machines}', {
            file,
            machines: namesIn(actions, nameOf),
          })
        : msg('fault/flip-bits-flag', '{count} bits of {file} flip on {machines}', {
            file,
            machines: namesIn(actions, nameOf),
            count: bits.length,
          }),
      msg('fault/bit-rot-short', 'bit rot {machines}', { machines: namesIn(actions, nameOf) }),
    );
  },
  shrink: (action) => (action.bits.length < 2 ? [] : action.bits.map((bit) => ({ ...action, bits: [bit] }))),
  verbs: {
    /** Flips bits in one sector of what is durable: of a file, or of any in a folder. False if there is none, or the atlas forbids it. */
    rotDisk(this: VerbHost, member: MachineRef, place: RotPlace = {}): boolean {
      checkInput(rotPlace, place, 'rotDisk');
      const drawn = drawBits(
        this.disk(member).durableFiles(),
        { ...place, under: place.under ?? this.mediaFolder(member) },
        this.random,
      );
      return drawn !== null && this.inject({ kind: 'diskRot', member, ...drawn });
    },
  },
});

// --- other disks in their places

/** A process that stopped by itself leaves a machine that runs, and a page cache. */
function switchOff(nemesis: VerbHost, member: MachineRef): void {
  if (!nemesis.isUp(member) && nemesis.disk(member).hasUnsynced()) {
    nemesis.inject({ kind: 'crash', member, mode: 'drop' });
  }
}

const pair: Reference<readonly [number, number], MachineList> = {
  schema: z.tuple([z.int(), z.int()]),
  target: 'machine',
  replace(value, mapper) {
    const machines = mapper.many(value) ?? [];
    return machines.length < 2 ? undefined : (machines as readonly [number, number]);
  },
};

const diskSwap = fault('diskSwap', { members: pair })({
  does: "puts the disks of two members that are down into each other's machines; once more puts them back",
  permits: (world, { members: [one, two] }) =>
    one !== two && [one, two].every((each) => isQuiet(world.machine(each))),
  harms: (world, { members }) =>
    world.diskPolicy(members[0]).areSwapped?.(...members) === true ? null : { kinds: ['swap'], members },
  apply: (world, { members: [one, two] }, cause) => {
    for (const each of [one, two]) world.machine(each).cause = cause;
    world.machine(one).disk.swapWith(world.machine(two).disk);
    world.diskPolicy(one).swapped?.(one, two);
  },
  describe: ({ members }, nameOf) =>
    msg('fault/disk-swap', 'swap the disks of {one} and {two}', {
      one: nameOf(members[0]),
      two: nameOf(members[1]),
    }),
  flag: ([{ members }], nameOf) =>
    flagOf(
      msg('fault/disk-swap-flag', 'disks of {one} and {two} change places', {
        one: nameOf(members[0]),
        two: nameOf(members[1]),
      }),
      msg('fault/disk-swap-short', 'swap {one} {two}', { one: nameOf(members[0]), two: nameOf(members[1]) }),
    ),
  line: (action) => `swapDisks(${action.members.join(', ')})`,
  verbs: {
    /** Puts the disks of two members that are down into each other's machines. False if one runs, or the atlas forbids it. */
    swapDisks(this: VerbHost, one: MachineRef, two: MachineRef): boolean {
      for (const each of [one, two]) switchOff(this, each);
      return this.inject({ kind: 'diskSwap', members: [one, two] });
    },
  },
});

/** Down, and nothing of its own is on its way to the platter. */
function isQuiet({ isUp, booting, disk: own }: Machine): boolean {
  return !isUp && !booting && !own.hasUnsynced();
}

const diskWipe = fault('diskWipe', { member: aMachine })({
  does: 'gives a member that is down an empty disk',
  permits: (world, action) => isQuiet(world.machine(action.member)),
  harms: (_, action) => ({ kinds: ['emptied'], members: [action.member] }),
  apply: (world, { member }, cause) =>
    world.changeDisk(member, cause, (changed) => {
      changed.wipe();
      world.diskPolicy(member).wiped?.(member);
    }),
  describe: (action, nameOf) =>
    msg('fault/disk-wipe', 'wipe the disk of {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    flagOf(
      msg('fault/disk-wipe-flag', 'disk of {machines} is replaced by an empty one', {
        machines: namesIn(actions, nameOf),
      }),
      msg('fault/disk-wipe-short', 'wipe {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  line: (action) => `wipeDisk(${action.member})`,
  verbs: {
    /** Gives a member that is down an empty disk. False if it runs, or the atlas forbids it. */
    wipeDisk(this: VerbHost, member: MachineRef): boolean {
      switchOff(this, member);
      return this.inject({ kind: 'diskWipe', member });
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
] as const;
