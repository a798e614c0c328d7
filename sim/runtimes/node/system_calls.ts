/**
 * The system calls of a Node process. They run in the simulation's thread, on the process's `ProcessHost`.
 */
import { StringDecoder } from 'node:string_decoder';
import { partitionPoint } from '../../../core/base/binary_search.ts';
import { nsPerMs } from '../../../core/limits.ts';
import type { LogLevel } from '../../../core/ports.ts';
import { reportObstacle } from '../../run/machines/obstacles.ts';
import { LineSplitter } from '../../run/machines/line_splitter.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { Obstacle } from '../../trace/obstacle.ts';
import { Kind, logLevelNames } from '../../trace/kinds.ts';
import { type StructuredMessage, msg } from '../../base/message.ts';
import type { SourceLine, SourceLocation } from '../../trace/violation.ts';
import type { SyncKind } from '../../world/disk/filesystem.ts';
import { FileError } from '../../world/disk/inodes.ts';
import type { SocketAddress } from '../../world/ports.ts';
import { hitCollectors, type LoadedSource, type RawHit } from './breakpoint/hit_collector.ts';
import { Mounts } from '../../host/mounts.ts';
import { inputsOf } from '../../host/inputs.ts';
import { type CallbackId, dispatch, type NamedCall, withoutForeignFrames } from './protocol.ts';
import { RemoteProcess } from './remote_process.ts';
import type { FiredTimer } from '../../world/heartbeats.ts';
import type { HeaderList } from '../../protocols/hpack.ts';
import {
  descriptionLengthMax,
  type TracedCall,
  TracedGrpcStream,
  traceRequest,
} from '../../run/machines/traced_call.ts';
import type { CallFacts } from '../../run/world/recorder.ts';
import { networkCalls } from './network_calls.ts';
import { sqlCalls } from './sql_calls.ts';

/** The line of the user's program at which something happened, if it is known. */
export interface Located {
  readonly location?: SourceLocation;
}

/**
 * The way in which an error got out of a program:
 *
 * - `main`: the entry module threw it, or a promise of its top level was rejected with it.
 * - `throw`: a callback threw it.
 * - `rejection`: another promise was rejected with it, and had no handler.
 * - `workload`: a workload's own function was rejected with it.
 */
export type Escape = 'main' | 'throw' | 'rejection' | 'workload';

/** An error of a program, as plain data. */
export interface ThrownError extends Pick<NodeJS.ErrnoException, 'name' | 'message' | 'stack' | 'code'> {
  readonly escape: Escape;
  /** See `ProgramFailure.isBug`. */
  readonly isBug: boolean;
  /** The result of `assertionOf`. */
  readonly assertion: readonly string[] | undefined;
  /** Set for an `error` event without a listener: the emitter's class, and the stack of the `emit`. */
  readonly emitted?: { readonly emitter: string; readonly stack: string } | undefined;
}

/**
 * The system calls that are handled differently for a user's program and for a program built into detcd, such
 * as the etcd gateway.
 */
export interface Supervisor {
  /**
   * Called when the process has exited, by itself or because of a signal. `thrown` is the uncaught error that
   * ended it, if any. If `bySignal`, the code is 128 plus the signal's number.
   */
  exit(code: number, thrown?: ThrownError, bySignal?: boolean): void;
  /** Called when the process prints an error that it has caught. `isNew` is set the first time. */
  printedError(error: ThrownError, isNew: boolean): void;
  /**
   * Called when `host` did not resolve (`port` is then null), or when none of its `machines` accepted a
   * connection.
   */
  unreachable(
    host: string,
    port: SocketAddress['port'] | null,
    machines: readonly number[],
    where: Located,
  ): void;
  /**
   * Called when the grace period after SIGTERM is over. `handles` are the timers, sockets and other handles
   * that kept the process alive.
   */
  outlivedGrace(handles: readonly ({ readonly what: string } & Located)[]): void;
}

/** Everything that a process in the worker can call. */
export type SystemCalls = ReturnType<typeof createSystemCalls> & Supervisor;

/**
 * Creates the system calls that every process has. Real paths are removed from log lines before they are
 * passed to `log`.
 */
export function createSystemCalls(process: RemoteProcess, log: ProcessHost['log']) {
  const { host } = process;
  const mounts = new Mounts();
  host.files.mount(mounts.recordedIn(inputsOf(host.world)));
  return {
    ...timerCalls(process),
    ...networkCalls(process),
    ...fileCalls(process),
    ...sqlCalls(host),
    ...logCalls(host, (text, options) => log(mounts.hideRealPaths(withoutForeignFrames(text)), options)),
    ...requestCalls(host),
    ...recorderCalls(process),
    addSources: (sources: readonly LoadedSource[]): void =>
      hitCollectors.get(host.world)?.addSources(sources),
    addHit: (hit: RawHit): boolean =>
      hitCollectors.get(host.world)?.addHit(host.machine.number, hit) === true,
    mount: (path: string, folder: string): void => mounts.add(path, folder),
    reportFullHeap(limitBytes: number): void {
      const holder = msg(
        'memory/programs',
        'The variables of its Node programs fill it: look for a leak, first in {machine}, which ran last',
        { machine: host.name },
      );
      if (!host.world.isOver) host.world.memory.reached ??= { kind: 'programs', limitBytes, holder };
    },
    /** Adds a warning to the run. Equal warnings are listed once. */
    warn: (message: StructuredMessage, where: Located = {}): void => host.world.warn(message, where),
    /** Lists something that a pass says nothing about. */
    noteUnchecked: (message: StructuredMessage): void => host.world.warn(message, { kind: 'unchecked' }),
    reportObstacle: (obstacle: Omit<Obstacle, 'machine'>, where: Located = {}): void =>
      host.root.onUnsupported === null
        ? reportObstacle(host.world, { ...obstacle, machine: host.name }, where)
        : host.root.onUnsupported(obstacle.name),
  };
}

/**
 * Starts a built-in program, such as the etcd gateway. `createCalls` returns the extra calls that it can make
 * besides the system calls. Its output goes to the trace, but not to `logs()`.
 */
export function startBuiltIn(
  host: ProcessHost,
  builtIn: string,
  createCalls: (process: RemoteProcess) => object,
): void {
  const {
    machine,
    world: { trace },
  } = host;
  const process = new RemoteProcess(host);
  const log: ProcessHost['log'] = (text, options) =>
    void trace.add(
      Kind.log,
      machine.number,
      machine.cause,
      logLevelNames.indexOf(options?.level ?? 'info'),
      trace.string(text),
    );
  const supervisor: Supervisor = {
    exit(code, thrown) {
      if (thrown !== undefined) host.reportUncaught(thrown);
      host.exit(code);
    },
    // Nothing needs reporting here: a built-in program connects only to its own peers, and has no SIGTERM
    // handler.
    printedError: () => undefined,
    unreachable: () => undefined,
    outlivedGrace: () => undefined,
  };
  process.start({ builtIn }, { ...createSystemCalls(process, log), ...supervisor, ...createCalls(process) });
}

function timerCalls(process: RemoteProcess) {
  const { host } = process;
  const armed = new Set<CallbackId>();
  const causes: { readonly firstTimer: number; readonly cause: number }[] = [];
  return {
    /** Remembers the current cause for the timers with this id and the following ones. */
    keepCause(firstTimer: number): void {
      const { cause } = host.machine;
      if (cause !== causes.at(-1)?.cause) causes.push({ firstTimer, cause });
    },
    /** Gives what the process does next the cause that was kept for this timer. */
    restoreCause(timer: number): void {
      const count = partitionPoint(causes, ({ firstTimer }) => firstTimer <= timer);
      host.machine.cause = causes[Math.max(0, count - 1)]?.cause ?? -1;
    },
    post(callback: CallbackId, delayNs: number): void {
      host.post(() => process.invoke(callback), delayNs);
    },
    setTimer(callback: CallbackId, delayNs: number): void {
      armed.add(callback);
      host.setTimer(delayNs, () => armed.delete(callback) && process.invoke(callback));
    },
    /** See `ProcessHost.runAhead`. Returns what the process's clocks show afterwards. */
    runAhead(durationNs: number): [nowNs: number, wallMs: number] {
      host.runAhead(durationNs);
      return [host.nowNs(), Number(host.wallNs() / BigInt(nsPerMs))];
    },
    noteTimeout: (delayNs: number): void => host.noteTimeout(delayNs),
    beginTimer: (): void => host.world.heartbeats.beginTimer(host.machine.number),
    endTimer: (timer: FiredTimer): void => host.world.heartbeats.endTimer(host.machine.number, () => timer),
    clearTimer: (callback: CallbackId): void => void armed.delete(callback),
  };
}

/** The outcome of a call on the filesystem. */
export type FileResult = { readonly value: unknown } | Pick<FileError, 'code'>;

function fileResultOf(call: () => unknown): FileResult {
  try {
    return { value: call() };
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    return { code: error.code };
  }
}

function fileCalls(process: RemoteProcess) {
  const { files } = process.host;
  const unwatchers = new Map<number, () => void>();
  return {
    /** Calls a method of `FileSystem` that takes and returns only data. */
    file: (call: NamedCall): FileResult => fileResultOf(() => dispatch(files, call)),
    fsync(descriptor: number, callback: CallbackId<[FileError['code'] | null]>, kind: SyncKind): void {
      const result = fileResultOf(() =>
        files.fsync(descriptor, (error) => process.invoke(callback, error), kind),
      );
      if ('code' in result) process.post(callback, result.code);
    },
    watchFile: (path: string, callback: CallbackId<[event: string, name: string]>): FileResult =>
      fileResultOf(() => {
        unwatchers.set(
          callback,
          files.watch(path, (event, name) => process.invoke(callback, event, name)),
        );
      }),
    unwatchFile(callback: number): void {
      unwatchers.get(callback)?.();
      unwatchers.delete(callback);
    },
  };
}

function logCalls(host: ProcessHost, log: ProcessHost['log']) {
  const streams = new Map<LogLevel, LineSplitter>();
  const decoders = new Map<LogLevel, StringDecoder>();
  const decode = (level: LogLevel, bytes: Uint8Array): string => {
    const decoder = decoders.getOrInsertComputed(level, () => new StringDecoder());
    return decoder.write(bytes);
  };
  // A frame is recognized by the line break before it, so it is removed before the split into lines.
  const streamOf = (level: LogLevel): LineSplitter =>
    streams.getOrInsertComputed(
      level,
      () => new LineSplitter((line) => log(line, { level }), withoutForeignFrames),
    );
  host.onOutputEnd(() => streams.forEach((stream) => stream.flush()));
  return {
    /** Logs a line. `fields` is the JSON of an object that was logged with it. */
    log: (level: LogLevel, text: string, fields?: string): void => log(text, { level, fields }),
    /** Writes to stdout or stderr, which are logged line by line. */
    print(level: LogLevel, data: string | Uint8Array): void {
      streamOf(level).write(typeof data === 'string' ? data : decode(level, data));
    },
  };
}

/** Creates the calls that pass detail to the run's recorder. */
function recorderCalls({ host: { world, machine }, moments }: RemoteProcess) {
  return {
    markMoment: (): void => void (world.recorder && moments.push(world.recorder.now(machine))),
    addIdleExit(awaited: SourceLine | undefined): void {
      world.recorder?.idleExits.push({ ...world.recorder.now(machine), lane: machine.number, awaited });
    },
    addRejection(lines: readonly SourceLine[]): void {
      world.recorder?.rejections.push({ ...world.recorder.now(machine), lane: machine.number, lines });
    },
    addServiceEvent: (description: StructuredMessage): void =>
      world.addServiceEvent(machine.number, description),
  };
}

/** An HTTP status, another outcome, or undefined if no response can arrive any more. */
export type CallOutcome = number | CallFacts['outcome'];

/**
 * Creates the calls that record a process's outgoing HTTP and gRPC requests in the trace. The process picks a
 * `key` for each request, to match its end with its start.
 */
function requestCalls(host: ProcessHost) {
  const calls = new Map<number, TracedCall>();
  const streams = new Map<number, TracedGrpcStream>();
  const closeCall = (key: number): void => {
    (calls.get(key) ?? streams.get(key))?.abandon();
    calls.delete(key);
    streams.delete(key);
  };
  host.onEnd(() => [...calls.keys(), ...streams.keys()].forEach(closeCall));
  return {
    beginCall: (key: number, request: string): void => void calls.set(key, traceRequest(host, request)),
    /** Names the connection that carries a request, for the run's recorder. */
    linkCall: (key: number, link: CallFacts): void => (calls.get(key) ?? streams.get(key))?.addFacts(link),
    endCall(key: number, outcome: CallOutcome): void {
      if (typeof outcome === 'number') calls.get(key)?.endWithHttpStatus(outcome);
      else if (outcome) calls.get(key)?.end(outcome.status, outcome.text.slice(0, descriptionLengthMax));
      // The request for an upgrade ends before it is linked to its connection.
      if (host.world.recorder === null || outcome === undefined) closeCall(key);
    },
    openGrpc: (key: number, path: string): void => void streams.set(key, new TracedGrpcStream(host, path)),
    writeGrpc: (key: number, bytes: Uint8Array): void => streams.get(key)?.onWrite(bytes),
    readGrpc: (key: number, bytes: Uint8Array): void => streams.get(key)?.onRead(bytes),
    readGrpcHeaders: (key: number, headers: HeaderList): void => streams.get(key)?.onHeaders(headers),
  };
}
