/** Observes the effect of a fault on one machine of a running system. */
import { nsPerMs } from '../../../core/limits.ts';
import type { Nemesis } from '../../../sim/faults/nemesis.ts';
import { withDefaults } from '../../../sim/load/scenario_schema.ts';
import { openRun, type Run } from '../../../sim/run/run.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import { argument, dropReasons, type KindName } from '../../../sim/trace/kinds.ts';
import { eventsOfKind } from '../../../sim/trace/trace.ts';
import type { VirtualDisk } from '../../../sim/world/disk/disk.ts';

export interface System {
  readonly scenario: Scenario;
  readonly hasGoroutines?: boolean;
  /** How often the victim's periodic timer fired in the last window. */
  ticks(probe: Probe): number;
  /** How far the victim's wall clock is ahead of simulated time. */
  wallOffsetMs(probe: Probe): number;
}

/**
 * Runs a system and lets a test observe it. Each call to `advance` runs it for a period (the window), and the
 * query methods look only at the trace events of the latest window.
 */
export class Probe {
  readonly system: System;
  readonly run: Run;
  readonly nemesis: Nemesis;
  /** The machine that faults are injected on. It is the leader, if the system has one. */
  readonly victim: number;
  readonly name: string;
  readonly peer: number;
  readonly disk: VirtualDisk;
  private window = { start: 0, end: 0 };

  constructor(system: System) {
    this.system = system;
    this.run = openRun({ scenario: withDefaults(system.scenario, 'faults'), seed: '1', faultSchedule: [] });
    this.nemesis = this.run.injector.createNemesis('group', 'test');
    this.advance(3000);
    this.victim = this.nemesis.leader() || 1;
    this.name = this.nemesis.lane(this.victim).name;
    this.peer = this.victim === 1 ? 2 : 1;
    this.disk = this.run.injector.machine(this.victim).disk;
  }

  advance(ms = 600): this {
    this.run.runUntil(this.run.nowNs + ms * nsPerMs);
    this.window = { start: this.window.end, end: this.run.trace.length };
    return this;
  }

  events(kind: KindName, where: Readonly<Record<string, number>> = {}, lane = this.victim): number[] {
    const { trace } = this.run;
    const matches = (event: number): boolean =>
      Object.entries(where).every(([name, value]) => trace.arg(event, argument(kind, name)) === value);
    return [...eventsOfKind(trace, kind)].filter(
      (event) => event >= this.window.start && trace.lanes[event] === lane && matches(event),
    );
  }

  count(...query: Parameters<Probe['events']>): number {
    return this.events(...query).length;
  }

  /** The time from each event's cause to the event. */
  delaysMs(...query: Parameters<Probe['events']>): number[] {
    const { timesNs, causes } = this.run.trace;
    return this.events(...query).map(
      (event) => (Number(timesNs[event]) - Number(timesNs[Number(causes[event])])) / nsPerMs,
    );
  }

  /** How long each message took from the victim to its peer. */
  get latenciesMs(): number[] {
    return this.delaysMs('deliver', { from: this.victim }, this.peer);
  }

  get ticks(): number {
    return this.system.ticks(this);
  }

  drops(reason: (typeof dropReasons)[number]): number {
    return this.count('drop', { from: this.victim, reason: dropReasons.indexOf(reason) }, this.peer);
  }

  /** Writes the file `marker` without syncing it. */
  writeMarker(): void {
    this.disk.write('marker', 0, Uint8Array.of(1));
  }

  hasMarker(machine = this.victim): boolean {
    return this.run.injector.machine(machine).disk.peek('marker') !== null;
  }
}
