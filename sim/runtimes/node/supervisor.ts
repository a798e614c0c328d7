/** Starts and stops a user's Node program, and reports its failures. */
import { formatUserFrames, framesOf, locate } from '../../run/world/location.ts';
import type { Process, ProcessHost, Runtime } from '../../run/machines/process.ts';
import { detailsOf, reportAssertion } from '../../run/machines/thrown.ts';
import { withoutColours } from '../../trace/log_formats.ts';
import { checkExit, notePrintedError, type ProgramFailure } from '../../run/verdict/nothing_crashes.ts';
import type { World } from '../../run/world/world.ts';
import { Supervision } from '../supervision.ts';
import { msg, type StructuredMessage, verbatim } from '../../base/message.ts';
import { signals } from '../javascript/linux_constants.ts';
import { Task } from './tasks.ts';
import { type ChainStep, startChain } from './launch/chain.ts';
import type { RemoteProcess } from './remote_process.ts';
import { tapRequests } from '../../run/machines/request_tap.ts';
import { createSystemCalls, type ThrownError, type Supervisor } from './system_calls.ts';
import { about } from '../../trace/subject.ts';

const linesShown = 5;

/** The options of `node` that decide which failures are violations. */
interface FailurePolicy {
  readonly mayFail: boolean;
  /** The functions that take these options, for advice. */
  readonly functions?: string;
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

  constructor(world: World, steps: readonly ChainStep[], policy: FailurePolicy) {
    this.supervision = new Supervision(world, policy.functions ?? 'node() or nodeWorkload()');
    this.steps = steps;
    this.policy = policy;
  }

  /** `createCalls` adds to the process's system calls, or replaces some. */
  start(host: ProcessHost, createCalls?: (process: RemoteProcess) => object): Process {
    return startChain(host, this.steps, (own, step) => this.startStep(own, step, createCalls));
  }

  /** Runs one command in `host`, which may be a child process. */
  startStep(host: ProcessHost, step: ChainStep, createCalls?: (process: RemoteProcess) => object): Process {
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
    host.tcp.tapAccepted ??= (socket) => tapRequests(host, socket);
    const own = createSystemCalls(process, (text, options) => host.log(text, options));
    const calls = { ...own, ...task.createCalls(own) };
    // A command of a script stands for the supervised process.
    const owner = task.parent === null ? host.root : host;
    const supervisor: Supervisor = {
      exit: (given, thrown, bySignal = false) => {
        const code = task.isThread ? given : given & 255;
        if (thrown !== undefined) logUncaught(host, thrown, (text) => calls.log('error', text));
        const failure = thrown && describeError(owner, thrown);
        if (failure !== undefined) this.supervision.countError(host, failure);
        const isChild = task.parent !== null;
        const isChecked = thrown !== undefined || !(task.isThread || (isChild && bySignal));
        const isWorkload = host.machine.isClient && !this.policy.mayFail;
        if (thrown?.assertion !== undefined && isWorkload)
          reportAssertion(host.world, host.machine.number, thrown.assertion, thrown.stack);
        else if (isChecked && !this.policy.mayFail && step.onFailure === undefined)
          checkExit(host, { code, uncaught: failure, isChild });
        task.end(code, bySignal);
      },
      printedError: (error, isNew) => {
        const failure = describeError(owner, error);
        if (isNew) this.supervision.countError(host, failure);
        notePrintedError(host, failure);
      },
      unreachable: (name, port, machines, where) =>
        this.supervision.noteAttempt({ caller: host.machine.number, name, port, machines, where }),
      outlivedGrace: (handles) => logKill(host, handles),
    };
    return { ...calls, ...supervisor };
  }
}

/** Prints an uncaught error, and records that the line is the runtime's and not the program's. */
function logUncaught({ world }: ProcessHost, thrown: ThrownError, print: (text: string) => void): void {
  const event = world.trace.length;
  // This comes first, because `print` does not return if the line triggers a fault that ends the process.
  world.recorder?.crashLines.add(event);
  print(`Uncaught ${withWholeMessage(thrown)}`);
  // A child's stderr may be a pipe, and then nothing was logged.
  if (world.trace.length === event) world.recorder?.crashLines.delete(event);
}

/** Returns an error's stack with the lines of its message that `framesAfterMessage` has removed. */
function withWholeMessage({ message, stack }: ThrownError): string {
  if (!stack) return message;
  const [first = '', ...more] = message.split('\n');
  const [head = '', ...frames] = stack.split('\n');
  return head.endsWith(first) ? [head, ...more, ...frames].join('\n') : stack;
}

/** Describes an error of `host`, which is the supervised process unless the program has started it. */
export function describeError(host: ProcessHost, thrown: ThrownError): ProgramFailure {
  const { name, isBug, escape, emitted } = thrown;
  const [text = '', ...more] = thrown.message.split('\n');
  const stack = formatUserFrames(thrown.stack).slice(0, linesShown);
  const details = describeEscape(thrown);
  if (host.root !== host)
    details.unshift(
      msg('node/in-child', 'It was thrown in {process}, which the program had started.', {
        process: host.processName ?? '',
      }),
    );
  details.unshift(...detailsOf(more.map(withoutColours).filter((line) => line.trim() !== '')));
  details.push(...stack.map(verbatim));
  // An operation catches only the errors of the promise that it awaits.
  if (escape === 'workload' && emitted === undefined && !isBug)
    details.push(
      msg(
        'node/workload-failure-hint',
        'If faults may make this call fail, put it inside client.operation().',
      ),
    );
  const isRejection = escape === 'rejection' && emitted === undefined;
  return {
    text: `${name}: ${text}`,
    stack,
    isBug,
    hasEscaped: escape !== 'main',
    message: about('uncaughtError').msg('process/uncaught-error', '{machine} threw {name}: {text}{escape}', {
      machine: host.name,
      name,
      text,
      escape: isRejection ? msg('node/as-rejection', ' (an unhandled rejection)') : '',
    }),
    // An error of Node's own, such as ECONNRESET, has no frame of the program.
    context: { ...host.causeOfFailure(locate(thrown.stack), { error: thrown.code ?? name }), details },
  };
}

function logKill(host: ProcessHost, handles: Parameters<Supervisor['outlivedGrace']>[0]): void {
  const names = handles.map(({ what, location }) =>
    location === undefined ? what : `${what} (${location.file}:${location.line})`,
  );
  host.log(`SIGKILL ${JSON.stringify({ handles: [...new Set(names)] })}`, { level: 'warning' });
}

/** States how an error got out of the program, unless it was simply thrown. */
function describeEscape({ escape, emitted }: ThrownError): StructuredMessage[] {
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
