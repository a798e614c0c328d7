/**
 * The disk faults that a nemesis can inject. Each fault type declares its damage in `replicaDamage`.
 * sim/world/disk/faults.ts has the fault model: what each fault does to a member's log, and how much damage
 * detcd may draw.
 */
import * as z from 'zod';
import { nsPerMs, nsPerSecond, sectorBytes } from '../../core/limits.ts';
import { checkInput, typeBy, wholeNumber } from '../base/input.ts';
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
import type { Family } from './families.ts';
import {
  type DiskPolicy,
  type DiskView,
  formatShortDuration,
  fault,
  faultLabel,
  type Machine,
  formatMilliseconds,
  type NameOf,
  namesIn,
  formatPercent,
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
  type MachineField,
} from './fields.ts';

/**
 * Returns the kind of damage that corrupting the file or folder `place` causes. It is `bitRot` if the service
 * has checksums there and so detects it. Otherwise it is `stateRot`: the service continues with a wrong
 * state.
 */
function corruptionKind(place: string, policy: DiskPolicy): DamageKind {
  return policy.hasChecksums?.(place) === true ? 'bitRot' : 'stateRot';
}

const losesSyncedData = 'They lose or corrupt synced data. Only some systems guarantee to survive that.';

/** A relative, normalized folder path. Any other spelling would match no file on the disk. */
const aFolder = typeBy<string>(
  (value) => typeof value === 'string' && value.split('/').every((part) => !['', '.', '..'].includes(part)),
  'a folder such as "data/log"',
);

/** The options of `slowDisk`. */
export const latencyChange = z.strictObject({
  syncMinMs: aDuration,
  syncMeanMs: aDuration.optional(),
  under: aFolder.optional(),
});

const disk = fault('disk', {
  member: aMachine,
  syncMinNs: nanoseconds,
  syncMeanNs: nanoseconds,
  lyingSync: z.boolean(),
  under: aFolder.optional(),
})({
  does: "sets a machine's fsync latency (a minimum plus an exponential part). `under` limits it to one folder. With `lyingSync`, fsync also reports success without persisting, until `diskFaults` turns that off",
  family: 'slowDisk',
  whyNotDrawn: null,
  replicaDamage: (_, action) =>
    action.lyingSync ? { kinds: ['lyingSync'], members: [action.member] } : null,
  apply: (world, action, cause) =>
    world.changeDisk(action.member, cause, (changed) => {
      const { syncMinNs, syncMeanNs, under } = action;
      changed.latency = { syncMinNs, syncMeanNs, ...(under === undefined ? {} : { under }) };
      if (action.lyingSync) changed.faults.lyingSync = true;
    }),
  hitCounter(world, { member, lyingSync }) {
    const { disk: own } = world.machine(member);
    return () => own.faultCounts.slowSyncs + (lyingSync ? own.faultsHit : 0);
  },
  restoresMachine({ number, disk: { latency } }) {
    const { syncMinNs, syncMeanNs } = defaultDiskLatency;
    return latency.syncMinNs === syncMinNs && latency.syncMeanNs === syncMeanNs
      ? []
      : [{ kind: 'disk', member: number, ...defaultDiskLatency, lyingSync: false }];
  },
  describe: (action, nameOf) => {
    const place = nameOf(action.member) + (action.under === undefined ? '' : ` (${action.under})`);
    const latency = msg('fault/sync-latency', 'fsync on {place} takes at least {min}, on average {mean}', {
      place,
      min: formatMilliseconds(action.syncMinNs),
      mean: formatMilliseconds(action.syncMinNs + action.syncMeanNs),
    });
    return action.lyingSync
      ? msg('fault/sync-latency-lying', '{latency}, and persists nothing', { latency })
      : latency;
  },
  flag: (actions, nameOf) => {
    const [{ lyingSync, syncMinNs, syncMeanNs }] = actions;
    if (lyingSync)
      return faultLabel(
        msg('fault/lying-disks-flag', 'fsync lies on {machines}', {
          machines: namesIn(actions, nameOf),
        }),
        msg('fault/lying-disks-short', 'fsync lies'),
      );
    const time = formatShortDuration(syncMinNs + syncMeanNs);
    return faultLabel(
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
  parameters: { slowDisk: ['member', 'change'] },
  nemesisMethods: {
    slowDisk(
      this: VerbHost,
      member: MachineRef,
      change: { readonly syncMinMs: number; readonly syncMeanMs?: number; readonly under?: string },
    ): void {
      checkInput(latencyChange, change, 'slowDisk');
      this.inject({
        kind: 'disk',
        member,
        syncMinNs: Math.round(change.syncMinMs * nsPerMs),
        syncMeanNs: Math.round((change.syncMeanMs ?? 0) * nsPerMs),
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
      ['disk-usual', msg('fault/menu-usual-sync', 'default fsync latency (2 ms)'), sync(2)],
      [
        'lying',
        msg('fault/menu-lying-sync', 'fsync lies: it reports success but persists nothing'),
        sync(2, true),
      ],
    ];
  },
});

// --- Faults that are switched on and off through a disk's settings

const readDelayNsMax = 10 * nsPerSecond;

/** Returns the schema of disk fault settings. `limit` returns that of a limit, given its lowest value. */
function settingsSchemaWith(limit: (min: number) => z.ZodType): z.ZodType<DiskFaultSettings> {
  const schemaOf = (name: string, off: unknown): z.ZodType => {
    if (name === 'readDelayNs') return wholeNumber(0, readDelayNsMax);
    // A sync at 0 bytes per second would never complete, not even after the fault has ended.
    if (off === Infinity) return limit(name === 'bytesPerSecond' ? 1 : 0);
    return typeof off === 'number' ? per10k : typeof off === 'string' ? z.string() : z.boolean();
  };
  return z.strictObject(
    Object.fromEntries(
      Object.entries(noDiskFaults()).map(([name, off]) => [name, schemaOf(name, off).optional()]),
    ),
  );
}

const settingsSchema = settingsSchemaWith((min) => z.number().min(min));

/** In a nemesis script a limit may be Infinity, which means off. It is left out of the fault schedule. */
const settingsInputSchema = settingsSchemaWith((min) => z.union([z.number().min(min), z.literal(Infinity)]));

/** Returns the kinds of damage that these settings cause, in the fault atlas's terms. */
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
  if (media && corruptionKind(set.mediaUnder, policy) === 'stateRot') kinds.push('stateRot');
  if (set.bytesPerSecond !== Infinity || set.readDelayNs > 0) kinds.push('slow');
  return kinds;
}

function describeSettings(faults: DiskFaultSettings): StructuredMessage[] {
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
      msg('fault/write-errors', '{share} of writes fail', { share: formatPercent(writeErrorPer10k) }),
    misdirectPer10k !== undefined &&
      msg('fault/misdirected-syncs', '{share} of syncs misdirected', {
        share: formatPercent(misdirectPer10k),
      }),
    staleReadPer10k !== undefined &&
      msg('fault/stale-reads', '{share} of reads stale', { share: formatPercent(staleReadPer10k) }),
    bitRotPer10k !== undefined &&
      msg('fault/rot-per-sync', '{share} bit rot per sync', { share: formatPercent(bitRotPer10k) }),
    bytesPerSecond !== undefined &&
      msg('fault/bandwidth', '{bytesPerSecond} bytes per second', { bytesPerSecond }),
    faults.readDelayNs !== undefined &&
      msg('fault/slow-reads', 'reads take {time}', { time: formatShortDuration(faults.readDelayNs) }),
    faults.openFilesMax !== undefined &&
      msg('fault/open-files-max', 'at most {count} open files', { count: faults.openFilesMax }),
  ].filter((each) => each !== false);
}

function familyOfSettings(faults: DiskFaultSettings): Family {
  if ('writeErrorPer10k' in faults || 'syncError' in faults || 'readError' in faults) return 'diskError';
  if ('fullAtBytes' in faults) return 'fullDisk';
  if ('openFilesMax' in faults) return 'openFiles';
  return Object.keys(faults).join() === 'readDelayNs' ? 'slowDisk' : 'disk';
}

/**
 * Whether a fault makes a sync report success for something that only a later power loss shows to be lost.
 */
export function makesDiskLie(action: { readonly kind: string }): boolean {
  const { lyingSync, faults = {} } = action as {
    readonly lyingSync?: boolean;
    readonly faults?: DiskFaultSettings;
  };
  if (action.kind === 'disk') return lyingSync === true;
  return (
    action.kind === 'diskFaults' &&
    [faults.lyingSync, faults.lostDirectorySync, faults.lostRename].some(Boolean)
  );
}

/** Replaces all of a disk's fault settings. */
function setDiskFaults(nemesis: VerbHost, member: MachineRef, faults: DiskFaultSettings): boolean {
  const probabilities = [faults.bitRotPer10k, faults.misdirectPer10k, faults.staleReadPer10k];
  const media = probabilities.some((probability) => (probability ?? 0) > 0);
  const where = media ? { mediaUnder: nemesis.mediaFolder(member), ...faults } : faults;
  return nemesis.inject({ kind: 'diskFaults', member, faults: faultSettings(where) });
}

const diskFaults = fault('diskFaults', { member: aMachine, faults: settingsSchema })({
  does: "replaces all fault settings of a machine's disk. Omitted settings are turned off, so `{}` clears them all",
  family: ({ faults }) => familyOfSettings(faults),
  whyNotDrawn: {
    lyingSync: losesSyncedData,
    lostDirectorySync: losesSyncedData,
    lostRename: losesSyncedData,
    misdirectPer10k: losesSyncedData,
    staleReadPer10k: losesSyncedData,
    bitRotPer10k: losesSyncedData,
    mediaUnder: losesSyncedData,
    syncError: 'Linux then drops the data but still serves it, so the only safe recovery is a reboot.',
    bytesPerSecond: 'A drawn fsync latency has the same effects.',
  },
  replicaDamage: (world, action) => ({
    kinds: kindsOf(action.faults, world.diskPolicy(action.member)),
    members: [action.member],
  }),
  apply: (world, action, cause) =>
    world.changeDisk(action.member, cause, (changed) => {
      Object.assign(changed.faults, noDiskFaults(), faultSettings(action.faults));
    }),
  hitCounter(world, { member, faults }) {
    const { disk: own } = world.machine(member);
    const { faultCounts: counts } = own;
    return () =>
      own.faultsHit +
      counts.refusals +
      counts.slowReads +
      ('bytesPerSecond' in faults ? counts.slowSyncs : 0);
  },
  restoresMachine: ({ number, disk: { faults } }) =>
    Object.keys(faultSettings(faults)).length > 0 ? [{ kind: 'diskFaults', member: number, faults: {} }] : [],
  describe: (action, nameOf) => {
    const settings = describeSettings(action.faults);
    return settings.length === 0
      ? msg('fault/disk-good', 'disk of {machine}: no faults', { machine: nameOf(action.member) })
      : msg('fault/disk-faults', 'disk of {machine}: {settings}', {
          machine: nameOf(action.member),
          settings,
        });
  },
  flag: (actions, nameOf) => {
    const settings = describeSettings(actions[0].faults);
    if (settings.length === 0)
      return faultLabel(
        msg('fault/disk-good-flag', 'disk of {machines} is healthy again', {
          machines: namesIn(actions, nameOf),
        }),
        msg('fault/disk-good-short', 'healthy disk'),
      );
    return faultLabel(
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
  parameters: { diskFaults: ['member', 'faults'], fillDisk: ['member', 'spareBytes'] },
  nemesisMethods: {
    diskFaults(this: VerbHost, member: MachineRef, faults: DiskFaultSettings): boolean {
      checkInput(settingsInputSchema, faults, 'diskFaults');
      return setDiskFaults(this, member, faults);
    },

    fillDisk(this: VerbHost, member: MachineRef, spareBytes = 0): boolean {
      checkArguments('fillDisk', { spareBytes }, { spareBytes: z.int() });
      const { faults, usedSpaceBytes } = this.disk(member);
      return setDiskFaults(this, member, {
        ...faults,
        fullAtBytes: Math.max(0, usedSpaceBytes + spareBytes),
      });
    },
  },
});

// --- Stalling and releasing a disk

const diskStall = fault('diskStall', { member: aMachine })({
  does: 'stalls a disk until `diskRelease`: no sync completes and no process can start',
  family: 'slowDisk',
  whyNotDrawn: null,
  hasEffect: (world, action) => !world.machine(action.member).disk.stalled,
  replicaDamage: (_, action) => ({ kinds: ['stall'], members: [action.member] }),
  apply: (world, action, cause) => world.changeDisk(action.member, cause, (changed) => changed.stall()),
  hitCounter(world, { member }) {
    const { disk: own } = world.machine(member);
    return () => own.faultCounts.slowSyncs + own.faultsHit;
  },
  describe: (action, nameOf) =>
    msg('fault/disk-stall', 'stall the disk of {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    faultLabel(
      msg('fault/disk-stall-flag', 'disk of {machines} is stalled', { machines: namesIn(actions, nameOf) }),
      msg('fault/disk-stall-short', 'stall {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  line: (action) => `stallDisk(${action.member})`,
  parameters: { stallDisk: ['member'] },
  nemesisMethods: {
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
  does: 'ends a stall: the pending syncs complete in order',
  family: null,
  whyNotDrawn: null,
  ends: ['diskStall'],
  hasEffect: (world, action) => world.machine(action.member).disk.stalled,
  apply: (world, { member }, cause) =>
    world.changeDisk(member, cause, (changed) => {
      changed.release();
      world.diskPolicy(member).released?.(member);
    }),
  restoresMachine: ({ number, disk: { stalled } }) =>
    stalled ? [{ kind: 'diskRelease', member: number }] : [],
  describe: (action, nameOf) =>
    msg('fault/disk-release', 'release the disk of {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    faultLabel(
      msg('fault/disk-release-flag', 'disk of {machines} is released', {
        machines: namesIn(actions, nameOf),
      }),
      msg('fault/disk-release-short', 'release {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  repairs: () => true,
  line: (action) => `releaseDisk(${action.member})`,
  parameters: { releaseDisk: ['member'] },
  nemesisMethods: {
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

// --- Bit rot: flipping bits in durable data

/** The options of `rotDisk`: where to flip bits, and how many. */
export interface BitRotOptions {
  /** The file to corrupt (default: a random file below `under`). */
  readonly file?: string;
  /** The folder to choose a file from (default: the service's `mediaFolder`). '' means anywhere. */
  readonly under?: string;
  /** How many bits to flip, all in one sector (default 1). */
  readonly bits?: number;
}

const rotPlace = z.strictObject({ file: z.string(), under: z.string(), bits: wholeNumber(1) }).partial();

/** Picks a sector uniformly at random, and distinct bits in it. Returns null if no file matches. */
export function drawBits(
  files: ReturnType<DiskView['durableFiles']>,
  { file, under = '', bits = 1 }: BitRotOptions,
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
  does: "flips the given bits in a file's durable contents (bit 0 is the lowest bit of byte 0). If a script picks the bits at random, the fault schedule records the bits that were picked",
  family: 'disk',
  whyNotDrawn: losesSyncedData,
  whyImpossible(world, { member, file, bits }, nameOf) {
    const files = world.machine(member).disk.durableFiles();
    const bytes = files.find(({ path }) => path === file)?.bytes ?? 0;
    if (bits.some((bit) => bit < bytes * 8)) return undefined;
    return msg(
      'fault/no-durable-bits',
      '{machine} has no durable data there. Its durable files are [{files}]',
      {
        machine: nameOf(member),
        files: files.map(({ path }) => path),
      },
    );
  },
  replicaDamage: (world, action) => ({
    kinds: [corruptionKind(action.file, world.diskPolicy(action.member))],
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
    return faultLabel(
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
  parameters: { rotDisk: ['member', 'place'] },
  nemesisMethods: {
    rotDisk(this: VerbHost, member: MachineRef, place: BitRotOptions = {}): boolean {
      checkInput(rotPlace, place, 'rotDisk');
      const under = place.under ?? this.mediaFolder(member);
      const drawn = drawBits(this.disk(member).durableFiles(), { ...place, under }, this.random);
      // Without a sector to draw from, `whyImpossible` gives the reason.
      return this.inject({ kind: 'diskRot', member, file: place.file ?? `${under}/`, bits: [0], ...drawn });
    },
  },
});

// --- Swapping and wiping disks

/**
 * Cuts the power of a machine whose process has exited, if its page cache still holds unsynced writes. A disk
 * can be swapped or wiped only when it has none.
 */
function powerOff(nemesis: VerbHost, member: MachineRef): void {
  if (!nemesis.isUp(member) && nemesis.disk(member).hasUnsynced()) {
    nemesis.inject({ kind: 'crash', member, mode: 'drop' });
  }
}

const pair: MachineField<readonly [number, number], MachineList> = {
  schema: z.tuple([z.int(), z.int()]),
  target: 'machine',
  replace(value, mapper) {
    const machines = mapper.many(value) ?? [];
    return machines.length < 2 ? undefined : (machines as readonly [number, number]);
  },
};

const diskSwap = fault('diskSwap', { members: pair })({
  does: 'swaps the disks of two machines that are down. A second swap puts them back',
  family: 'disk',
  whyNotDrawn: losesSyncedData,
  whyImpossible: (world, { members: [one, two] }, nameOf) =>
    whyInUse(world.machine(one), nameOf) ?? whyInUse(world.machine(two), nameOf),
  hasEffect: (_, { members: [one, two] }) => one !== two,
  replicaDamage: (world, { members }) =>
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
    faultLabel(
      msg('fault/disk-swap-flag', 'disks of {one} and {two} are swapped', {
        one: nameOf(members[0]),
        two: nameOf(members[1]),
      }),
      msg('fault/disk-swap-short', 'swap {one} {two}', { one: nameOf(members[0]), two: nameOf(members[1]) }),
    ),
  line: (action) => `swapDisks(${action.members.join(', ')})`,
  parameters: { swapDisks: ['one', 'two'] },
  nemesisMethods: {
    swapDisks(this: VerbHost, one: MachineRef, two: MachineRef): boolean {
      for (const each of [one, two]) powerOff(this, each);
      return this.inject({ kind: 'diskSwap', members: [one, two] });
    },
  },
});

/** Returns why a disk cannot be removed: its machine is running, or has unsynced writes. */
function whyInUse(
  { number, isUp, booting, disk: own }: Machine,
  nameOf: NameOf,
): StructuredMessage | undefined {
  if (!isUp && !booting && !own.hasUnsynced()) return undefined;
  return msg('fault/disk-in-use', '{machine} is using its disk. Crash it first', { machine: nameOf(number) });
}

const diskWipe = fault('diskWipe', { member: aMachine })({
  does: 'replaces the disk of a machine that is down with an empty one',
  family: 'disk',
  whyNotDrawn: losesSyncedData,
  whyImpossible: (world, action, nameOf) => whyInUse(world.machine(action.member), nameOf),
  replicaDamage: (_, action) => ({ kinds: ['emptied'], members: [action.member] }),
  apply: (world, { member }, cause) =>
    world.changeDisk(member, cause, (changed) => {
      changed.wipe();
      world.diskPolicy(member).wiped?.(member);
    }),
  describe: (action, nameOf) =>
    msg('fault/disk-wipe', 'wipe the disk of {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    faultLabel(
      msg('fault/disk-wipe-flag', 'disk of {machines} is replaced by an empty one', {
        machines: namesIn(actions, nameOf),
      }),
      msg('fault/disk-wipe-short', 'wipe {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  line: (action) => `wipeDisk(${action.member})`,
  parameters: { wipeDisk: ['member'] },
  nemesisMethods: {
    wipeDisk(this: VerbHost, member: MachineRef): boolean {
      powerOff(this, member);
      return this.inject({ kind: 'diskWipe', member });
    },
  },
});

/** The nemesis methods of the disk faults. */
export interface DiskFaultMethods {
  /**
   * Sets a machine's fsync latency: `syncMinMs`, plus a random time with the mean `syncMeanMs` (default 0).
   * With `under`, only files in that folder are affected, and all other files get the default latency.
   * `{ syncMinMs: 0.3, syncMeanMs: 1.7 }` restores that default.
   */
  slowDisk(
    member: MachineRef,
    change: { readonly syncMinMs: number; readonly syncMeanMs?: number; readonly under?: string },
  ): void;
  /**
   * Replaces all fault settings of a machine's disk (see `DiskFaults`). Omitted settings are turned off, so
   * `{}` clears them all.
   *
   * Bit rot, misdirected writes and stale reads affect only the service's `mediaFolder`, unless `mediaUnder`
   * names another folder.
   */
  diskFaults(member: MachineRef, faults: DiskFaultSettings): boolean;
  /**
   * Limits a disk to its current usage plus `spareBytes`. The disk's other faults stay active. `spareBytes`
   * defaults to 0. Each file can still grow to the end of its last block of 4 KiB. `diskFaults(member, {})`
   * frees the space.
   */
  fillDisk(member: MachineRef, spareBytes?: number): boolean;
  /** Stalls the machine's disk: no sync completes until `releaseDisk`. */
  stallDisk(member: MachineRef): boolean;
  /** Ends a stall. The pending syncs complete in order. */
  releaseDisk(member: MachineRef): boolean;
  /** Flips bits in one durable sector of a file, or of any file in a folder. There must be such a sector. */
  rotDisk(member: MachineRef, place?: BitRotOptions): boolean;
  /** Swaps the disks of two machines, which must be down. */
  swapDisks(one: MachineRef, two: MachineRef): boolean;
  /** Replaces the disk of a machine, which must be down, with an empty one. A power loss may precede that. */
  wipeDisk(member: MachineRef): boolean;
}

export const diskFaultRecords = [
  disk,
  diskFaults,
  diskStall,
  diskRelease,
  diskRot,
  diskSwap,
  diskWipe,
] as const;
