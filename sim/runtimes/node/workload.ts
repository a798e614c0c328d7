/**
 * The side of an async workload that runs in the simulator's thread. The side in the worker thread is
 * worker/workload_client.ts.
 */
import * as z from 'zod';
import { checkInput, wholeNumber, UsageError } from '../../base/input.ts';
import { defaultOpenFilesMax, openFilesRange } from '../../world/descriptors.ts';
import type {
  PendingOperation,
  RequestOptions,
  RequestResult,
  WorkloadPhase,
} from '../../run/workload/clients.ts';
import { fullySimulated, type ProcessHost } from '../../run/machines/process.ts';
import type { ProgramClient, WorkloadProgram, WorkloadRuntime } from '../../run/workload/workload_program.ts';
import { HostPaths } from '../../host/host_paths.ts';
import type { NodeOptions } from './node.ts';
import { resolveReplacements } from './option_paths.ts';
import type { CallbackId } from './protocol.ts';
import type { RemoteProcess } from './remote_process.ts';
import { sessionOf } from './session.ts';
import { NodeRuntime } from './supervisor.ts';

/** Options of `nodeWorkload`. They mean the same as for `node`. */
export type NodeWorkloadOptions = Pick<NodeOptions, 'env' | 'absent' | 'replace' | 'openFilesMax'>;

const optionsSchema = z
  .strictObject({
    env: z.record(z.string(), z.string()),
    absent: z.array(z.string()),
    openFilesMax: wholeNumber(...openFilesRange),
    replace: z.record(z.string().min(1), z.string().min(1)),
  })
  .partial();

/**
 * A workload that is an async function. Each client runs the module as a Node process on a machine of its
 * own, so the module can use `fetch` and any npm client. It exports functions that take an `AsyncClient`:
 *
 * - The default export is the workload, which every client runs while faults are injected.
 * - `setup` (optional) runs on the first client, before the faults.
 * - `finalReads` (optional) runs on every client, after recovery.
 *
 * The path is relative to the calling file, or else to the working directory. Throws UsageError if the file
 * does not exist or an option is invalid.
 *
 * @example
 * import { node, nodeWorkload, scenario } from 'detcd';
 * import { registerModel } from 'detcd/checkers';
 *
 * export default scenario({
 *   machines: { store: node('./store.ts', { count: 3 }) },
 *   workload: nodeWorkload('./clients.ts'),
 *   model: registerModel(),
 * });
 */
export function nodeWorkload(program: string, options: NodeWorkloadOptions = {}): WorkloadProgram {
  checkInput(z.object({ program: z.string().min(1) }), { program }, 'nodeWorkload()');
  const {
    env = {},
    absent = [],
    openFilesMax = defaultOpenFilesMax,
  } = checkInput(optionsSchema, options, `nodeWorkload('${program}')`);
  const paths = new HostPaths(`nodeWorkload('${program}')`, new Error().stack);
  const file = paths.find(program);
  const replace = resolveReplacements(paths, options.replace ?? {});
  return {
    runtime: 'node',
    env,
    options: { ...options, program: file, replace },
    create(context): WorkloadRuntime {
      const session = sessionOf(context.world);
      const all = { ...env, ...context.world.env };
      session.compile(file, { replace, env: all });
      context.world.declare(fullySimulated);
      const executable = { program: file, args: [], env: all, replace, isWorkload: true };
      const runtime = new NodeRuntime(context.world, [{ executable }], { mayFail: false });
      const processes = new WeakMap<ProcessHost, WorkloadProcess>();
      return {
        run(host, phase, client) {
          host.descriptors.limit = openFilesMax;
          const process = processes.getOrInsertComputed(host, () => new WorkloadProcess(runtime, host));
          process.run(phase, client);
          return () => process.command('over', phase);
        },
        report: () => runtime.supervision.reportUnreachable(absent),
        dispose: () => session.close(),
      };
    },
  };
}

/** A command from the simulator's thread to a workload's process. */
export type WorkloadCommand =
  readonly ['run', WorkloadPhase, number: number, input: unknown] | readonly ['over', WorkloadPhase];

/** The calls that a workload's process has besides its system calls. */
export interface WorkloadCalls {
  onCommand(callback: CallbackId<WorkloadCommand>): void;
  /** See `ProgramClient.operation`. `start` also identifies the operation. */
  operation(
    phase: WorkloadPhase,
    input: unknown,
    options: RequestOptions,
    start: CallbackId,
    then: CallbackId<[RequestResult['status']]>,
  ): void;
  complete(operation: CallbackId, ...outcome: Parameters<PendingOperation['complete']>): void;
  sleep(phase: WorkloadPhase, ms: number, then: CallbackId): void;
  log(phase: WorkloadPhase, topic: string, fields: object | undefined): void;
  finish(phase: WorkloadPhase): void;
  /** Aborts the run with a UsageError. */
  rejectUsage(message: string): void;
}

/** One client's process. */
class WorkloadProcess {
  private readonly clients = new Map<WorkloadPhase, ProgramClient>();
  private send: ((...command: WorkloadCommand) => void) | undefined;
  private readonly host: ProcessHost;

  constructor(runtime: NodeRuntime, host: ProcessHost) {
    this.host = host;
    runtime.start(host, (process) => this.createCalls(process));
  }

  run(phase: WorkloadPhase, client: ProgramClient): void {
    this.clients.set(phase, client);
    this.command('run', phase, client.number, client.input);
  }

  command(...command: WorkloadCommand): void {
    if (!this.host.hasEnded) this.send?.(...command);
  }

  private createCalls(process: RemoteProcess): WorkloadCalls {
    const { clients } = this;
    const pending = new Map<CallbackId, PendingOperation['complete']>();
    return {
      onCommand: (callback) => (this.send = (...command) => process.invoke(callback, ...command)),
      operation: (phase, input, options, start, then) =>
        clients.get(phase)?.operation(
          input,
          options,
          (complete) => {
            pending.set(start, complete);
            process.invoke(start);
          },
          (status) => {
            pending.delete(start);
            process.invoke(then, status);
          },
        ),
      complete: (operation, ...outcome) => pending.get(operation)?.(...outcome),
      sleep: (phase, ms, then) => clients.get(phase)?.sleep(ms, () => process.invoke(then)),
      log: (phase, topic, fields) => clients.get(phase)?.log(topic, fields),
      finish: (phase) => {
        this.host.world.hasWorkloadReturned ||= phase === 'workload';
        clients.get(phase)?.finish();
      },
      rejectUsage(message) {
        throw new UsageError(message);
      },
    };
  }
}
