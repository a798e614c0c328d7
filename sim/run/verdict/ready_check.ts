/**
 * Checks `service/ready` for the processes that have a readiness condition (machines/readiness.ts). Each must
 * become ready in the boot phase, where no fault is injected, and must be ready again after the faults.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { UsageError } from '../../base/input.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { Listener } from '../../trace/run_info.ts';
import { isLoopback } from '../../world/ports.ts';
import { type Script, until } from '../../world/script.ts';
import { parseHttpUrl } from '../machines/http_exchange.ts';
import { ProcessMachine } from '../machines/process_machine.ts';
import type { GatedProcess, ReadyCondition } from '../machines/readiness.ts';
import { tcpOf } from '../world/tcp_bridge.ts';
import type { MachineGroup, World } from '../world/world.ts';
import type { RecoveryGoals } from '../recovery/goals.ts';
import { readiness } from './root_cause.ts';

const defaultWithinMs = 120_000;
/** Without a fault, further starts would fail in the same way, and each costs real time. */
const failedStartsMax = 5;
const linesShown = 5;

const limitMsOf = (processes: readonly GatedProcess[]): number =>
  processes.reduce((most, { condition }) => Math.max(most, condition.withinMs ?? defaultWithinMs), 0);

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
    this.limitMs = groups.reduce((sum, group) => sum + limitMsOf(this.processesOf([group])), 0);
    if (this.limitMs > 0) world.declare(readiness);
    for (const { condition, machine } of this.processesOf(groups)) {
      const { name = 'localhost' } = ('url' in condition && parseHttpUrl(condition.url)) || {};
      if (!/^(?:localhost|127\.0\.0\.1|0\.0\.0\.0)$/.test(name) && !world.dns.resolve(name).includes(machine))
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
    const isHopeless = (each: GatedProcess): boolean =>
      each.isFinished || (each.startCount >= failedStartsMax && each.readiness?.host.hasEnded === true);
    const isDecided = (left = waiting()): boolean => left.length === 0 || left.some(isHopeless);
    yield* until(() => isDecided(), limitMsOf(waiting()));
    const left = waiting();
    const later = this.groups.slice(this.groups.indexOf(group) + 1).map(({ name }) => name);
    for (const each of left.some(isHopeless) ? left.filter(isHopeless) : left) {
      this.hasFailed = true;
      const fields = { ...this.fieldsOf(each), seconds: secondsSince(this.world, startNs) };
      this.report(
        each,
        isHopeless(each)
          ? msg('ready/exited', '{process} exited before it was ready: it did not {condition}', fields)
          : msg('ready/never', '{process} was not ready after {seconds} s: it did not {condition}', fields),
        [
          ...(later.length === 0 ? [] : [describeBootOrder(group.name, later)]),
          ...(isHopeless(each)
            ? []
            : [
                msg('ready/never-hint', 'Correct `ready`, or raise its `withinMs` if the boot is only slow.'),
              ]),
        ],
      );
    }
  }

  /** Starts the deadline by which each process must be ready again. By default it allows for another boot. */
  watchRecovery(goals: RecoveryGoals, bootMs: number): void {
    if (this.world.violations.some(({ id }) => id === readiness.id)) return;
    for (const { name, machine, readiness: start } of this.processesOf(this.groups)) {
      const isMet = (isLate = false): boolean => {
        const { gatedProcesses } = this.world.endpoints[machine] as ProcessMachine;
        const gated = gatedProcesses.find((each) => each.name === name);
        if (gated === undefined || gated.readiness?.holds === true) return true;
        if (isLate || gated.isFinished) this.reportNotReady(gated, goals);
        return gated.isFinished;
      };
      start?.probe();
      goals.watch({
        subject: name,
        get defaultMs() {
          return goals.defaultMs + bootMs;
        },
        isMet,
        onMissed: () => isMet(true),
      });
    }
  }

  private reportNotReady(each: GatedProcess, goals: RecoveryGoals): void {
    const { world } = this;
    const fields = { ...this.fieldsOf(each), seconds: secondsSince(world, world.healedNs) };
    if (each.isFinished)
      this.report(each, msg('ready/ended', '{process} has exited, and is not restarted', fields), [
        msg(
          'ready/ended-hint',
          "A process with `ready` must keep running. If its supervisor restarts it after any exit, pass `restart: 'always'`.",
        ),
      ]);
    else
      this.report(
        each,
        msg(
          'ready/not-again',
          '{process} was not ready again {seconds} s after all faults had ended: it did not {condition}',
          fields,
        ),
        goals.describeDeadline(),
      );
  }

  private processesOf(groups: readonly MachineGroup[]): GatedProcess[] {
    return groups.flatMap(({ members }) =>
      members.flatMap((number) => {
        const machine = this.world.endpoints[number];
        return machine instanceof ProcessMachine ? machine.gatedProcesses : [];
      }),
    );
  }

  private fieldsOf({ name, machine, condition }: GatedProcess) {
    return {
      service: this.world.lanes[machine]?.group ?? '',
      machine: this.world.nameOf(machine),
      process: name,
      condition: describeCondition(condition),
    };
  }

  private report(gated: GatedProcess, message: StructuredMessage, hints: readonly StructuredMessage[]): void {
    const { world } = this;
    const { service, machine } = this.fieldsOf(gated);
    const { process } = gated;
    const isOwn = (each: { readonly machine: string; readonly process?: string | undefined }): boolean =>
      each.machine === machine && (process === undefined || each.process?.split('#')[0] === process);
    const lines = world.logs.lines.filter(isOwn).slice(-linesShown);
    const exits = world.exits.filter(isOwn);
    const { code, atMs = 0 } = exits.at(-1) ?? {};
    world.report(readiness, message, {
      cause: { service, ...(process !== undefined && { process }) },
      details: [
        ...(code === undefined
          ? []
          : [
              msg('ready/exits', 'Its last exit (of {count}) was at {atNs}, with code {code}.', {
                count: exits.length,
                atNs: Math.round(atMs * nsPerMs),
                code,
              }),
            ]),
        ...describeProcess(world, gated),
        ...(lines.length === 0 ? [msg('ready/no-logs', 'It has logged nothing.')] : []),
        ...lines.map(({ atNs, text }) =>
          msg('scenario/log-line', 'at {atNs}  {machine}: {text}', { atNs, machine, text }),
        ),
        ...hints,
      ],
      evidence: lines.map(({ event }) => event),
    });
  }
}

/** Lists the TCP ports that the run's machines have listened on, in the order of their first use. */
export function listenersOf(world: World): Listener[] {
  return [...tcpOf(world).everBound.values()].flatMap(({ machine, port, isLocal }) =>
    typeof port === 'number' ? { machine: world.nameOf(machine), port, isLocal } : [],
  );
}

function secondsSince({ scheduler }: World, startNs: number): number {
  return Math.round((scheduler.nowNs - startNs) / nsPerSecond);
}

function describeBootOrder(service: string, later: readonly string[]): StructuredMessage {
  return msg(
    'ready/boot-order',
    'These services boot only once {service} is ready: {later}. If it needs one of them, list that before it in `machines`.',
    { service, later },
  );
}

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

/** Describes the ports and the outgoing connections of a process that is running. */
function describeProcess(world: World, { readiness: start }: GatedProcess): StructuredMessage[] {
  if (start === undefined || start.host.hasEnded) return [];
  const ports = start.ports.map(({ port, ip }) => (isLoopback(ip) ? `localhost:${port}` : `port ${port}`));
  const peers = [...start.host.tcp.open].flatMap(({ isAccepted, remote }) =>
    isAccepted || remote.machine === 0 ? [] : `${world.nameOf(remote.machine)}:${remote.port}`,
  );
  return [
    ports.length === 0
      ? msg('ready/no-ports', 'It is running, and listens on no port.')
      : msg('ready/ports', 'It listens on {ports}.', { ports: [...new Set(ports)] }),
    ...(start.lastProbe === undefined
      ? []
      : [
          msg('ready/last-probe', 'The last request of the URL got {outcome}.', { outcome: start.lastProbe }),
        ]),
    ...(peers.length === 0
      ? []
      : [msg('ready/peers', 'It has connections to {peers}.', { peers: [...new Set(peers)] })]),
  ];
}
