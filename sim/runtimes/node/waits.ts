/**
 * Finds what a Node process is waiting for, in a replay that captures source lines.
 *
 * While promise hooks are enabled, V8 creates a promise for each `await`, as it does for `then`. Its parent
 * is the awaited promise, its stack is that of the `await`, and it settles when the function resumes. So the
 * unsettled promises that have a parent are the suspended functions. Of a chain of them, only the innermost
 * in the user's code is reported:
 *
 *     await handle()  ->  await pool.connect()  ->  a promise of pg-pool
 *     left out            `source`                  `inside`
 */
import { promiseHooks } from 'node:v8';
import { framesOf, type StackFrame } from '../../run/world/location.ts';
import type { BlockedTask, RuntimeWaits } from '../../run/world/snapshot.ts';
import type { SourceLine } from '../../trace/violation.ts';
import { creationOf } from './call_sites.ts';
import { loopOf } from './event_loop.ts';
import { currentOrNone, type NodeProcess, realStackOf } from './process.ts';
import { msg } from '../../base/message.ts';

/** Formatting a stack is slow, so only this many of the oldest and of the newest promises are examined. */
const promisesMax = 1000;

const trackers = new Map<NodeProcess | null, WaitTracker>();
let removeHooks = (): void => undefined;

const keyOf = ({ file, line }: SourceLine): string => `${file}:${line}`;
const framesIn = (error: Error | undefined): StackFrame[] => (error ? framesOf(realStackOf(error)) : []);

/** Starts to track a new process. It stops when the process is released. */
export function trackWaits(process: NodeProcess): void {
  if (trackers.size === 0)
    removeHooks = promiseHooks.createHook({
      init: (promise, parent) => trackers.get(currentOrNone())?.onPromise(promise, parent),
      settled: (promise) => void trackers.get(currentOrNone())?.pending.delete(promise),
    }) as () => void;
  trackers.set(process, new WaitTracker(process));
  process.cleanups.add(() => trackers.delete(process) && trackers.size === 0 && removeHooks());
}

/** Returns the tracker of a process, if it has one. */
export function waitTrackerOf(process: NodeProcess): WaitTracker | undefined {
  return trackers.get(process);
}

/** The unsettled promises of one process. A time is the index of a `markMoment` call. */
class WaitTracker {
  readonly pending = new Map<object, { readonly parent: object; readonly since: number }>();
  private readonly process: NodeProcess;
  private moment = -1;
  private isMarked = false;

  constructor(process: NodeProcess) {
    this.process = process;
  }

  /** Call it before each turn. */
  onTurn(): void {
    this.process.own(loopOf).onTimerFired = () => (this.isMarked = false);
    this.isMarked = false;
  }

  onPromise(promise: object, parent: object | undefined): void {
    if (parent === undefined) return;
    if (!this.isMarked) {
      this.process.system.send.markMoment();
      this.moment++;
      this.isMarked = true;
    }
    this.pending.set(promise, { parent, since: this.moment });
  }

  /** Call it when the process is about to exit because its event loop is empty. */
  onIdleExit(): void {
    const task = this.tasks().findLast(({ isInLibrary }) => !isInLibrary);
    this.process.system.send.addIdleExit(task?.source);
  }

  /** Call it while the process is the current one. */
  describe(): RuntimeWaits<number> {
    return { tasks: this.tasks() };
  }

  private tasks(): BlockedTask<number>[] {
    const all = [...this.pending];
    const awaits = all
      .filter((_, at) => at < promisesMax || at >= all.length - promisesMax)
      .flatMap(([promise, { parent, since }]) => {
        const awaited = framesIn(creationOf(parent));
        const own = framesIn(creationOf(promise));
        // detcd itself awaits the promise of a library that a workload's operation returns.
        const caller = awaited.findIndex(({ isDependency }) => !isDependency);
        const frames = own[0]?.isAsync === false ? own : caller > 0 ? awaited.slice(caller) : [];
        const [top] = frames;
        return top === undefined || top.isAsync ? [] : { top, frames, awaited, since };
      });
    // By line: the innermost of the waits that it has led to, in the user's code and in dependencies.
    const callers = new Set<string>();
    const insides = new Map<string, StackFrame[]>();
    for (const { top, frames, awaited } of awaits) {
      for (const { source, isDependency } of frames.slice(1))
        if (isDependency === top.isDependency && keyOf(source) !== keyOf(top.source))
          callers.add(keyOf(source));
      const stack = top.isDependency ? frames : awaited;
      const at = stack.findIndex(({ isDependency }) => !isDependency);
      if (at <= 0) continue;
      const key = keyOf((stack[at] as StackFrame).source);
      if (at > (insides.get(key)?.length ?? 0)) insides.set(key, stack.slice(0, at));
    }
    const tasks = new Map<string, BlockedTask<number>>();
    for (const { top, since } of awaits) {
      const { source, isDependency: isInLibrary } = top;
      if (callers.has(keyOf(source))) continue;
      const inside = insides.get(keyOf(source)) ?? [];
      // One statement can create several promises, as `await fetch().then()` does.
      tasks.set(`${keyOf(source)} ${since}`, {
        reason: 'promise',
        awaited: msg('wait/promise', 'a promise'),
        source,
        isInLibrary,
        inside: inside.at(-1)?.source,
        since,
      });
    }
    return [...tasks.values()];
  }
}
