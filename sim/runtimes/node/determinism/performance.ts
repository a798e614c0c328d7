/**
 * `performance` and `node:perf_hooks`. Each process gets its own instance of Node's modules, on its machine's
 * clock (javascript/performance.ts).
 */
import perfHooks from 'node:perf_hooks';
import { performanceOn } from '../../javascript/performance.ts';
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

const binding = internalBinding('performance') as object;
const noop = (): void => undefined;

const histograms = Object.getPrototypeOf(perfHooks.createHistogram()) as object;

function createPerfHooks(process: NodeProcess): object {
  reach(process, 'histograms', () => [histograms]);
  const { utils, eventLoopUtilization, binding: own } = performanceOn(() => process.uptimeMs, process.wallMs);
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
      'internal/perf/utils': utils,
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
  const performance = { ...binding, ...own };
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
