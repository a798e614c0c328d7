/**
 * `performance` and `node:perf_hooks`. Each process gets its own instance of Node's modules, on its machine's
 * clock, so marks, measures and observers work as in Node. No virtual time passes while code runs, so the
 * event loop always appears idle. Observers get no entries from Node itself, such as those of GC or HTTP.
 */
import perfHooks from 'node:perf_hooks';
import { builtinOf, defineBuiltin } from '../builtins.ts';
import { defineGlobal } from '../globals.ts';
import { instantiateBuiltin, internalBinding } from '../internals.ts';
import { reach } from '../isolation.ts';
import {
  awaitRealWork,
  current,
  currentOrNone,
  type NodeProcess,
  notSimulatedStub,
  replace,
  replaceMembers,
} from '../process.ts';
import { shapeLike } from '../shapes.ts';

const binding = internalBinding('performance') as Record<'observerCounts' | 'milestones', { length: number }>;
const noop = (): void => undefined;

const histograms = Object.getPrototypeOf(perfHooks.createHistogram()) as object;

function createPerfHooks(process: NodeProcess): object {
  reach(process, 'histograms', () => [histograms]);
  const now = (): number => process.uptimeMs;
  const originMs = process.wallMs - Math.floor(now());
  const eventLoopUtilization = (later = { idle: 0 }, earlier?: { idle: number }) => ({
    idle: earlier === undefined ? now() - later.idle : later.idle - earlier.idle,
    active: 0,
    utilization: 0,
  });
  const monitorEventLoopDelay = ({ resolution = 10 } = {}): object => {
    // Node's samples include the interval between them.
    const histogram = perfHooks.createHistogram();
    histogram.record(resolution * 1e6);
    return Object.assign(histogram, {
      enable: () => true,
      disable: () => true,
      reset: noop,
      [Symbol.dispose]: noop,
    });
  };
  const instances = new Map<string, { exports: object }>(
    Object.entries({
      'internal/perf/utils': {
        now,
        getMilestoneTimestamp: () => 0,
        getTimeOriginTimestamp: () => originMs,
        refreshTimeOrigin: noop,
      },
      'internal/perf/event_loop_utilization': replaceMembers(
        {},
        { eventLoopUtilization },
        perfHooks.performance,
      ),
      'internal/perf/event_loop_delay': shapeLike(
        perfHooks.monitorEventLoopDelay,
        monitorEventLoopDelay,
      ) as object,
    }).map(([id, exports]) => [id, { exports }]),
  );
  const performance = {
    ...binding,
    now,
    observerCounts: new Uint32Array(binding.observerCounts.length),
    milestones: new Float64Array(binding.milestones.length),
    loopIdleTime: now,
    uvMetricsInfo: () => [0, 0, 0],
    setupObservers: noop,
    updateGarbageCollectionTracking: noop,
  };
  const modules = (id: string): object | undefined => {
    if (id === 'timers') return builtinOf(process, id);
    if (id !== 'perf_hooks' && !id.startsWith('internal/perf/')) return undefined;
    if (!instances.has(id)) {
      const module = { exports: {} };
      instances.set(id, module);
      instantiateBuiltin(id, { modules, bindings: { performance }, process: process.api, module });
    }
    return instances.get(id)?.exports;
  };
  const hooks = modules('perf_hooks') as typeof perfHooks;
  // `fetch` reports each request here, and Node warns once it has buffered 250.
  replace(Object.getPrototypeOf(hooks.performance), 'markResourceTiming', () => () => undefined);
  // Such a window would move with the real clock.
  replace(
    hooks,
    'createSlidingWindowHistogram',
    (real) => (options?: { chunkDuration?: number }) =>
      options?.chunkDuration === undefined
        ? real(options)
        : notSimulatedStub('a histogram with chunkDuration')(),
  );
  return hooks;
}

/** Gives each process its own `performance`. */
export function installPerformance(): void {
  defineBuiltin('perf_hooks', createPerfHooks);
  const previousNs = new WeakMap<object, number>();
  replace(
    histograms,
    'recordDelta',
    () =>
      function (this: perfHooks.RecordableHistogram) {
        const { nowNs } = current();
        if (previousNs.has(this)) this.record(Math.max(1, nowNs - (previousNs.get(this) as number)));
        previousNs.set(this, nowNs);
      },
  );
  // This estimate is computed on the thread pool.
  replace(
    Object.getPrototypeOf(histograms),
    'qrde',
    (real) =>
      function (this: object, options: unknown) {
        return awaitRealWork(real.call(this, options) as Promise<unknown>);
      },
  );
  replace(perfHooks.performance, 'now', () => () => currentOrNone()?.uptimeMs ?? 0);
  for (const name of Object.keys(perfHooks).filter(
    (each) => /^performance/i.test(each) && each in globalThis,
  ))
    defineGlobal(
      name,
      (process) => Reflect.get(builtinOf(process, 'perf_hooks'), name),
      Reflect.get(perfHooks, name),
    );
}
