/**
 * Keeps an expensive test from taking most of every seed's CPU time. It gets a period, and runs only in one
 * seed of that many:
 *
 *     test        work in seed 1    period    seeds
 *     TestSorts           600 ms        25    1, 26, 51 ...
 *     TestStops             1 ms         1    all
 *
 * The work is counted in the baseline, which is seed 1. So the tests of a seed depend only on the code, and
 * not on the clock, on other seeds or on the thread.
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { BaselineTests, TestName, TestWork } from '../../run/workload/test_work.ts';
import type { WorkloadContext } from '../../run/workload/workload_program.ts';
import { outsideTests } from './execution.ts';

/**
 * The stalls repeat after eight seeds, so an odd period meets them all. The steps are wide, so that an edit
 * rarely changes a period.
 */
const step = 5;
const periodMax = step ** 3;
/** A test that starts goroutines also runs in this many first seeds, which have each level of stalls once. */
const firstSeeds = 8;
/** The CPU time that a process costs in the simulator before it has run any code. */
const processMs = 10;
const namesShown = 5;

/** A test that runs in only some seeds. */
export interface ExpensiveTest extends TestWork {
  readonly period: number;
}

/**
 * Returns the tests that have a period above 1, the cheapest first. With its period, a test still costs a
 * seed at least as much as all much cheaper tests together. So tests of a similar cost never thin each other
 * out, and a large suite leaves out only its outliers.
 */
export function findExpensiveTests(all: readonly TestWork[]): ExpensiveTest[] {
  const outside = all.filter(({ name }) => name === outsideTests);
  const tests = all.filter(({ name }) => name !== outsideTests).sort((a, b) => a.cpuMs - b.cpuMs);
  const rated: ExpensiveTest[] = [];
  /** The cost per seed of the processes, and of the first `cheaper` tests. */
  let othersMs = outside.reduce((sum, { cpuMs }) => sum + processMs + cpuMs, 0);
  let cheaper = 0;
  for (const test of tests) {
    for (let next = rated[cheaper]; next && step * next.cpuMs <= test.cpuMs; next = rated[++cheaper])
      othersMs += next.cpuMs / next.period;
    let period = 1;
    if (cheaper > 0) while (period < periodMax && test.cpuMs / (step * period) >= othersMs) period *= step;
    rated.push({ ...test, period });
  }
  return rated.filter(({ period }) => period > 1);
}

/** Returns the tests that a run leaves out, and notes them in its result. */
export function leaveOutExpensiveTests({ world, seed, baseline }: WorkloadContext): readonly TestName[] {
  const index = Number(seed) - 1;
  // Such a seed runs every test, and so needs no baseline.
  if (!Number.isSafeInteger(index) || index % periodMax === 0) return [];
  const whole = baseline();
  if (whole === undefined) return [];
  // A test that skips itself gains nothing from more seeds.
  const skipped = keysOf(whole, 'skipped');
  // A search need not include seed 1, so it could miss a failure of the baseline.
  const passed = keysOf(whole, 'passed').difference(keysOf(whole, 'failed'));
  const leftOut = findExpensiveTests(whole.testWork.filter((test) => !skipped.has(keyOf(test))))
    .filter((test) => passed.has(keyOf(test)))
    .filter(({ period, isConcurrent }) => index % period !== 0 && !(isConcurrent && index < firstSeeds));
  const names = leftOut.map(({ file, name }) => ({ file, name }));
  if (names.length === 0 || !passesWithout(names, whole, baseline(names))) return [];
  for (const [period, tests] of Map.groupBy(leftOut, (test) => test.period))
    world.warn(describeLeftOut(tests.toReversed(), period), { kind: 'leftOut' });
  return names;
}

/** Whether seed 1 passes the same other tests in `control`. One may need what an earlier one has set up. */
function passesWithout(
  leftOut: readonly TestName[],
  whole: BaselineTests,
  control: BaselineTests | undefined,
): boolean {
  if (control === undefined || (whole.passed && !control.passed)) return false;
  const lost = keysOf(whole, 'passed').difference(keysOf(control, 'passed'));
  return lost.isSubsetOf(new Set(leftOut.map(keyOf)));
}

const keyOf = ({ file, name }: TestName): string => `${file} ${name}`;

/** Returns the top-level tests that have ended in this way. */
function keysOf({ tests: files }: BaselineTests, status: 'passed' | 'failed' | 'skipped'): Set<string> {
  return new Set(
    files.flatMap(({ file, tests }) =>
      tests.flatMap(({ name, [status]: count = 0 }) =>
        count > 0 && !name.includes('/') ? keyOf({ file, name }) : [],
      ),
    ),
  );
}

function describeLeftOut(tests: readonly TestName[], period: number): StructuredMessage {
  const names = tests.slice(0, namesShown).map(({ name }) => name);
  return msg(
    'tests/expensive',
    '{names} (expensive, so run in one seed of {period}). To run them in every seed, select only them with -run',
    { names: tests.length > namesShown ? [...names, '…'] : names, period },
  );
}
