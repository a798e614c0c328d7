import type { CDPSession, Page } from 'playwright-core';

export function percentile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? 0;
}

/**
 * Measures the time from navigation to the first frame, and the longest task. It avoids polling, which would
 * use CPU.
 */
export function measureLoad(page: Page, link: string): Promise<{ loadMs: number; longestTaskMs: number }> {
  return page.evaluate(`(async () => {
    window.longTasks.length = 0;
    await new Promise((done, fail) => {
      new PerformanceObserver((marks) => marks.getEntriesByName('detcd painted').length > 0 && done()).observe({ type: 'mark' });
      setTimeout(() => fail(new Error('nothing was painted')), 30_000);
      location.hash = ${JSON.stringify(link)};
    });
    const [load] = performance.getEntriesByName('detcd load').slice(-1);
    const [painted] = performance.getEntriesByName('detcd painted').slice(-1);
    await new Promise((done) => setTimeout(done, 500));
    return { loadMs: painted.startTime - load.startTime, longestTaskMs: Math.max(0, ...window.longTasks) };
  })()`);
}

/** Measures frame durations while the wheel zooms from the whole run to 4 ms. */
export function measureZoom(page: Page, durationNs: number, frames = 180): Promise<number[]> {
  return page.evaluate(`(async () => {
    const overlay = document.querySelector('svg.overlay');
    const box = overlay.getBoundingClientRect();
    document.body.dispatchEvent(new KeyboardEvent('keydown', { key: '0', bubbles: true }));
    await new Promise((done) => setTimeout(done, 100));
    const delta = -Math.log2(${durationNs} / 4e6) / ${frames} / 0.002;
    const frame = () => new Promise((done) => requestAnimationFrame(done));
    const deltas = [];
    let before = await frame();
    for (let i = 0; i < ${frames}; i++) {
      overlay.dispatchEvent(new WheelEvent('wheel', { deltaY: delta, clientX: box.left + box.width * 0.6, clientY: box.top + 200, bubbles: true, cancelable: true }));
      const now = await frame();
      deltas.push(now - before);
      before = now;
    }
    return deltas;
  })()`);
}

/** Measures the stage's mean frame duration in ms, at 1920x1080 and normal speed. */
export async function measureStage(
  page: Page,
  link: string,
  frames = 300,
): Promise<Record<'frameMs' | 'scriptMs' | 'taskMs', number>> {
  await page.setViewportSize({ width: 1920, height: 1080 });
  await page.evaluate(`location.hash = ${JSON.stringify(link)}`);
  await page.waitForSelector('.ring-view:not([aria-busy]) .ring-machines circle', { timeout: 300_000 });
  const session = await page.context().newCDPSession(page);
  await session.send('Performance.enable', { timeDomain: 'threadTicks' });
  const frameMs = await page.evaluate<number>(`(async () => {
    const frame = () => new Promise((done) => requestAnimationFrame(done));
    const go = document.querySelector('.ring-go');
    go.click();
    for (let i = 0; i < 30; i++) await frame();
    const began = await frame();
    let now = began;
    for (let i = 0; i < ${frames}; i++) now = await frame();
    if (go.textContent !== 'Pause') throw new Error('playback ended before it was measured');
    return (now - began) / ${frames};
  })()`);
  const { metrics } = await session.send('Performance.getMetrics');
  const perFrameMs = (of: string): number =>
    (1000 * (metrics.find(({ name }) => name === of)?.value ?? Number.NaN)) / (frames + 31);
  return { frameMs, scriptMs: perFrameMs('ScriptDuration'), taskMs: perFrameMs('TaskDuration') };
}

/**
 * Measures the work for one input: its handler plus the next frame's task. Waiting for the display is
 * excluded.
 */
const workOf = `async (act) => {
  let frameStart = 0;
  let handler = 0;
  const done = new Promise((resolve) => {
    requestAnimationFrame(() => {
      const started = performance.now();
      act();
      handler = performance.now() - started;
      requestAnimationFrame(() => {
        frameStart = performance.now();
        const channel = new MessageChannel();
        channel.port1.onmessage = () => resolve(performance.now());
        channel.port2.postMessage(0);
      });
    });
  });
  return handler + (await done) - frameStart;
}`;

/** Measures seeks by URL to random windows of 1 ms to 10 s, each with a random event selected. */
export function measureSeeks(
  page: Page,
  link: string,
  events: number,
  durationNs: number,
  count = 200,
): Promise<number[]> {
  return page.evaluate(`(async () => {
    const work = ${workOf};
    let state = 12345;
    const times = [];
    for (let i = 0; i < ${count}; i++) {
      state = (Math.imul(state, 1103515245) + 12345) >>> 0;
      const event = state % ${events};
      const length = 1e6 * 10 ** (i % 5);
      const from = Math.floor((state / 2 ** 32) * (${durationNs} - length));
      const changed = new Promise((resolve) => addEventListener('hashchange', resolve, { once: true }));
      const started = performance.now();
      location.hash = ${JSON.stringify(link)} + '&from=' + from + '&to=' + (from + length) + '&sel=' + event;
      await changed;
      const handled = performance.now() - started;
      times.push(handled + await work(() => {}));
    }
    return times;
  })()`);
}

export function measureSteps(page: Page, count = 200): Promise<number[]> {
  return page.evaluate(`(async () => {
    const work = ${workOf};
    const times = [];
    for (let i = 0; i < ${count}; i++)
      times.push(await work(() => document.body.dispatchEvent(new KeyboardEvent('keydown', { key: '.', bubbles: true }))));
    return times;
  })()`);
}

/** Measures how long each search of the whole run takes. */
export function measureSearches(page: Page, queries: readonly string[]): Promise<number[]> {
  return page.evaluate(`(async () => {
    const input = document.querySelector('.search-input');
    performance.clearMeasures('detcd search');
    for (const query of ${JSON.stringify(queries)}) {
      input.value = query;
      input.dispatchEvent(new KeyboardEvent('keydown', { key: 'Enter', bubbles: true }));
      do await new Promise((done) => requestAnimationFrame(done));
      while (document.querySelector('.search-count').ariaBusy === 'true');
    }
    return performance.getEntriesByName('detcd search', 'measure').map(({ duration }) => duration);
  })()`);
}

/**
 * Measures the time to draw the causal cones of events across the run. The first measurement includes
 * building the happened-before relation, which later cones reuse.
 */
export function measureCones(page: Page, link: string, events: number, count = 20): Promise<number[]> {
  return page.evaluate(`(async () => {
    const work = ${workOf};
    const press = () => document.body.dispatchEvent(new KeyboardEvent('keydown', { key: 'c', bubbles: true }));
    const times = [];
    for (let i = 1; i <= ${count}; i++) {
      const changed = new Promise((resolve) => addEventListener('hashchange', resolve, { once: true }));
      location.hash = ${JSON.stringify(link)} + '&sel=' + Math.floor((i * ${events}) / ${count + 2});
      await changed;
      await work(() => {});
      times.push(await work(press));
      press();
    }
    return times;
  })()`);
}

/** Returns the JavaScript heap plus typed array memory, in MB, after a GC. */
export async function memoryMb(page: Page): Promise<number> {
  const session: CDPSession = await page.context().newCDPSession(page);
  await session.send('HeapProfiler.collectGarbage');
  const usage: { usedSize: number; backingStorageSize?: number } = await session.send('Runtime.getHeapUsage');
  await session.detach();
  return (usage.usedSize + (usage.backingStorageSize ?? 0)) / 1e6;
}
