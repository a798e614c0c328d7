/**
 * The `node` runtime, for unmodified Node programs. The simulation (the world) stays in the caller's thread,
 * and a worker thread executes the programs' code (see protocol.ts). The world's side is in node, supervisor,
 * system_calls, remote_process, session and workload. The worker's side starts at worker/thread.ts.
 */
import * as z from 'zod';
import { checkInput } from '../../base/input.ts';
import { writeFiles } from '../../host/program_files.ts';
import { defaultOpenFilesMax } from '../../world/descriptors.ts';
import { fullySimulated, ProcessHost } from '../../run/machines/process.ts';
import { briefRecoveryMs } from '../../run/phases/brief_recovery.ts';
import type { RestartPolicy } from '../../run/machines/process_machine.ts';
import type { ReadyCondition } from '../../run/machines/readiness.ts';
import type { AnyService, Service } from '../../run/scenario/service.ts';
import { forwardPorts } from '../forwarded_ports.ts';
import { programOptionsSchema } from '../program_options.ts';
import { HostPaths } from '../../host/host_paths.ts';
import { resolveNodeArgs, resolveReplacements } from './option_paths.ts';
import { ProgramStart } from './program_start.ts';
import { sessionOf } from './session.ts';
import { NodeRuntime } from './supervisor.ts';

/** Options of `node`. */
export interface NodeOptions {
  /**
   * The number of machines (default 1). If there are several, they are named `NAME-1`, `NAME-2`, ..., where
   * NAME is the service's key in `machines`. The host name `NAME` resolves to all of them.
   */
  readonly count?: number;
  /**
   * The script of the directory's package.json to run, as `npm run` would (default: `start`, or else the
   * package's `main` or `bin`). Its build steps, such as `tsc`, are skipped with a warning. It can also be a
   * command line, such as `knex migrate:latest`.
   */
  readonly script?: string;
  /**
   * The program's environment variables (default: none). They override those of the script and of env files.
   * `process.env` has nothing of the host's environment, but it has HOSTNAME and HOME.
   */
  readonly env?: Readonly<Record<string, string>>;
  /**
   * Env files, such as `.env.example`, relative to the calling file (default: none). A later file overrides
   * an earlier one. They also override, or stand in for, the env files that the script names.
   */
  readonly envFile?: string | readonly string[];
  /**
   * The command-line arguments (default: none). They are appended to a script, as by
   * `npm run SCRIPT -- ARGS`.
   */
  readonly args?: readonly string[];
  /**
   * Node's own flags, such as `['--import', './tracing.js']` (default: none). A path is relative to the
   * calling file. They apply to each command of a script. A flag that Node rejects is a usage error, and
   * one that is not simulated, such as `--permission`, makes the run inconclusive.
   */
  readonly nodeArgs?: readonly string[];
  /**
   * Files to add to each disk, as text by path (default: none). A relative path starts at the program's
   * package. That is /app, or a directory below it if /app shows the package's whole workspace.
   */
  readonly files?: Readonly<Record<string, string>>;
  /**
   * Packages to load instead of others, such as `{ bcrypt: 'bcryptjs' }` for a native add-on (default: none).
   * It applies to every import of the package, also in dependencies. A replacement is a package of the
   * program's project, or a path relative to the calling file.
   */
  readonly replace?: Readonly<Record<string, string>>;
  /**
   * The condition under which a process is ready, such as `{ port: 3000 }` (default: once it has started).
   * Later services, the workload and the faults wait for it, and `durationMs` counts from then. It must hold
   * again after the faults. Otherwise the run violates `service/ready`.
   */
  readonly ready?: ReadyCondition;
  /**
   * Whether a process that exits by itself is restarted a second later: `on-failure` (the default), `always`
   * or `never`.
   */
  readonly restart?: RestartPolicy;
  /** The virtual milliseconds between SIGTERM and SIGKILL (default 10,000, as in Docker; at most 600,000). */
  readonly graceMs?: number;
  /**
   * The number of files and sockets that a process can have open, like `ulimit -n` (default 4,096, Linux's
   * hard limit). One more fails with EMFILE. A low limit, such as 64, finds a leak within a short run.
   */
  readonly openFilesMax?: number;
  /**
   * Allows all uncaught errors and error exits, which also hides real crashes (default false). A program that
   * exits on purpose after a fault does not need it.
   */
  readonly mayFail?: boolean;
  /**
   * Addresses (`host` or `host:port`) that the program may try to connect to although nothing ever listens
   * there, such as an optional agent on localhost (default: none). They cause neither a violation nor a
   * warning.
   */
  readonly absent?: readonly string[];
  /**
   * Sends the TCP connections to a port of the machine on to `host` or `host:port` (default: none). With
   * `{ 5433: 'db:5432' }`, the program reaches `db` at `localhost:5433`. The scenario's only Postgres, Redis
   * or etcd is on localhost at its usual port anyway. With `{ 3000: 'localhost' }`, other machines reach a
   * server that listens only on localhost.
   */
  readonly forward?: Readonly<Record<number, string>>;
}

/** A group of machines that run one Node program. */
export interface NodeService extends Service<undefined> {
  /** Always `node`. */
  readonly kind: 'node';
  /** The options that were passed to `node`. Their paths on the host are absolute, like `program`. */
  readonly options: NodeOptions & { readonly program: string };
}

const strings = z.array(z.string());
const stringsByName = z.record(z.string(), z.string());
const optionsSchema = programOptionsSchema({
  script: z.string().min(1),
  env: stringsByName,
  envFile: z.union([z.string().min(1), z.array(z.string().min(1))]),
  args: strings,
  nodeArgs: strings,
  files: stringsByName,
  replace: z.record(z.string().min(1), z.string().min(1)),
});

/**
 * Runs a Node program: TypeScript or JavaScript, ESM or CommonJS. The path is that of a module, or of a
 * directory whose `script` starts the program. It is relative to the calling file, or else to the working
 * directory. Throws UsageError if a file does not exist, an option is invalid, or the script cannot be
 * simulated.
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
    files = {},
    restart,
    graceMs,
    openFilesMax = defaultOpenFilesMax,
    mayFail = false,
    absent = [],
  } = checkInput(optionsSchema, options, `node('${program}')`);
  const paths = new HostPaths(`node('${program}')`, new Error().stack);
  const { envFile, nodeArgs, replace, ...others } = options;
  const resolved = {
    ...others,
    program: paths.find(program),
    ...(envFile && { envFile: [envFile].flat().map((path) => paths.find(path, 'envFile')) }),
    ...(nodeArgs && { nodeArgs: resolveNodeArgs(paths, nodeArgs) }),
    ...(replace && { replace: resolveReplacements(paths, replace) }),
  };
  const start = new ProgramStart(`node('${program}')`, resolved.program, resolved);
  return {
    kind: 'node',
    options: resolved,
    get env() {
      return start.env;
    },
    members: count,
    isConfigurable: true,
    recoveryMs: 10_000,
    briefRecoveryMs,
    create(context) {
      const { world } = context;
      forwardPorts(context, options.forward);
      const session = sessionOf(world);
      const steps = start.stepsIn(world);
      for (const { executable } of steps) session.compile(executable.program, { ...executable, files });
      world.declare(fullySimulated);
      const runtime = new NodeRuntime(world, steps, { mayFail });
      for (const { machine } of context.spawn(runtime, {
        restart,
        graceMs,
        openFilesMax,
        ready: options.ready,
      }))
        writeFiles('node', new ProcessHost(world, machine, () => undefined), files, start.home);
      return {
        finalReads: () => runtime.supervision.reportUnreachable(absent),
        dispose: () => session.close(),
      };
    },
  };
}

/** Whether `node` created this service. */
export function isNodeService(service: AnyService): service is NodeService {
  return service.kind === 'node';
}
