/**
 * The process of a `Sandbox`. It reads lines of JSON: a `SandboxSetup`, and then one seed at a time. It never
 * returns to the event loop, where Node would handle a solution's rejected promises.
 */
import { readSync, writeFileSync } from 'node:fs';
import { labStage } from '../../scenarios/lab/api.ts';
import { membersOfSeed } from '../../scenarios/lab/stages.ts';
import { verbatim } from '../../sim/base/message.ts';
import { withDefaults } from '../../sim/load/scenario_schema.ts';
import type { RunOutcome } from '../../sim/pool/worker_pool.ts';
import { runScenario } from '../../sim/run/run.ts';
import { locate } from '../../sim/run/world/location.ts';
import { resultOf } from '../../sim/search/swarm.ts';
import { createViolation } from '../../sim/trace/violation.ts';
import { isolatedProgram, useSourcesOf } from './realm.ts';
import type { SandboxReport, SandboxSetup } from './sandbox.ts';
import { builtInProfiles } from '../../sim/services/profiles.ts';

/** The descriptors of the pipes from and to the parent. Node makes stdin and stdout non-blocking. */
const [requests, reports] = [3, 4];
const heartbeatSeconds = 0.5;
let reportedAtSeconds = -Infinity;

/** Yields the parent's lines, and blocks while it waits for one. */
function* readLines(): Generator<string, void> {
  const [buffer, decoder] = [new Uint8Array(65_536), new TextDecoder()];
  let rest = '';
  for (let size = readSync(requests, buffer); size > 0; size = readSync(requests, buffer)) {
    const lines = (rest + decoder.decode(buffer.subarray(0, size), { stream: true })).split('\n');
    rest = lines.pop() ?? '';
    yield* lines;
  }
}

function report(outcome?: RunOutcome): void {
  const { user, system } = process.cpuUsage();
  const line: SandboxReport = { cpuSeconds: (user + system) / 1e6, outcome };
  writeFileSync(reports, `${JSON.stringify(line)}\n`);
  // The next run starts with a heartbeat.
  reportedAtSeconds = outcome === undefined ? process.uptime() : -Infinity;
}

function sendHeartbeat(): void {
  if (process.uptime() - reportedAtSeconds > heartbeatSeconds) report();
}

function runSeed(seed: string): RunOutcome {
  let errorId = 'lab/load';
  try {
    void program();
    errorId = 'run/no-exception';
    const file = runScenario({ scenario, seed, members: membersOfSeed(Number(seed)) });
    return { kind: 'result', result: resultOf(file, { wallMs: 0, endedMs: 0 }, builtInProfiles) };
  } catch (error) {
    const violation = createViolation(
      { id: errorId },
      verbatim(String(error)),
      0,
      locate((error as Error).stack),
    );
    return { kind: 'lost', violation, wallMs: 0 };
  }
}

const input = readLines();
const setup = JSON.parse(input.next().value as string) as SandboxSetup;
const program = isolatedProgram({ ...setup, onEnter: sendHeartbeat });
const scenario = withDefaults(labStage(setup.stage, program), setup.stage);
useSourcesOf(setup.code);
for (const seed of input) report(runSeed(seed));
process.exit();
