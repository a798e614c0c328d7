/**
 * Checks the shrinker on each example that `finds` a bug. The shrunk run must fail in a fresh process, and if
 * it has faults, it must pass without them.
 */
import { spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasGo } from 'detcd';
import { expect, onTestFinished, test } from 'vitest';

const examples = import.meta.dirname;
const bin = join(examples, 'node_modules/detcd/bin/detcd.mjs');
const testFileOf = (name: string): string => join(examples, name, `${name}.test.ts`);
const failing = readdirSync(examples).filter(
  (name) => existsSync(testFileOf(name)) && readFileSync(testFileOf(name), 'utf8').includes('finds:'),
);

/** Copies an example, and turns its test file into a scenario file for the test that has `finds`. */
function scenarioFolder(name: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-shrinking-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  cpSync(join(examples, name), folder, { recursive: true, filter: (path) => !path.endsWith('node_modules') });
  symlinkSync(join(examples, 'node_modules'), join(folder, 'node_modules'), 'junction');
  const source = readFileSync(testFileOf(name), 'utf8').replaceAll(/^import .*vitest';$/gm, '');
  const stubs = `var sought;
    function test() {}
    function skipIf() { return (_, define) => define(); }
    function simTest(_, { seeds, timeoutMs, finds, ...scenario }) { if (finds) sought = scenario; }
    export default sought;`;
  writeFileSync(join(folder, `${name}.scenario.ts`), source.replaceAll('describe.skipIf', 'skipIf') + stubs);
  return folder;
}

test.for(failing)('the shrunk failure of %s needs its faults', { timeout: 1_200_000 }, (name, { skip }) => {
  if (readFileSync(testFileOf(name), 'utf8').includes('hasGo') && !hasGo()) skip('needs Go');
  const cwd = scenarioFolder(name);
  const file = `./${name}.scenario.ts`;
  const detcd = (...args: string[]) => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [bin, ...args, '--json'], {
      cwd,
      encoding: 'utf8',
    });
    expect(stdout, stderr).not.toBe('');
    return { status, ...JSON.parse(stdout) };
  };

  detcd('swarm', file, '--seeds', '50', '--jobs', '1', '--stop-on-failure', '--out', 'swarm');
  const results = readFileSync(join(cwd, 'swarm/results.jsonl'), 'utf8').trim().split('\n');
  const { seed, failures } = results.map((line) => JSON.parse(line)).find(({ passed }) => passed === false);
  const { id, messageId } = failures[0];

  const shrunk = detcd('shrink', file, '--seed', seed, '--attempts', '25', '--jobs', '1', '--out', 'shrunk');
  expect(shrunk.violation).toMatchObject({ id, messageId });
  const trace = ['shrunk/trace.detcd', '--scenario', file];
  const replayed = detcd('replay', ...trace);
  expect(replayed).toMatchObject({ status: 1, same: true });
  expect(replayed.verdict.violations).toContainEqual(shrunk.violation);

  if (shrunk.after.faults === 0) return;
  // A replay applies the schedule in the trace's header, so emptying it gives the run without faults.
  spawnSync(process.execPath, [bin, 'convert', 'shrunk/trace.detcd', 'control.jsonl'], { cwd });
  const control = join(cwd, 'control.jsonl');
  const schedule = `"faultSchedule":${JSON.stringify(shrunk.info.faultSchedule)}`;
  writeFileSync(control, readFileSync(control, 'utf8').replace(schedule, '"faultSchedule":[]'));
  expect(detcd('replay', control, '--scenario', file).verdict).toMatchObject({ passed: true });
});
