/**
 * Workloads that are programs of some runtime, instead of scripts. The program runs on each client's machine
 * and performs its operations itself. It reports their start and end, so they reach the same history, trace,
 * progress check and shrinker as a script's.
 *
 *     program    operation(input) --+        +-- calls the service --+          +--> continues
 *     world                         +- start-+                       +- result -+
 *                                   invoke                           return, or a timeout
 *
 * A client keeps its process from the setup to the final reads, so connections and variables carry over.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { checkInput } from '../../base/input.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import type { Strategy } from '../../faults/strategy.ts';
import type { Activity } from '../../trace/activity.ts';
import type { KeptOperations } from '../../trace/run_info.ts';
import type { Script } from '../../world/script.ts';
import {
  type ClientLink,
  type OperationWait,
  type PendingOperation,
  type ProgramWait,
  type RequestOptions,
  requestOptions,
  type RequestResult,
  type WorkloadPhase,
} from './clients.ts';
import { pacedStartNs } from './pace.ts';
import { OperationLimit } from './partial_workload.ts';
import type { BaselineTests, TestName, TestWork } from './test_work.ts';
import type { ProcessHost } from '../machines/process.ts';
import type { LastingGoal, RecoveryGoals } from '../recovery/goals.ts';
import { type World } from '../world/world.ts';

/** A scenario's `workload` that is a program on each client's machine, such as `nodeWorkload` or `tests`. */
export interface WorkloadProgram {
  /** The runtime that executes it, such as `node`. */
  readonly runtime: string;
  /** The environment variables of its processes. Reports redact the credentials among them. */
  readonly env?: Readonly<Record<string, string>>;
  /**
   * The options that it was created with, for the fingerprint of the tested code.
   * @internal
   */
  readonly options?: object;
  /**
   * The defaults of a scenario that has no `machines`, if the workload needs none.
   * @internal
   */
  readonly withoutMachines?: object;
  /**
   * See `Service.prepare`.
   * @internal
   */
  prepare?(): void;
  /**
   * Prepares one run.
   * @internal
   */
  create(context: WorkloadContext): WorkloadRuntime;
}

/** The parts of a run that a workload program uses. */
export interface WorkloadContext {
  readonly world: World;
  readonly seed: string;
  /** See `RunRequest.onTestOutput`. */
  readonly onTestOutput: ((line: string) => void) | undefined;
  readonly recovery: RecoveryGoals;
  /** The scenario's own settings, whatever the shrinker or a flag has changed in this run. */
  readonly settings: {
    readonly durationMs: number;
    readonly injectsFaults: boolean;
    readonly operationKind?: ((input: unknown, kind: string) => string | null) | undefined;
  };
  /** See `OpenRequests.isServing`. The code of a process may call it only after a call of `baseline`. */
  readonly isServing: (client: number) => boolean;
  /**
   * Returns the baseline, or the same run without some tests, unless this run is one of those. Do not call it
   * from the code of a process.
   */
  readonly baseline: (leftOutTests?: readonly TestName[]) => BaselineTests | undefined;
  /** See `RunRequest.leftOutTests`. */
  readonly leftOutTests: readonly TestName[] | undefined;
}

/** The parts of a replay that an experiment changes. */
export type ReplayedRun = Pick<WorkloadContext, 'world' | 'recovery'>;

/** Repeats a run with its faults, and without its checks. `prepare` is called before the first event. */
export type Replay<Run = ReplayedRun> = (prepare: (run: Run) => void) => void;

/** Executes a workload program in one run. */
export interface WorkloadRuntime {
  /** Whether it ends its setup and its final reads in time, and reports their failures (default false). */
  readonly checksOwnPhases?: boolean;
  /** Whether it executes tests once, without faults. Such a run has no availability (default false). */
  readonly isSuite?: boolean;
  /**
   * Runs a phase in the host's process, and starts the program first if necessary. Returns a function that
   * tells the program that the phase is over. Both are called from a callback of the host.
   */
  run(host: ProcessHost, phase: WorkloadPhase, client: ProgramClient): () => void;
  /** Returns its own goals for the time in which it still runs after the faults. */
  recoveryGoals?(): LastingGoal[];
  /** Runs the world until it has come to rest. Such a workload also checks by itself that it was not idle. */
  finish?(): void;
  /** Returns its rows for the default nemesis's table of strategies. Not called in a replay. */
  strategies?(nemesis: Nemesis): readonly Strategy[];
  /** Returns its part of the record of what the run exercised. */
  activity?(): Partial<Activity>;
  /** See `TestRunner.work`. */
  testWork?(): readonly TestWork[];
  /** Reports the violations that show only at the end of the run. */
  report?(): void;
  /** Reports the violations that only a replay can show. Not called for a run that has already failed. */
  experiment?(replay: Replay): void;
  /** Releases the runtime's resources outside the simulation. */
  dispose(): void;
}

/** Returns the script of one phase, which hands the client to the program until the program returns. */
export function* programScript(
  runtime: WorkloadRuntime,
  phase: WorkloadPhase,
  kept?: readonly KeptOperations[],
): Script {
  const start: ProgramWait['start'] = (link) => {
    const { host } = link;
    const client = new ProgramClient(link, kept && new OperationLimit(kept));
    const setOver = runtime.run(host, phase, client);
    return { windDown: () => host.post(setOver), stop: () => (client.stop(), host.post(setOver)) };
  };
  yield { kind: 'program', start };
}

/**
 * The delay of a sleep or a result that would otherwise take no time. A loop that retries an operation which
 * fails at once would never let virtual time advance.
 */
const delayNsMin = nsPerMs;

/**
 * The client through which a program performs operations and sleeps, during one phase. Each callback runs in
 * an event of its own.
 */
export class ProgramClient {
  private readonly link: ClientLink;
  private readonly limit: OperationLimit | undefined;
  private pending = 0;
  private isStopped = false;
  /** Whether the program has nothing left to do once its pending operations have ended. */
  private isFinishing = false;

  constructor(link: ClientLink, limit: OperationLimit | undefined) {
    this.link = link;
    this.limit = limit;
  }

  get number(): number {
    return this.link.client.number;
  }

  /** The value that the run drew from the scenario's `input`, if it has one. */
  get input(): unknown {
    return Reflect.get(this.link.client, 'input');
  }

  /**
   * Records an operation. `start` must perform it and call `complete`, and `then` gets the recorded outcome.
   * If the shrinker has removed the operation, `then` gets `refused` and `start` is not called. Neither is
   * called after `stop`, or after the last operation that the shrinker kept.
   */
  operation(
    input: unknown,
    options: RequestOptions,
    start: (complete: PendingOperation['complete']) => void,
    then: (status: RequestResult['status']) => void,
    facts: Pick<OperationWait, 'server' | 'route'> = {},
  ): void {
    checkInput(requestOptions, options, 'client.operation()');
    if (this.isStopped) return;
    const { host } = this.link;
    const { scheduler } = host.world;
    const admission = this.limit?.admit() ?? { atNs: 0 };
    if (admission === 'removed') return host.post(() => then('refused'));
    if (admission === 'ended') return this.finish();
    const invoke = (): void => {
      if (this.isStopped) return;
      const startNs = scheduler.nowNs;
      this.link.invoke(
        {
          ...facts,
          kind: 'operation',
          input,
          options,
          send: (_, { event, complete }) => host.post(() => start(complete), 0, event),
        },
        ({ status }) => {
          host.post(() => then(status), scheduler.nowNs === startNs ? delayNsMin : 0);
          if (--this.pending === 0 && this.isFinishing) this.finish();
        },
      );
    };
    this.pending++;
    const delayNs = pacedStartNs(host.world, Math.max(admission.atNs, scheduler.nowNs)) - scheduler.nowNs;
    if (delayNs > 0) host.post(invoke, delayNs);
    else invoke();
  }

  /** Records an operation that the program has just started by itself. Returns the function that ends it. */
  observe(input: unknown): PendingOperation['complete'] {
    let operation: PendingOperation | undefined;
    const send: OperationWait['send'] = ({ machine }, invoked) => {
      operation = invoked;
      machine.cause = invoked.event;
    };
    this.link.invoke({ kind: 'operation', input, options: {}, isObserved: true, send }, () => undefined);
    return (...outcome) => operation?.complete(...outcome);
  }

  sleep(ms: number, then: () => void): void {
    const { host } = this.link;
    if (this.limit?.skipsSleep() === true) host.post(then);
    else host.setTimer(Math.max(ms * nsPerMs, delayNsMin), then);
  }

  log(topic: string, fields?: object): void {
    this.link.client.log(topic, fields);
  }

  /** Ends the phase, as soon as no operation is pending. */
  finish(): void {
    this.isFinishing = true;
    if (this.pending > 0 || this.isStopped) return;
    this.stop();
    this.link.onReturn();
  }

  /** No further operation starts. Those in progress still end, and the program gets their outcomes. */
  stop(): void {
    this.isStopped = true;
  }
}
