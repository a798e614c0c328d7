/** The `go` runtime: starts the processes of one build, and reports their panics. */
import { basename } from 'node:path';
import { addInputs, inputsOf } from '../../host/inputs.ts';
import { Mounts } from '../../host/mounts.ts';
import { msg, verbatim } from '../../base/message.ts';
import {
  fullySimulated,
  noFailure,
  type Process,
  type ProcessHost,
  type Runtime,
} from '../../run/machines/process.ts';
import type { ConnectionAttempt } from '../supervision.ts';
import type { World } from '../../run/world/world.ts';
import type { ProgramFailure } from '../../run/verdict/nothing_crashes.ts';
import { declareAssertion } from './assertions.ts';
import type { GoBuild } from './build.ts';
import type { GoCrash } from './output.ts';
import { GoProcess, type ProcessObserver } from './process.ts';
import type { Imports, Memory } from './wasm.ts';

/** A value, or a function that returns it at each start. */
type PerStart<Value> = Value | ((host: ProcessHost) => Value);

/** The program that a `GoRuntime` runs, and its settings. */
export interface GoRuntimeOptions {
  readonly build: GoBuild;
  /** The arguments after the program's name (default: none). */
  readonly args?: PerStart<readonly string[]>;
  /** The environment, besides HOSTNAME, HOME and PWD. */
  readonly env?: PerStart<Readonly<Record<string, string>>>;
  /** Whether to watch its descriptors and goroutines for leaks (default false). */
  readonly watchesLeaks?: boolean;
  /** The unsupported features that the program is known to work without. They fail without a warning. */
  readonly optionalFeatures?: readonly string[];
  /** The IP addresses to which connections get no response, as if a firewall dropped them (default: none). */
  readonly blockedIps?: readonly string[];
  /** Returns the functions that the build's patch imports from the module `detcd` (default: none). */
  imports?(host: ProcessHost, memory: Memory): Imports;
  /** Follows its process, if it runs tests. */
  readonly observer?: ProcessObserver;
  /** Called just before a process starts. */
  onStart?(host: ProcessHost): void;
  /** Called when a process prints a panic from which it has recovered, or a line at the level `error`. */
  onError?(host: ProcessHost, error: GoCrash, isPanic: boolean): void;
  /** Called when a runtime error ends a request's handler, and the process recovers from it. */
  onHandlerCrash?(host: ProcessHost, crash: GoCrash): void;
  /** Called just before a process exits by itself, unless for an unsupported call. `crash` is its panic. */
  onExit?(host: ProcessHost, code: number, crash: GoCrash | null): void;
  /** Called for each connection that a process starts, and for each name that it cannot find. */
  onAttempt?(attempt: ConnectionAttempt): void;
}

const callsShown = 12;
/** The processes of each run that have not ended. */
const liveProcesses = new WeakMap<World, Set<GoProcess>>();

/** Makes the memory of a run's Go processes available to later runs. Call it from a service's `dispose`. */
export function releaseGoProcesses(world: World): void {
  for (const process of liveProcesses.get(world) ?? []) process.release();
}

/** Shows the files of a local program's module at /app. Those that it reads become inputs of the run. */
export function mountModule(host: ProcessHost, { ownModule }: GoBuild): void {
  if (ownModule?.Dir === undefined) return;
  const mounts = new Mounts();
  mounts.add('/app', ownModule.Dir);
  host.files.mount(mounts.recordedIn(inputsOf(host.world)));
}

/** Runs one build in one run. */
export class GoRuntime implements Runtime {
  readonly name = 'go';
  private readonly options: GoRuntimeOptions;
  private readonly survivedCalls = new Set<string>();

  constructor(world: World, options: GoRuntimeOptions) {
    this.options = options;
    world.declare(fullySimulated);
    for (const assertion of options.build.assertions ?? []) declareAssertion(world, assertion);
    addInputs(options.build.inputs, inputsOf(world));
  }

  start(host: ProcessHost): Process {
    const { options } = this;
    const { build, args = [], env = {} } = options;
    const name = basename(build.program.replace(/(?:\/v\d+)?@[^/\\]*$/, ''));
    options.onStart?.(host);
    const given = typeof env === 'function' ? env(host) : env;
    const process = new GoProcess(host, {
      build,
      argv: [name, ...(typeof args === 'function' ? args(host) : args)],
      env: {
        HOSTNAME: host.name,
        HOME: '/home',
        PWD: '/app',
        ...given,
        // With any other number, Go's runtime would crash as it starts a second thread.
        ...(given?.['GOMAXPROCS'] !== undefined && { GOMAXPROCS: '1' }),
      },
      optionalFeatures: options.optionalFeatures ?? [],
      blockedIps: options.blockedIps ?? [],
      watchesLeaks: options.watchesLeaks ?? false,
      onAttempt: (attempt) => options.onAttempt?.(attempt),
      imports: (memory) => options.imports?.(host, memory) ?? {},
      observer: options.observer,
      survivedCalls: this.survivedCalls,
      onError: (error, isPanic) => options.onError?.(host, error, isPanic),
      onHandlerCrash: (crash) => options.onHandlerCrash?.(host, crash),
      onExit({ code, crash, isUnsupported }) {
        if (!isUnsupported) options.onExit?.(host, code, crash);
      },
    });
    const live = liveProcesses.get(host.world) ?? new Set();
    liveProcesses.set(host.world, live.add(process));
    host.onEnd(() => live.delete(process));
    return process;
  }
}

/** These crashes come from a bug in the code, and are no deliberate way to give up. */
const bugText =
  /^(?:fatal error|panic: (?:runtime error|assignment to entry|interface conversion|(?:send on|close of) (?:closed|nil) channel|sync:|hash of unhashable|makechan:|value method .* using nil))/;

/** Describes a panic or a fatal error, with Go's stack. */
export function describeCrash(host: ProcessHost, crash: GoCrash): ProgramFailure {
  const { text } = crash;
  const stack = crash.stack.slice(0, callsShown).map((call) => `at ${call}`);
  return {
    text,
    stack,
    isBug: bugText.test(text),
    hasEscaped: crash.isMain !== true,
    message: msg('go/crash', '{machine} crashed with {text}', { machine: host.name, text }),
    context: { ...host.causeOfFailure(crash), details: stack.map(verbatim) },
  };
}

/** Reports a runtime error in a handler. The process goes on, as it would on Linux. */
export function reportHandlerCrash(host: ProcessHost, crash: GoCrash): void {
  const { text, context } = describeCrash(host, crash);
  const recovered = msg(
    'go/handler-recovered',
    'The process recovered from the panic, but a runtime error in a handler counts as a crash.',
  );
  host.world.report(
    noFailure,
    msg('go/handler-crash', 'a handler of {machine} crashed with {text}', { machine: host.name, text }),
    { ...context, details: [recovered, ...(context.details ?? [])] },
  );
}
