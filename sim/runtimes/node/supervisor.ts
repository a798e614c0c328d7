/** Starts and stops a user's Node program, and reports its failures. */
import { constants } from 'node:os';
import { formatUserFrames, locate } from '../../run/world/location.ts';
import { noFailure, type Process, type ProcessHost, type Runtime } from '../../run/machines/process.ts';
import type { ServiceContext } from '../../run/scenario/service.ts';
import { reportErrorExit, Supervision } from '../supervision.ts';
import { msg, type StructuredMessage, verbatim } from '../../base/message.ts';
import { Task } from './tasks.ts';
import type { Executable } from './protocol.ts';
import type { RemoteProcess } from './remote_process.ts';
import { createSystemCalls, type Supervisor } from './system_calls.ts';

const linesShown = 5;
const mayFailHint = msg(
  'node/may-fail-hint',
  'If it is meant to exit on such errors and be restarted, pass `mayFail: true` to node().',
);

type RuntimeContext = Pick<ServiceContext, 'world' | 'injector'>;

/** The runtime of one `node()` service or workload in one run. */
export class NodeRuntime implements Runtime {
  readonly name = 'node';
  /**
   * SIGSTOP makes epoll_wait fail with EINTR (signal(7)), and libuv runs the due timers before it polls
   * again.
   */
  readonly firesTimersFirst = true;
  readonly supervision: Supervision;
  private readonly executable: Executable;
  private readonly mayFail: boolean;
  /** The advice for an uncaught error that a fault may have caused. */
  private readonly hint: StructuredMessage;

  constructor(
    context: RuntimeContext,
    executable: Executable,
    mayFail: boolean,
    hint: StructuredMessage = mayFailHint,
  ) {
    this.supervision = new Supervision(context, 'node() or nodeWorkload()');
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
        // After SIGTERM, any way of ending is no worse than the SIGKILL that would follow. A child's exit
        // code is its parent's concern.
        if (!this.mayFail && !host.isTerminating && (task.parent === null || thrown !== undefined))
          reportExit(host, this.supervision.hadFaults(bootNs), this.hint, code, thrown);
        task.end(code, bySignal);
      },
      unreachable: (name, port, machines, where) =>
        this.supervision.noteAttempt({ caller: host.machine.number, name, port, machines, where }),
      outlivedGrace: (handles) => logKill(host, handles),
    };
    return { ...calls, ...supervisor };
  }
}

function logKill(host: ProcessHost, handles: Parameters<Supervisor['outlivedGrace']>[0]): void {
  const names = handles.map(({ what, location }) =>
    location === undefined ? what : `${what} (${location.file}:${location.line})`,
  );
  host.log(`SIGKILL ${JSON.stringify({ handles: [...new Set(names)] })}`, { level: 'warning' });
}

function reportExit(
  host: ProcessHost,
  hadFaults: boolean,
  hint: StructuredMessage,
  ...[code, thrown]: Parameters<Supervisor['exit']>
): void {
  const { world, name: machine } = host;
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
        // An error of Node's own, such as ECONNRESET, has no frame of the program.
        ...host.causeOfFailure(locate(stack), { error: thrown.code ?? thrown.name }),
        details: [
          ...formatUserFrames(stack).slice(0, linesShown).map(verbatim),
          ...(hadFaults ? [hint] : []),
        ],
      },
    );
  } else if (code !== 0 && !hadFaults) reportErrorExit(host, code);
}
