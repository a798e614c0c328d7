/**
 * A world, whatever system lives in it: time, links, randomness and the trace, the loop that takes the next event, and the nemesis beside it.
 * Endpoints are numbered: machines from 1, then the clients. An endpoint's number is also its lane in the trace; lane 0 is the world's.
 *
 *     while there is a next event:   the clock moves to its time; `dispatch` hands it to whom it concerns
 *
 * Who comes next is decided by (time, sequence) alone. Nothing else happens between two events, so whoever drives the loop may take one event at a
 * time and wait in between.
 */
import type { Intervention, InterventionAction } from '../faults/intervention.ts';
import { Kind } from '../trace/kinds.ts';
import type { Lane } from '../trace/run_info.ts';
import { Trace } from '../trace/trace.ts';
import { type LinkParameters, VirtualNetwork } from '../world/network.ts';
import { RandomStream } from '../world/random.ts';
import { type Script, ScriptRunner, wakeDelayNs } from '../world/script.ts';
import { Scheduler } from '../world/time.ts';
import type { ClientNote } from './scenario.ts';

export interface WorldSizes {
  /** Those that run the system, or may. */
  readonly machines: number;
  readonly clients: number;
}

/** What every run of every system shares. */
export class AnyWorld {
  readonly sizes: WorldSizes;
  readonly random: RandomStream;
  readonly scheduler = new Scheduler();
  readonly trace = new Trace();
  readonly network: VirtualNetwork;
  readonly reachedGoals = new Set<string>();
  /** What the clients' scripts wrote down. */
  readonly notes: ClientNote[] = [];
  /** Of clients that have names of their own. */
  clientNames: readonly string[] = [];

  constructor(seed: string, sizes: WorldSizes, links: LinkParameters) {
    this.sizes = sizes;
    this.random = new RandomStream(`detcd/${seed}`);
    this.network = new VirtualNetwork(this.endpoints, links, this.random, (endpoint) =>
      this.nameOf(endpoint),
    );
  }

  /** All ends of links. */
  get endpoints(): number {
    return this.sizes.machines + this.sizes.clients;
  }

  nameOf(endpoint: number): string {
    if (endpoint === 0) return 'world';
    const { machines } = this.sizes;
    return endpoint <= machines
      ? `n${endpoint}`
      : (this.clientNames[endpoint - machines - 1] ?? `c${endpoint - machines}`);
  }

  endpointOfClient(client: number): number {
    return this.sizes.machines + client;
  }

  lanes(): Lane[] {
    const { machines, clients } = this.sizes;
    const lanes: Lane[] = [];
    for (let id = 0; id <= machines + clients; id++) {
      const kind = id === 0 ? 'world' : id <= machines ? 'member' : 'client';
      lanes.push({ id, kind, name: this.nameOf(id) });
    }
    return lanes;
  }

  /** Leaves a row with a text on the world's lane. */
  say(kind: 'intervene' | 'sometimes' | 'violation' | 'note', text: string, cause = -1): number {
    return this.trace.add(Kind[kind], 0, cause, this.trace.string(text));
  }

  noteOf(client: number, topic: string, data: unknown): void {
    this.notes.push({ client, ns: this.scheduler.nowNs, topic, data });
    this.say('note', `c${client} ${topic} ${JSON.stringify(data)}`);
  }

  reached(goal: string): void {
    if (this.reachedGoals.has(goal)) return;
    this.reachedGoals.add(goal);
    this.say('sometimes', goal);
  }
}

/** What the scheduler's events mean in every world: its `kind` column. A system's own kinds begin at `ownEvents`. */
export const WorldEvent = {
  /** target machine, a token, b incarnation */
  machineTimer: 0,
  /** target machine, a sync id of its disk */
  diskDone: 1,
  /** target machine, a trace index of the sync's end, payload SyncCompletion that a paused process has yet to hear of */
  diskAnswer: 2,
  /** target machine, b incarnation: the process starts */
  boot: 3,
  /** a number of the nemesis' scripts: it is due */
  nemesisWake: 4,
  /** a number of the list, payload the recorded intervention */
  intervention: 5,
} as const;
export const ownEvents = 6;

/** The event loop of a world, and the nemesis: a script, or a recorded list. */
export abstract class EventLoop {
  abstract readonly world: AnyWorld;
  /** The nemesis' scripts: a story's own, and what runs beside it. */
  private readonly scripts: ScriptRunner[] = [];
  private isOver = false;
  /** How often recorded lists were voided: an intervention of an earlier list does nothing. */
  private lists = 0;

  /** Hands the event that the scheduler has taken out to whom it concerns. */
  protected abstract dispatch(): void;

  /** Looks after each event whether something broke. */
  protected abstract look(): void;

  /** Applies the fault now and records it. False if nothing was done: it makes no sense now, or is forbidden. */
  abstract intervene(action: InterventionAction): boolean;

  /** Takes the next event. */
  step(): void {
    const { scheduler, trace } = this.world;
    scheduler.next();
    trace.nowNs = scheduler.nowNs;
    this.dispatch();
    this.look();
  }

  /** Runs events up to and including `untilNs`, or until `stop` says so (asked after each event). */
  run(untilNs: number, stop: (() => boolean) | null = null): void {
    const { scheduler, trace } = this.world;
    while (scheduler.nextNs <= untilNs) {
      this.step();
      if (stop !== null && stop()) return;
    }
    if (stop === null && untilNs !== Infinity) {
      scheduler.nowNs = untilNs;
      trace.nowNs = untilNs;
    }
  }

  /** It begins with the first event, as a recorded list does: what either does at once comes after the clients have begun. */
  startNemesis(script: Script, delayNs = 0): void {
    const number = this.scripts.push(new ScriptRunner(script)) - 1;
    const { scheduler } = this.world;
    scheduler.scheduleIntervention(scheduler.nowNs + delayNs, WorldEvent.nemesisWake, number, null);
  }

  /** Ends its scripts, and voids what is left of recorded lists. */
  stopNemesis(): void {
    this.isOver = true;
    this.lists++;
  }

  /** Plays a recorded list instead of a nemesis. */
  scheduleInterventions(list: readonly Intervention[]): void {
    for (const { atNs, ...action } of list) {
      this.world.scheduler.scheduleIntervention(atNs, WorldEvent.intervention, this.lists, action);
    }
  }

  protected playIntervention(list: number, action: InterventionAction): void {
    if (list === this.lists) this.intervene(action);
  }

  /** `number`: which of its scripts is due. */
  protected wakeNemesis(number: number): void {
    const { scheduler } = this.world;
    const wait = this.isOver ? null : (this.scripts[number]?.wake(scheduler.nowNs) ?? null);
    if (wait === null) return;
    scheduler.scheduleIntervention(scheduler.nowNs + wakeDelayNs(wait), WorldEvent.nemesisWake, number, null);
  }
}
