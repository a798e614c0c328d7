/**
 * The only way faults enter a world. `apply` asks the fault's record whether it makes sense now, then the system whether its copies may be harmed
 * so; if both say yes it is kept in the run's list, written into the trace and done. What the records act on (`FaultWorld`) is given here: links,
 * machines, disks; a system adds what only it has.
 */
import type { ClientMachine, ClusterRequest, FaultWorld, Forgery, Harm, Machine } from '../faults/fault.ts';
import {
  type AnyFault,
  faultOf,
  faults,
  type Intervention,
  type InterventionAction,
} from '../faults/intervention.ts';
import type { VirtualDisk } from '../world/disk/disk.ts';
import type { AtlasMode } from '../world/disk/faults.ts';
import type { LinkParameters, VirtualNetwork } from '../world/network.ts';
import type { VirtualMachine } from './machine.ts';
import type { AnyWorld } from './world.ts';

const million = 1_000_000;

export abstract class AnyInterventions implements FaultWorld {
  /** In the order they were applied. */
  readonly record: Intervention[] = [];
  readonly endpoints: readonly number[];
  readonly usualLinks: LinkParameters;
  abstract readonly clients: readonly ClientMachine[];
  private readonly anyWorld: AnyWorld;

  constructor(world: AnyWorld, usualLinks: LinkParameters) {
    this.anyWorld = world;
    this.usualLinks = usualLinks;
    this.endpoints = Array.from({ length: world.endpoints }, (_, i) => i + 1);
  }

  /** False if it makes no sense now, or the system forbids it: then nothing happens and nothing is recorded. */
  apply(action: InterventionAction): boolean {
    if (!this.isLetThrough(action)) return false;
    this.record.push({ atNs: this.nowNs, ...action });
    this.perform(action);
    return true;
  }

  /** Applies without recording: what the runner itself does at the end of every run. */
  applyUnrecorded(action: InterventionAction): boolean {
    if (!this.isLetThrough(action)) return false;
    this.perform(action);
    return true;
  }

  /** Whether it makes sense now. */
  permits(action: InterventionAction): boolean {
    return faultOf(action).permits?.(this, action) ?? true;
  }

  /** Whether it is done; the system notes the damage then. */
  private isLetThrough(action: InterventionAction): boolean {
    if (!this.permits(action)) return false;
    const harm = faultOf(action).harms?.(this, action) ?? null;
    return harm === null || this.lets(harm);
  }

  private perform(action: InterventionAction): void {
    const record = faultOf(action);
    const row = record.isWord === true ? -1 : this.anyWorld.say('intervene', JSON.stringify(action));
    record.act(this, action, row);
  }

  /** Undoes what was done to links and clients, and nothing else. */
  restore(): void {
    for (const record of faults as readonly AnyFault[]) {
      for (const action of record.restores?.(this) ?? []) this.applyUnrecorded(action);
    }
  }

  /** Undoes what was done to a machine's clock and disk. What a disk has lost by then stays lost. */
  restoreMachine(member: number): void {
    const machine = this.machine(member);
    for (const record of faults as readonly AnyFault[]) {
      for (const action of record.restoresMachine?.(machine) ?? []) this.applyUnrecorded(action);
    }
  }

  /** How far the clocks were ever from the world's, in parts per million; a million too slow once one stood still. */
  get clocks(): { readonly fastestPpm: number; readonly slowestPpm: number } {
    const drifts = this.record.map((each) => (each.kind === 'clockDrift' ? each.ppm : 0));
    const froze = this.record.some(({ kind }) => kind === 'clockFreeze');
    const slowestPpm = drifts.reduce((most, ppm) => Math.max(most, -ppm), 0);
    return {
      fastestPpm: drifts.reduce((most, ppm) => Math.max(most, ppm), 0),
      slowestPpm: froze ? million : slowestPpm,
    };
  }

  // --- what a system knows of its copies

  /** Whether this damage may be done; it is counted then. */
  protected abstract lets(harm: Harm): boolean;
  /** A disk's faults were changed. */
  protected abstract diskChanged(member: number): void;
  abstract setAtlas(mode: AtlasMode): void;
  abstract areSwapped(members: readonly [number, number]): boolean;
  abstract isWiped(member: number): boolean;
  abstract wipeDisk(member: number, cause: number): void;
  abstract releaseDisk(member: number, cause: number): void;

  // --- what faults act on

  get nowNs(): number {
    return this.anyWorld.scheduler.nowNs;
  }

  get network(): VirtualNetwork {
    return this.anyWorld.network;
  }

  abstract machine(member: number): Machine & VirtualMachine;

  client(client: number): ClientMachine {
    const machine = this.clients[client - 1];
    if (machine === undefined)
      throw new RangeError(`intervention on client ${client}: there is no such client`);
    return machine;
  }

  abstract sendOn(held: readonly unknown[]): void;
  abstract lose(held: readonly unknown[]): void;
  abstract repeat(from: number, to: number, sort: number, last: number): void;
  abstract forge(from: number, to: number, sort: number, how: Forgery): void;

  changeDisk(member: number, cause: number, change: (disk: VirtualDisk) => void): void {
    const machine = this.machine(member);
    // The rows that the disk writes now were caused by this, not by the machine's last input.
    machine.cause = cause;
    change(machine.disk);
    this.diskChanged(member);
  }

  swapDisks([one, two]: readonly [number, number], cause: number): void {
    const [first, second] = [this.machine(one), this.machine(two)];
    first.cause = cause;
    second.cause = cause;
    first.disk.swapWith(second.disk);
  }

  abstract hasFailpoint(site: string): boolean;
  abstract flood(member: number, count: number, cause: number): void;
  abstract changeCluster(via: number, request: ClusterRequest, member: number, cause: number): void;

  say(kind: 'note', text: string): void {
    this.anyWorld.say(kind, text);
  }

  reached(goal: string): void {
    this.anyWorld.reached(goal);
  }
}
