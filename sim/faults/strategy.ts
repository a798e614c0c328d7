/**
 * The table of a run's fault strategies, and the scheduler that plays them. A strategy is a named script that
 * injects faults and heals them. The default nemesis and the services add the rows, which are of two kinds:
 *
 *     foreground    | outage | rare-moment | pause-leader | outage |------ long-outage ------|
 *     background    |--------------------------- preemption ---------------------------------|
 *                                     ^ etcd's crash after a vote
 *
 * Foreground strategies never see each other, and none needs to know how much time is left. When the
 * time is up, all of its waits time out, so that it runs to its end and heals its own faults.
 */
import * as z from 'zod';
import { nsPerMs } from '../../core/limits.ts';
import { checkInput, syncFunction, wholeNumber } from '../base/input.ts';
import type { Boundary } from '../world/boundaries.ts';
import type { RandomStream } from '../world/random.ts';
import {
  isBoundaryWait,
  isSleep,
  isUntil,
  type Script,
  type ScriptWait,
  untilBoundary,
} from '../world/script.ts';

/** A row of the table of fault strategies. */
export type Strategy = TurnStrategy | BackgroundStrategy;

interface NamedStrategy {
  /** Its name in reports and in `nemesis.strategies`, such as `pause-leader`. Rows may share a name. */
  readonly name: string;
  /** The fault families that `nemesis.faults` must all allow (default: none). */
  readonly families?: readonly string[];
}

/** A foreground strategy. Only the default nemesis plays these, one after another. */
export interface TurnStrategy extends NamedStrategy {
  /** How often it is drawn, from 1 to 1,000. The built-in `outage` has 24. */
  readonly weight: number;
  /** Set if its harm adds up or needs many tries, so that more seeds should repeat it and nothing else. */
  readonly needsRepetition?: true;
  /** Whether it can run now (default true). */
  applies?(): boolean;
  /** Plays the strategy once: injects its faults, and heals them. */
  run(): Script;
}

/** A strategy that runs once, alongside the scenario's nemesis, even if that is a script. */
export interface BackgroundStrategy extends NamedStrategy {
  /** Whether this seed has it. */
  readonly isDrawn: boolean;
  /**
   * Set if it belongs to the default nemesis. It then starts with that, also if a script calls it, and reads
   * its options from `StrategyScheduler.selection`.
   * @internal
   */
  readonly isDefault?: true;
  /** The boundary at which it starts (default: it starts with the fault phase). */
  readonly trigger?: {
    readonly machines: readonly number[];
    readonly kind: string;
    /** The number of such boundaries that pass first. */
    readonly skip: number;
    /** Returns the time from the boundary to the start. */
    drawDelayNs(): number;
  };
  /** `machine` has passed the trigger's boundary. It is 0 without a trigger. */
  run(machine: number): Script;
}

const sharedFields = { name: z.string().min(1), families: z.array(z.string()).optional(), run: syncFunction };
const foregroundSchema = z.strictObject({
  ...sharedFields,
  weight: wholeNumber(1, 1000),
  needsRepetition: z.boolean().optional(),
  applies: syncFunction.optional(),
});
const backgroundSchema = z.strictObject({
  ...sharedFields,
  isDrawn: z.boolean(),
  isDefault: z.literal(true).optional(),
  trigger: z
    .strictObject({
      machines: z.array(z.number()),
      kind: z.string(),
      skip: wholeNumber(0),
      drawDelayNs: syncFunction,
    })
    .optional(),
});
const rowsSchema = z.array(z.object({}));

/** Throws UsageError for a malformed row of a service, which might otherwise never be played. */
export function checkStrategies(rows: readonly Strategy[], subject: string): void {
  for (const [index, row] of checkInput(rowsSchema, rows, subject).entries())
    checkInput('isDrawn' in row ? backgroundSchema : foregroundSchema, row, `${subject}[${index}]`);
}

/** The fields of `NemesisOptions`. */
interface Selection {
  readonly machines?: readonly string[];
  readonly exempt?: readonly string[];
  readonly faults?: readonly string[];
  readonly strategies?: readonly string[];
}

/** One turn of one foreground strategy, in place of the whole default nemesis. The shrinker tries these. */
export interface SinglePlay {
  readonly strategy: string;
  /** The families from which it draws, if it draws a fault. */
  readonly families: readonly string[];
  /** Selects the nemesis's random numbers. Those of the world stay the seed's. */
  readonly draw: number;
}

/** The scheduler's view of its run. */
interface SchedulerHost {
  /** The fault schedule so far. */
  readonly record: readonly unknown[];
  startScript(script: Script, delayNs: number): void;
}

/** Plays the strategies of one run. */
export class StrategyScheduler {
  readonly table: Strategy[] = [];
  /** The names of the strategies that have injected a fault, in the order of their first one. */
  readonly used = new Set<string>();
  /** By index in the fault schedule: the foreground strategy that injected the entry. It has gaps. */
  readonly authors: (string | undefined)[] = [];
  selection: Selection = {};
  /** If it is set, no other strategy is selected. */
  singlePlay: SinglePlay | undefined;
  private readonly host: SchedulerHost;
  /** The length of the fault schedule up to which `used` accounts for it. */
  private accountedFaults = 0;
  private hasDefaultNemesis = false;

  constructor(host: SchedulerHost) {
    this.host = host;
  }

  /** Adds rows to the table, and starts the background strategies among them that this seed has. */
  add(rows: readonly Strategy[]): void {
    this.table.push(...rows);
    this.startDrawn(rows.filter((row) => this.hasDefaultNemesis || !('isDefault' in row)));
  }

  /** Starts the background strategies of the default nemesis, unless it has been called before. */
  startDefaults(): void {
    if (!this.hasDefaultNemesis) this.startDrawn(this.table.filter((row) => 'isDefault' in row));
    this.hasDefaultNemesis = true;
  }

  private startDrawn(rows: readonly Strategy[]): void {
    const drawn = rows.filter((row) => 'isDrawn' in row).filter(({ isDrawn }) => isDrawn);
    const triggered = drawn.filter(({ trigger }) => trigger !== undefined);
    for (const row of drawn) if (row.trigger === undefined) this.start(row, 0);
    if (triggered.length > 0) this.host.startScript(this.awaitTriggers(triggered), 0);
  }

  /** Whether the scenario's options allow the strategy. */
  isSelected({ name, families = [] }: NamedStrategy): boolean {
    if (this.singlePlay !== undefined && this.singlePlay.strategy !== name) return false;
    const { faults = families, strategies = [] } = this.selection;
    const isListed = strategies.includes(name) || strategies.every((each) => each.startsWith('!'));
    return isListed && !strategies.includes(`!${name}`) && families.every((each) => faults.includes(each));
  }

  /** Returns the selected foreground strategies, in a random order that favours the heavy ones. */
  rank(table: readonly Strategy[], random: RandomStream): TurnStrategy[] {
    const rows = table.filter((row) => 'weight' in row);
    // The draws ignore the selection, so that leaving a row out does not reorder the others.
    return shuffleWeighted(random, rows).filter((row) => this.isSelected(row));
  }

  /** Runs a script as the strategy `row`, if that is selected. */
  *play(row: NamedStrategy, script: Script): Script {
    if (!this.isSelected(row)) return;
    const { host } = this;
    for (let result: unknown; ;) {
      this.accountedFaults = host.record.length;
      const step = script.next(result);
      // A strategy that this one plays has already accounted for its own faults.
      if (host.record.length > this.accountedFaults) this.used.add(row.name);
      if (!('isDrawn' in row))
        for (let index = this.accountedFaults; index < host.record.length; index++)
          this.authors[index] = row.name;
      this.accountedFaults = host.record.length;
      if (step.done === true) return;
      result = yield step.value;
    }
  }

  private start(row: BackgroundStrategy, machine: number): void {
    // A replay applies a fault before all events of its time, and some of those may have run already.
    const delayNs = 1 + (row.trigger?.drawDelayNs() ?? 0);
    this.host.startScript(this.play(row, row.run(machine)), delayNs);
  }

  /** Starts each row at its trigger. One boundary starts at most one row. */
  private *awaitTriggers(rows: readonly BackgroundStrategy[]): Script {
    const armed = rows.flatMap((row) => (row.trigger === undefined ? [] : { row, ...row.trigger }));
    let due = -1;
    const isDue = ({ kind, machine }: Boundary): boolean => {
      due = armed.findIndex((one) => one.kind === kind && one.machines.includes(machine) && one.skip-- === 0);
      return due >= 0;
    };
    while (armed.length > 0) {
      const boundary = yield* untilBoundary(isDue, Infinity);
      if (boundary === null) return;
      for (const { row } of armed.splice(due, 1)) this.start(row, boundary.machine);
    }
  }
}

/** Runs a script, and cuts each of its waits to the time that is left, or to 1 ms once there is none. */
export function* withDeadline(script: Script, leftNs: () => number): Script {
  let step = script.next();
  while (step.done !== true) step = script.next(yield limitWait(step.value, Math.max(nsPerMs, leftNs())));
}

/** Returns a wait that lasts at most `limitNs`. */
function limitWait(wait: ScriptWait, limitNs: number): ScriptWait {
  if (isSleep(wait)) return { ...wait, ns: Math.min(wait.ns, limitNs) };
  if (isUntil(wait) || isBoundaryWait(wait)) return { ...wait, timeoutNs: Math.min(wait.timeoutNs, limitNs) };
  return wait;
}

/** Shuffles items. Each comes first with a probability proportional to its weight (default 1). */
export function shuffleWeighted<Item extends { readonly weight?: number }>(
  random: RandomStream,
  items: readonly Item[],
): Item[] {
  const drawRank = ({ weight = 1 }: Item): number =>
    Math.min(...Array.from({ length: weight }, () => random.below(1_000_000)));
  return items
    .map((item) => ({ item, rank: drawRank(item) }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ item }) => item);
}
