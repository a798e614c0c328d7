/**
 * Fails a run in which a loop (world/loops.ts) goes on after the faults are healed, and stops it there: a
 * loop never sleeps, so the usual deadlines would take minutes of CPU time.
 *
 * Two kinds of loop only get a warning: one that ends in time, and one of a machine that loops without any
 * fault too. That is how it works, as when it generates load or polls without a delay. Its traffic looks
 * like a livelock, and the faults may begin before it does, so only a control run can tell them apart.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { messageOf, msg, type StructuredMessage } from '../../base/message.ts';
import { logLineDetail, type Property } from '../../trace/violation.ts';
import { type ChainMessage, isRunning, type Loop, redoesWrites, sendersOf } from '../world/loops.ts';
import { tcpOf } from '../world/tcp_bridge.ts';
import type { World } from '../world/world.ts';

/** Violated by a loop that outlasts its deadline. */
export const noLivelock: Property = {
  id: 'process/no-livelock',
  kind: 'liveness',
  scope: 'process',
  guarantee: 'Once the faults are healed, no machines keep repeating one exchange without progress.',
};

/** The turns and the time that a loop needs to be reported, and its default deadline. */
const writingLimits = { turnsMin: 20, durationNsMin: 0, deadlineMs: 3000 };
/** A loop that redoes no write may be polling until a lease expires. */
const pollingLimits = { turnsMin: 100, durationNsMin: nsPerSecond, deadlineMs: 15_000 };
const turnLinesMax = 40;
const quoteLengthMax = 70;

/** The facts about a run that the check needs. */
interface LivelockOptions {
  readonly recoverWithinMs: number | undefined;
  /** Whether one of these machines, or another of its group, is busy in the same run without faults. */
  readonly isBusyWithoutFaults: (machines: readonly number[]) => boolean;
}

/** The livelock check of one run. */
export class LivelockCheck {
  /** The machines that have driven a long loop, or any loop in the recovery phase. */
  readonly busyMachines = new Set<number>();
  private readonly world: World;
  private readonly options: LivelockOptions;
  /** The results of `isBusyWithoutFaults`, by the list of machines. */
  private readonly controls = new Map<string, boolean>();
  /** The loops that would fail if they went on. */
  private readonly suspects = new Set<Loop>();
  private readonly failed = new Set<Loop>();
  private longest: { readonly loop: Loop; readonly turn: readonly ChainMessage[] } | undefined;

  constructor(world: World, options: LivelockOptions) {
    this.world = world;
    this.options = options;
    world.loops.onTurn = (loop, turn) => this.onTurn(loop, turn);
  }

  /** Runs the world until the current loops have ended or failed. */
  settle(): void {
    const { scheduler } = this.world;
    const isUndecided = (loop: Loop): boolean => this.suspects.has(loop) && isRunning(loop, scheduler.nowNs);
    const loops = [...this.suspects].filter(isUndecided);
    while (loops.some(isUndecided)) this.world.run(scheduler.nowNs + nsPerSecond);
  }

  /** Warns of the longest loop, unless one has failed. */
  warn(): void {
    if (this.longest === undefined || this.failed.size > 0) return;
    const { loop, turn } = this.longest;
    const { turns, startNs, lastTurnNs } = loop;
    this.world.warn(
      msg(
        'livelock/possible',
        'possible livelock: {machines} repeated one exchange {turns} times without a delay or progress, from {startNs} to {lastTurnNs}',
        { machines: this.machinesOf(turn), turns, startNs, lastTurnNs },
      ),
      { evidence: evidenceOf(turn) },
    );
  }

  private onTurn(loop: Loop, turn: readonly ChainMessage[]): void {
    const { world } = this;
    if (world.isOver || this.failed.has(loop) || !isRunning(loop, world.scheduler.nowNs)) return;
    const { turnsMin, durationNsMin, deadlineMs } = redoesWrites(loop) ? writingLimits : pollingLimits;
    const isLong = loop.turns >= turnsMin && loop.lastTurnNs - loop.startNs >= durationNsMin;
    if (isLong && loop.messages > (this.longest?.loop.messages ?? 0)) this.longest = { loop, turn };
    const isHealed = world.healedNs < Infinity;
    const drivers = this.driversOf(turn);
    if (isLong || isHealed) for (const driver of drivers) this.busyMachines.add(driver);
    const isUsual = this.controls.get(drivers.join());
    if (isUsual) this.suspects.delete(loop);
    else this.suspects.add(loop);
    if (isUsual || !isLong || !isHealed) return;
    const deadlineNs = (this.options.recoverWithinMs ?? deadlineMs) * nsPerMs;
    // The control run shares a thread with the process that is in the middle of sending.
    if (isUsual === undefined) world.after(0, () => this.runControl(drivers));
    else if (loop.lastTurnNs >= Math.max(loop.startNs, world.healedNs) + deadlineNs) this.fail(loop, turn);
  }

  /** Returns a turn's clients, or else all senders. A load generator must not excuse its servers' loops. */
  private driversOf(turn: readonly ChainMessage[]): number[] {
    const senders = sendersOf(turn);
    const servers = [...tcpOf(this.world).everBound.values()].map(({ machine }) => machine);
    const clients = senders.filter((sender) => !servers.includes(sender));
    return clients.length > 0 ? clients : senders;
  }

  private runControl(drivers: readonly number[]): void {
    const key = drivers.join();
    if (!this.controls.has(key)) this.controls.set(key, this.options.isBusyWithoutFaults(drivers));
  }

  private fail(loop: Loop, turn: readonly ChainMessage[]): void {
    const { world } = this;
    this.failed.add(loop);
    this.suspects.delete(loop);
    const message = msg(
      'livelock/found',
      '{machines} are in a livelock: they have repeated one exchange {turns} times since {startNs}, without a delay or progress',
      { machines: this.machinesOf(turn), turns: loop.turns, startNs: loop.startNs },
    );
    const details = [
      msg('livelock/turn', 'One turn of the loop, with what these machines logged meanwhile:'),
      ...this.describeTurn(turn),
      msg('livelock/hint', 'If the loop waits for something, give it a delay or raise `recoverWithinMs`.'),
    ];
    // A report inspects the processes, and one of them is in the middle of sending.
    world.after(0, () => {
      world.report(noLivelock, message, { details, evidence: evidenceOf(turn) });
      const isNew = world.violations.some(
        (each) => each.id === noLivelock.id && world.knownFailuresOf(each).length === 0,
      );
      if (isNew) world.stop();
    });
  }

  private machinesOf(turn: readonly ChainMessage[]): string[] {
    return sendersOf(turn).map((number) => this.world.nameOf(number));
  }

  /** Lists the messages and the log lines of the turn that has just ended, in order. */
  private describeTurn(turn: readonly ChainMessage[]): StructuredMessage[] {
    const { world } = this;
    const machines = this.machinesOf(turn);
    const start = Math.min(...turn.map(({ position }) => position));
    const sent = turn.map(({ position, atNs, from, to, content }) => {
      const fields = { atNs, from: world.nameOf(from), to: world.nameOf(to), text: quote(content) };
      return { position, line: msg('livelock/message', 'at {atNs}  {from} -> {to}: {text}', fields) };
    });
    const logged = world.logs.lines
      .filter(({ event, machine }) => event >= start && machines.includes(machine))
      .map(({ event, atNs, machine, text }) => ({
        position: event,
        // Without its role, so that a report keeps the line even if its diagram has it too.
        line: messageOf(logLineDetail(atNs, machine, text)),
      }));
    const shown = [...sent, ...logged].slice(0, turnLinesMax);
    return shown.sort((a, b) => a.position - b.position).map(({ line }) => line);
  }
}

/** Returns the events that caused the messages of a turn, in order. */
function evidenceOf(turn: readonly ChainMessage[]): number[] {
  return [...new Set(turn.map(({ cause }) => cause))].sort((a, b) => a - b);
}

/** Returns the readable start of a message. It cuts no word, because half a secret would not be redacted. */
function quote(content: string): string {
  const withoutHeaders = content.replace(/\r\n(?:[\w-]+: .*\r\n)+/, ' ');
  const text = withoutHeaders.replaceAll(/[^!-~]+/g, ' ').trim();
  if (text === '') return '...';
  return text.length <= quoteLengthMax ? text : text.slice(0, quoteLengthMax).replace(/[^ ,"]*$/, '...');
}
