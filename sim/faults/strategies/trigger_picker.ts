/**
 * Picks the I/O boundary at which a fault of the default nemesis lands. A fault at a random time almost never
 * hits the microseconds between a write and its sync, and one at a random boundary mostly hits heartbeats.
 *
 * So the nemesis counts boundaries by site (see `siteOf`) while it waits, and then picks a site instead of an
 * occurrence. A snapshot that is written once a second is then as likely as 100 heartbeats together:
 *
 *     seen          send ping  x 100    write snapshot  x 1    rename snapshot  x 1
 *     probability   1/3                 1/3                    1/3
 *
 * A site that has hardly been seen cannot be planned for, so it may take the fault when it comes up.
 *
 * One pattern gets special attention, because it is what a missing fsync looks like: a machine changes a file
 * and then sends or logs something, without a sync or another input in between.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { BoundaryKind, PassedBoundary } from '../../world/boundaries.ts';
import type { RandomStream } from '../../world/random.ts';
import { type Script, untilBoundary } from '../../world/script.ts';
import type { Nemesis } from '../nemesis.ts';

/**
 * The weight of each kind of boundary as the trigger of a fault. `other` covers the kinds that are not
 * listed.
 */
export type Affinity = Readonly<Partial<Record<BoundaryKind, number>> & { other: number }>;

/** For power loss. */
export const atDurability: Affinity = { write: 3, sync: 2, rename: 3, truncate: 3, send: 2, other: 1 };

/** For faults that interrupt a process between two effects. */
export const atEffects: Affinity = {
  create: 3,
  truncate: 3,
  write: 3,
  rename: 3,
  remove: 3,
  send: 2,
  other: 1,
};

/** For pauses. */
export const atAnything: Affinity = { receive: 2, send: 2, log: 2, other: 1 };

/** For faults that lose a request or its response. */
export const atMessages: Affinity = { receive: 2, send: 2, connect: 1, accept: 1, log: 1, other: 0 };

/** For partitions, which also keep a process that starts from reaching its servers. */
export const atMessagesOrBoot: Affinity = { ...atMessages, boot: 1 };

/** For faults that make the next file operation fail. */
export const atFiles: Affinity = { create: 1, truncate: 1, write: 1, rename: 1, remove: 1, other: 0 };

/** Picks one of the items with a probability proportional to its weight. Undefined if all weights are 0. */
export function pickWeighted<Item>(
  random: RandomStream,
  items: readonly Item[],
  weightOf: (item: Item) => number,
): Item | undefined {
  const total = items.reduce((sum, item) => sum + weightOf(item), 0);
  let rest = total === 0 ? 0 : random.below(total);
  return items.find((item) => (rest -= weightOf(item)) < 0);
}

interface Site {
  readonly machine: number;
  readonly kind: string;
  /** Whether it is an output that follows an unsynced write. */
  readonly isPremature: boolean;
  count: number;
  lastNs: number;
  /** The most occurrences in one turn, such as one send for each peer. */
  burst: number;
  /** How many faults have landed here. */
  hits: number;
  /** How often it was passed in each step of its protocol. */
  readonly steps: Map<string, number>;
}

/** A site that has not been passed for this long is not worth waiting for. */
export const staleMs = 2500;
/** A site counts as rare during its first occurrences. */
const rareCountMax = 2;
/** A protocol step that stays this rare probably belongs to a handshake or to the handling of a fault. */
const rareStepCountMax = 4;
/** The first word of a request may be data, which would make a new step each time. */
const stepsMax = 16;
const changeKinds: ReadonlySet<string> = new Set(['create', 'truncate', 'write', 'rename', 'remove']);
const inputKinds: ReadonlySet<string> = new Set(['boot', 'receive', 'synced']);
const recoveryKinds: ReadonlySet<string> = new Set(['boot', 'connect', 'accept']);

/** The statistics of one run's boundaries, and the waits that use them. */
export class TriggerPicker {
  /** Gets each boundary that passes during a wait, before the wait's condition does. */
  onBoundary: ((boundary: PassedBoundary) => void) | undefined;
  private readonly nemesis: Nemesis;
  private readonly sites = new Map<string, Site>();
  /** The machines that have changed a file since their last input. */
  private readonly writers = new Set<number>();
  /** Whether the last boundary was in a rare step of its protocol. */
  private isRareStep = false;

  constructor(nemesis: Nemesis) {
    this.nemesis = nemesis;
  }

  /** Sleeps, and counts the boundaries that pass meanwhile. */
  *sleep(ms: number): Script {
    yield* this.until(() => false, ms);
  }

  /**
   * Waits for a site of `machine`, or for a rare one of any of the `machines`. Returns null if the machine
   * has no suitable site, or does not pass it again soon.
   */
  *untilSite(
    machine: number,
    machines: readonly number[],
    affinity: Affinity,
  ): Script<PassedBoundary | null> {
    const { random } = this.nemesis;
    const recent = this.recentSites([machine]);
    // Spread the faults over the sites.
    const chosen = pickWeighted(random, recent, (site) =>
      Math.ceil((12 * attractionOf(site, affinity)) / (1 + site.hits)),
    );
    if (chosen === undefined) return null;
    let skip = random.below(chosen.burst);
    return yield* this.until(
      (site) =>
        site === chosen
          ? skip-- === 0
          : site.count <= rareCountMax &&
            machines.includes(site.machine) &&
            attractionOf(site, affinity) > 0 &&
            random.chance(1, 8),
      staleMs,
    );
  }

  /** Waits for a boundary that `isWanted` accepts. Returns null on timeout. */
  untilBoundary(
    isWanted: (boundary: PassedBoundary) => boolean,
    timeoutMs: number,
  ): Script<PassedBoundary | null> {
    return this.until((_, boundary) => isWanted(boundary), timeoutMs);
  }

  /** Waits until the machine sends or receives, after `skip` such boundaries. Returns null on timeout. */
  untilMessage(machine: number, skip: number, timeoutMs: number): Script<PassedBoundary | null> {
    const isMessage = ({ kind }: Site): boolean => kind === 'send' || kind === 'receive';
    let left = skip;
    return this.until((site) => site.machine === machine && isMessage(site) && left-- === 0, timeoutMs);
  }

  /** Whether one of the machines has lately sent or logged after an unsynced write. */
  hasPrematureOutput(machines: readonly number[]): boolean {
    return this.recentSites(machines).some(({ isPremature }) => isPremature);
  }

  /**
   * Waits until one of the machines sends or logs after an unsynced write. Returns null at once if none does.
   */
  *untilPrematureOutput(machines: readonly number[]): Script<PassedBoundary | null> {
    const sites = this.recentSites(machines).filter(({ isPremature }) => isPremature);
    if (sites.length === 0) return null;
    const chosen = this.nemesis.random.pick(sites);
    return yield* this.until((site) => site === chosen, staleMs);
  }

  /**
   * Waits until one of the machines starts or gets a connection, and then for one of its next boundaries,
   * while it probably recovers its state. Or waits for a rare step, which finds the code that handles a fault
   * without reconnecting, or long after that. Returns null on timeout.
   */
  *untilRecovery(machines: readonly number[], timeoutMs: number): Script<PassedBoundary | null> {
    const { random } = this.nemesis;
    if (random.chance(1, 3)) {
      const isWanted = ({ machine, kind }: Site): boolean =>
        this.isRareStep && machines.includes(machine) && random.chance(1, kind === 'log' ? 2 : 6);
      return yield* this.until(isWanted, timeoutMs);
    }
    // A response or a log line often marks the end of one stage of the recovery.
    const [counted, countMax] = random.pick([
      ['any', 3],
      ['any', 12],
      ['receive', 4],
      ['log', 2],
    ] as const);
    const wanted = random.between(1, countMax);
    const steps = new Map<number, number>();
    return yield* this.until(({ machine, kind }) => {
      const step = steps.get(machine);
      if (step === undefined) {
        if (machines.includes(machine) && recoveryKinds.has(kind)) steps.set(machine, 0);
        return false;
      }
      if (counted !== 'any' && kind !== counted) return false;
      steps.set(machine, step + 1);
      return step + 1 === wanted;
    }, timeoutMs);
  }

  private recentSites(machines: readonly number[]): Site[] {
    const sinceNs = this.nemesis.nowNs - staleMs * nsPerMs;
    // A site that was passed only once may belong to the start of a process.
    return [...this.sites.values()].filter(
      ({ machine, lastNs, count }) => machines.includes(machine) && lastNs > sinceNs && count > 1,
    );
  }

  private until(
    isWanted: (site: Site, boundary: PassedBoundary) => boolean,
    timeoutMs: number,
  ): Script<PassedBoundary | null> {
    return untilBoundary((boundary) => {
      const site = this.count(boundary);
      this.onBoundary?.(boundary);
      if (!isWanted(site, boundary)) return false;
      site.hits++;
      return true;
    }, timeoutMs);
  }

  private count({ machine, kind, site: name, ordinal }: PassedBoundary): Site {
    const { nemesis, sites, writers } = this;
    if (changeKinds.has(kind)) writers.add(machine);
    else if (inputKinds.has(kind)) writers.delete(machine);
    const isPremature = (kind === 'send' || kind === 'log') && writers.has(machine);
    const key = isPremature ? `${name} premature` : name;
    const site = sites.get(key) ?? this.createSite(key, machine, kind, isPremature);
    this.countStep(site);
    site.count++;
    site.lastNs = nemesis.nowNs;
    site.burst = Math.max(site.burst, ordinal + 1);
    return site;
  }

  private createSite(key: string, machine: number, kind: string, isPremature: boolean): Site {
    const site = { machine, kind, isPremature, count: 0, lastNs: 0, burst: 1, hits: 0, steps: new Map() };
    this.sites.set(key, site);
    return site;
  }

  private countStep({ steps }: Site): void {
    const given = this.nemesis.internals.tcp.atBoundary?.step.name ?? '';
    const name = steps.size < stepsMax || steps.has(given) ? given : 'other';
    const count = (steps.get(name) ?? 0) + 1;
    steps.set(name, count);
    this.isRareStep = count <= rareStepCountMax;
  }
}

/** Returns the weight that a fault gives to a kind of boundary. */
export function attractionOf({ kind }: Pick<Site, 'kind'>, affinity: Affinity): number {
  const weights: Readonly<Record<string, number | undefined>> = affinity;
  return weights[kind] ?? affinity.other;
}
