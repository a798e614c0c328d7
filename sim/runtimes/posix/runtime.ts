/** Connects the kernel to a machine's supervisor: each boot mounts an engine and starts one command. */
import { UsageError } from '../../base/input.ts';
import { type Process, type ProcessHost, type Runtime, withoutWatchdog } from '../../run/machines/process.ts';
import { FileError } from '../../world/disk/inodes.ts';
import { inputsOf } from '../../host/inputs.ts';
import { Signal, type SignalName, SystemError } from './kernel/abi.ts';
import { clockCalls } from './calls/clocks.ts';
import { fileCalls } from './calls/files.ts';
import { ioCalls } from './calls/io.ts';
import { memoryCalls } from './calls/memory.ts';
import { networkCalls } from './calls/network.ts';
import { processCalls } from './calls/processes.ts';
import { signalCalls } from './calls/signals.ts';
import { AsyncifyExecutor, type SystemCalls } from './kernel/executor.ts';
import { type FileImage, imageOfDirectory, isProgram, recordMount } from './file_image.ts';
import { type Command, Kernel, type PosixObserver } from './kernel/kernel.ts';
import type { KernelProcess } from './kernel/process.ts';
import { compile, type Instantiate, Program } from './kernel/program.ts';

/** A set of programs and their read-only files, such as a build of Postgres. */
export interface Engine {
  /** Its name, such as `postgres`. */
  readonly name: string;
  /** Identifies the contents of its files. */
  readonly hash: string;
  /** The real directory with its files. Machines see it at `/`. The files in any `bin` are the programs. */
  readonly directory: string;
  /**
   * Replaces the WebAssembly compiler, for tests that have no C toolchain.
   * @internal
   */
  readonly compile?: (bytes: Uint8Array) => Instantiate;
}

/** Options of `PosixRuntime`. */
export interface PosixOptions {
  /** The programs and their files. */
  readonly engine: Engine;
  /** Further files that the machine has at first (default: none). A function is called at every boot. */
  readonly image?: FileImage | ((host: ProcessHost) => FileImage) | undefined;
  /** Returns the first process's command. It is called at every boot, and may write `host.files` first. */
  readonly command: (host: ProcessHost) => Command;
  /**
   * The signal that the first process gets when the machine is stopped, like Docker's STOPSIGNAL (default
   * SIGTERM).
   */
  readonly stopSignal?: SignalName | undefined;
  /** Returns the observer of one boot (default: none). */
  readonly observe?: ((host: ProcessHost) => PosixObserver) | undefined;
}

const systemCalls: SystemCalls = {
  ...clockCalls,
  ...fileCalls,
  ...ioCalls,
  ...memoryCalls,
  ...networkCalls,
  ...processCalls,
  ...signalCalls,
};

/** An engine's files and compiled programs, which a thread caches between runs. */
class LoadedEngine {
  readonly files: FileImage;
  private readonly engine: Engine;
  private readonly programs = new Map<string, Program>();

  constructor(engine: Engine) {
    this.engine = engine;
    this.files = imageOfDirectory(engine.directory);
  }

  readonly findProgram = (path: string): Program | null => {
    if (this.files.find(path)?.isDirectory !== false || !isProgram(path)) return null;
    const program =
      this.programs.get(path) ??
      new Program(withoutWatchdog(() => (this.engine.compile ?? compile)(this.files.read(path))));
    this.programs.set(path, program);
    return program;
  };
}

const loadedEngines = new Map<string, LoadedEngine>();

function load(engine: Engine): LoadedEngine {
  return loadedEngines.getOrInsertComputed(engine.hash, () => new LoadedEngine(engine));
}

/** Mounts an engine and an image for a host, and returns a kernel without processes. */
export function bootKernel(
  host: ProcessHost,
  engine: Engine,
  image?: FileImage,
  observer: PosixObserver = {},
): Kernel {
  const { files, findProgram } = load(engine);
  const all = image?.over(files) ?? files;
  host.files.mount(all);
  recordMount(host, all);
  const createExecutor = (kernel: Kernel): AsyncifyExecutor => new AsyncifyExecutor(kernel, systemCalls);
  return new Kernel({ host, observer, findProgram, createExecutor });
}

/** Starts a process for a service. Throws UsageError if the program or the working directory is missing. */
export function startCommand(
  kernel: Kernel,
  command: Command,
  onLine: (line: string, pid: number) => void,
): KernelProcess {
  try {
    return kernel.spawn(command, onLine);
  } catch (error) {
    if (!(error instanceof FileError || error instanceof SystemError)) throw error;
    throw new UsageError(`${kernel.host.name} cannot start ${command.program}: ${error.message}.`);
  }
}

/** The processes of one boot. The first one's exit ends all others. */
export class PosixProcess implements Process {
  private readonly kernel: Kernel;
  private readonly first: KernelProcess;
  private readonly stopSignal: SignalName;

  /** @internal */
  constructor(kernel: Kernel, command: Command, stopSignal: SignalName) {
    const { host, observer } = kernel;
    this.kernel = kernel;
    this.stopSignal = stopSignal;
    this.first = startCommand(kernel, command, (line, pid) =>
      observer.onLog === undefined ? host.log(line) : observer.onLog(line, pid),
    );
    this.first.onExit = (code) => host.exit(code);
  }

  /**
   * The wall-clock time that its programs see. Each reading advances it, so it can be ahead of the machine's.
   * @internal
   */
  get wallNs(): bigint {
    const { host, scheduler } = this.kernel;
    return host.wallNs() + BigInt(scheduler.nowNs - host.nowNs());
  }

  /**
   * Sends a signal in an event of its own, by default to the first process. A process that has ended is
   * skipped.
   */
  signal(name: SignalName, pid = this.first.pid): void {
    this.kernel.host.post(() => this.signalNow(name, pid));
  }

  /** Passes the stop signal to the first process. */
  onTerminate(): void {
    this.signalNow(this.stopSignal, this.first.pid);
  }

  private signalNow(name: SignalName, pid: number): void {
    const { kernel } = this;
    const process = kernel.processes.get(pid);
    if (process !== undefined) kernel.signal(process, Signal[name]);
    kernel.scheduler.wakeUp();
  }
}

/** Runs an engine's program on each machine that it is spawned on. Create one for each run. */
export class PosixRuntime implements Runtime<PosixProcess> {
  readonly name = 'posix';
  private readonly options: PosixOptions;
  /** The latest kernel of each machine. */
  private readonly kernels = new Map<number, Kernel>();

  constructor(options: PosixOptions) {
    this.options = options;
    load(options.engine);
  }

  start(host: ProcessHost): PosixProcess {
    const { engine, image: source, command, stopSignal = 'SIGTERM', observe } = this.options;
    inputsOf(host.world).add({ kind: 'engine', subject: engine.name, value: engine.hash });
    const image = typeof source === 'function' ? source(host) : source;
    const kernel = bootKernel(host, engine, image, observe?.(host));
    this.kernels.set(host.machine.number, kernel);
    return new PosixProcess(kernel, command(host), stopSignal);
  }

  /**
   * Makes the memory of the running programs available to later runs. Call it from the service's `dispose`.
   */
  dispose(): void {
    for (const kernel of this.kernels.values()) kernel.halt();
  }
}
