/**
 * The machine of an etcd client, on which the generic faults of processes and clocks act. Its process is the
 * client library together with the workload's script (client_actor.ts).
 */
import { VirtualMachine } from '../../../run/machines/machine.ts';
import { type World, WorldEvent } from '../../../run/world/world.ts';
import { Kind } from '../../../trace/kinds.ts';
import type { BoundaryKind } from '../../../world/boundaries.ts';

/** Receives the starts and ends of a client's process. */
interface ClientLifeCycle {
  onBoot(): void;
  onEnd(lostPower: boolean): void;
}

/** A client's machine. Its first process runs from the start of the run. */
export class ClientMachine extends VirtualMachine {
  /** The time on its clock at which its last pause ended. */
  resumedNs = -Infinity;
  private readonly lifeCycle: ClientLifeCycle;
  private hasProcess = true;
  /** The number of inputs that arrived during a pause or behind such an input, and are not handled yet. */
  private queued = 0;

  constructor(world: World, endpoint: number, lifeCycle: ClientLifeCycle) {
    super(world, endpoint, null);
    this.lifeCycle = lifeCycle;
  }

  get isUp(): boolean {
    return this.hasProcess;
  }

  /** Whether its process runs, and its timers fire on time. */
  get isPunctual(): boolean {
    return this.hasProcess && !this.paused && this.clock.isTrue;
  }

  boot(incarnation: number): void {
    if (incarnation !== this.incarnation) return;
    this.world.trace.add(Kind.boot, this.number, -1, incarnation);
    this.startProcess();
    this.lifeCycle.onBoot();
  }

  /** Creates a process at once, and without a trace event. */
  startProcess(): void {
    [this.hasProcess, this.booting] = [true, false];
    this.incarnation++;
  }

  /** A workload cannot handle SIGTERM, so its process ends at once. */
  terminate(cause: number): void {
    this.world.trace.add(Kind.stopped, this.number, cause);
    this.end();
  }

  override end(lostPower = false): void {
    const { hasProcess } = this;
    super.end(lostPower);
    if (hasProcess) this.lifeCycle.onEnd(lostPower);
  }

  protected discardProcess(): void {
    this.hasProcess = false;
    this.queued = 0;
  }

  override resume(cause: number): void {
    this.resumedNs = this.clock.nowNs();
    super.resume(cause);
  }

  /** Passes an input to the process: now, or in order after its pause. Without a process, it is dropped. */
  deliver(input: () => void): void {
    if (!this.hasProcess) return;
    if (!this.paused && this.queued === 0) return input();
    const { incarnation, number, world } = this;
    const task = (): void => {
      if (incarnation !== this.incarnation) return;
      this.queued--;
      input();
    };
    this.queued++;
    // An input at the instant of `resume` must not overtake the earlier ones.
    if (!this.defer(WorldEvent.machineTask, 0, 0, task))
      world.scheduler.schedule(world.scheduler.nowNs, WorldEvent.machineTask, number, 0, 0, task);
  }

  /** Calls back after a delay on the machine's clock, unless the process has ended by then. */
  setTimer(delayNs: number, callback: () => void): void {
    if (this.hasProcess) this.clock.armTimer(this.registerCallback(callback), delayNs);
  }

  /** Passes an I/O boundary. A fault may end the process there. */
  passBoundary(kind: BoundaryKind, text: string): void {
    this.world.boundaries.pass({ machine: this.number, kind, target: '', text });
  }
}
