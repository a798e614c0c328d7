/**
 * Measures the CPU time in which each lesson's experiment responds to its controls, once its worker is warm.
 * The times are those of the threads in Chromium's own trace, so the machine's load hardly affects them.
 */
import type { Page } from 'playwright-core';
import { TestBrowser } from '../../../test/e2e/browser/browser.ts';
import { missingBrowser } from '../../../test/e2e/browser/chromium.ts';
import { PageFiles } from '../../../test/e2e/browser/page_files.ts';
import { percentile } from '../../../test/e2e/browser/page_metrics.ts';

const lessonIds = ['majority', 'split-vote', 'wal', 'read-index', 'mvcc', 'lease'];
const targetMs = 100;
/** The number of moves that warm the worker up, and the number that is then measured. */
const moves = 21;

interface TraceEvent {
  readonly name: string;
  readonly pid: number;
  readonly tid: number;
  /** The start in wall time, and the duration in the thread's CPU time, in microseconds. */
  readonly ts: number;
  readonly tdur?: number;
  readonly args?: { readonly name?: string };
}

/** Moves every control through its range. After each move, waits until its first outcome is painted. */
function moveControls(page: Page): Promise<void> {
  return page.evaluate(`(async () => {
    const view = document.querySelector('.experiment');
    const painted = () => new Promise((done) => requestAnimationFrame(() => setTimeout(done)));
    const answered = () => new Promise((done) => {
      new MutationObserver((_, observer) => done(observer.disconnect())).observe(view.querySelector('.experiment-picture'), { childList: true });
    });
    for (let move = 0; move < ${moves}; move++) {
      console.timeStamp('move');
      const [first, second] = view.querySelectorAll('[type=range]');
      const choices = view.querySelectorAll('[type=radio]:not(:checked)');
      if (first === undefined) choices[move % choices.length].click();
      else {
        const input = second !== undefined && move % 4 === 1 ? second : first;
        input.value = Number(input.min) + ((input.max - input.min) * move) / ${moves - 1};
        input.dispatchEvent(new Event('input'));
      }
      await answered();
      await painted();
    }
  })()`);
}

/** Returns the CPU time of each move in ms, in the worker and in the page's main thread. */
async function measureMoves(page: Page): Promise<(readonly [worker: number, main: number])[]> {
  const session = await page.context().newCDPSession(page);
  const events: TraceEvent[] = [];
  session.on('Tracing.dataCollected', ({ value }) => events.push(...(value as unknown as TraceEvent[])));
  const includedCategories = ['devtools.timeline', 'disabled-by-default-devtools.timeline'];
  await session.send('Tracing.start', { traceConfig: { includedCategories } });
  await moveControls(page);
  await Promise.all([
    new Promise((done) => session.once('Tracing.tracingComplete', done)),
    session.send('Tracing.end'),
  ]);
  const marks = events.filter(({ name }) => name === 'TimeStamp').toSorted((a, b) => a.ts - b.ts);
  const own = events.filter(({ pid }) => pid === marks[0]?.pid);
  const cpuMs = (thread: string, move: number): number => {
    const threads = own.filter(({ args }) => args?.name === thread).map(({ tid }) => tid);
    const [from, to] = [marks[move]?.ts ?? 0, marks[move + 1]?.ts ?? Infinity];
    return own
      .filter(({ name, tid, ts }) => name === 'RunTask' && threads.includes(tid) && ts >= from && ts < to)
      .reduce((sum, { tdur = 0 }) => sum + tdur / 1000, 0);
  };
  return marks.map((_, move) => [cpuMs('DedicatedWorker thread', move), cpuMs('CrRendererMain', move)]);
}

async function main(): Promise<void> {
  if (missingBrowser !== null) throw new Error(missingBrowser);
  const files = new PageFiles();
  const home = await files.serve();
  const browser = await TestBrowser.launch();
  try {
    for (const id of lessonIds) {
      const { page } = await browser.open(`${home}#lesson=${id}&experiment`, { reducedMotion: 'reduce' });
      await page.waitForSelector('.experiment-figure');
      await moveControls(page);
      const times = await measureMoves(page);
      await page.close();
      const median = (values: readonly number[]): string => percentile(values, 0.5).toFixed(0).padStart(3);
      const slowestMs = Math.max(...times.map(([inWorker, inPage]) => inWorker + inPage));
      process.stdout.write(
        `${slowestMs <= targetMs ? 'ok  ' : 'MISS'} ${id.padEnd(11)} median ${median(times.map(([ms]) => ms))} ms in the worker and ` +
          `${median(times.map(([, ms]) => ms))} ms in the page; slowest ${slowestMs.toFixed(0).padStart(3)} ms in both  target ${targetMs} ms\n`,
      );
    }
  } finally {
    await browser.close();
    await files.close();
  }
}

await main();
