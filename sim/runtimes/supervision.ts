/**
 * The checks that all runtimes of users' programs share. An exit with an error is a violation unless a fault
 * explains it. So is a connection to an address where nothing ever listens, because a run with a wrong
 * address would otherwise pass without testing anything.
 */
import { nsPerSecond } from '../../core/limits.ts';
import { msg } from '../base/message.ts';
import { isAnnotation } from '../faults/schedule.ts';
import type { ViolationContext } from '../trace/violation.ts';
import type { SocketAddress } from '../world/ports.ts';
import { fullySimulated, noFailure, type ProcessHost } from '../run/machines/process.ts';
import type { ServiceContext } from '../run/scenario/service.ts';
import { tcpOf } from '../run/world/tcp_bridge.ts';

/**
 * A process that starts more than this long after all faults were healed counts as unaffected by them. Its
 * exit with an error code is then a violation.
 */
const aftermathNs = 3 * nsPerSecond;
const linesShown = 5;

/** An attempt of the machine `caller` to reach an address. */
export interface ConnectionAttempt {
  readonly caller: number;
  /** The host, as the program wrote it. */
  readonly name: string;
  /** Other host names that the program may have used, if its runtime sees only the address. */
  readonly aliases?: readonly string[];
  /** Null if only the name was looked up. */
  readonly port: SocketAddress['port'] | null;
  /** The machines that have this name. */
  readonly machines: readonly number[];
  readonly where?: Pick<ViolationContext, 'location'>;
}

/** Watches the processes of one service in one run. */
export class Supervision {
  private readonly context: Pick<ServiceContext, 'world' | 'injector'>;
  /** The functions that take the service's options, for advice: `go()`. */
  private readonly functions: string;
  /** The first attempt to reach each address. */
  private readonly attempts = new Map<string, ConnectionAttempt>();

  constructor(context: Pick<ServiceContext, 'world' | 'injector'>, functions: string) {
    this.context = context;
    this.functions = functions;
  }

  /** Remembers an attempt for `reportUnreachable`. */
  noteAttempt(attempt: ConnectionAttempt): void {
    const { name, port } = attempt;
    const address = port === null ? name : `${name}:${port}`;
    if (!this.attempts.has(address)) this.attempts.set(address, attempt);
  }

  /**
   * Reports a violation for each address that the program tried to connect to but that never had a listener.
   * Addresses in `absent` are exempt.
   */
  reportUnreachable(absent: readonly string[]): void {
    const { world } = this.context;
    const tcp = tcpOf(world);
    const listening = [...tcp.everBound.values()].map(({ machine, port, isLocal }) => {
      const address = `${world.nameOf(machine)}:${port}`;
      return isLocal ? msg('node/local-listener', '{address} (on localhost only)', { address }) : address;
    });
    const details = [
      ...(listening.length === 0 ? [] : [msg('node/listeners', 'Listening: {listening}.', { listening })]),
      msg(
        'node/unanswered-hint',
        "Add a machine with that name (localhost is the caller's own machine), or list the address in the `absent` option of {functions}.",
        { functions: this.functions },
      ),
    ];
    for (const [address, { caller, name, aliases = [], port, machines, where }] of this.attempts) {
      const isExpected =
        name.endsWith('.invalid') ||
        absent.some((each) => each === address || each === name || each.startsWith(`${address}:`)) ||
        aliases.some((alias) => absent.includes(alias) || absent.includes(`${alias}:${port}`));
      const wasReachable =
        port !== null && machines.some((machine) => tcp.wasReachable({ machine, port }, caller));
      if (isExpected || wasReachable || this.blameServer(world.dns.resolve(name), address)) continue;
      const fields = { machine: world.nameOf(caller), address };
      const message = msg(
        'node/unanswered',
        '{machine} calls {address}, where nothing ever listens: real sockets cannot be reached',
        fields,
      );
      world.report(fullySimulated, message, { ...where, details });
    }
  }

  /**
   * If one of these machines failed before it could listen, reports that as the root cause instead of the
   * refused connection. Returns whether it did.
   */
  private blameServer(servers: readonly number[], address: string): boolean {
    const { world } = this.context;
    // Replicas that fail in the same way share one violation, so any machine of the group may have it.
    const groups = servers.map((server) => world.lanes[server]?.group);
    const names = world.lanes.filter(({ group }) => groups.includes(group)).map(({ name }) => name);
    const failure = world.violations.find(
      ({ id, fields: { machine } }) => id === noFailure.id && names.some((name) => name === machine),
    );
    const hasListened = [...tcpOf(world).everBound.values()].some(({ machine }) => servers.includes(machine));
    if (failure !== undefined) {
      if (!hasListened) world.rootCauses.add(failure);
      return true;
    }
    // With `mayFail`, the exit is not a violation by itself.
    const exit = world.exits.find(({ machine, code }) => code !== 0 && names.includes(machine));
    if (exit === undefined || hasListened) return false;
    const { machine, code, atMs } = exit;
    world.report(
      fullySimulated,
      msg(
        'node/never-listened',
        '{machine} exited with code {code} and never listened on {address}: {text}',
        {
          machine,
          code,
          address,
          text: world.logs.lastLineOf(machine, atMs),
        },
      ),
    );
    return true;
  }

  /** Whether a fault may have affected a process that started at `bootNs`. */
  hadFaults(bootNs: number): boolean {
    const { injector, world } = this.context;
    return bootNs <= world.healedNs + aftermathNs && injector.record.some((entry) => !isAnnotation(entry));
  }
}

/** Reports an exit that no fault explains, with the machine's last lines. */
export function reportErrorExit(host: ProcessHost, code: number): void {
  const { world, name: machine } = host;
  const lines = world.logs.lines.filter((line) => line.machine === machine).slice(-linesShown);
  const message = msg('node/error-exit', '{machine} exited with code {code} without any fault', {
    machine,
    code,
  });
  // One handler may print every error and exit, so only that line tells its bugs apart.
  const last = lines.findLast(
    (line) => line.atNs === world.scheduler.nowNs && /^[^\s}]/.test(line.text),
  )?.text;
  world.report(
    noFailure,
    last === undefined ? message : { ...message, fields: { ...message.fields, text: last } },
    {
      ...host.causeOfFailure({}, { exitCode: code }),
      details: lines.map(({ atNs, text }) =>
        msg('scenario/log-line', 'at {atNs}  {machine}: {text}', { atNs, machine, text }),
      ),
      evidence: lines.map(({ event }) => event),
    },
  );
}
