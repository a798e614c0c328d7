import assert from 'node:assert/strict';
import { describe, expect, it } from 'vitest';
import {
  callback,
  type Nemesis,
  run,
  type RunState,
  type Scenario,
  shrink,
} from '../../../sim/api/library.ts';
import { UsageError } from '../../../sim/base/usage_error.ts';

type Property = (state: RunState) => boolean;

/** Reads a field of a value that may be missing. */
const fieldOf = (value: unknown, name: string): unknown => (value as Record<string, unknown>)[name];

/** Logs `started` with a user after 100 ms, and without one after a restart. */
const app = callback(
  ({ disk, after, log }) => {
    const fields = disk.readText('mark') === null ? { user: { name: 'a' } } : {};
    disk.write('mark', 'x');
    disk.sync('mark', () => undefined);
    const tick = (): unknown => after(100, tick);
    after(100, () => (log(`started ${JSON.stringify(fields)}`), tick()));
    return {};
  },
  { count: 1 },
);

function* nemesis(faults: Nemesis) {
  yield* faults.sleep(1000);
  yield* faults.bounce(1, 100);
}

const runOf = (fields: Scenario) =>
  run({ machines: { app }, durationMs: 2000, recoverWithinMs: 2000, nemesis, ...fields }, { seed: 7 });

const reads =
  (field: string): Property =>
  ({ logs }) =>
    logs('started').every((record) => fieldOf(record[field], 'name') === 'a');

describe.each([
  ['scenario/check', (holds: Property): Scenario => ({ check: holds })],
  ['always/named', (holds: Property): Scenario => ({ always: { named: holds } })],
  [
    'eventually/named',
    (holds: Property): Scenario => ({
      eventually: { named: (state) => state.logs('started').length > 0 && holds(state) },
    }),
  ],
])('%s', (id, fieldsOf) => {
  it('with a TypeError that it also throws without faults is a usage error, at its line', () => {
    const attempt = () => runOf(fieldsOf(reads('usr')));
    expect(attempt).toThrow(UsageError);
    expect(attempt).toThrow(new RegExp(`broken_properties.test.ts:\\d+: ${id} throws TypeError`));
  });

  it('with a TypeError that only a fault causes is violated', () => {
    expect(runOf(fieldsOf(reads('user'))).violations).toMatchObject([{ id }]);
  });

  it('with an assertion that also fails without faults is violated', () => {
    expect(runOf(fieldsOf(() => (assert.equal(1, 2), true))).violations).toMatchObject([{ id }]);
  });
});

it('`sometimes` with a TypeError is a usage error', () => {
  const named: Property = ({ logs }) => logs('started').some(({ usr }) => fieldOf(usr, 'name') === 'a');
  expect(() => runOf({ sometimes: { named } })).toThrow(UsageError);
});

it('`eventually` may throw until its data exists', () => {
  const restarted: Property = ({ logs, nowMs }) =>
    fieldOf(logs('started')[nowMs < 2300 ? 9 : 1], 'text') !== '';
  expect(runOf({ eventually: { restarted } }).passed).toBe(true);
});

describe('a `check` that reads the effect of a fault, and so throws without faults,', () => {
  const secondStart = ({ logs }: RunState) => (logs('started')[1] as { text: string }).text;

  it('may pass', () => {
    expect(runOf({ check: (state) => secondStart(state) !== '' }).passed).toBe(true);
  });

  it('is violated by a TypeError at another line, which can be shrunk', () => {
    const result = runOf({ check: (state) => secondStart(state) !== '' && reads('user')(state) });
    expect(result.violations).toMatchObject([{ id: 'scenario/check' }]);
    expect(shrink(result).violations[0]?.location).toEqual(result.violations[0]?.location);
  });
});

it('a TypeError that follows a crash without faults leaves the crash to be reported', () => {
  const crashing = callback(({ after }) => (after(10, () => JSON.parse('{')), {}), { count: 1 });
  const { violations } = runOf({
    machines: { app: crashing },
    check: ({ logs }) => fieldOf(logs('started')[0], 'text') !== '',
  });
  expect(violations[0]).toMatchObject({ id: 'process/no-failure' });
});
