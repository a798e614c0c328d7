/**
 * The worker thread's side of protocol.ts. It holds the simulated processes of all open runs, and runs one of
 * them at a time.
 */
import thread from 'node:process';
import { promiseHooks } from 'node:v8';
import { workerData } from 'node:worker_threads';
import { installCalls } from '../calls.ts';
import { installServedRequests } from '../served_requests.ts';
import { awaitDebugger, detachDebugger } from '../debugger.ts';
import { installDeterministicApis } from '../determinism/apis.ts';
import { loopOf } from '../event_loop.ts';
import { installAtomics } from '../children/atomics.ts';
import { installChildProcesses } from '../children/child_process.ts';
import { installWorkerThreads } from '../children/worker_threads.ts';
import { Channel } from '../channel.ts';
import { enterProbe, takeProbeResult } from '../loader/condition_probes.ts';
import { coverageCollector, startCoverage } from '../loader/coverage_collector.ts';
import { checkProgram, installModules, startProgram } from '../loader/program.ts';
import { setTurnBreakpoint } from '../loader/program_breakpoint.ts';
import { outsideProcesses, restoreSharedObjects, switchTo } from '../isolation.ts';
import { installHostAccess } from '../host_access.ts';
import { type HostInput, type InputLog, lookAgain, recording } from '../../../host/inputs.ts';
import { hasStalePackages } from '../loader/resolve.ts';
import { installInstrumentation } from '../instrumentation.ts';
import { handleSignal, installProcessObject } from '../process_object.ts';
import { current, Exit, locationOf, NodeProcess, sendHeartbeat, takeTurns, type Turn } from '../process.ts';
import type { RuntimeWaits } from '../../../run/world/snapshot.ts';
import { namedPaths } from '../../../host/project_paths.ts';
import type { NamedCall, TurnEvent, WorkerCalls, WorldCalls } from '../protocol.ts';
import { installBetterSqlite3 } from '../sqlite/better_sqlite3.ts';
import { installNodeSqlite } from '../sqlite/node_sqlite.ts';
import { installNodeTest, startTestFile } from '../test_runners/main.ts';
import { trackWaits, waitTrackerOf } from '../waits.ts';
import { watchHeap } from './heap_watch.ts';
import { installOperationCalls } from './operation_calls.ts';
import { watchTurns } from './turn_watch.ts';
import { startWorkload } from './workload_client.ts';
import { installWorkloadFetch } from './workload_fetch.ts';

/** The code that services, such as etcd, add to the worker thread. */
export interface WorkerExtensions {
  /** The programs that `startBuiltIn` can start, by name. */
  readonly builtIn: Readonly<Record<string, (process: NodeProcess) => void>>;
}

/**
 * `WorkerCalls` as the worker implements them. A method may return a Promise, and the calling thread then
 * blocks until it settles.
 */
type Served = {
  [Name in keyof WorkerCalls]: (
    ...args: Parameters<WorkerCalls[Name]>
  ) => ReturnType<WorkerCalls[Name]> | Promise<ReturnType<WorkerCalls[Name]>>;
};

function createCalls(
  channel: Channel<WorldCalls>,
  heartbeat: () => void,
  checkHeap: (process: NodeProcess) => void,
  { builtIn }: WorkerExtensions,
): Served {
  const processes = new Map<number, NodeProcess>();
  const logs = new Map<number, InputLog>();
  const recordFor = (session: number): void => {
    recording.log = logs.getOrInsertComputed(session, () => new Set());
  };
  const encode = createInputEncoder();
  function* release(ids: readonly number[]): Generator<Turn, void> {
    for (const id of ids) {
      const process = processes.get(id);
      if (process === undefined) continue;
      processes.delete(id);
      process.markOver();
      switchTo(process);
      yield { process, work: () => process.cleanups.forEach((each) => process.attempt(each)) };
    }
  }
  return {
    refresh: () => outsideProcesses(() => (lookAgain(), !hasStalePackages())),
    compile(session, file, options) {
      recordFor(session);
      outsideProcesses(() => checkProgram(file, options));
    },
    awaitDebugger,
    detachDebugger,
    startCoverage,
    takeCoverage: (session) => coverageCollector()?.take(session) ?? [],
    takeProbeResult,
    turn(id, clocks, event, breakpoint) {
      setTurnBreakpoint(breakpoint, clocks);
      if (event[0] === 'start') {
        switchTo(null);
        const started = new NodeProcess(event[1], clocks[0], channel.other);
        processes.set(id, started);
        if (started.spec.capture === 'sources') trackWaits(started);
      }
      const process = processes.get(id) as NodeProcess;
      recordFor(process.spec.session);
      coverageCollector()?.enter(process);
      enterProbe(process, clocks[2]);
      switchTo(process);
      if (process.nowNs !== clocks[0]) process.errors.onTimePassed();
      [process.nowNs, process.wallMs] = clocks;
      checkHeap(process);
      return takeTurns(
        runOrExit(process, event[0] === 'start', () => handle(process, event, builtIn)),
        heartbeat,
      );
    },
    describeWaits: (id) => takeTurns(describeWaits(processes.get(id)), heartbeat),
    release: (ids) => takeTurns(release(ids), heartbeat),
    async closeSession(session) {
      await takeTurns(
        release([...processes].flatMap(([id, { spec }]) => (spec.session === session ? [id] : []))),
        heartbeat,
      );
      restoreSharedObjects();
      const inputs = [...(logs.get(session) ?? [])];
      logs.delete(session);
      recording.log = null;
      return outsideProcesses(() => inputs.map(encode));
    },
  };
}

/** Stacks are formatted in a turn, because their paths are the process's own. */
function* describeWaits(
  process: NodeProcess | undefined,
): Generator<Turn, ReturnType<WorkerCalls['describeWaits']>> {
  if (process === undefined) return undefined;
  let waits = undefined as RuntimeWaits<number> | undefined;
  switchTo(process);
  yield { process, work: () => (waits = waitTrackerOf(process)?.describe()) };
  return waits && { ...waits, paths: namedPaths() };
}

/** Each run uses thousands of the same inputs, and a number is much cheaper to send. */
function createInputEncoder(): (input: HostInput) => HostInput | number {
  const byIdentity = new WeakMap<HostInput, number>();
  const byValue = new Map<string, number>();
  return (input) => {
    const known = byIdentity.get(input);
    if (known !== undefined) return known;
    const key = `${input.kind} ${input.value} ${input.subject}`;
    const equal = byValue.get(key);
    byIdentity.set(input, equal ?? byValue.size);
    if (equal === undefined) byValue.set(key, byValue.size);
    return equal ?? input;
  };
}

/**
 * Runs `work` in a process, and then ends the process if no handle keeps it alive. Returns the queued system
 * calls that the process has not sent yet.
 */
function* runOrExit(process: NodeProcess, isStart: boolean, work: () => void): Generator<Turn, NamedCall[]> {
  const loop = process.own(loopOf);
  const isIdle = (): boolean => (loop.updateHandle(), process.activeHandles.size === 0 && !process.isOver);
  waitTrackerOf(process)?.onTurn();
  // With a top-level await, only the first and the last turn are known to run the top level.
  const promises: object[] = [];
  const isWatched = (isStart || process.isLoading) && !('builtIn' in process.spec.executable);
  const stop = isWatched ? (promiseHooks.onInit((each) => promises.push(each)) as () => void) : undefined;
  yield { process, work };
  stop?.();
  if (isStart || !process.isLoading) for (const each of promises) process.mainPromises.add(each);
  if (isIdle()) yield { process, work: () => process.announceExit() };
  if (isIdle()) yield { process, work: () => (waitTrackerOf(process)?.onIdleExit(), process.exitWhenIdle()) };
  loop.endTurn();
  return process.takeBatch();
}

/**
 * Ends the current turn of a program's worker thread in the middle of its code, and blocks this real thread
 * until the next call. If that is not the wake-up, the worker thread has been ended.
 */
function suspendTurn(channel: Channel<WorldCalls>): 'ok' | 'timed-out' {
  const process = current();
  if (process.isOver) throw new Exit();
  const [name, args] = channel.suspend(process.takeBatch());
  const [, clocks, event, breakpoint] = args as Parameters<WorkerCalls['turn']>;
  if (name !== 'turn' || event[0] !== 'wake') {
    process.markOver();
    throw new Exit();
  }
  [process.nowNs, process.wallMs] = clocks;
  enterProbe(process, clocks[2]);
  setTurnBreakpoint(breakpoint, clocks);
  sendHeartbeat();
  return event[1];
}

function handle(process: NodeProcess, event: TurnEvent, builtIn: WorkerExtensions['builtIn']): void {
  switch (event[0]) {
    case 'callback':
      return process.invoke(event[1], event.slice(2));
    case 'start': {
      const { executable } = event[1];
      if ('builtIn' in executable) return builtIn[executable.builtIn]?.(process);
      if (executable.isWorkload === true) return startWorkload(process, executable);
      if (executable.test !== undefined) {
        // A process with a server runs the program under test too, which must get Node's own `fetch`.
        installWorkloadFetch(process, () =>
          process.activeHandles.values().some(({ what }) => what === 'server'),
        );
        return startTestFile(process, executable);
      }
      return process.attempt(() => startProgram(process, executable), 'main');
    }
    case 'signal':
      return handleSignal(process, event[1]);
    case 'wake':
      throw new Error('internal error: a thread was woken that does not wait');
    case 'graceExpired':
      return process.system.send.outlivedGrace(
        [...process.activeHandles].map(({ what, createdAt: made }) => ({
          what,
          ...(made && locationOf(made)),
        })),
      );
  }
}

/**
 * Installs the simulated versions of Node's random, HTTP and global APIs, and then serves calls from
 * the simulation's thread forever.
 */
export function serveTurns(extensions: WorkerExtensions): Promise<never> {
  const channel = new Channel<WorldCalls>(workerData);
  const heartbeat = watchTurns(channel);
  const checkHeap = watchHeap((workerData as { youngBytes: number }).youngBytes);
  // Any earlier, Node would parse detcd's own maps, and the code cache would be off.
  thread.setSourceMapsEnabled(true);
  installDeterministicApis();
  installProcessObject();
  installCalls();
  installServedRequests();
  installOperationCalls();
  installChildProcesses();
  installWorkerThreads();
  installAtomics(() => suspendTurn(channel));
  channel.served = createCalls(channel, heartbeat, checkHeap, extensions);
  installInstrumentation();
  installHostAccess();
  installNodeTest();
  installNodeSqlite();
  installBetterSqlite3();
  installModules();
  return channel.serve();
}
