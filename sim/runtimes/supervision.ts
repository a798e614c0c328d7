/**
 * Watches the calls and the errors of users' programs, for all runtimes.
 *
 * A connection to an address where nothing ever listens is a violation, because a run with a wrong
 * address would otherwise pass without testing anything. A call to an outside host is only a warning.
 */
import { fromText, toBytes } from '../../core/base/bytes.ts';
import { crc32c } from '../../core/base/crc32c.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import type { ViolationContext } from '../trace/violation.ts';
import { isLoopback, type SocketAddress } from '../world/ports.ts';
import { fullySimulated, noFailure, type ProcessHost } from '../run/machines/process.ts';
import { reportObstacle } from '../run/machines/obstacles.ts';
import type { ProgramFailure } from '../run/verdict/nothing_crashes.ts';
import type { World } from '../run/world/world.ts';
import { adviseStub, findMeantHost, type MeantHost } from './outside_hosts.ts';
import { tcpOf } from '../run/world/tcp_bridge.ts';

const errorsMax = 50;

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
  private readonly world: World;
  /** The functions that take the service's options, for advice: `go()`. */
  private readonly functions: string;
  /** The first attempt to reach each address. */
  private readonly attempts = new Map<string, ConnectionAttempt>();

  constructor(world: World, functions: string) {
    this.world = world;
    this.functions = functions;
  }

  /** Remembers an attempt for `reportUnreachable`. */
  noteAttempt(attempt: ConnectionAttempt): void {
    const { name, port } = attempt;
    const address = port === null ? name : `${name}:${port}`;
    if (!this.attempts.has(address)) this.attempts.set(address, attempt);
  }

  /** Counts an error that a process has logged or thrown, for `RunInfo.errors`. */
  countError({ world, machine }: ProcessHost, { text, stack }: Pick<ProgramFailure, 'text' | 'stack'>): void {
    const service = world.lanes[machine.number]?.group ?? 'workload';
    // A word with a digit is a value. The key is a checksum, so that it has no credential to redact.
    const shape = `${text.replaceAll(/[\w-]+/g, (word) => (/\d/.test(word) ? '#' : word))} ${stack[0] ?? ''}`;
    const key = `${service} ${crc32c(0, toBytes(fromText(shape))) >>> 0}`;
    const known = world.errors.get(key) ?? { service, text, stack, key, count: 0 };
    if (known.count > 0 || world.errors.size < errorsMax)
      world.errors.set(key, { ...known, count: known.count + 1 });
  }

  /**
   * Reports an obstacle for each address that the program tried to connect to but that never had a listener.
   * Addresses in `absent` are exempt.
   */
  reportUnreachable(absent: readonly string[]): void {
    const { world } = this;
    const tcp = tcpOf(world);
    const listening = [...tcp.everBound.values()].map(({ machine, port, isLocal }) => {
      const address = `${world.nameOf(machine)}:${port}`;
      return isLocal ? msg('node/local-listener', '{address} (on localhost only)', { address }) : address;
    });
    const listeners =
      listening.length === 0 ? [] : [msg('node/listeners', 'Listening: {listening}.', { listening })];
    for (const [address, { caller, name, aliases = [], port, machines, where }] of this.attempts) {
      const isExpected =
        name.endsWith('.invalid') ||
        absent.some((each) => each === address || each === name || each.startsWith(`${address}:`)) ||
        aliases.some((alias) => absent.includes(alias) || absent.includes(`${alias}:${port}`));
      // `machines` has the target of a forwarded port, which may be reachable only through that port.
      const called = name === 'localhost' || isLoopback(name) ? [...machines, caller] : machines;
      const wasReachable =
        port !== null && called.some((machine) => tcp.wasReachable({ machine, port }, caller));
      if (isExpected || wasReachable || this.blameServer(world.dns.resolve(name), address)) continue;
      const machine = world.nameOf(caller);
      // Machine 0 stands for an IP address that no machine has.
      const isOutside = name !== 'localhost' && machines.every((each) => each === 0);
      const meant = isOutside ? findMeantHost(world, name, caller) : undefined;
      const isBlocking = !isOutside || meant !== undefined;
      const advice = isBlocking ? this.adviseOnAddress(name, port, meant) : adviseStub(name);
      const fields = { machine, address, advice };
      const message = isBlocking
        ? msg('node/unanswered', '{machine} calls {address}, where nothing ever listens: {advice}', fields)
        : msg(
            'node/outside-host',
            '{machine} calls the outside host {address}, which fails: {advice}',
            fields,
          );
      const obstacle = { ...message, kind: 'host', name: address, machine, isBlocking } as const;
      reportObstacle(world, obstacle, { ...where, details: listeners });
    }
  }

  /** Returns the fix for an address inside the simulation. `meant` is the host that it may stand for. */
  private adviseOnAddress(
    name: string,
    port: ConnectionAttempt['port'],
    meant: MeantHost | undefined,
  ): StructuredMessage {
    const { world } = this;
    const server = [...tcpOf(world).everBound.values()].find((each) => each.port === port && !each.isLocal);
    const other =
      meant?.name ?? (name === 'localhost' && server ? `${world.nameOf(server.machine)}:${port}` : undefined);
    const { functions } = this;
    if (meant?.isUnused === true)
      return msg(
        'node/advice-unused',
        'add a machine with that name, or list it in the `absent` option of {functions}. Nothing calls {other}: if that is the same server, rename it in `machines`',
        { other: meant.name, functions },
      );
    return other === undefined
      ? msg('node/advice-address', 'correct the address, or list it in the `absent` option of {functions}', {
          functions,
        })
      : msg(
          'node/advice-meant',
          'did you mean {other}? Otherwise add a machine for it, or list it in the `absent` option of {functions}',
          { other, functions },
        );
  }

  /**
   * If one of these machines failed before it could listen, reports that as the root cause instead of the
   * refused connection. Returns whether it did.
   */
  private blameServer(servers: readonly number[], address: string): boolean {
    const { world } = this;
    // Replicas that fail in the same way share one violation, so any machine of the group may have it.
    const groups = servers.map((server) => world.lanes[server]?.group);
    const names = world.lanes.filter(({ group }) => groups.includes(group)).map(({ name }) => name);
    const failure = world.violations.find(
      ({ id, subject, fields: { machine } }) =>
        (id === noFailure.id || subject?.kind === 'unsupportedCall') &&
        names.some((name) => name === machine),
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
}
