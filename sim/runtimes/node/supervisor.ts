/**
 * Starts and stops a user's Node program, and reports its failures. It also reports a violation if the
 * program connects to an address where nothing ever listens. Otherwise a run with a wrong address would pass
 * without testing anything.
 */
import { constants } from 'node:os';
import { nsPerSecond } from '../../../core/limits.ts';
import { isAnnotation } from '../../faults/schedule.ts';
import { formatUserFrames, locate } from '../../run/location.ts';
import {
  fullySimulated,
  noFailure,
  type Process,
  type ProcessHost,
  type Runtime,
} from '../../run/process.ts';
import type { ServiceContext } from '../../run/service.ts';
import { tcpOf } from '../../run/tcp_bridge.ts';
import { msg, type StructuredMessage, verbatim } from '../../base/message.ts';
import { Task } from './tasks.ts';
import type { Executable } from './protocol.ts';
import type { RemoteProcess } from './remote_process.ts';
import { createSystemCalls, type Supervisor } from './system_calls.ts';

/**
 * A process that starts more than this long after all faults were healed counts as unaffected by them. Its
 * exit with an error code is then a violation.
 */
const aftermathNs = 3 * nsPerSecond;
const linesShown = 5;
const mayFailHint = msg(
  'node/may-fail-hint',
  'If it is meant to exit on such errors and be restarted, pass `mayFail: true` to node().',
);

type RuntimeContext = Pick<ServiceContext, 'world' | 'injector'>;

/** The runtime of one `node()` service or workload in one run. */
export class NodeRuntime implements Runtime {
  readonly name = 'node';
  /** SIGSTOP makes epoll_wait fail with EINTR (signal(7)), and libuv runs the due timers before it polls again. */
  readonly firesTimersFirst = true;
  private readonly context: RuntimeContext;
  private readonly executable: Executable;
  private readonly mayFail: boolean;
  /** The advice for an uncaught error that a fault may have caused. */
  private readonly hint: StructuredMessage;
  /** The first failed attempt to reach each address. */
  private readonly attempts = new Map<
    string,
    readonly [caller: number, ...Parameters<Supervisor['unreachable']>]
  >();

  constructor(
    context: RuntimeContext,
    executable: Executable,
    mayFail: boolean,
    hint: StructuredMessage = mayFailHint,
  ) {
    this.context = context;
    this.executable = executable;
    this.mayFail = mayFail;
    this.hint = hint;
  }

  /** `createCalls` adds to the process's system calls, or replaces some. */
  start(host: ProcessHost, createCalls?: (process: RemoteProcess) => object): Process {
    const task = new Task(host, (child, executable, setup) =>
      child.process.start(executable, this.callsOf(child), setup),
    );
    const { process } = task;
    process.start(this.executable, { ...this.callsOf(task), ...createCalls?.(process) });
    return {
      onTerminate: () => process.turn('signal', constants.signals.SIGTERM),
      onGraceExpired: () => process.turn('graceExpired'),
    };
  }

  /** Creates the system calls of the supervised process, or of one of its children or threads. */
  private callsOf(task: Task): object {
    const { host, process } = task;
    const bootNs = host.world.scheduler.nowNs;
    const own = createSystemCalls(process, (text, options) => host.log(text, options));
    const calls = { ...own, ...task.createCalls(own) };
    const supervisor: Supervisor = {
      exit: (given, thrown, bySignal = false) => {
        const code = task.isThread ? given : given & 255;
        if (thrown !== undefined) calls.log('error', `Uncaught ${thrown.stack ?? thrown.message}`);
        // After SIGTERM, any way of ending is no worse than the SIGKILL that would follow. A child's exit code
        // is its parent's concern.
        if (!this.mayFail && !host.isTerminating && (task.parent === null || thrown !== undefined))
          reportExit(host, this.hadFaults(bootNs), this.hint, code, thrown);
        task.end(code, bySignal);
      },
      unreachable: (name, port, ...rest) => {
        const address = port === null ? name : `${name}:${port}`;
        if (!this.attempts.has(address))
          this.attempts.set(address, [host.machine.number, name, port, ...rest]);
      },
      outlivedGrace: (handles) => logKill(host, handles),
    };
    return { ...calls, ...supervisor };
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
        "Add a machine with that name (localhost is the caller's own machine), or list the address in the `absent` option of node() or nodeWorkload().",
      ),
    ];
    for (const [address, [caller, name, port, machines, where]] of this.attempts) {
      const isExpected =
        name.endsWith('.invalid') ||
        absent.some((each) => each === address || each === name || each.startsWith(`${address}:`));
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

  private hadFaults(bootNs: number): boolean {
    const { injector, world } = this.context;
    return bootNs <= world.healedNs + aftermathNs && injector.record.some((entry) => !isAnnotation(entry));
  }
}

function logKill(host: ProcessHost, handles: Parameters<Supervisor['outlivedGrace']>[0]): void {
  const names = handles.map(({ what, location }) =>
    location === undefined ? what : `${what} (${location.file}:${location.line})`,
  );
  host.log(`SIGKILL ${JSON.stringify({ handles: [...new Set(names)] })}`, { level: 'warning' });
}

function reportExit(
  { world, name: machine }: ProcessHost,
  hadFaults: boolean,
  hint: StructuredMessage,
  ...[code, thrown]: Parameters<Supervisor['exit']>
): void {
  if (thrown !== undefined) {
    const { stack } = thrown;
    world.report(
      noFailure,
      msg('process/uncaught-error', '{machine} threw {name}: {text}', {
        machine,
        name: thrown.name,
        text: thrown.message.split('\n')[0] ?? '',
      }),
      {
        ...locate(stack),
        details: [
          ...formatUserFrames(stack).slice(0, linesShown).map(verbatim),
          ...(hadFaults ? [hint] : []),
        ],
      },
    );
  } else if (code !== 0 && !hadFaults) {
    const lines = world.logs.lines.filter((line) => line.machine === machine).slice(-linesShown);
    world.report(
      noFailure,
      msg('node/error-exit', '{machine} exited with code {code} without any fault', { machine, code }),
      {
        details: lines.map(({ atNs, text }) =>
          msg('scenario/log-line', 'at {atNs}  {machine}: {text}', { atNs, machine, text }),
        ),
        evidence: lines.map(({ event }) => event),
      },
    );
  }
}
