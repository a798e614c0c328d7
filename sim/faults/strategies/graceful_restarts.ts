/**
 * The faults of a plain deployment: a program gets SIGTERM and starts again, on each of its machines in turn.
 * Each program has a run of its own, because a client's restart would repair what its server's has broken.
 *
 *     api-1    meets c1 ... meets c2 ... a second of work ... request X start
 *     api-2                                                                   ... request X start
 *
 * The run without faults shows when a program has met all of its peers, and when its work ends. The signal
 * comes between those times, and right after a message if the program soon receives one.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { Boundary } from '../../world/boundaries.ts';
import { type Script, untilBoundary } from '../../world/script.ts';
import type { Nemesis } from '../nemesis.ts';
import { allowedFaults, type NemesisOptions } from './default_nemesis.ts';

/** The restart of one program. */
export interface GracefulRestart {
  readonly machines: readonly number[];
  /** Set if the machines run several programs. */
  readonly process: string | undefined;
  readonly atMs: number;
  /** The most time that one machine takes before the next one is restarted. */
  readonly slotMs: number;
  /** When the last machine's slot ends. */
  readonly endMs: number;
}

/** A program, as the run without faults shows it. */
interface Program {
  readonly machines: number[];
  readonly process: string | undefined;
  /** The first time at which it ran while the clients were at work. */
  fromMs: number;
  /** The first time after that at which it ran on none of its machines. */
  toMs: number;
}

/** The longest wait for the work to get under way, and the longest slot of a machine. */
const settleMs = 1000;
const downMsMax = 50;

/** Finds the programs of a run without faults, and the time to restart each. It does not retain the run. */
export class RestartSurvey {
  private readonly programs = new Map<string, Program>();
  private readonly clientNames: ReadonlySet<string>;
  /** By machine and peer: the time of their first message. */
  private readonly meetingsMs = new Map<number, Map<string, number>>();
  private lastClientMessageMs = -Infinity;
  private faultsEndMs = Infinity;

  constructor(nemesis: Nemesis, options: NemesisOptions) {
    this.clientNames = new Set(nemesis.clientEndpoints.map((each) => nemesis.lane(each).name));
    const stop = allowedFaults(nemesis, options).find(({ family }) => family === 'stop');
    for (const machine of stop?.targets() ?? []) {
      const names = nemesis.processes(machine);
      for (const name of names) {
        const process = names.length > 1 ? name : undefined;
        const create = (): Program => ({ machines: [], process, fromMs: Infinity, toMs: Infinity });
        this.programs
          .getOrInsertComputed(`${nemesis.lane(machine).group}/${name}`, create)
          .machines.push(machine);
      }
    }
  }

  /** Call it at each boundary of the fault phase. */
  onBoundary({ machine, kind, target }: Boundary, nowMs: number): void {
    if (kind !== 'send' && kind !== 'receive') return;
    const peers = this.meetingsMs.getOrInsertComputed(machine, () => new Map<string, number>());
    if (!peers.has(target)) peers.set(target, nowMs);
    if (this.clientNames.has(target)) this.lastClientMessageMs = nowMs;
  }

  /** Call it after each event while the clients are at work. */
  onWork(nemesis: Nemesis): void {
    const nowMs = nemesis.nowNs / nsPerMs;
    this.faultsEndMs = nemesis.internals.faultsEndNs / nsPerMs;
    for (const program of this.programs.values()) {
      const isUp = program.machines.some((machine) => nemesis.isUp(machine, program.process));
      if (isUp) program.fromMs = Math.min(program.fromMs, nowMs);
      else if (program.fromMs < Infinity) program.toMs = Math.min(program.toMs, nowMs);
    }
  }

  /** Returns a restart for each program that ran, in the order of the machines. Call it after the run. */
  list(): GracefulRestart[] {
    const { faultsEndMs, lastClientMessageMs } = this;
    return [...this.programs.values()].flatMap(({ machines, process, fromMs, toMs }) => {
      if (fromMs >= faultsEndMs) return [];
      const workEndMs = Math.min(
        toMs,
        faultsEndMs,
        lastClientMessageMs > fromMs ? lastClientMessageMs : Infinity,
      );
      const metMs = machines
        .flatMap((machine) => [...(this.meetingsMs.get(machine)?.values() ?? [])])
        .reduce((latest, ms) => (ms < workEndMs ? Math.max(latest, ms) : latest), fromMs);
      const atMs = metMs + Math.min(settleMs, (workEndMs - metMs) / 2);
      const slotMs = Math.min(settleMs, (workEndMs - atMs) / machines.length);
      return { machines, process, atMs, slotMs, endMs: Math.ceil(atMs + slotMs * machines.length) };
    });
  }
}

/** Restarts a program. Start it at time 0. */
export function* playRestart(nemesis: Nemesis, { machines, process, atMs, slotMs }: GracefulRestart): Script {
  for (const [slot, machine] of machines.entries()) {
    yield* nemesis.sleep(Math.max(0, atMs + slot * slotMs - nemesis.nowNs / nsPerMs));
    yield* untilBoundary((each) => each.machine === machine && each.kind === 'receive', slotMs / 2);
    if (!nemesis.stop(machine, process)) continue;
    yield* nemesis.sleep(Math.min(downMsMax, slotMs / 2));
    nemesis.restart(machine, process);
  }
}
