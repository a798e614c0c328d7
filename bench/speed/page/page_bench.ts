import { cpus, loadavg } from 'node:os';
import { gzipSync } from 'node:zlib';
import { runScenario } from '../../../sim/run/run.ts';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { encodeRunFile } from '../../../sim/trace/codec.ts';
import { jsonLines } from '../../../sim/trace/json_lines.ts';
import { syntheticRun } from '../../../test/viz/synthetic_trace.ts';
import { TestBrowser } from '../../../test/e2e/browser/browser.ts';
import { missingBrowser } from '../../../test/e2e/browser/chromium.ts';
import {
  measureCones,
  measureLoad,
  measureSearches,
  measureSeeks,
  measureStage,
  measureSteps,
  measureZoom,
  memoryMb,
  percentile,
} from '../../../test/e2e/browser/page_metrics.ts';
import { PageFiles } from '../../../test/e2e/browser/page_files.ts';

/** Each metric is the best of this many rounds, each in a fresh page. */
const rounds = 3;
/** Frame times are noisy, so a round uses the median of this many zoom sweeps. */
const sweeps = 3;
const queries = ['type:append', 'node:n1 kind:deliver', 'key:x', 'drop:true t:1s..20s', 'leader'];

interface Metric {
  readonly name: string;
  readonly unit: string;
  readonly limit: number;
  readonly values: number[];
}

const target = (name: string, unit: string, limit: number): Metric => ({ name, unit, limit, values: [] });

const metrics = {
  load: target('load to first picture', 'ms', 1000),
  task: target('longest task while loading', 'ms', 50),
  lines: target('the same from JSON lines', 'ms', 5000),
  zoom95: target('zoom sweep, frame p95', 'ms', 17.5),
  zoom99: target('zoom sweep, frame p99', 'ms', 34),
  zoomTask: target('longest task while zooming', 'ms', 500),
  seek: target('seek p95', 'ms', 50),
  step: target('step p95', 'ms', 16),
  search: target('search, the slowest of five', 'ms', 100),
  cone: target('causal cone p95', 'ms', 50),
  memory: target('memory', 'MB', 250),
  // A frame at 60 Hz is 16.7 ms. The rest allows for jitter in the display clock.
  stage5: target('stage, 5 machines, frame', 'ms', 17),
  // Unlike the frame time, this does not depend on what else the machine is doing.
  stage5Script: target('  its script CPU time', 'ms', 4),
  stage5Task: target('  its main thread CPU time', 'ms', 12),
  stage51: target('stage, 51 machines, frame', 'ms', 33.4),
};

async function round(browser: TestBrowser, home: string, events: number, durationNs: number): Promise<void> {
  const { page } = await browser.open(home);
  const link = 'trace=traces/bench.detcd';
  const { loadMs, longestTaskMs } = await measureLoad(page, link);
  metrics.load.values.push(loadMs);
  metrics.task.values.push(longestTaskMs);
  const frames: number[][] = [];
  await page.evaluate('window.longTasks.length = 0');
  // oxlint-disable-next-line no-await-in-loop
  for (let i = 0; i < sweeps; i++) frames.push(await measureZoom(page, durationNs));
  metrics.zoomTask.values.push(await page.evaluate<number>('Math.max(0, ...window.longTasks)'));
  const median = (share: number): number =>
    percentile(
      frames.map((deltas) => percentile(deltas, share)),
      0.5,
    );
  metrics.zoom95.values.push(median(0.95));
  metrics.zoom99.values.push(median(0.99));
  metrics.seek.values.push(percentile(await measureSeeks(page, link, events, durationNs), 0.95));
  metrics.step.values.push(percentile(await measureSteps(page), 0.95));
  metrics.search.values.push(Math.max(...(await measureSearches(page, queries))));
  metrics.memory.values.push(await memoryMb(page));
  // Measure cones after memory, because the first cone allocates a cache that is kept.
  metrics.cone.values.push(percentile(await measureCones(page, link, events), 0.95));
  await page.close();
  const { page: other } = await browser.open(home);
  metrics.lines.values.push((await measureLoad(other, 'trace=traces/bench.jsonl.gz')).loadMs);
  await other.close();
}

async function stageRound(browser: TestBrowser, home: string): Promise<void> {
  for (const [members, { values }] of [
    [5, metrics.stage5],
    [51, metrics.stage51],
  ] as const) {
    const { page: stagePage } = await browser.open(home);
    const link = `trace=traces/stage${members}.detcd&stage&t=3000000000`;
    const { frameMs, scriptMs, taskMs } = await measureStage(stagePage, link);
    values.push(frameMs);
    if (members === 5) {
      metrics.stage5Script.values.push(scriptMs);
      metrics.stage5Task.values.push(taskMs);
    }
    await stagePage.close();
  }
}

/** Exports a run as JSON Lines. It returns a buffer, because the result is too long for one string. */
function linesOf(run: ReturnType<typeof syntheticRun>): Buffer {
  return Buffer.concat([...jsonLines(run)].map((piece) => Buffer.from(piece)));
}

async function main(): Promise<void> {
  if (missingBrowser !== null) throw new Error(missingBrowser);
  const isStageOnly = process.argv[2] === 'stage';
  const events = isStageOnly ? 1000 : Number(process.argv[2] ?? 1_000_000);
  const run = syntheticRun({ events });
  const files = new PageFiles();
  files.write('bench.detcd', gzipSync(encodeRunFile(run)));
  files.write('bench.jsonl.gz', gzipSync(linesOf(run)));
  const busyCluster = findScenario('calm-days');
  if (busyCluster === undefined) throw new Error('there is no scenario calm-days');
  for (const members of [5, 51]) {
    const made = runScenario({
      scenario: busyCluster,
      seed: '1',
      bugs: [],
      members,
      clients: 5,
      durationMs: 9000,
    });
    files.write(`stage${members}.detcd`, gzipSync(encodeRunFile(made)));
  }
  const home = await files.serve();
  const browser = await TestBrowser.launch();
  const [busy = 0] = loadavg();
  process.stdout.write(
    `${events.toLocaleString('en-US')} events; ${cpus().length} cores, load ${busy.toFixed(1)} before the first round\n`,
  );
  try {
    for (let i = 0; i < rounds; i++) {
      if (!isStageOnly) await round(browser, home, events, run.info.summary.virtualNs);
      await stageRound(browser, home);
    }
  } finally {
    await browser.close();
    await files.close();
  }
  for (const { name, unit, limit, values } of Object.values(metrics)) {
    if (values.length === 0) continue;
    const best = Math.min(...values);
    const shown = `${best.toFixed(1)} ${unit}`.padStart(12);
    const all = values.map((value) => value.toFixed(1)).join(', ');
    process.stdout.write(
      `${best <= limit ? 'ok  ' : 'MISS'} ${name.padEnd(28)}${shown}  target ${limit} ${unit}  (${all})\n`,
    );
  }
}

await main();
