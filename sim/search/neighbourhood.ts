/**
 * Replays a stored failure. Any edit to a program shifts its run, so the stored run alone would soon pass by
 * luck. The same faults are therefore also tried in a fixed list of neighbouring runs:
 *
 *     stored run    the stored seed, machines and waits
 *     neighbours    other seeds and waits. A machine of the same group may take a stored machine's part, and
 *                   the steps may repeat until the fault phase ends
 *
 * A neighbour must stay within the faults that the scenario's nemesis allows. What a script allows is
 * unknown, so its steps are neither repeated nor stretched, and only replicas with a leader exchange parts.
 */
import { nsPerMs } from '../../core/limits.ts';
import { UsageError } from '../base/input.ts';
import type { Lane } from '../base/lane.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { hintFor } from '../base/near_name.ts';
import type { NemesisOptions } from '../faults/default_nemesis.ts';
import type { Nemesis } from '../faults/nemesis.ts';
import { ordinaryOutageMsMax } from '../faults/outage_length.ts';
import { faultsOf } from '../faults/registry.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import {
  type Anchor,
  anchorTimeoutMs,
  type FaultStep,
  hasKindAndText,
  type NamedAction,
  repeatedTimeoutMs,
  replaceMachines,
  stemOf,
  targetsPeer,
  victimsOf,
} from '../faults/steps.ts';
import { describeTrigger } from '../faults/trigger.ts';
import { injectsFaults, openRun, type Run, type RunRequest } from '../run/run.ts';
import { layoutOf } from '../run/scenario/layout.ts';
import { isFault } from '../run/verdict/fault_counts.ts';
import { familyOf } from '../faults/classify.ts';
import type { Knobs, RunInfo } from '../trace/run_info.ts';
import { type Boundary, boundaryKinds } from '../world/boundaries.ts';
import { defaultLinks } from '../world/network.ts';
import { conditionPollMs, type Script, sleep, untilBoundary } from '../world/script.ts';

/** A failure as fault steps. It runs with the scenario's own machines, workload and duration. */
export interface StoredFailure {
  /** The id of the violated property. */
  readonly violation: string;
  /** The violation's message, for readers only. */
  readonly message?: string;
  readonly seed: string;
  /** The text of the input that the seed drew, if the scenario has an `input`. */
  readonly input?: string;
  /** The knobs that the failure needs (default: none). */
  readonly knobs?: Knobs;
  readonly steps: readonly FaultStep[];
}

/** The result of replaying a stored failure. */
export interface FailureReplay {
  /** The run that failed or threw, as a request with its fault schedule. Absent if none did. */
  readonly failing?: RunRequest;
  readonly runs: number;
  /** The reason why no run tested what the failure needs. Absent if one did. */
  readonly unexercised?: StructuredMessage;
  /** Set if the reason is that the seed now draws another input. */
  readonly isOtherInput?: true;
}

/** Options of `replayFailure`. */
export interface FailureReplayOptions {
  /** Whether a run ends the replay. */
  readonly isFailure: (info: RunInfo) => boolean;
  /** The positions of the first and the last run to try. The stored run has 1 (default: all runs). */
  readonly first?: number;
  readonly last?: number;
}

/** How a run differs from the stored one. */
interface Variation {
  /** Added to the stored seed. */
  readonly seedOffset: number;
  readonly repeats: boolean;
  /** Whether the steps keep their stored waits the first time. */
  readonly startsAsStored: boolean;
}

/** Far from the seeds that a test runs anyway. */
const seedStride = 1_000_000;

/** A repetition can also hide a bug, as a restart ends a hang. So some neighbours inject the faults once. */
const neighbours: readonly Variation[] = [
  { seedOffset: 0, repeats: true, startsAsStored: false },
  { seedOffset: 1, repeats: true, startsAsStored: true },
  { seedOffset: 2, repeats: false, startsAsStored: true },
  { seedOffset: 3, repeats: true, startsAsStored: false },
  { seedOffset: 4, repeats: true, startsAsStored: true },
  { seedOffset: 5, repeats: false, startsAsStored: false },
  { seedOffset: 6, repeats: true, startsAsStored: false },
  { seedOffset: 7, repeats: true, startsAsStored: false },
];

/** The most runs for a stored failure: its seed with the nemesis, the stored run and the neighbours. */
export const runsPerStoredFailure = 2 + neighbours.length;

/** Runs a stored failure and its neighbours with the scenario and the settings of `base`, until one fails. */
export function replayFailure(
  base: RunRequest,
  stored: StoredFailure,
  { isFailure, first = 1, last = Infinity }: FailureReplayOptions,
): FailureReplay {
  const obstacle = findObstacle(base, stored);
  if (obstacle !== undefined) return { runs: 0, unexercised: obstacle };
  const unseen = new Set(stored.steps.flatMap((step) => ('until' in step ? step.until : [])));
  let [runs, isComplete] = [0, false];
  let input: string | undefined;
  for (const variation of [null, ...neighbours].slice(first - 1, last)) {
    // Another seed would draw another input.
    const offset = stored.input === undefined ? (variation?.seedOffset ?? 0) : 0;
    const seed = offset === 0 ? stored.seed : String(BigInt(stored.seed) + BigInt(offset * seedStride));
    const request = { ...base, seed, knobs: stored.knobs ?? {}, faultSchedule: [] };
    const run = openRun(request);
    const player = new StepPlayer(run, base.scenario.nemesis, variation, `stored/${first + runs++}`);
    player.start(stored.steps, unseen);
    const failing = (): FailureReplay => ({
      failing: { ...request, faultSchedule: run.faultSchedule },
      runs,
    });
    try {
      const { info } = run.close();
      if (isFailure(info)) return failing();
      input = info.input;
    } catch (error) {
      if (!(error instanceof InvalidFault)) return failing();
      return { runs, unexercised: invalidFault(error) };
    }
    isComplete ||= player.isComplete;
  }
  return { runs, ...findGap(stored, [...unseen], isComplete, input) };
}

/** Returns the reason for a stored fault that a run has rejected with this error. */
export function invalidFault({ message }: Error): StructuredMessage {
  return msg('stored/invalid-fault', 'a step is invalid: {reason}', { reason: message });
}

/** Returns the reason why passing runs did not test a stored failure, if there is one. */
function findGap(
  stored: StoredFailure,
  [anchor]: readonly Anchor[],
  isComplete: boolean,
  input = 'no input',
): Pick<FailureReplay, 'unexercised' | 'isOtherInput'> | undefined {
  if (anchor !== undefined)
    return {
      unexercised: msg(
        'stored/no-trigger',
        'its trigger ({trigger}) no longer occurs, so its faults landed elsewhere. No run failed. Change its `until` to what the program does now',
        {
          trigger: describeTrigger({ ...anchor, machine: 0 }, () => anchor.machine),
        },
      ),
    };
  if (!isComplete)
    return {
      unexercised: msg('stored/too-short', 'the fault phase ended before all of its faults had landed'),
    };
  if (stored.input === undefined || stored.input === input) return undefined;
  const fields = { stored: stored.input, input };
  return {
    unexercised: msg(
      'stored/other-input',
      'it had the input {stored}, but its seed now draws {input}',
      fields,
    ),
    isOtherInput: true,
  };
}

/** Returns the reason why the scenario no longer allows one of the stored faults, if there is one. */
export function findObstacle(
  base: RunRequest,
  { steps }: Pick<StoredFailure, 'steps'>,
): StructuredMessage | undefined {
  const { scenario } = base;
  const { nemesis = {} } = scenario;
  const [faults, { lanes }] = [faultsOf(scenario), layoutOf(scenario, base)];
  const boundaries = steps.flatMap((step) => ('until' in step ? step.until : []));
  const { machine } = boundaries.find((each) => laneNamed(lanes, each.machine) === undefined) ?? {};
  if (machine !== undefined)
    return msg('stored/no-anchor-machine', 'the scenario has no machine {machine}', { machine });
  for (const action of steps.flatMap((step) => ('inject' in step ? step.inject : []))) {
    const { kind } = action;
    const named: Lane[] = [];
    const resolve = (name: string): number | undefined => {
      const lane = laneNamed(lanes, name);
      return lane && (named.push(lane), lane.id);
    };
    if (replaceMachines(action, faults, resolve) === null)
      return msg('stored/no-machine', 'the scenario no longer has the machines of its {kind}', { kind });
    const fault = action as unknown as ScheduledFault;
    // `versions` upgrades its machines whatever the nemesis does.
    if (kind === 'upgrade' || faults.find(action) === undefined) continue;
    if (!isFault(fault, faults, { ...defaultLinks, ...scenario.links })) continue;
    const isAllowed =
      typeof nemesis === 'function' ? injectsFaults(scenario) : allows(nemesis, fault, named, lanes);
    if (!isAllowed) return msg('stored/ruled-out', '`nemesis` now rules out its {kind}', { kind });
  }
  return undefined;
}

function allows(
  options: NemesisOptions,
  fault: ScheduledFault,
  named: Lane[],
  lanes: readonly Lane[],
): boolean {
  if (options.faults?.some((family) => family === familyOf(fault)) === false) return false;
  // This kind changes the links of all machines.
  if (fault.kind === 'links')
    return lanes.slice(1).every((each) => each.kind === 'client' || isTarget(options, each));
  // One target is enough, because a partition also names the machines on the other side.
  return named.every(({ kind }) => kind === 'client') || named.some((each) => isTarget(options, each));
}

function isTarget({ machines, exempt = [] }: NemesisOptions, { name, group = name, kind }: Lane): boolean {
  const isIn = (names: readonly string[]): boolean => names.includes(name) || names.includes(group);
  return !isIn(exempt) && (machines === undefined ? kind !== 'client' : isIn(machines));
}

/** Also finds `worker-1` for `worker`, and the reverse, because a group's size decides how it is named. */
function laneNamed(lanes: readonly Lane[], name: string): Lane | undefined {
  return (
    lanes.find((lane) => lane.name === name) ??
    lanes.find((lane) => lane.name === `${name}-1` || `${lane.name}-` === stemOf(name))
  );
}

class InvalidFault extends Error {}

/** The factors by which a neighbour changes a sleep. */
const stretchPercents = [25, 50, 75, 150, 200, 300];
/** The limits that a neighbour may put on a sleep, so that a long fault leaves time to repeat it. */
const sleepLimitsMs = [300, 1500, 4000, ordinaryOutageMsMax];

/** Runs fault steps as the nemesis of one run. */
class StepPlayer {
  /** Whether all faults have been injected at least once. */
  isComplete = false;
  private readonly run: Run;
  private readonly nemesis: Nemesis;
  private readonly primary: string;
  /** Null for a script. */
  private readonly options: NemesisOptions | null;
  /** Null for the stored run. */
  private readonly variation: Variation | null;
  /** By stored machine: the machine that has its part in this repetition. */
  private parts: number[] = [];
  /** The stored machines whose part is settled, because a step has singled them out. */
  private readonly settled = new Set<number>();
  private hasRoles = false;
  private unseen: ReadonlySet<Anchor> = new Set();

  constructor(
    run: Run,
    given: RunRequest['scenario']['nemesis'],
    variation: Variation | null,
    label: string,
  ) {
    this.primary = run.services.find(({ isPrimary }) => isPrimary)?.name ?? '';
    this.run = run;
    this.nemesis = run.injector.createNemesis(this.primary, label);
    this.options = typeof given === 'function' ? null : (given ?? {});
    this.variation = variation;
  }

  /** Starts the steps, and removes each anchor from `unseen` as soon as the run passes it anywhere. */
  start(steps: readonly FaultStep[], unseen: Set<Anchor>): void {
    const { world } = this.run;
    this.unseen = unseen;
    this.hasRoles = steps.some((step) => 'leader' in step);
    if (unseen.size > 0)
      world.boundaries.listen((boundary) => {
        for (const anchor of unseen) if (this.resembles(anchor, boundary)) unseen.delete(anchor);
      });
    world.startNemesis(this.script(steps));
  }

  private *script(steps: readonly FaultStep[]): Script {
    const { variation, options, nemesis } = this;
    const kinds = [...boundaryKinds, ...this.run.injector.serviceBoundaryKinds];
    const { kind } = [...this.unseen].find((anchor) => !kinds.includes(anchor.kind)) ?? {};
    if (kind !== undefined)
      throw new InvalidFault(
        `\`until\` has no kind "${kind}". ${hintFor(kind, kinds, `Use ${kinds.join(', ')}.`)}`,
      );
    if (variation?.startsAsStored !== false) yield* this.play(steps, false);
    if (variation === null || steps.length === 0) return void (this.isComplete ||= steps.length === 0);
    const repeats = variation.repeats && options !== null;
    // The scenario's own nemesis starts only then, too.
    while (this.run.isBooting) yield* sleep(conditionPollMs);
    const [lead] = steps;
    const leadMs = lead !== undefined && 'sleepMs' in lead ? lead.sleepMs : 0;
    if (!repeats) {
      if (variation.startsAsStored) return;
      yield* nemesis.sleepBetween(Math.ceil(leadMs / 2), Math.ceil(leadMs) + 1000);
    }
    // A long outage is sized by a timeout, so another length would miss it.
    const mayVary =
      options !== null && !steps.some((step) => 'inject' in step && step.inject.kind === 'extendFaults');
    for (;;) {
      if (repeats) yield* nemesis.sleepBetween(1, nemesis.random.pick([20, 300, 1000, 1000]));
      yield* this.play(leadMs > 0 ? steps.slice(1) : steps, mayVary && nemesis.random.chance(2, 3));
      if (!repeats) return;
    }
  }

  /** Runs the steps once. */
  private *play(steps: readonly FaultStep[], variesWaits: boolean): Script {
    const { random } = this.nemesis;
    this.parts = this.run.world.lanes.map(({ id }) => id);
    this.settled.clear();
    const limitMs = variesWaits && this.variation?.repeats === true ? random.pick(sleepLimitsMs) : Infinity;
    const lastFault = steps.findLast((step) => 'inject' in step && this.breaks(step.inject));
    for (const step of steps) {
      const varies = variesWaits && random.chance(1, 2);
      if ('sleepMs' in step) {
        const stretchedMs = (step.sleepMs * (varies ? random.pick(stretchPercents) : 100)) / 100;
        yield* sleep(Math.min(limitMs, stretchedMs, Math.max(step.sleepMs, ordinaryOutageMsMax)));
      } else if ('until' in step) {
        const { nth = 1 } = step.until;
        yield* this.untilAnchor(this.substituteFor(step.until), varies ? random.between(1, nth + 1) : nth);
      } else if ('leader' in step) yield* this.followLeader(step.leader);
      else {
        while (this.run.isSettingUp) yield* sleep(conditionPollMs);
        this.inject(step.inject);
        this.isComplete ||= step === (lastFault ?? step);
      }
    }
  }

  /** Widens an anchor that no run has passed, because a log line or a file may only have been renamed. */
  private substituteFor(anchor: Anchor): Anchor {
    if (this.variation === null || !this.unseen.has(anchor)) return anchor;
    const { machine, kind, timeoutMs = anchorTimeoutMs } = anchor;
    const durationMs = this.run.world.faultsEndNs / nsPerMs;
    return { machine, kind, timeoutMs: Math.min(timeoutMs, repeatedTimeoutMs(durationMs)) };
  }

  private breaks(action: NamedAction): boolean {
    const { injector, world } = this.run;
    return isFault(action as unknown as ScheduledFault, injector.faults, world.links);
  }

  private *untilAnchor(anchor: Anchor, nth: number): Script {
    const { kind, target = '', timeoutMs = anchorTimeoutMs } = anchor;
    const [stored, peer] = [this.numberOf(anchor.machine), targetsPeer(kind) ? this.numberOf(target) : 0];
    const { world } = this.run;
    const isPeer = (name: string): boolean => peer === 0 || this.mayTakePart(this.numberOf(name), peer);
    // Each machine counts its own occurrences.
    const counts = new Map<number, number>();
    const boundary = yield* untilBoundary((each) => {
      if (!this.resembles(anchor, each) || !this.mayTakePart(each.machine, stored) || !isPeer(each.target))
        return false;
      counts.set(each.machine, (counts.get(each.machine) ?? 0) + 1);
      return counts.get(each.machine) === nth;
    }, timeoutMs);
    if (boundary === null) return;
    this.assign(boundary.machine, stored);
    if (world.lanes[peer]?.kind !== 'client') this.assign(this.numberOf(boundary.target), peer);
  }

  /** Whether a boundary matches an anchor, whichever machines of their groups take part in it. */
  private resembles(anchor: Anchor, boundary: Boundary): boolean {
    const { kind, target = '' } = anchor;
    if (!hasKindAndText(anchor, boundary)) return false;
    const isSameGroup = (name: string, stored: string): boolean =>
      stemOf(name) === stemOf(this.run.world.lanes[this.numberOf(stored)]?.name ?? stored);
    if (!isSameGroup(this.run.world.nameOf(boundary.machine), anchor.machine)) return false;
    return targetsPeer(kind) && this.numberOf(target) > 0
      ? isSameGroup(boundary.target, target)
      : boundary.target.startsWith(target);
  }

  private *followLeader(name: string): Script {
    const { nemesis } = this;
    const stored = this.numberOf(name);
    if (this.variation === null || this.settled.has(stored)) return;
    const hasLeader = (): boolean => nemesis.leader() !== 0 && this.mayTakePart(nemesis.leader(), stored);
    if (hasLeader() || (yield* nemesis.until(hasLeader, anchorTimeoutMs)))
      this.assign(nemesis.leader(), stored);
  }

  private inject(action: NamedAction): void {
    const { faults } = this.run.injector;
    const partOf = (name: string, isClient: boolean) =>
      isClient ? name : this.parts[this.numberOf(name)] || undefined;
    for (const name of victimsOf<string>(action, faults)) this.settled.add(this.numberOf(name));
    const placed = replaceMachines(action, faults, partOf) ?? action;
    try {
      if (!this.revivesFinishedJob(placed)) this.nemesis.inject(placed);
    } catch (error) {
      throw error instanceof UsageError ? new InvalidFault(error.message) : error;
    }
  }

  /** A job that finishes earlier than in the stored run must not run again, which would be a new fault. */
  private revivesFinishedJob({ kind, member }: NamedAction): boolean {
    if (kind !== 'restart' || typeof member !== 'number') return false;
    return (this.options !== null || this.variation !== null) && this.run.injector.machine(member).isFinished;
  }

  /** Returns 0 if the run has no such machine. */
  private numberOf(name: string): number {
    return laneNamed(this.run.world.lanes, name)?.id ?? 0;
  }

  private mayTakePart(machine: number, stored: number): boolean {
    const { options, parts, settled } = this;
    if (parts[stored] === machine) return true;
    if (this.variation === null || settled.has(stored) || settled.has(parts.indexOf(machine))) return false;
    const [one, other] = [machine, stored].map((each) => this.run.world.lanes[each]) as [Lane, Lane];
    if (one.kind !== other.kind || one.group !== other.group) return false;
    if (one.kind === 'client') return true;
    return options === null
      ? this.hasRoles && one.group === this.primary
      : isTarget(options, one) === isTarget(options, other);
  }

  /** Gives a machine the part of a stored one, which takes over that machine's part in return. */
  private assign(machine: number, stored: number): void {
    const { parts } = this;
    if (stored === 0 || !this.mayTakePart(machine, stored)) return;
    parts[parts.indexOf(machine)] = parts[stored] as number;
    parts[stored] = machine;
    this.settled.add(stored);
  }
}
