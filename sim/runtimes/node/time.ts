/**
 * `Date` and `performance` for Node programs. They use the clock of the machine whose process is currently
 * running. Timers are in event_loop.ts.
 */
import perfHooks from 'node:perf_hooks';
import { installTimers } from './event_loop.ts';
import { current, currentOrNone, replace } from './process.ts';

export function abortError({ reason: cause }: AbortSignal): Error {
  return Object.assign(new Error('The operation was aborted', { cause }), {
    name: 'AbortError',
    code: 'ABORT_ERR',
  });
}

const wallMs = (): number => currentOrNone()?.wallMs ?? 0;
const uptimeMs = (): number => currentOrNone()?.uptimeMs ?? 0;

export function installTime(): void {
  installTimers();
  installDate();
  installPerformance();
}

function installDate(): void {
  const RealDate = Date;
  RealDate.now = wallMs;
  globalThis.Date = RealDate.prototype.constructor = new Proxy(RealDate, {
    apply: () => new RealDate(wallMs()).toString(),
    construct: (target, args, made) =>
      Reflect.construct(target, args.length === 0 ? [wallMs()] : args, made === Date ? target : made),
  });
  const formats = Intl.DateTimeFormat.prototype;
  const format = Object.getOwnPropertyDescriptor(formats, 'format') as {
    get: () => (date: number) => string;
  };
  Object.defineProperty(formats, 'format', {
    get() {
      return (date = wallMs()) => format.get.call(this)(date);
    },
  });
  replace(
    formats,
    'formatToParts',
    (original) =>
      function (this: object, date: unknown = wallMs()) {
        return original.call(this, date);
      },
  );
}

/**
 * Replaces `performance`. The event loop always appears idle, and observers receive no entries, such as GC.
 */
function installPerformance(): void {
  const { performance } = perfHooks;
  replace(performance, 'now', () => uptimeMs);
  Object.defineProperty(performance, 'timeOrigin', { get: () => wallMs() - Math.floor(uptimeMs()) });
  replace(performance, 'mark', (mark) => (name: string, options?: object) => {
    current().cleanups.add(clearMarks);
    return mark.call(performance, name, { startTime: uptimeMs(), ...options });
  });
  replace(
    performance,
    'measure',
    (measure) =>
      (name: string, start: unknown, end: unknown = uptimeMs()) =>
        measure.call(performance, name, typeof start === 'object' ? start : { start: start ?? 0, end }),
  );
  replace(performance, 'markResourceTiming', () => () => undefined);
  replace(performance, 'eventLoopUtilization', () => () => ({ idle: uptimeMs(), active: 0, utilization: 0 }));
  replace(perfHooks.PerformanceObserver.prototype, 'observe', () => () => undefined);
  replace(perfHooks, 'monitorEventLoopDelay', () => () => {
    const histogram = perfHooks.createHistogram();
    histogram.record(1);
    return Object.assign(histogram, { enable: () => true, disable: () => true, reset: () => undefined });
  });
}

/**
 * Clears all performance marks and measures. Node keeps them per thread, so they would otherwise leak between
 * runs.
 */
export function clearMarks(): void {
  performance.clearMarks();
  performance.clearMeasures();
}
