/**
 * Measures the CPU time of the open calls of all threads, and ends the endless ones (see watchdog.ts). The
 * inspector is used only once a call is overdue, so it never disturbs a healthy run.
 */
/* oxlint-disable no-await-in-loop */
import { writeSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { CallField } from '../world/open_call.ts';
import { processCpuMs, taskCpuMs } from './cpu_time.ts';
import { KnownSpins } from './loop_finder.ts';
import type { TurnSample } from './probe.ts';
import { ThreadInspector } from './thread_inspector.ts';
import { type LongCall, pollerOf, sharedCallTable } from './watchdog_table.ts';

const pollIntervalMs = 100;
const sampleIntervalMs = 2;
/** A chain of ticks or promises is mostly in Node's code, so it takes more samples to find the user's. */
const samplesMax = 200;
const locatedSamplesMin = 20;

const scenarios = new Map<string, KnownSpins>();
/** The CPU time at which each call was last examined. Infinity while it is, and once it has been ended. */
const examinedAtMs = new WeakMap<LongCall, number>();

function spinsOf({ scenario }: LongCall): KnownSpins {
  const spins = scenarios.get(scenario) ?? new KnownSpins();
  scenarios.set(scenario, spins);
  return spins;
}

/** A call is examined once at the short limit, and then each time that it has used its whole limit. */
function isDue(call: LongCall): boolean {
  const { cpuMs, limitMs } = call;
  const lastMs = examinedAtMs.get(call);
  if (lastMs === undefined) return cpuMs >= Math.min(limitMs, spinsOf(call).shortLimitMs);
  return Math.floor(cpuMs / limitMs) > Math.floor(lastMs / limitMs);
}

/** Resolves to null if the call returns meanwhile. */
async function takeSamples(thread: ThreadInspector, number: number): Promise<TurnSample[] | null> {
  const samples: TurnSample[] = [];
  for (let located = 0; samples.length < samplesMax && located < locatedSamplesMin;) {
    const sample = await thread.probe('sample', number);
    if (sample === null) return null;
    samples.push(sample);
    if (sample.lines.length > 0 || sample.turn === null) located++;
    await setTimeout(sampleIntervalMs);
  }
  return samples;
}

/** Ends the call if it is endless. Resolves to whether it was. */
async function examine(thread: ThreadInspector, call: LongCall, cpuMs: number): Promise<boolean> {
  const { number, limitMs, state } = call;
  const samples = await takeSamples(thread, number);
  if (samples === null) return false;
  // A script's loop may keep causing turns that end.
  if (samples.some(({ turn }) => turn === null || turn !== samples[0]?.turn)) {
    const message = cpuMs < limitMs ? null : await thread.probe('describeLoop', number);
    if (message !== null) await endProcess(message);
    return false;
  }
  const [spins, stacks] = [spinsOf(call), samples.map(({ lines }) => lines)];
  const lines = spins.recognize(stacks) ?? (cpuMs < limitMs ? undefined : spins.add(stacks));
  const mustAbort = lines === undefined ? null : await thread.probe('onSpin', number, lines);
  if (mustAbort === null) return false;
  if (mustAbort) await abort(thread, call);
  Atomics.store(state, CallField.isLeft, 1);
  Atomics.notify(state, CallField.isLeft);
  return true;
}

/** V8 responds to the request only when the thread is idle, so this waits for the call to close. */
async function abort(thread: ThreadInspector, { state, number }: LongCall): Promise<void> {
  void thread.post('Runtime.terminateExecution');
  while (state[CallField.number] === number && state[CallField.limitSeconds] !== 0)
    await setTimeout(sampleIntervalMs);
}

async function endProcess(message: string): Promise<void> {
  writeSync(2, `${message}\n`);
  // Close stderr first, or Node prints a misleading "Waiting for the debugger to disconnect". Test runners
  // replace `process.exit`, so emit `exit` and call `reallyExit` directly, as Node's own `process.exit` does.
  await new ThreadInspector(0).post('Runtime.evaluate', {
    expression: 'process.getBuiltinModule("fs").closeSync(2), process.emit("exit", 2), process.reallyExit(2)',
  });
}

async function handle(call: LongCall): Promise<void> {
  const { cpuMs } = call;
  examinedAtMs.set(call, Infinity);
  const thread = new ThreadInspector(call.threadId);
  const wasEndless = await examine(thread, call, cpuMs);
  thread.close();
  if (!wasEndless) examinedAtMs.set(call, cpuMs);
}

const poll = pollerOf(sharedCallTable(), { taskCpuMs, processCpuMs, wallMs: () => performance.now() });
let open: LongCall[] = [];
setInterval(() => {
  const before = open;
  open = poll();
  for (const call of before)
    if (!open.includes(call) && examinedAtMs.get(call) !== Infinity) spinsOf(call).onEnded(call.cpuMs);
  for (const call of open) if (isDue(call)) void handle(call);
}, pollIntervalMs);
