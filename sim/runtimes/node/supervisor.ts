/** Starts and stops a user's Node program, and reports its failures. */
import { formatUserFrames, framesOf, locate } from '../../run/world/location.ts';
import { noFailure, type Process, type ProcessHost, type Runtime } from '../../run/machines/process.ts';
import type { RestartPolicy } from '../../run/machines/process_machine.ts';
import type { ServiceContext } from '../../run/scenario/service.ts';
import { Supervision } from '../supervision.ts';
import { msg, type StructuredMessage, verbatim } from '../../base/message.ts';
import { signals } from './linux_constants.ts';
import { Task } from './tasks.ts';
import { type ChainStep, startChain } from './script_chain.ts';
import type { RemoteProcess } from './remote_process.ts';
import { createSystemCalls, type FatalError, type Supervisor } from './system_calls.ts';

const linesShown = 5;
/** These errors come from a bug in the code, unless they wrap another, as those of `fetch` do. */
const bugName = /^(?:Type|Range|Reference|Syntax|Assertion)Error$/;

type RuntimeContext = Pick<ServiceContext, 'world' | 'injector'>;

/** The options of `node` that decide which failures are violations. */
interface FailurePolicy {
  readonly mayFail: boolean;
  readonly restart: RestartPolicy | undefined;
}

/** The runtime of one `node()` service or workload in one run. */
export class NodeRuntime implements Runtime {
  readonly name = 'node';
  /**
   * SIGSTOP makes epoll_wait fail with EINTR (signal(7)), and libuv runs the due timers before it polls
   * again.
   */
  readonly firesTimersFirst = true;
  readonly supervision: Supervision;
  private readonly steps: readonly ChainStep[];
  private readonly policy: FailurePolicy;

  constructor(context: RuntimeContext, steps: readonly ChainStep[], policy: FailurePolicy) {
    this.supervision = new Supervision(context, 'node() or nodeWorkload()');
    this.steps = steps;
    this.policy = policy;
  }

  /** `createCalls` adds to the process's system calls, or replaces some. */
  start(host: ProcessHost, createCalls?: (process: RemoteProcess) => object): Process {
    if (!this.policy.mayFail && this.policy.restart !== 'never') this.supervision.starts.watch(host);
    return startChain(host, this.steps, (own, step) => this.startStep(own, step, createCalls));
  }

  private startStep(
    host: ProcessHost,
    step: ChainStep,
    createCalls?: (process: RemoteProcess) => object,
  ): Process {
    const task = new Task(host, (child, executable, setup) =>
      child.process.start(executable, this.callsOf(child, step), setup),
    );
    const { process } = task;
    process.start(step.executable, { ...this.callsOf(task, step), ...createCalls?.(process) });
    return {
      onTerminate: () => process.turn('signal', signals.SIGTERM),
      onGraceExpired: () => process.turn('graceExpired'),
    };
  }

  /** Creates the system calls of the supervised process, or of one of its children or threads. */
  private callsOf(task: Task, step: ChainStep): object {
    const { host, process } = task;
    const own = createSystemCalls(process, (text, options) => host.log(text, options));
    const calls = { ...own, ...task.createCalls(own) };
    const supervisor: Supervisor = {
      exit: (given, thrown, bySignal = false) => {
        const code = task.isThread ? given : given & 255;
        if (thrown !== undefined) calls.log('error', `Uncaught ${thrown.stack ?? thrown.message}`);
        if (code !== 0 && !host.isTerminating)
          this.supervision.noteFailure(host, thrown === undefined ? [] : [thrown.message, ...thrown.causes]);
        // After SIGTERM, any way of ending is no worse than the SIGKILL that would follow.
        if (!this.policy.mayFail && step.onFailure === undefined && !host.isTerminating) {
          // A command of a script fails the start of the supervised process.
          if (thrown !== undefined) this.checkUncaught(task.parent === null ? host.root : host, thrown);
          else if (code !== 0 && task.parent === null) this.supervision.checkErrorExit(host.root, code);
          else if (code !== 0 && !task.isThread && !bySignal) this.supervision.checkChildExit(host, code);
        }
        task.end(code, bySignal);
      },
      unreachable: (name, port, machines, where) =>
        this.supervision.noteAttempt({ caller: host.machine.number, name, port, machines, where }),
      outlivedGrace: (handles) => logKill(host, handles),
    };
    return { ...calls, ...supervisor };
  }

  /** Reports an uncaught error, unless it is a failed start that a fault explains. */
  private checkUncaught(host: ProcessHost, thrown: FatalError): void {
    const { supervision } = this;
    const { name, stack, hasCause } = thrown;
    const text = thrown.message.split('\n')[0] ?? '';
    const details = [
      ...(host.root === host
        ? []
        : [
            msg('node/in-child', 'It was thrown in {process}, which the program had started.', {
              process: host.processName ?? '',
            }),
          ]),
      ...describeEscape(thrown),
      ...formatUserFrames(stack).slice(0, linesShown).map(verbatim),
    ];
    // An error of Node's own, such as ECONNRESET, has no frame of the program.
    const context = { ...host.causeOfFailure(locate(stack), { error: thrown.code ?? name }), details };
    const isBug = bugName.test(name) && !hasCause;
    if (!isBug && supervision.starts.excuse(host, { reason: `${name}: ${text}`, context })) return;
    const advice = !isBug && supervision.hadFaults(host.startedAtNs) ? this.adviseOn(host, thrown) : [];
    const isRejection = thrown.escape === 'rejection' && thrown.emitted === undefined;
    supervision.starts.forget(host);
    host.world.report(
      noFailure,
      msg('process/uncaught-error', '{machine} threw {name}: {text}{escape}', {
        machine: host.name,
        name,
        text,
        escape: isRejection ? msg('node/as-rejection', ' (an unhandled rejection)') : '',
      }),
      { ...context, details: [...details, ...advice] },
    );
  }

  /** Returns the advice for an error that a fault may have caused, if following it could help. */
  private adviseOn(host: ProcessHost, { escape, emitted }: FatalError): StructuredMessage[] {
    // An operation catches only the errors of the promise that it awaits.
    if (escape === 'workload' && emitted === undefined)
      return [
        msg(
          'node/workload-failure-hint',
          'If faults may make this call fail, put it inside client.operation().',
        ),
      ];
    return this.supervision.starts.mayBeStarting(host)
      ? [
          msg(
            'node/ready-hint',
            'If the process was still starting, pass `ready` to node(). A start that fails during a fault is only a warning.',
          ),
        ]
      : [];
  }
}

function logKill(host: ProcessHost, handles: Parameters<Supervisor['outlivedGrace']>[0]): void {
  const names = handles.map(({ what, location }) =>
    location === undefined ? what : `${what} (${location.file}:${location.line})`,
  );
  host.log(`SIGKILL ${JSON.stringify({ handles: [...new Set(names)] })}`, { level: 'warning' });
}

/** States how an error got out of the program, unless it was simply thrown. */
function describeEscape({ escape, emitted }: FatalError): StructuredMessage[] {
  if (emitted === undefined)
    return escape === 'rejection'
      ? [
          msg(
            'node/unhandled-rejection',
            'This is an unhandled rejection: nothing awaits or catches the promise.',
          ),
        ]
      : [];
  const { emitter } = emitted;
  const [frame] = framesOf(emitted.stack);
  return [
    frame === undefined
      ? msg(
          'node/unhandled-event',
          "This is an 'error' event without a listener. Its emitter is an instance of {emitter}.",
          { emitter },
        )
      : msg(
          'node/unhandled-event-at',
          "This is an 'error' event without a listener. An instance of {emitter} emitted it at {place}.",
          { emitter, place: `${frame.source.file}:${frame.source.line}` },
        ),
  ];
}
