/**
 * Checks the shrinker on each example that `finds` a bug. The shrunk run must fail in a fresh process, and if
 * it has faults, it must pass without them. This runs after the example's own tests, and takes the seed that
 * they found.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { hasGo, run } from 'detcd';
import { expect, onTestFinished, test } from 'vitest';

const examples = import.meta.dirname;
const bin = join(examples, 'node_modules/detcd/cli/detcd.mjs');
const testFileOf = (name: string): string => join(examples, name, `${name}.test.ts`);

/** Returns the seed that one of the example's tests has recorded for runs/index.html. */
function foundSeed(name: string, title: string): string {
  const outcomes = join(examples, 'runs/.tests');
  const found = readdirSync(outcomes)
    .filter((file) => file.endsWith('.outcome'))
    .map((file) => JSON.parse(readFileSync(join(outcomes, file), 'utf8').split('\n')[1] ?? ''))
    .find(
      (each) =>
        each.seed !== undefined &&
        each.name.endsWith(title) &&
        basename(each.test.file) === `${name}.test.ts`,
    );
  return found?.seed ?? expect.unreachable(`${name} found no bug, so there is nothing to shrink`);
}

/** Copies an example, and turns its test file into a scenario file for the last test that has `finds`. */
function scenarioFolder(name: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-shrinking-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  cpSync(join(examples, name), folder, { recursive: true, filter: (path) => !path.endsWith('node_modules') });
  symlinkSync(join(examples, 'node_modules'), join(folder, 'node_modules'), 'junction');
  const source = readFileSync(testFileOf(name), 'utf8').replaceAll(/^import .*vitest';$/gm, '');
  const stubs = `var sought;
    export var soughtTitle;
    function test() {}
    function skipIf() { return (_, define) => define(); }
    function simTest(title, { seeds, timeoutMs, finds, ...scenario }) { if (finds) [sought, soughtTitle] = [scenario, title]; }
    export default sought;`;
  writeFileSync(join(folder, `${name}.scenario.ts`), source.replaceAll('describe.skipIf', 'skipIf') + stubs);
  return folder;
}

test('the shrunk failure needs its faults', { timeout: 1_200_000 }, async ({ task, skip }) => {
  const name = basename(dirname(task.file.filepath));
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

  const { default: scenario, soughtTitle } = await import(join(cwd, file));
  const seed = foundSeed(name, soughtTitle);
  const { id, messageId } =
    run(scenario, { seed: seed.includes('f') ? (seed as `${number}f${number}`) : Number(seed) })
      .violations[0] ?? expect.unreachable(`seed ${seed} passes`);

  const shrunk = detcd('shrink', file, '--seed', seed, '--attempts', '25', '--jobs', '1', '--out', 'shrunk');
  expect(shrunk.violation).toMatchObject({ id, messageId });
  const trace = ['shrunk/trace.detcd', '--scenario', file];
  const replayed = detcd('replay', ...trace);
  expect(replayed).toMatchObject({ status: 1, same: true });
  expect(replayed.verdict.violations).toContainEqual(shrunk.violation);

  if (shrunk.after.faults === 0) return;
  // A replay applies the schedule in the trace's header, so emptying it gives the run without faults.
  spawnSync(process.execPath, [bin, 'export', 'shrunk/trace.detcd', '--out', 'control.jsonl'], { cwd });
  const control = join(cwd, 'control.jsonl');
  const schedule = `"faultSchedule":${JSON.stringify(shrunk.info.faultSchedule)}`;
  writeFileSync(control, readFileSync(control, 'utf8').replace(schedule, '"faultSchedule":[]'));
  expect(detcd('replay', control, '--scenario', file).verdict).toMatchObject({ passed: true });
});
