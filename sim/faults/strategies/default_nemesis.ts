/**
 * The nemesis of a scenario that has no script. This module lists its faults, and fills the table of
 * strategies (strategy.ts) from disruptor.ts, rare_moments.ts and role_faults.ts. seed_plan.ts decides which
 * of them a seed plays.
 *
 * It injects only faults that a correct system survives: no disk loses or corrupts what was synced.
 */
import * as z from 'zod';
import { nsPerMs } from '../../../core/limits.ts';
import { checkInput, UsageError } from '../../base/input.ts';
import { hintFor } from '../../base/near_name.ts';
import type { DiskFaultSettings } from '../../world/disk/faults.ts';
import type { LinkParameters } from '../../world/network.ts';
import { type Script, script } from '../../world/script.ts';
import type { TcpSocket } from '../../world/tcp_socket.ts';
import {
  atAnything,
  atDurability,
  atEffects,
  atFiles,
  atMessages,
  atMessagesOrBoot,
} from './trigger_picker.ts';
import { cutAppendStrategy } from './cut_append.ts';
import { type DisruptionRules, Disruptor, isApplication, quietStartMs } from './disruptor.ts';
import { type FaultFamily, faultFamilies } from '../families.ts';
import { duringLongOutage, longOutage, LongOutages } from './long_outage.ts';
import { type Nemesis, type RandomFault, usualDisk } from '../nemesis.ts';
import { rareMoment, RareMoments } from './rare_moments.ts';
import { requestStrategies } from './request_faults.ts';
import { attackNames, roleStrategies } from './role_faults.ts';
import { ForegroundPlayer, planOf } from './seed_plan.ts';
import { type BackgroundStrategy, type Strategy, withDeadline } from '../strategy.ts';

/** Options of the default nemesis. */
export interface NemesisOptions {
  /**
   * The fault families to inject, or `[]` for none. The default is all of them, except that `fullDisk` and
   * `diskError` then skip etcd, and Postgres and Redis with replicas. `diskError` always skips those two.
   */
  readonly faults?: readonly FaultFamily[];
  /**
   * The names of the machines and groups to target. The default is all services, but a stub gets only its own
   * faults. The workload's clients get the families `network`, `connection`, `segmentation` and `dns`, and
   * etcd's clients get `pause` and `network` if they take leases.
   */
  readonly machines?: readonly string[];
  /**
   * The names of the machines and groups never to target, such as a load generator (default: none). A fault
   * that targets another machine can still partition or slow the links between the two.
   */
  readonly exempt?: readonly string[];
  /**
   * The only strategies to play, by the names that a report gives, such as `['pause-leader']`. A name that
   * starts with `!` leaves that strategy out. The default is all. docs/reference/faults.md lists them.
   */
  readonly strategies?: readonly string[];
}

/** Validates `NemesisOptions`. Names are checked when the nemesis starts. */
export const nemesisOptionsSchema = z
  .strictObject({
    faults: z.array(z.enum(faultFamilies)),
    machines: z.array(z.string()).min(1),
    exempt: z.array(z.string()),
    strategies: z.array(z.string()).min(1),
  })
  .partial();

/** The families that reach the workload's clients too, because a client library has to survive them. */
const clientFamilies: ReadonlySet<FaultFamily> = new Set(['network', 'connection', 'segmentation', 'dns']);

interface Disruption extends Omit<DisruptionRules, 'targets'> {
  readonly family: FaultFamily;
  /** Whether the fault can target this machine now (default true). */
  readonly appliesTo?: (nemesis: Nemesis, machine: number, options: NemesisOptions) => boolean;
}

/**
 * Returns the default fault script. Throws UsageError for an invalid option.
 *
 * @example
 * import { defaultNemesis, node, scenario } from 'detcd';
 *
 * export default scenario({
 *   machines: { worker: node('./worker.ts', { count: 2 }) },
 *   *nemesis(nemesis) {
 *     nemesis.clockDrift('worker-1', 100_000);
 *     yield* defaultNemesis({ faults: ['kill', 'pause'], machines: ['worker'] })(nemesis);
 *   },
 * });
 */
export function defaultNemesis(options: NemesisOptions = {}): (nemesis: Nemesis) => Script {
  checkInput(nemesisOptionsSchema, options, 'nemesis');
  const play = script(playStrategies, 'defaultNemesis(...)');
  return (nemesis) => play(nemesis.asDrawn(), options);
}

/** The script of the default nemesis. `isWholeRun` is false if a user's script calls this one. */
export function* playStrategies(nemesis: Nemesis, options: NemesisOptions, isWholeRun = false): Script {
  const { strategies, seedNumber } = nemesis.internals;
  strategies.selection = options;
  const plan = planOf(seedNumber);
  const fileFactor = nemesis.internals.isStore() ? 3 : 1;
  const faults = allowedFaults(nemesis, options, strategies.singlePlay?.families).map((each) =>
    each.testsFiles ? { ...each, weight: fileFactor * (each.weight ?? 1) } : each,
  );
  const disruptor = new Disruptor(nemesis, faults);
  const { generic } = targetsOf(nemesis, options);
  // In a user's script, it could outlive the call.
  const forgetsAtEnd = plan.forgetsAtEnd === true && isWholeRun;
  strategies.add([{ name: 'forget-at-end', isDrawn: forgetsAtEnd, run: () => disruptor.forgetAtEnd() }]);
  const rareMoments = new RareMoments(nemesis, disruptor, generic, choosesStrategies(options));
  // Its other rows stay out of the run's table, because a script may call it again with other options.
  const rows = [
    ...strategies.table,
    ...disruptor.strategies((untilNs) => foreground.play(untilNs)),
    ...roleStrategies(nemesis, generic, choosesStrategies(options) ? 'any group' : plan.attacks),
    cutAppendStrategy(nemesis, disruptor),
    ...requestStrategies(nemesis, generic),
    rareMoments.row,
  ];
  checkStrategyNames(rows, options);
  checkStrategyFamilies(rows, options);
  if (options.faults?.length === 0) return;
  strategies.startDefaults();
  const outages = new LongOutages(nemesis, disruptor, mayDelayClients(options));
  const hasLongOutage = plan.hasLongOutage && strategies.isSelected(longOutage);
  const lastSteps = isWholeRun ? (plan.lastSteps ?? 0) : 0;
  const deadlineNs = (): number => {
    if (hasLongOutage && outages.wouldMatter) return outages.dueNs;
    return lastSteps > 0 ? rareMoments.lastStepsNs(lastSteps) : Infinity;
  };
  const foreground: ForegroundPlayer = new ForegroundPlayer(
    nemesis,
    rows,
    plan,
    (ms) => disruptor.triggers.sleep(ms),
    deadlineNs,
  );
  yield* withDeadline(disruptor.triggers.sleep(quietStartMs), () => deadlineNs() - nemesis.nowNs);
  yield* foreground.awaitFirstChoice();
  if (strategies.singlePlay !== undefined) return yield* playOnce(nemesis, disruptor, foreground);
  for (;;) {
    yield* foreground.play();
    if (lastSteps > 0) return yield* strategies.play(rareMoment, rareMoments.endPhase(lastSteps));
    yield* strategies.play(longOutage, outages.run());
  }
}

/** A single play starts at a random moment, and waits a while for its strategy to apply. */
const singlePlay = { delayMsMax: 500, waitMs: 3000 };

/** Plays until a strategy has injected a fault and ended, or gives up. */
function* playOnce(nemesis: Nemesis, { triggers }: Disruptor, foreground: ForegroundPlayer): Script {
  yield* triggers.sleep(nemesis.random.between(1, singlePlay.delayMsMax));
  const untilNs = nemesis.nowNs + singlePlay.waitMs * nsPerMs;
  while (nemesis.internals.strategies.used.size === 0 && nemesis.nowNs < untilNs)
    yield* foreground.play(nemesis.nowNs + 1);
}

/** Whether the options name the only strategies to play, as opposed to none or only some to leave out. */
export function choosesStrategies({ strategies = [] }: Pick<NemesisOptions, 'strategies'>): boolean {
  return strategies.some((name) => !name.startsWith('!'));
}

/** The built-in background strategies. Scenarios that lack them may share options that name them. */
const backgroundNames = [
  'first-boot',
  'lost-acquire',
  'pause-past-lease',
  'preemption',
  'reset-at-write',
  'rollout',
];

/** Throws UsageError if the options name a strategy that is neither built in nor one of the services'. */
function checkStrategyNames(table: readonly Strategy[], { strategies = [] }: NemesisOptions): void {
  const rows = [...table, longOutage, duringLongOutage];
  const known = [...new Set([...rows.map(({ name }) => name), ...attackNames, ...backgroundNames])];
  const unknown = strategies.map((name) => name.replace(/^!/, '')).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  const hint = hintFor(unknown, known, `Use ${known.join(', ')}.`);
  throw new UsageError(`\`nemesis.strategies\`: there is no strategy "${unknown}". ${hint}`, [
    'nemesis',
    'strategies',
  ]);
}

/** Throws UsageError if the options select a strategy, but not the fault families that it needs. */
function checkStrategyFamilies(
  table: readonly Strategy[],
  { strategies = [], faults }: NemesisOptions,
): void {
  if (faults === undefined || faults.length === 0) return;
  const missingFor = ({ families = [] }: Strategy): string[] =>
    families.filter((needed) => !faults.some((family) => family === needed));
  for (const name of strategies) {
    const missing = table.filter((row) => row.name === name).map(missingFor);
    if (missing[0] !== undefined && missing.every(({ length }) => length > 0))
      throw new UsageError(
        `\`nemesis.strategies\`: "${name}" cannot run. Add ${missing[0].join(' and ')} to \`nemesis.faults\`.`,
        ['nemesis', 'strategies'],
      );
  }
}

/** Whether the options allow faults that delay every client's requests. */
function mayDelayClients({ faults = faultFamilies, machines, exempt }: NemesisOptions): boolean {
  const hasDelays = faults.includes('network') || faults.includes('partition');
  return hasDelays && machines === undefined && exempt === undefined;
}

/** Returns the faults that the options allow, each with its targets. `only` narrows their families. */
export function allowedFaults(
  nemesis: Nemesis,
  options: NemesisOptions,
  only?: readonly string[],
): DisruptionRules[] {
  const { faults = faultFamilies } = options;
  const { all, generic, clients } = targetsOf(nemesis, options);
  const allowed = [...disruptions, ...nemesis.randomFaults.map(serviceDisruption)].filter(({ family }) =>
    faults.includes(family),
  );
  const targetsFor = ({ family, appliesTo }: Disruption): number[] =>
    (family === 'service'
      ? all
      : nemesis.usesTcp && clientFamilies.has(family)
        ? [...generic, ...clients]
        : generic
    ).filter((each) => appliesTo?.(nemesis, each, options) ?? true);
  if (options.faults?.includes('service') === true && allowed.every((each) => targetsFor(each).length === 0))
    throw new UsageError(
      "`nemesis.faults` has 'service', but no targeted service has faults of its own. A stub's faults are opt-in, as in httpStub({ faults: ['lostResponse'] }).",
    );
  return allowed
    .filter(({ family }) => only?.includes(family) ?? true)
    .map((each) => ({ ...each, targets: () => targetsFor(each) }));
}

/**
 * Returns the machines that the options select: `all` for the services' own faults, and `generic` for the
 * others. `clients` get only `clientFamilies`. Throws UsageError for an unknown name.
 */
export function targetsOf(
  nemesis: Nemesis,
  { machines, exempt = [] }: Pick<NemesisOptions, 'machines' | 'exempt'>,
): { all: number[]; generic: number[]; clients: number[] } {
  const exempted = resolveNames(nemesis, 'exempt', exempt);
  const all = resolveNames(nemesis, 'machines', machines).filter((each) => !exempted.includes(each));
  if (machines !== undefined) return { all, generic: all, clients: [] };
  const clients = nemesis.clientMachines.filter((each) => !exempted.includes(each));
  return { all, generic: all.filter((each) => !nemesis.isExempt(each)), clients };
}

/**
 * Returns the strategy that interrupts a program while it creates its files. That happens only once, so it
 * starts with the run, and not at all if faults must wait for a setup.
 */
export function firstBootStrategy(
  nemesis: Nemesis,
  options: NemesisOptions,
  isSettingUp: boolean,
): BackgroundStrategy {
  const isDrawn = !isSettingUp && nemesis.random.chance(1, 5);
  return { name: 'first-boot', isDrawn, run: () => interruptFirstBoot(nemesis, options) };
}

function* interruptFirstBoot(nemesis: Nemesis, options: NemesisOptions): Script {
  const { random } = nemesis;
  const kinds = (['crash', 'kill'] as const).filter((each) => options.faults?.includes(each) ?? true);
  if (kinds.length === 0) return;
  let skip = random.below(random.pick([2, 4, 8]));
  const boundary = yield* nemesis.untilBoundary(
    {
      machine: targetsOf(nemesis, options).generic,
      kind: ['create', 'truncate', 'write', 'rename', 'remove'],
      where: () => skip-- === 0,
    },
    firstBootMs,
  );
  if (boundary === null) return;
  const restart = takeDown(nemesis, [boundary.machine], random.pick(kinds));
  yield* nemesis.sleepBetween(1, 100);
  restart();
}

const firstBootMs = 3000;

/** Resolves a field of `NemesisOptions`. Throws a UsageError that names the field. */
function resolveNames(
  nemesis: Nemesis,
  field: 'machines' | 'exempt',
  names: readonly string[] | undefined,
): number[] {
  try {
    return nemesis.machines(names);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`\`nemesis.${field}\`: ${error.message}`, ['nemesis', field]);
  }
}

/**
 * Crashes, kills or stops those of `machines` that are running, and returns a function that restarts them.
 * Machines that were already down stay down, so that a program that had finished does not run again.
 */
function takeDown(
  nemesis: Nemesis,
  machines: readonly number[],
  how: 'crash' | 'kill' | 'stop',
  mode?: 'drop' | 'tear',
): () => void {
  const running = machines
    .map((machine) => [machine, how === 'crash' ? undefined : drawProcess(nemesis, machine)] as const)
    .filter((target) => nemesis.isUp(...target));
  for (const [machine, process] of running)
    if (how === 'crash') nemesis.crash(machine, mode ?? nemesis.random.pick(['drop', 'drop', 'tear']));
    else nemesis[how](machine, process);
  return () => running.forEach((target) => nemesis.restart(...target));
}

/** Picks one of a machine's several processes, or undefined for the whole machine. */
function drawProcess(nemesis: Nemesis, machine: number): string | undefined {
  const names = nemesis.processes(machine);
  return names.length > 1 && nemesis.random.chance(2, 3) ? nemesis.random.pick(names) : undefined;
}

/**
 * Partitions these machines from all others, and puts each client on a random side. Returns a function that
 * heals the partition.
 */
function separate(nemesis: Nemesis, machines: readonly number[]): () => void {
  const sides = [[...machines], nemesis.others(...machines)];
  for (const client of nemesis.clientEndpoints)
    if (!machines.includes(client)) nemesis.random.pick(sides).push(client);
  if (sides.every(({ length }) => length > 0)) nemesis.partition(...sides);
  return () => nemesis.heal();
}

/** Returns every network endpoint (machine or client) except `machine`. */
function neighbours(nemesis: Nemesis, machine: number): number[] {
  return [...nemesis.machines(), ...nemesis.clientEndpoints].filter((each) => each !== machine);
}

const hasLinks = (nemesis: Nemesis, machine: number): boolean => neighbours(nemesis, machine).length > 0;

function groupAmong(nemesis: Nemesis, machine: number, targets: readonly number[]): number[] {
  return targets.filter((each) => nemesis.lane(each).group === nemesis.lane(machine).group);
}

/**
 * Adds disk fault settings that affect only a program's system calls, unless they cannot affect any
 * program of that machine. Returns a function that clears the disk's settings.
 */
function changeFileCalls(nemesis: Nemesis, machine: number, settings: DiskFaultSettings): () => unknown {
  const hasEffect = nemesis.disk(machine).hasOpenedFiles || 'openFilesMax' in settings;
  return hasEffect ? failDisk(nemesis, machine, settings) : () => undefined;
}

/**
 * Returns a limit that only a growing number of open files reaches. A program may keep many open by design,
 * and may rely on Linux's default soft limit of 1,024 (RLIMIT_NOFILE in getrlimit(2)).
 */
function openFilesLimit(nemesis: Nemesis, machine: number): number {
  return Math.min(1024, Math.max(64, nemesis.disk(machine).openFilesPeak + 8));
}

/**
 * A correct program's connections pile up during an outage, and are closed after it. So a program with
 * sockets is limited only while it holds many descriptors already.
 */
function mayLeakDescriptors(nemesis: Nemesis, machine: number): boolean {
  const { hasOpenedFiles, hasOpenedSockets, openFiles } = nemesis.disk(machine);
  return hasOpenedSockets ? openFiles >= 32 : hasOpenedFiles;
}

function serviceDisruption(own: RandomFault): Disruption {
  return {
    family: 'service',
    variant: `${own.group} ${own.kind}`,
    // The scenario's author has asked for these faults by choosing the service.
    weight: 4,
    appliesTo: (nemesis, machine) => nemesis.lane(machine).group === own.group,
    start({ random }, machine) {
      own.inject({ random, machine });
      return () => own.heal();
    },
  };
}

function usesDisk(nemesis: Nemesis, machine: number): boolean {
  const { usedSpaceBytes, hasOpenedFiles } = nemesis.disk(machine);
  return usedSpaceBytes > 0 || hasOpenedFiles;
}

/** A ready-made replicated server stops when its disk is full by design, so it gets that only on request. */
function mayFillDisk(nemesis: Nemesis, machine: number, { faults }: NemesisOptions): boolean {
  const isReplica = !isApplication(nemesis, machine) && nemesis.internals.servers().includes(machine);
  return usesDisk(nemesis, machine) && (faults !== undefined || !isReplica);
}

/** EIO would test a ready-made server. Valkey, for one, then starts without its configuration. */
function mayFailDisk(nemesis: Nemesis, machine: number, { faults }: NemesisOptions): boolean {
  return (
    usesDisk(nemesis, machine) && (faults !== undefined || !nemesis.internals.servers().includes(machine))
  );
}

/** Adds disk fault settings, and returns a function that clears the disk's settings. */
function failDisk(nemesis: Nemesis, machine: number, settings: DiskFaultSettings): () => unknown {
  const isSet = nemesis.diskFaults(machine, { ...nemesis.disk(machine).faults, ...settings });
  return () => isSet && nemesis.diskFaults(machine, {});
}

/** Fills a disk, and returns a function that frees the space. */
function fillDisk(nemesis: Nemesis, machine: number): () => unknown {
  const { usedSpaceBytes, hasOpenedFiles } = nemesis.disk(machine);
  // With a few blocks to spare, the disk fills up in the middle of a large write.
  const spareBytes = hasOpenedFiles ? nemesis.random.pick([0, 0, 4096, 16_384]) : 0;
  const isFull = usedSpaceBytes > 0 && nemesis.fillDisk(machine, spareBytes);
  return () => isFull && nemesis.diskFaults(machine, {});
}

/**
 * Returns the fault that restarts one of the user's programs on a disk that `damage` has broken. Most
 * programs read and repair their files only while they boot.
 */
function atBoot(
  family: FaultFamily,
  damage: (nemesis: Nemesis, machine: number) => () => unknown,
): Disruption {
  return {
    family,
    variant: `${family} at boot`,
    affinity: { write: 1, rename: 1, other: 0 },
    endsProcess: true,
    testsFiles: true,
    appliesTo: (nemesis, machine, { faults = faultFamilies }) =>
      faults.includes('kill') &&
      nemesis.disk(machine).usedSpaceBytes > 0 &&
      !nemesis.internals.servers().includes(machine),
    start(nemesis, victim) {
      const restart = takeDown(nemesis, [victim], 'kill');
      const repair = damage(nemesis, victim);
      restart();
      return repair;
    },
  };
}

const usesTcp = (nemesis: Nemesis): boolean => nemesis.usesTcp;

/**
 * Injects a fault into one of the victim's connections that are alive and `suitable`, if it has any. It
 * prefers the one whose boundary is being passed, and then one to `preferred`.
 */
function disturbConnection(
  nemesis: Nemesis,
  method: `${'reset' | 'close' | 'stall' | 'blackhole' | 'forget'}Connections`,
  victim: number,
  preferred = 0,
  suitable: (socket: TcpSocket) => boolean = () => true,
): boolean {
  const { tcp } = nemesis.internals;
  const peerOf = ({ local, remote }: TcpSocket): number =>
    (local.machine === victim ? remote : local).machine;
  const all = tcp.connectionsBetween([victim], neighbours(nemesis, victim));
  const choices = [
    all.filter(({ path }) => path === tcp.atBoundary?.path),
    all.filter((each) => peerOf(each) === preferred),
    all,
  ]
    .map((sockets) => sockets.filter((each) => (each.path.fault ?? 'stall') === 'stall' && suitable(each)))
    .find(({ length }) => length > 0);
  if (choices === undefined) return false;
  const socket = nemesis.random.pick(choices);
  const peer = peerOf(socket);
  return nemesis[method]([victim], [peer], all.filter((each) => peerOf(each) === peer).indexOf(socket));
}

/** Whether the program that opened the connection watches it for a silent peer (world/heartbeats.ts). */
function isMonitored(nemesis: Nemesis, { path }: TcpSocket): boolean {
  const { tcp, heartbeats } = nemesis.internals;
  return [...tcp.live].some((end) => end.path === path && heartbeats.isMonitored(end.local));
}

const badLinks: readonly Partial<LinkParameters>[] = [
  { lossPer10k: 1000, duplicatePer10k: 1000, reorderPer10k: 5000 },
  { delayMinNs: 20 * nsPerMs, delayMeanNs: 150 * nsPerMs },
  // Slow enough for timeouts to fire and for periodic tasks to overlap.
  { delayMinNs: 100 * nsPerMs, delayMeanNs: 700 * nsPerMs },
];

const diskErrors: readonly DiskFaultSettings[] = [
  { writeErrorPer10k: 10_000 },
  { writeErrorPer10k: 10_000 },
  { writeErrorPer10k: 3000 },
  { readError: true },
];

const disruptions: readonly Disruption[] = [
  {
    family: 'crash',
    affinity: atDurability,
    endsProcess: true,
    weight: 3,
    losesUnsynced: true,
    testsFiles: true,
    start: (nemesis, victim) => takeDown(nemesis, [victim], 'crash', 'drop'),
  },
  {
    family: 'crash',
    variant: 'tear',
    // Only here is a change certain to be unsynced, and only a write has parts.
    affinity: { ...atFiles, write: 4 },
    endsProcess: true,
    weight: 3,
    testsFiles: true,
    appliesTo: usesDisk,
    start: (nemesis, victim) => takeDown(nemesis, [victim], 'crash', 'tear'),
  },
  {
    family: 'crash',
    affinity: atDurability,
    endsProcess: true,
    start: (nemesis, victim, targets) => takeDown(nemesis, groupAmong(nemesis, victim, targets), 'crash'),
  },
  {
    family: 'kill',
    affinity: atEffects,
    endsProcess: true,
    weight: 3,
    testsFiles: true,
    start: (nemesis, victim) => takeDown(nemesis, [victim], 'kill'),
  },
  {
    family: 'kill',
    variant: 'dependency',
    affinity: { send: 1, other: 0 },
    endsProcess: true,
    needsTime: true,
    weight: 2,
    // The victim stays up, and loses all machines of a service that it calls.
    start(nemesis, victim, targets, peer) {
      const others = targets.filter((each) => !groupAmong(nemesis, victim, targets).includes(each));
      // During a long outage, its victim is no target.
      if (others.length === 0) return () => undefined;
      const called = others.find((each) => each === peer) ?? nemesis.random.pick(others);
      return takeDown(nemesis, groupAmong(nemesis, called, others), 'kill');
    },
    appliesTo(nemesis, _, options) {
      const groups = targetsOf(nemesis, options).generic.map((each) => nemesis.lane(each).group);
      return nemesis.usesTcp && new Set(groups).size > 1;
    },
  },
  {
    family: 'stop',
    affinity: atEffects,
    endsProcess: true,
    // Only a supervised process can be restarted as soon as it exits. etcd has triggered shutdowns of its
    // own.
    appliesTo: (nemesis, machine) => nemesis.processes(machine).length > 0,
    start: (nemesis, victim) => takeDown(nemesis, [victim], 'stop'),
  },
  {
    family: 'pause',
    affinity: atAnything,
    weight: 4,
    needsTime: true,
    silences: true,
    start(nemesis, victim) {
      const process = drawProcess(nemesis, victim);
      nemesis.pause(victim, process);
      return () => nemesis.resume(victim, process);
    },
  },
  {
    family: 'partition',
    affinity: atMessagesOrBoot,
    needsTime: true,
    silences: true,
    weight: 2,
    appliesTo: hasLinks,
    start: (nemesis, victim) => separate(nemesis, [victim]),
  },
  {
    family: 'partition',
    affinity: atMessagesOrBoot,
    needsTime: true,
    appliesTo: hasLinks,
    start: (nemesis, _, targets) =>
      separate(nemesis, nemesis.some(nemesis.random.between(1, Math.ceil(targets.length / 2)), targets)),
  },
  {
    family: 'partition',
    affinity: atMessagesOrBoot,
    needsTime: true,
    appliesTo: hasLinks,
    start(nemesis, victim) {
      const senders = neighbours(nemesis, victim);
      nemesis.partitionOneWay(nemesis.some(nemesis.random.between(1, senders.length), senders), [victim]);
      return () => nemesis.heal();
    },
  },
  {
    family: 'network',
    weight: 4,
    appliesTo: hasLinks,
    start(nemesis, victim, targets) {
      const change = (settings: Partial<LinkParameters>): void => {
        if (nemesis.others(...targets).length === 0) {
          nemesis.inject({ kind: 'links', ...nemesis.usualLinks, ...settings });
          return;
        }
        // Change only the victim's links, because links between machines that are not targets must stay as
        // they are.
        nemesis.inject({ kind: 'link', from: [victim], to: neighbours(nemesis, victim), settings });
        nemesis.inject({ kind: 'link', from: neighbours(nemesis, victim), to: [victim], settings });
      };
      change(nemesis.random.pick(badLinks));
      return () => change({});
    },
  },
  {
    family: 'network',
    variant: 'hold',
    affinity: atMessages,
    needsTime: true,
    appliesTo: hasLinks,
    start(nemesis, victim, _, peer) {
      const others = peer === undefined ? neighbours(nemesis, victim) : [peer];
      const [from, to] = nemesis.random.chance(1, 2) ? [[victim], others] : [others, [victim]];
      nemesis.hold(from, to);
      return () => nemesis.release(from, to);
    },
  },
  {
    family: 'connection',
    appliesTo: usesTcp,
    affinity: atMessages,
    weight: 4,
    isInstant: true,
    start(nemesis, victim, _, peer) {
      disturbConnection(nemesis, 'resetConnections', victim, peer);
      return () => undefined;
    },
  },
  {
    family: 'connection',
    appliesTo: usesTcp,
    variant: 'close',
    affinity: atMessages,
    weight: 2,
    isInstant: true,
    start(nemesis, victim, _, peer) {
      disturbConnection(nemesis, 'closeConnections', victim, peer);
      return () => undefined;
    },
  },
  {
    family: 'connection',
    appliesTo: usesTcp,
    variant: 'stall',
    affinity: atMessages,
    needsTime: true,
    start(nemesis, victim, _, peer) {
      const isActive = disturbConnection(nemesis, 'stallConnections', victim, peer);
      return () => isActive && nemesis.heal();
    },
  },
  {
    family: 'connection',
    appliesTo: usesTcp,
    variant: 'forget',
    affinity: atMessages,
    weight: 3,
    isInstant: true,
    isPermanent: true,
    start(nemesis, victim, _, peer) {
      const isSilent =
        nemesis.random.chance(3, 4) &&
        disturbConnection(nemesis, 'blackholeConnections', victim, peer, (each) =>
          isMonitored(nemesis, each),
        );
      if (!isSilent) disturbConnection(nemesis, 'forgetConnections', victim, peer);
      return () => undefined;
    },
  },
  {
    family: 'segmentation',
    startsAt: { connect: 1, accept: 1, other: 0 },
    weight: 3,
    appliesTo: usesTcp,
    // A correct program does not notice this fault, so it may as well affect every target.
    start(nemesis, _, targets) {
      nemesis.segmentation(targets, nemesis.random.pick(['split', 'split', 'split', 'coalesce']));
      return () => nemesis.segmentation(targets, 'normal');
    },
  },
  {
    family: 'dns',
    startsAt: { boot: 1, close: 1, other: 0 },
    weight: 2,
    appliesTo: (nemesis, machine) => nemesis.usesTcp && nemesis.lane(machine).kind !== 'member',
    // Machines share their name server, so they lose it together.
    start(nemesis, _, targets) {
      nemesis.dns(targets, nemesis.random.pick(['fail', 'fail', 'slow', 'stale']));
      return () => nemesis.dns(targets, 'normal');
    },
  },
  {
    family: 'slowDisk',
    weight: 2,
    testsFiles: true,
    appliesTo: usesDisk,
    start(nemesis, victim) {
      nemesis.slowDisk(victim, { syncMinMs: 50, syncMeanMs: 200 });
      const restoreReads = changeFileCalls(nemesis, victim, { readDelayNs: 100 * nsPerMs });
      return () => {
        nemesis.slowDisk(victim, usualDisk);
        restoreReads();
      };
    },
  },
  {
    family: 'slowDisk',
    variant: 'hang',
    affinity: atFiles,
    weight: 2,
    needsTime: true,
    testsFiles: true,
    appliesTo: (nemesis, machine) => usesDisk(nemesis, machine) && !nemesis.disk(machine).hasInstantSyncs,
    start(nemesis, victim) {
      const isStalled = nemesis.stallDisk(victim);
      return () => isStalled && nemesis.releaseDisk(victim);
    },
  },
  {
    family: 'diskError',
    affinity: atFiles,
    weight: 2,
    testsFiles: true,
    appliesTo: mayFailDisk,
    start: (nemesis, victim) => failDisk(nemesis, victim, nemesis.random.pick(diskErrors)),
  },
  {
    family: 'fullDisk',
    affinity: atFiles,
    testsFiles: true,
    appliesTo: mayFillDisk,
    start: fillDisk,
  },
  { ...atBoot('diskError', (nemesis, victim) => failDisk(nemesis, victim, { readError: true })), weight: 3 },
  atBoot('fullDisk', fillDisk),
  {
    family: 'openFiles',
    appliesTo: mayLeakDescriptors,
    start: (nemesis, victim) =>
      changeFileCalls(nemesis, victim, { openFilesMax: openFilesLimit(nemesis, victim) }),
  },
  {
    family: 'clock',
    weight: 2,
    start(nemesis, victim, targets) {
      const { random } = nemesis;
      // Only the clock step is undone when this fault heals. The drift lasts until the recovery phase,
      // because it needs time to accumulate.
      for (const machine of groupAmong(nemesis, victim, targets))
        nemesis.clockDrift(machine, random.between(-50_000, 50_000));
      const stepMs = random.between(-10_000, 10_000);
      nemesis.clockStep(victim, stepMs);
      return () => nemesis.clockStep(victim, -stepMs);
    },
  },
];
