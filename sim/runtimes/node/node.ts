/**
 * The `node` runtime, for unmodified Node programs. The simulation (the world) stays in the caller's thread,
 * and a worker thread executes the programs' code (see protocol.ts). The world's side is in node, supervisor,
 * system_calls, remote_process, session and workload. The worker's side starts at worker/thread.ts.
 */
import { existsSync, realpathSync } from 'node:fs';
import { dirname, posix, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as z from 'zod';
import { machinesMax } from '../../../core/limits.ts';
import { checkInput, UsageError, wholeNumber } from '../../base/input.ts';
import { graceMsMax } from '../../faults/process.ts';
import { defaultOpenFilesMax, openFilesRange } from '../../world/descriptors.ts';
import { userFrames } from '../../run/world/location.ts';
import { fullySimulated, ProcessHost } from '../../run/machines/process.ts';
import type { RestartPolicy } from '../../run/machines/process_machine.ts';
import { type ReadyCondition, readyConditionSchema } from '../../run/machines/readiness.ts';
import type { AnyService, Service } from '../../run/scenario/service.ts';
import { FileError } from '../../world/disk/inodes.ts';
import { sessionOf } from './session.ts';
import { NodeRuntime } from './supervisor.ts';

/** Options of `node`. */
export interface NodeOptions {
  /**
   * The number of machines (default 1). If there are several, they are named `NAME-1`, `NAME-2`, ..., where
   * NAME is the service's key in `machines`. The host name `NAME` resolves to all of them.
   */
  readonly count?: number;
  /** The program's environment variables. `process.env` has only these, plus HOSTNAME and HOME. */
  readonly env?: Readonly<Record<string, string>>;
  /** The command-line arguments. */
  readonly args?: readonly string[];
  /** The initial contents of each disk, by path. A relative path starts at /app, the program's project. */
  readonly files?: Readonly<Record<string, string>>;
  /**
   * Packages to load instead of others, such as `{ bcrypt: 'bcryptjs' }` for a native add-on (default: none).
   * It applies to every import of the package, also in dependencies. A replacement is a package or a relative
   * path, and is resolved from the program's entry module.
   */
  readonly replace?: Readonly<Record<string, string>>;
  /**
   * The condition under which a process is ready, such as `{ port: 3000 }` (default: once it has started).
   * Later services, the workload and the faults wait for it, and `durationMs` counts from then. It must hold
   * again after the faults. Otherwise the run violates `service/ready`.
   */
  readonly ready?: ReadyCondition;
  /** Whether a process that exits by itself is restarted (default `on-failure`). */
  readonly restart?: RestartPolicy;
  /** The time between SIGTERM and SIGKILL (default 10,000, as in Docker; at most 600,000). */
  readonly graceMs?: number;
  /**
   * The number of files and sockets that a process can have open, like `ulimit -n` (default 4,096, Linux's
   * hard limit). One more fails with EMFILE. A low limit, such as 64, finds a leak within a short run.
   */
  readonly openFilesMax?: number;
  /**
   * Allows all uncaught errors and error exits, which also hides real crashes (default false). A start that
   * fails during a fault does not need it: that is only a warning if a restart recovers.
   */
  readonly mayFail?: boolean;
  /**
   * Addresses (`host` or `host:port`) that the program may try to connect to although nothing ever listens
   * there, such as an optional agent on localhost. They cause neither a violation nor a warning.
   */
  readonly absent?: readonly string[];
}

/** A group of machines that run one Node program. */
export interface NodeService extends Service<undefined> {
  /** Always `node`. */
  readonly kind: 'node';
  /** The options that were passed to `node`. `program` is the real path of the entry module. */
  readonly options: NodeOptions & { readonly program: string };
}

const strings = z.array(z.string());
const stringsByName = z.record(z.string(), z.string());
const optionsSchema = z
  .strictObject({
    count: wholeNumber(1, machinesMax),
    env: stringsByName,
    args: strings,
    files: stringsByName,
    replace: z.record(z.string().min(1), z.string().min(1)),
    ready: readyConditionSchema,
    restart: z.enum(['on-failure', 'always', 'never']),
    graceMs: wholeNumber(0, graceMsMax),
    openFilesMax: wholeNumber(...openFilesRange),
    mayFail: z.boolean(),
    absent: strings,
  })
  .partial();

/**
 * Runs a Node program: TypeScript or JavaScript, ESM or CommonJS. The path is relative to the calling file,
 * or else to the working directory. Throws UsageError if the file does not exist or an option is invalid.
 *
 * @example
 * import { etcd, node, scenario } from 'detcd';
 *
 * export default scenario({
 *   machines: { etcd: etcd(), worker: node('./worker.ts', { count: 3, env: { ETCD: 'etcd:2379' } }) },
 * });
 */
export function node(program: string, options: NodeOptions = {}): NodeService {
  checkInput(z.object({ program: z.string().min(1) }), { program }, 'node()');
  const {
    count = 1,
    args = [],
    env = {},
    files = {},
    replace = {},
    restart,
    graceMs,
    openFilesMax = defaultOpenFilesMax,
    mayFail = false,
    absent = [],
  } = checkInput(optionsSchema, options, `node('${program}')`);
  const file = findProgram('node', program, new Error().stack);
  return {
    kind: 'node',
    options: { ...options, program: file },
    env,
    members: count,
    recoveryMs: 10_000,
    create(context) {
      const { world } = context;
      const session = sessionOf(world);
      session.compile(file, { replace, files });
      world.declare(fullySimulated);
      const runtime = new NodeRuntime(context, { program: file, args, env, replace }, { mayFail, restart });
      for (const { machine } of context.spawn(runtime, {
        restart,
        graceMs,
        openFilesMax,
        ready: options.ready,
      }))
        writeFiles('node', new ProcessHost(world, machine, () => undefined), files);
      return {
        finalReads: () => runtime.supervision.conclude(absent),
        dispose: () => session.close(),
      };
    },
  };
}

/** Whether `node` created this service. */
export function isNodeService(service: AnyService): service is NodeService {
  return service.kind === 'node';
}

/** Returns the real path of the `program` that `api` was called with. `stack` locates the calling file. */
export function findProgram(api: string, program: string, stack: string | undefined): string {
  const [, caller] = /^at (?:.*? \()?(.*):\d+:\d+\)?$/.exec(userFrames(stack)[0] ?? '') ?? [];
  const folder =
    caller === undefined ? '.' : dirname(caller.startsWith('file:') ? fileURLToPath(caller) : caller);
  const candidates = [...new Set([resolve(folder, program), resolve(program)])];
  const found = candidates.find((path) => existsSync(path));
  if (found === undefined)
    throw new UsageError(`${api}('${program}'): file not found: ${candidates.join(' or ')}.`);
  return realpathSync(found);
}

/** Puts the `files` option of `api` on a machine's disk. Throws UsageError if two of them conflict. */
export function writeFiles(
  api: string,
  { files }: ProcessHost,
  contents: Readonly<Record<string, string>>,
): void {
  for (const [name, text] of Object.entries(contents)) {
    try {
      files.install(posix.resolve('/app', name), new TextEncoder().encode(text));
    } catch (error) {
      if (!(error instanceof FileError)) throw error;
      throw new UsageError(
        `${api}(): \`files\` has "${name}", but one path cannot be both a file and a directory.`,
      );
    }
  }
}
