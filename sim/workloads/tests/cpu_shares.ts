/**
 * Keeps an expensive test from taking most of every seed's CPU time. It gets a period in proportion to its
 * cost, and runs in one seed of that many on average:
 *
 *     test        work in seed 1    period    seeds
 *     TestSorts           600 ms        55    1, 35, 90 ...
 *     TestStops             1 ms         1    all
 *
 * The work is counted in the baseline, which is seed 1. So the tests of a seed depend only on the code, and
 * not on the clock, on other seeds or on the thread.
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { BaselineTests, TestName, TestWork } from '../../run/workload/test_work.ts';
import type { WorkloadContext } from '../../run/workload/workload_program.ts';
import { outsideTests } from './execution.ts';

/** A test is much cheaper than another if it costs this many times less. */
const muchCheaper = 5;
/** The estimates are rough, so a test with a shorter period runs in every seed. */
const periodMin = 3;
/** 2^32 divided by the golden ratio. */
const goldenStride = 0x9e3779b9;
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
 * Returns the tests that have a period above 1, the cheapest first. With its period, a test costs a seed
 * as much as all much cheaper tests together. So tests of a similar cost never thin each other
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
    for (let next = rated[cheaper]; next && muchCheaper * next.cpuMs <= test.cpuMs; next = rated[++cheaper])
      othersMs += next.cpuMs / next.period;
    const period = test.cpuMs / othersMs;
    rated.push({ ...test, period: cheaper > 0 && period >= periodMin ? period : 1 });
  }
  return rated.filter(({ period }) => period > 1);
}

/**
 * Whether a test runs in the seed with this index, counted from 0. Each index has a place between 0 and 1, by
 * steps of the golden ratio, which spreads a test's seeds evenly, also over the levels of stalls. A seed with
 * an expensive test has all cheaper ones too, so few sets of tests need a control run.
 */
export function runsIn(index: number, { period, isConcurrent }: ExpensiveTest): boolean {
  const place = (Math.imul(index, goldenStride) >>> 0) / 2 ** 32;
  return place < 1 / period || (isConcurrent && index < firstSeeds);
}

/** Returns the tests that a run leaves out, and notes them in its result. */
export function leaveOutExpensiveTests({ world, seed, baseline }: WorkloadContext): readonly TestName[] {
  const index = Number(seed) - 1;
  // Such a seed runs every test, and so needs no baseline.
  if (!Number.isSafeInteger(index) || index === 0) return [];
  const whole = baseline();
  if (whole === undefined) return [];
  // A test that skips itself gains nothing from more seeds.
  const skipped = keysOf(whole, 'skipped');
  // A search need not include seed 1, so it could miss a failure of the baseline.
  const passed = keysOf(whole, 'passed').difference(keysOf(whole, 'failed'));
  const executed = whole.testWork.filter((test) => !skipped.has(keyOf(test)));
  const expensive = findExpensiveTests(executed).filter((test) => passed.has(keyOf(test)));
  const names = expensive.filter((test) => !runsIn(index, test)).map(({ file, name }) => ({ file, name }));
  if (names.length === 0 || !passesWithout(names, whole, baseline(names))) return [];
  // It names them all, so that a swarm has one note.
  world.warn(describeExpensive(expensive.toReversed()), { kind: 'leftOut' });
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

function describeExpensive(tests: readonly TestName[]): StructuredMessage {
  const names = tests.slice(0, namesShown).map(({ name }) => name);
  return msg(
    'tests/expensive',
    '{names} (expensive, so run in fewer seeds). To run them in every seed, select only them with -run',
    { names: tests.length > namesShown ? [...names, '…'] : names },
  );
}
