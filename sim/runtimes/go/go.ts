/**
 * `go()`: a group of machines that run an unmodified Go program. build.ts compiles it to WebAssembly with the
 * changes of overlay.ts, and process.ts runs it in the simulator's own thread.
 */
import { statSync } from 'node:fs';
import * as z from 'zod';
import { checkInput, syncFunction, UsageError } from '../../base/input.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { findProgram } from '../../host/host_paths.ts';
import { writeFiles } from '../../host/program_files.ts';
import { defaultOpenFilesMax } from '../../world/descriptors.ts';
import { tapHttp } from '../../run/machines/http_tap.ts';
import { ProcessHost } from '../../run/machines/process.ts';
import { briefRecoveryMs } from '../../run/phases/brief_recovery.ts';
import type { RestartPolicy } from '../../run/machines/process_machine.ts';
import type { ReadyCondition } from '../../run/machines/readiness.ts';
import type { Service, ServiceContext, ServiceInstance } from '../../run/scenario/service.ts';
import { programOptionsSchema } from '../program_options.ts';
import { checkExit, notePrintedError } from '../../run/verdict/nothing_crashes.ts';
import { Supervision } from '../supervision.ts';
import { forwardPorts } from '../forwarded_ports.ts';
import { buildGo, isReleased } from './build.ts';
import type { Substitution } from './linux_files.ts';
import { defaultPreemptionStrategies } from './preemption.ts';
import { describeCrash, GoRuntime, mountModule, releaseGoProcesses, reportHandlerCrash } from './runtime.ts';
import { goTasksName } from '../go_tasks.ts';

/** One machine of a `go()` service. */
export interface GoMachine {
  /** Its host name, such as `store-2`. */
  readonly name: string;
  /** Its position in `names`, starting at 0. */
  readonly index: number;
  /** The host names of all machines of the service. */
  readonly names: readonly string[];
}

/** A value for all machines, or a function that returns each machine's. */
export type PerMachine<Value> = Value | ((machine: GoMachine) => Value);

/** Options of `go`. */
export interface GoOptions {
  /**
   * The number of machines (default 1). If there are several, they are named `NAME-1`, `NAME-2`, ..., where
   * NAME is the service's key in `machines`. The host name `NAME` resolves to all of them.
   */
  readonly count?: number;
  /**
   * The command-line arguments (default: none). Like `env` and `files`, it can be a function of the machine's
   * `name`, its `index` and the `names` of its group.
   */
  readonly args?: PerMachine<readonly string[]>;
  /**
   * The program's environment variables (default: none). It has only these, plus HOSTNAME, HOME and PWD.
   * Reports redact the credentials in it only if it is not a function.
   */
  readonly env?: PerMachine<Readonly<Record<string, string>>>;
  /**
   * Files to add to each disk, as text by path (default: none). A relative path starts at /app, the working
   * directory, which also shows the directory of a local program's go.mod.
   */
  readonly files?: PerMachine<Readonly<Record<string, string>>>;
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
   * Allows all panics and error exits, which also hides real crashes (default false). A program that exits on
   * purpose after a fault does not need it.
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

/** A group of machines that run one Go program. */
export interface GoService extends Service<undefined> {
  /** Always `go`. */
  readonly kind: 'go';
  /** The options that were passed to `go`. `program` is a real path, or `package@version`. */
  readonly options: GoOptions & { readonly program: string };
}

const strings = z.array(z.string());
const stringsByName = z.record(z.string(), z.string());
const perMachineSchemas = { args: strings, env: stringsByName, files: stringsByName };
const optionsSchema = programOptionsSchema({
  args: z.union([strings, syncFunction]),
  env: z.union([stringsByName, syncFunction]),
  files: z.union([stringsByName, syncFunction]),
});

/**
 * Runs a Go program. `program` is the directory of a main package, relative to the calling file or else to
 * the working directory, or a released one as `package@version`. Throws UsageError if the directory does not
 * exist or an option is invalid.
 *
 * The first run builds the program with the installed Go, and throws UsageError if that fails.
 *
 * @example
 * import { go, scenario } from 'detcd';
 *
 * export default scenario({
 *   machines: {
 *     nats: go('github.com/nats-io/nats-server/v2@v2.12.1', {
 *       count: 3,
 *       args: ({ name }) => ['--name', name],
 *     }),
 *   },
 * });
 */
export function go(program: string, options: GoOptions = {}): GoService {
  checkInput(z.object({ program: z.string().min(1) }), { program }, 'go()');
  const subject = `go('${program}')`;
  checkInput(optionsSchema, options, subject);
  const found = isReleased(program) ? program : findProgram('go', program, new Error().stack);
  if (isReleased(program) && !/@v\d+\.\d+\.\d+/.test(program))
    throw new UsageError(
      `${subject}: name an exact version, such as @v1.2.3, so that a seed always gives the same run.`,
    );
  if (!isReleased(program) && !statSync(found).isDirectory())
    throw new UsageError(`${subject}: this is a file: name the directory of its package.`);
  const { count = 1, env } = options;
  return {
    kind: 'go',
    options: { ...options, program: found },
    ...(typeof env === 'object' && { env }),
    members: count,
    isConfigurable: true,
    tasksName: goTasksName,
    recoveryMs: 10_000,
    briefRecoveryMs,
    prepare: () => void buildGo(found),
    create: (context) => createInstance(context, found, options, subject),
  };
}

function createInstance(
  context: ServiceContext,
  program: string,
  options: GoOptions,
  subject: string,
): ServiceInstance<undefined> {
  const { world, machines } = context;
  const { restart, graceMs, openFilesMax = defaultOpenFilesMax, mayFail = false, absent = [] } = options;
  forwardPorts(context, options.forward);
  const names = machines.map((number) => world.nameOf(number));
  const settings = new Map(
    names.map((name, index) => {
      const evaluate = <Value extends object>(value: PerMachine<Value>): Value =>
        typeof value === 'function' ? value({ name, index, names }) : value;
      const { args = [], env = {}, files = {} } = options;
      const values = { args: evaluate(args), env: evaluate(env), files: evaluate(files) };
      return [name, checkInput(z.object(perMachineSchemas), values, `${subject} on ${name}`)];
    }),
  );
  const supervision = new Supervision(world, 'go()');
  const build = buildGo(program);
  for (const warning of describeSubstitutions(context.name, build.substitutions)) world.warn(warning);
  const runtime = new GoRuntime(world, {
    build,
    args: ({ name }) => settings.get(name)?.args ?? [],
    env: ({ name }) => ({ ...settings.get(name)?.env, ...world.env }),
    watchesLeaks: true,
    onAttempt: (attempt) => supervision.noteAttempt(attempt),
    onExit(host, code, crash) {
      const failure = crash === null ? undefined : describeCrash(host, crash);
      if (failure !== undefined) supervision.countError(host, failure);
      if (!mayFail) checkExit(host, { code, uncaught: failure });
    },
    onHandlerCrash(host, crash) {
      if (!mayFail) reportHandlerCrash(host, crash);
    },
    onStart(host) {
      mountModule(host, build);
      host.defaultTap = tapHttp;
    },
    onError(host, error, isPanic) {
      const failure = describeCrash(host, error);
      supervision.countError(host, failure);
      if (isPanic) notePrintedError(host, failure);
    },
  });
  for (const { machine, number } of context.spawn(runtime, {
    restart,
    graceMs,
    openFilesMax,
    ready: options.ready,
  })) {
    const host = new ProcessHost(world, machine, () => undefined);
    writeFiles('go', host, settings.get(world.nameOf(number))?.files ?? {});
  }
  return {
    strategies: (createNemesis) =>
      defaultPreemptionStrategies(createNemesis(`preempt/${context.name}`), machines),
    finalReads: () => supervision.reportUnreachable(absent),
    dispose: () => releaseGoProcesses(world),
  };
}

/** Returns one warning for each kind of substitution. */
export function describeSubstitutions(
  service: string,
  substitutions: readonly Substitution[],
): StructuredMessage[] {
  return [...new Set(substitutions.map(({ kind }) => kind))].map((kind) => {
    const paths = substitutions.filter((each) => each.kind === kind).map((each) => each.package);
    const packages = paths.join(', ');
    if (kind === 'portable')
      return msg(
        'go/portable-files',
        '{service} runs portable Go instead of the code for amd64 in {packages}',
        { service, packages },
      );
    if (kind === 'no-cgo')
      return msg(
        'go/without-cgo',
        '{service} runs the files for CGO_ENABLED=0 instead of the C code in {packages}. If it needs that code, select an alternative in pure Go with `env`, `args` or a tag in GOFLAGS',
        { service, packages },
      );
    if (kind === 'wasi')
      return msg(
        'go/wasi-files',
        '{service} runs the files for wasip1 instead of those for Linux, which do not compile to WebAssembly, in {packages}',
        { service, packages },
      );
    return msg(
      'go/without-assembly',
      '{service} cannot call the functions that exist only as assembly in {packages}',
      { service, packages },
    );
  });
}
