/**
 * Checks `service/ready` for the processes that have a readiness condition (machines/readiness.ts). Each must
 * become ready in the boot phase, where no fault is injected. processes.ts waits for it again.
 *
 * Such a process is called gated. Its field `readiness` is the state of its latest start, if it has started.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { UsageError } from '../../base/input.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { isLoopback } from '../../world/ports.ts';
import { type Script, until } from '../../world/script.ts';
import { parseHttpUrl } from '../machines/http_exchange.ts';
import { gatedProcessesOn } from '../machines/process_machine.ts';
import type { GatedProcess, ReadyCondition } from '../machines/readiness.ts';
import type { MachineGroup, World } from '../world/world.ts';
import type { RecoveryGoals } from '../recovery/goals.ts';
import { longestBootMs, readiness as readyProperty } from '../machines/readiness.ts';
import { about } from '../../trace/subject.ts';
import { logLineDetail } from '../../trace/violation.ts';

/** Without a fault, further starts would fail in the same way, and each costs real time. */
const failedStartsMax = 5;
const linesShown = 5;
const noMachine = 0;

/** Whether a process has ended for good, or has exited in so many starts that another would not help. */
function cannotStart({ isFinished, startCount, readiness: start }: GatedProcess): boolean {
  const hasExited = start?.host.hasEnded === true;
  return isFinished || (hasExited && startCount >= failedStartsMax);
}

/** The readiness of the services of one run. */
export class ReadyCheck {
  /** The most time that the boot phase may spend on waiting. It is 0 if no process has a condition. */
  readonly limitMs: number;
  /** Whether a process did not become ready in the boot phase. */
  hasFailed = false;
  private readonly world: World;
  private readonly groups: readonly MachineGroup[];

  /** `groups` are in boot order. Throws UsageError if a condition's URL names another machine. */
  constructor(world: World, groups: readonly MachineGroup[]) {
    this.world = world;
    this.groups = groups;
    this.limitMs = groups.reduce((sum, group) => sum + longestBootMs(this.processesOf([group])), 0);
    // The verdict lists the property only if some process has a condition.
    if (this.limitMs > 0) world.declare(readyProperty);
    for (const { condition, machine } of this.processesOf(groups)) {
      const name = 'url' in condition ? parseHttpUrl(condition.url)?.name : undefined;
      if (name === undefined) continue;
      const isLocalhost = ['localhost', '127.0.0.1', '0.0.0.0'].includes(name);
      if (!isLocalhost && !world.dns.resolve(name).includes(machine))
        throw new UsageError(
          `machines.${world.lanes[machine]?.group}: \`ready.url\` has the host "${name}", but it is requested on the process's own machine: use localhost.`,
        );
    }
  }

  /** Waits in the boot phase until the group's processes are ready. Reports those that do not get there. */
  *awaitBoot(group: MachineGroup): Script {
    const waiting = (): GatedProcess[] =>
      this.processesOf([group]).filter((each) => each.readiness?.wasReached !== true);
    if (waiting().length === 0) return;
    const startNs = this.world.scheduler.nowNs;
    const isDecided = (): boolean => {
      const left = waiting();
      return left.length === 0 || left.some(cannotStart);
    };
    yield* until(isDecided, longestBootMs(waiting()));
    // A process that cannot start ends the wait early, so the others have not had their full time.
    const failed = waiting().some(cannotStart) ? waiting().filter(cannotStart) : waiting();
    if (failed.length > 0) this.hasFailed = true;
    for (const gated of failed) this.reportFailedBoot(gated, group, startNs);
  }

  /** Reports a process that exited or timed out in the boot phase, which began for its group at `startNs`. */
  private reportFailedBoot(gated: GatedProcess, group: MachineGroup, startNs: number): void {
    const fields = { ...this.fieldsOf(gated), seconds: secondsSince(this.world, startNs) };
    // The process may be waiting for a service that boots after it.
    const later = this.groups.slice(this.groups.indexOf(group) + 1).map(({ name }) => name);
    const hints = later.length === 0 ? [] : [describeBootOrder(group.name, later)];
    if (cannotStart(gated)) {
      const exited = about('ready:exited').msg(
        'ready/exited',
        '{process} exited before it was ready: it did not {condition}',
        fields,
      );
      return this.report(gated, exited, hints);
    }
    hints.push(msg('ready/never-hint', 'Correct `ready`, or raise its `withinMs` if the boot is only slow.'));
    const timedOut = about('ready:never').msg(
      'ready/never',
      '{process} was not ready after {seconds} s: it did not {condition}',
      fields,
    );
    this.report(gated, timedOut, hints);
  }

  /** Reports that the process with this name is not ready again after the faults. */
  reportNotReady(name: string, goals: RecoveryGoals): void {
    for (const gated of this.processesOf(this.groups).filter((each) => each.name === name))
      this.report(gated, describeNotReady(this.world, this.fieldsOf(gated)), goals.describeDeadline());
  }

  /** Reports that a process without a condition is still booting after the faults (`Process.isBooting`). */
  reportUnfinishedBoot(process: string, number: number, goals: RecoveryGoals): void {
    const { world } = this;
    const [service, machine] = [world.lanes[number]?.group ?? '', world.nameOf(number)];
    const condition = msg('ready/booted', 'finish its boot');
    const lines = world.logs.lines.filter((line) => line.machine === machine).slice(-linesShown);
    world.report(readyProperty, describeNotReady(world, { service, machine, process, condition }), {
      cause: { service },
      details: [
        ...lines.map(({ atNs, text }) => logLineDetail(atNs, machine, text)),
        ...goals.describeDeadline(),
      ],
      evidence: lines.map(({ event }) => event),
    });
  }

  /** Lists the processes of these groups that have a readiness condition. */
  private processesOf(groups: readonly MachineGroup[]): GatedProcess[] {
    return groups.flatMap(({ members }) => gatedProcessesOn(this.world, members));
  }

  /** Returns the message fields that name a process and its condition. */
  private fieldsOf({ name, machine, condition }: GatedProcess) {
    return {
      service: this.world.lanes[machine]?.group ?? '',
      machine: this.world.nameOf(machine),
      process: name,
      condition: describeCondition(condition),
    };
  }

  /** Whether a log line or an exit is of this process, or of a child, which is named `parent#suffix`. */
  private belongsTo(gated: GatedProcess, record: { machine: string; process?: string | undefined }): boolean {
    if (record.machine !== this.world.nameOf(gated.machine)) return false;
    const isAloneOnMachine = gated.process === undefined;
    return isAloneOnMachine || record.process?.split('#')[0] === gated.process;
  }

  /** Reports a violation, with the process's last exit, its ports and its last log lines as details. */
  private report(gated: GatedProcess, message: StructuredMessage, hints: readonly StructuredMessage[]): void {
    const { world } = this;
    const { service, machine } = this.fieldsOf(gated);
    const lines = world.logs.lines.filter((line) => this.belongsTo(gated, line)).slice(-linesShown);
    world.report(readyProperty, message, {
      // The process is named only if its machine has several.
      cause: { service, ...(gated.process !== undefined && { process: gated.process }) },
      details: [
        ...describeLastExit(world.exits.filter((exit) => this.belongsTo(gated, exit))),
        ...describeProcess(world, gated),
        ...(lines.length === 0 ? [msg('ready/no-logs', 'It has logged nothing.')] : []),
        ...lines.map(({ atNs, text }) => logLineDetail(atNs, machine, text)),
        ...hints,
      ],
      evidence: lines.map(({ event }) => event),
    });
  }
}

function secondsSince({ scheduler }: World, startNs: number): number {
  return Math.round((scheduler.nowNs - startNs) / nsPerSecond);
}

function describeNotReady(
  world: World,
  fields: { service: string; machine: string; process: string; condition: StructuredMessage },
): StructuredMessage {
  return about('ready:notAgain').msg(
    'ready/not-again',
    '{process} was not ready again {seconds} s into the recovery phase: it did not {condition}',
    { ...fields, seconds: secondsSince(world, world.healedNs) },
  );
}

function describeLastExit(exits: World['exits']): StructuredMessage[] {
  const last = exits.at(-1);
  if (last === undefined) return [];
  const fields = { count: exits.length, atNs: Math.round(last.atMs * nsPerMs), code: last.code };
  return [msg('ready/exits', 'Its last exit (of {count}) was at {atNs}, with code {code}.', fields)];
}

function describeBootOrder(service: string, later: readonly string[]): StructuredMessage {
  return msg(
    'ready/boot-order',
    'These services boot only once {service} is ready: {later}. If it needs one of them, list that before it in `machines`.',
    { service, later },
  );
}

/** Describes a condition as a phrase that follows "it did not". */
function describeCondition(condition: ReadyCondition): StructuredMessage {
  if ('url' in condition)
    return msg('ready/url', 'respond to {url} with a status from 200 to 399', { url: condition.url });
  if ('log' in condition) {
    const { log } = condition;
    return msg('ready/log', 'log {line}', { line: typeof log === 'string' ? `"${log}"` : String(log) });
  }
  return condition.port === true
    ? msg('ready/any-port', 'listen on any port')
    : msg('ready/port', 'listen on port {port}', { port: condition.port });
}

/**
 * Describes a running process, to show why it is not ready: its ports, the last response of its readiness
 * URL, and the connections that it opened to machines, on which it may be waiting. Empty if it is down.
 */
function describeProcess(world: World, { readiness: start }: GatedProcess): StructuredMessage[] {
  if (start === undefined || start.host.hasEnded) return [];
  const ports = start.ports.map(({ port, ip }) => (isLoopback(ip) ? `localhost:${port}` : `port ${port}`));
  const peers = [...start.host.tcp.open]
    .filter(({ isAccepted, remote }) => !isAccepted && remote.machine !== noMachine)
    .map(({ remote }) => `${world.nameOf(remote.machine)}:${remote.port}`);
  const lines = [
    ports.length === 0
      ? msg('ready/no-ports', 'It is running, and listens on no port.')
      : msg('ready/ports', 'It listens on {ports}.', { ports: [...new Set(ports)] }),
  ];
  const outcome = start.lastProbe;
  if (outcome !== undefined)
    lines.push(msg('ready/last-probe', 'The last request of the URL got {outcome}.', { outcome }));
  if (peers.length > 0)
    lines.push(msg('ready/peers', 'It has connections to {peers}.', { peers: [...new Set(peers)] }));
  return lines;
}
