/**
 * One Go process: an instance of the program's module, in the simulator's own thread. Each call of the
 * module's `_start` is one turn, which ends when no goroutine can run (see scheduler.ts). To end the process,
 * a system call throws ProcessEnded through the module, and the instance is released (see instances.ts).
 */
import { msg } from '../../base/message.ts';
import { fullySimulated, noFailure, type Process, type ProcessHost } from '../../run/machines/process.ts';
import type { ConnectionAttempt } from '../supervision.ts';
import { withLoopLimit } from '../../world/open_call.ts';
import { handleSdkOutput } from './assertions.ts';
import type { GoBuild } from './build.ts';
import { catchingFileErrors, fileCalls, Files } from './files.ts';
import { Goroutines } from './goroutines.ts';
import { followRequests } from './served_requests.ts';
import { Instance } from './instances.ts';
import { Descriptors, type Kernel, type SystemCalls } from './kernel.ts';
import { Mappings } from './mappings.ts';
import { type GoCrash, levelOf, parseCrash, StandardStream } from './output.ts';
import { hasCrashedHandler, isForwarded, ownerOf, type PanicCall } from './recovered_panics.ts';
import { GoScheduler } from './scheduler.ts';
import { socketCalls } from './sockets.ts';
import { type Site, Symbols } from './symbols.ts';
import { hostCalls, rawSocketCalls } from './system_calls.ts';
import { udpCalls } from './udp.ts';
import { udpMessageCalls } from './udp_messages.ts';
import { UnsupportedCalls } from './unsupported.ts';
import { Errno, type Imports, Memory, wasm } from './wasm.ts';

/** The program, arguments and environment of a Go process, and the callbacks through which it reports. */
export interface GoStart {
  readonly build: GoBuild;
  /** The command line, with the program's name first. */
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** See `GoRuntimeOptions.optionalFeatures`. */
  readonly optionalFeatures: readonly string[];
  /** See `GoRuntimeOptions.blockedIps`. */
  readonly blockedIps: readonly string[];
  /** See `GoRuntimeOptions.watchesLeaks`. */
  readonly watchesLeaks: boolean;
  readonly onAttempt: (attempt: ConnectionAttempt) => void;
  /** See `GoRuntimeOptions.imports`. */
  readonly imports: (memory: Memory) => Imports;
  /** The unsupported calls that the program's processes have survived. They all share this set. */
  readonly survivedCalls: Set<string>;
  readonly observer: ProcessObserver | undefined;
  /** See `GoRuntimeOptions.onError`. */
  onError(error: GoCrash, isPanic: boolean): void;
  /** See `GoRuntimeOptions.onHandlerCrash`. */
  onHandlerCrash(crash: GoCrash): void;
  /** Called just before the process exits by itself. */
  onExit(exit: GoExit): void;
}

/** Follows a process that runs tests, and takes over the explanation of its exit. */
export interface ProcessObserver {
  /** Returns the part of a line of output that belongs in the logs. */
  textToLog(line: string): string;
  /** Receives a line of output, with the functions on the stack of the goroutine that wrote it. */
  onLine(line: string, callers: readonly string[]): void;
}

/** The way in which a process ends by itself. */
export interface GoExit {
  readonly code: number;
  /** Null unless it panicked. */
  readonly crash: GoCrash | null;
  /** Whether it follows from something that is not simulated. A violation has then reported it. */
  readonly isUnsupported: boolean;
}

/** The constants of overlay/signal.go. */
const Disposition = { default: 0, notify: 1, ignore: 2 } as const;
const sigkill = 9;
const sigterm = 15;
/**
 * SIGHUP to SIGKILL, SIGSEGV, SIGTERM and SIGSYS. Go catches the others, to no effect (see package
 * os/signal).
 */
const fatalSignals = [1, 2, 3, 4, 5, 6, 7, 8, sigkill, 11, sigterm, 31];
const nonBlockingFlag = 4;
/** The exit code of a Go program that panics. */
const crashCode = 2;

/** A running Go program. */
export class GoProcess implements Process, Kernel {
  readonly host: ProcessHost;
  readonly memory = new Memory();
  readonly descriptors = new Descriptors();
  resultAt = 0;
  private readonly start: GoStart;
  private readonly mappings: Mappings;
  private readonly symbols: Symbols;
  private readonly scheduler: GoScheduler;
  private readonly unsupportedCalls: UnsupportedCalls;
  /** Null once it is released. */
  private instance: Instance | null;
  /** The lines that Go has printed since it began to crash, or null before that. */
  private crashReport: string[] | null = null;
  /** Go prints this line before it begins to die. */
  private fatalError: string | null = null;
  /** The last panic that the program has recovered from, until it logs `text`. */
  private recovered: { readonly text: string; readonly crash: GoCrash } | null = null;
  /** The stack of the runtime error that overlay/recover.go is reporting. Empty for any other panic. */
  private readonly panicCalls: PanicCall[] = [];
  /** The texts of the runtime errors that have crashed a handler. */
  private readonly handlerErrors = new Set<string>();
  /** The lines of the write in progress, for the observer. */
  private readonly writtenLines: string[] = [];
  private readonly dispositions = new Map<number, number>();
  private readonly pendingSignals: number[] = [];
  private signalReceiver: ((signal: number) => void) | null = null;

  /** Runs the program until it first pauses. */
  constructor(host: ProcessHost, start: GoStart) {
    const { memory, descriptors } = this;
    const { build } = start;
    this.host = host;
    this.start = start;
    this.symbols = new Symbols(build, memory);
    this.unsupportedCalls = new UnsupportedCalls(host, start.survivedCalls);
    this.scheduler = new GoScheduler(
      host,
      memory,
      this.symbols,
      () => this.resume(),
      (stallNs) => this.unsupportedCalls.onStall(stallNs),
    );
    for (let i = 0; i < 3; i++) {
      const stream = new StandardStream(memory, (line) => this.onLine(line));
      descriptors.add(stream);
      // An observer needs the stack of the write.
      if (start.observer === undefined) host.onOutputEnd(() => stream.close());
    }
    const files = new Files(this, start.env['PWD'] ?? '/');
    this.mappings = new Mappings(this, files);
    const calls: Imports = {
      ...this.scheduler.calls,
      ...this.processCalls(),
      ...this.descriptorCalls(),
      add_memory: (address: number, bytes: number) => this.mappings.addMemory(address >>> 0, bytes >>> 0),
      ...socketCalls(files, start.blockedIps, start.onAttempt),
      ...udpCalls(this),
      ...start.imports(memory),
    };
    calls['system_call'] = this.dispatching({
      ...fileCalls(files),
      ...this.mappings.calls,
      ...this.signalCalls(),
      ...hostCalls(this, calls, this.scheduler),
      ...rawSocketCalls(this, calls),
      ...udpMessageCalls(this),
    });
    const instance = Instance.acquire(
      build,
      (module, name) =>
        calls[name] ??
        (() => {
          this.unsupportedCalls.add(`the import ${module}.${name}`, null);
          this.exit(1);
        }),
    );
    this.instance = instance;
    memory.source = instance.memory;
    host.onEnd(() => this.release());
    host.readStack = (stack) => this.sitesInTrace(stack).map(({ file, line }) => ({ file, line }));
    const goroutines = new Goroutines(this.memory, this.symbols);
    goroutines.register(this.host);
    followRequests(this.host, goroutines);
    if (start.watchesLeaks) this.watchResources(goroutines);
    this.runTurn(instance);
  }

  private watchResources(goroutines: Goroutines): void {
    this.host.watchResources(
      (report) => this.scheduler.locateCall((_site, sp) => report(goroutines.callerOf(sp))),
      () => goroutines.started(),
    );
  }

  /** Gives up the memory of a process that never runs again. Timers and sockets must not keep it alive. */
  release(): void {
    const { instance } = this;
    // The disk of a finished run can still be read, and that looks for stores in writable mappings.
    if (instance === null || this.mappings.hasWritable) return;
    const zeroRanges = this.mappings.clear();
    this.instance = null;
    this.memory.release();
    if (zeroRanges !== null) instance.release(zeroRanges);
  }

  onTerminate(): void {
    this.raise(sigterm);
  }

  block(start: (finish: (errno: number) => void) => void): number {
    return this.scheduler.block(start);
  }

  setResult(value: number): 0 {
    return this.memory.setUint64(this.resultAt, value);
  }

  notify(descriptor: number): void {
    this.scheduler.notify(descriptor);
  }

  unsupported(feature: string): number {
    const { onUnsupported } = this.host.root;
    if (onUnsupported !== null) onUnsupported(feature);
    else if (!this.start.optionalFeatures.includes(feature))
      this.scheduler.locateCall((site) => this.unsupportedCalls.add(feature, site));
    return Errno.ENOSYS;
  }

  /** Returns the import through which Go makes Linux's system calls (see overlay/syscall.go). */
  private dispatching(calls: SystemCalls): Imports[string] {
    const { memory } = this;
    const dispatch = catchingFileErrors((number: number, frameAt: number) => {
      const name = this.start.build.systemCallNames.get(number) ?? String(number);
      const call = calls[name];
      if (call === undefined) return this.unsupported(`the system call ${name}`);
      this.resultAt = frameAt + 48;
      this.setResult(0);
      return call(...[0, 8, 16, 24, 32, 40].map((offset) => memory.int64(frameAt + offset)));
    });
    return (number: never, frameAt: never, isFree: number) => {
      const errno = dispatch(number, frameAt) as number;
      return isFree === 0 ? this.scheduler.finishCall(errno) : errno;
    };
  }

  private resume(): void {
    if (this.instance === null) return;
    this.scheduler.beginTurn();
    this.runTurn(this.instance);
  }

  private runTurn(instance: Instance): void {
    // V8 compiles each function when it is first called, so a larger program gets more time.
    const limitSeconds = 10 + Math.floor(this.start.build.bytes / 2 ** 20);
    try {
      withLoopLimit(limitSeconds, null, instance.run);
      this.mappings.share();
    } catch (error) {
      this.host.checkRunning();
      // Linux would send SIGSEGV. A RangeError is a bad address in a system call, or an overflow of V8's
      // stack.
      if (!(error instanceof wasm.RuntimeError || error instanceof RangeError)) throw error;
      const [site] = this.sitesInTrace(error.stack ?? '');
      const location = site && { location: { file: site.file, line: site.line } };
      const isTooDeep = error.message.includes('call stack size');
      const { onUnsupported } = this.host.root;
      if (isTooDeep && onUnsupported !== null) onUnsupported('a recursion deeper than the stack of V8');
      else if (isTooDeep) {
        const { world, name: machine } = this.host;
        const message = msg(
          'go/too-deep',
          "{machine} nests more calls than V8's stack holds, which is far less than Go's: end the recursion earlier, or use a loop",
          { machine },
        );
        world.report(fullySimulated, message, { ...location, subject: { kind: 'unsupportedCall' } });
        this.host.exit(crashCode);
        this.host.checkRunning();
      }
      if (error.message.includes('out of bounds')) this.mappings.blameWindow();
      this.exit(crashCode, { text: `fatal error: ${error.message}`, stack: [], ...location });
    }
  }

  /** Returns the functions outside the standard library in a JavaScript stack trace, innermost first. */
  private sitesInTrace(stack: string): Site[] {
    const importCount = wasm.Module.imports(this.start.build.module).length;
    return [...stack.matchAll(/wasm-function\[(\d+)\]/g)].flatMap(
      ([, index]) => this.symbols.siteOfFunction(Number(index) - importCount) ?? [],
    );
  }

  private onLine(line: string): void {
    const { observer } = this.start;
    if (observer === undefined) return this.log(line);
    this.writtenLines.push(line);
    this.scheduler.locateCall((_site, sp) =>
      this.passOnLines(this.symbols.activationsOnStack(sp).map(({ name }) => name)),
    );
    this.log(observer.textToLog(line));
  }

  private passOnLines(callers: readonly string[]): void {
    for (const line of this.writtenLines.splice(0)) this.start.observer?.onLine(line, callers);
  }

  private log(line: string): void {
    // Go indents the further lines of a message. An earlier `fatal error` was the program's own log line.
    if (!line.startsWith('\t')) this.fatalError = line.startsWith('fatal error: ') ? line : null;
    this.crashReport?.push(line);
    this.unsupportedCalls.onLog(line);
    const { recorder, trace } = this.host.world;
    if (line !== '' && this.crashReport !== null) recorder?.crashLines.add(trace.length);
    const { recovered, crashReport } = this;
    const level = crashReport === null ? levelOf(line) : 'error';
    if (recovered !== null && line.includes(recovered.text)) {
      this.recovered = null;
      this.start.onError(recovered.crash, true);
    } else if (crashReport === null && level === 'error')
      this.start.onError({ text: line, stack: [] }, false);
    if (line !== '') this.host.log(line, { level });
  }

  /** Handles a report of overlay/recover.go. */
  private onHandledPanic(value: string, stack: string, isExiting: boolean, isString: boolean): void {
    const [[text = ''], lines] = [value.split('\n', 1), stack.split('\n')];
    const crash = parseCrash(this.start.build, [`panic: ${text}`, ...lines]);
    this.recovered = { text, crash };
    // A deferred call of `os.Exit` ends the process before Go can print the panic.
    if (isExiting) this.start.onError(crash, true);
    const calls = this.panicCalls.splice(0);
    if (!hasCrashedHandler(calls, isString) || (isForwarded(calls) && this.handlerErrors.has(text))) return;
    this.handlerErrors.add(text);
    const isUnsupported =
      this.start.observer === undefined && this.unsupportedCalls.explain(crashCode, crash);
    if (!isUnsupported) this.start.onHandlerCrash(crash);
  }

  private exit(code: number, crash: GoCrash | null = null): void {
    for (const stream of [1, 2]) this.descriptors.close(stream);
    // The runtime prints a panic without passing a preemption point.
    this.passOnLines([]);
    const needsReason = code !== 0 && !this.host.isTerminating && this.start.observer === undefined;
    const isUnsupported = needsReason && this.unsupportedCalls.explain(code, crash);
    this.start.onExit({ code, crash, isUnsupported });
    this.host.exit(code);
    this.host.checkRunning();
  }

  private raise(signal: number): void {
    const disposition = signal === sigkill ? undefined : this.dispositions.get(signal);
    if (disposition === Disposition.notify) {
      if (!this.pendingSignals.includes(signal)) this.pendingSignals.push(signal);
      this.host.post(() => this.deliverSignal());
    } else if (disposition !== Disposition.ignore && fatalSignals.includes(signal)) this.exit(128 + signal);
  }

  private deliverSignal(): void {
    const { signalReceiver } = this;
    if (signalReceiver === null || this.pendingSignals.length === 0) return;
    this.signalReceiver = null;
    signalReceiver(this.pendingSignals.shift() as number);
  }

  private processCalls(): Imports {
    const { host, memory, scheduler, start } = this;
    const entropy = host.forkRandom().fork('entropy');
    const env = Object.entries(start.env).map(([name, value]) => `${name}=${value}`);
    return {
      ...stringListCalls(memory, 'args', start.argv),
      ...stringListCalls(memory, 'environ', env),
      symbols: (header: number, data: number, text: number) => this.symbols.locate(header, data, text),
      share: (sharedAt: number, memoryEndAt: number) => {
        if (this.instance !== null) this.instance.memoryEndAt = memoryEndAt;
        this.symbols.sharedAt = sharedAt;
        scheduler.locate(sharedAt);
      },
      clock_time_get: (_clock: number, _precision: bigint, at: number) =>
        memory.setUint64(at, scheduler.readWallNs()),
      random_get(at: number, length: number) {
        const bytes = memory.bytes(at, length);
        for (let i = 0; i < length; i++) bytes[i] = entropy.below(256);
        return 0;
      },
      // The runtime calls these two only to give way to other threads.
      sched_yield: () => 0,
      poll_oneoff: () => 0,
      main: () => {
        scheduler.onMain();
        this.unsupportedCalls.onMain();
      },
      hostname: (into: number, room: number) => memory.setText(into, room, host.name),
      crash: () => {
        // Go's report of a deadlock has the stack of only one goroutine.
        if (this.fatalError?.includes('all goroutines are asleep') === true)
          host.world.recorder?.takeSnapshot(noFailure.id);
        this.crashReport ??= this.fatalError === null ? [] : [this.fatalError];
      },
      handled_panic: (
        at: number,
        length: number,
        stackAt: number,
        stackLength: number,
        isExiting: number,
        isString: number,
      ) =>
        this.onHandledPanic(
          memory.text(at, length),
          memory.text(stackAt, stackLength),
          isExiting !== 0,
          isString !== 0,
        ),
      panic_call: (at: number, length: number, pathAt: number, pathLength: number, isRecovering: number) =>
        void this.panicCalls.push({
          name: memory.text(at, length),
          owner: ownerOf(start.build, memory.text(pathAt, pathLength)),
          isRecovering: isRecovering !== 0,
        }),
      sdk_output: (at: number, length: number) => handleSdkOutput(host, start.build, memory.text(at, length)),
      proc_exit: (code: number) =>
        this.exit(code & 255, this.crashReport && parseCrash(start.build, this.crashReport)),
      set_signal: (signal: number, disposition: number) => void this.dispositions.set(signal, disposition),
      signal_disposition: (signal: number) => this.dispositions.get(signal) ?? Disposition.default,
      next_signal: () =>
        this.block((finish) => {
          this.signalReceiver = finish;
          if (this.pendingSignals.length > 0) host.post(() => this.deliverSignal());
        }),
      unsupported: (at: number, length: number) => this.unsupported(memory.text(at, length)),
    };
  }

  private signalCalls(): SystemCalls {
    const { host, memory } = this;
    const kill = (pid: number, signal: number): number => {
      if (pid !== 0 && Math.abs(pid) !== host.pid) return Errno.ESRCH;
      this.raise(signal);
      return 0;
    };
    return {
      kill,
      tgkill: (pid, _thread, signal) => kill(pid, signal),
      exit_group: (code) => this.exit(code & 255),
      rt_sigprocmask: () => 0,
      /** A program restores the default to die from the signal that it has caught. */
      rt_sigaction: (signal, actionAt) => {
        const handler = actionAt === 0 ? null : memory.uint64(actionAt);
        if (handler !== 0 && handler !== 1) return this.unsupported('signal handlers outside os/signal');
        this.dispositions.set(signal, handler === 0 ? Disposition.default : Disposition.ignore);
        return 0;
      },
    };
  }

  private descriptorCalls(): Imports {
    const { memory, descriptors } = this;
    const transfer = (direction: 'read' | 'write'): Imports[string] =>
      catchingFileErrors(
        (fd: number, vector: number, _count: number, countAt: number) =>
          descriptors.get(fd)?.[direction](memory.vector(vector), countAt) ?? Errno.EBADF,
      );
    return {
      fd_read: transfer('read'),
      fd_write: transfer('write'),
      fd_close: (fd: number) => (descriptors.close(fd) ? 0 : Errno.EBADF),
      fd_fdstat_set_flags: () => 0,
      fd_fdstat_get(fd: number, at: number) {
        const { type, isPollable } = descriptors.get(fd) ?? {};
        if (type === undefined) return Errno.EBADF;
        return memory.setUint32(at, type | (isPollable === true ? nonBlockingFlag << 16 : 0));
      },
    };
  }
}

/** Creates WASI's two calls that pass a list of C strings. */
function stringListCalls(memory: Memory, name: string, list: readonly string[]): Imports {
  const strings = list.map((each) => Buffer.from(`${each}\0`));
  return {
    [`${name}_sizes_get`]: (countAt: number, bytesAt: number) =>
      memory.setUint32(countAt, strings.length) + memory.setUint32(bytesAt, Buffer.concat(strings).length),
    [`${name}_get`](pointersAt: number, at: number) {
      for (const [index, bytes] of strings.entries()) {
        memory.setUint32(pointersAt + 4 * index, at);
        memory.bytes(at, bytes.length).set(bytes);
        at += bytes.length;
      }
      return 0;
    },
  };
}
