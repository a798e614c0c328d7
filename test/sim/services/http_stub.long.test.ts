/** A correct client must not fail because the nemesis crashed the test's stand-in for a payment provider. */
import { expect, it } from 'vitest';
import { httpStub, node, run, type Scenario, scenario, unique } from '../../../sim/api/library.ts';

const program = './testdata/idempotent_client.cjs';

const failingSeeds = (given: Scenario): number[] =>
  Array.from({ length: 26 }, (_, i) => i + 1).filter((seed) => !run(given, { seed }).passed);

it('a stub that is a Node program forgets its keys unless it is exempt', () => {
  const paying = scenario({
    machines: { 'pay.example': node(program, { env: { SERVE: '1' } }), app: node(program) },
    check: ({ logs }) => unique(logs('charged'), 'key'),
  });
  expect(failingSeeds(paying)).not.toEqual([]);
  expect(failingSeeds({ ...paying, nemesis: { exempt: ['pay.example'] } })).toEqual([]);
});

it('a client that retries with one key survives an httpStub with all its faults', () => {
  const pay = httpStub({
    state: () => ({ charged: [] as string[] }),
    handle({ path }, { charged }) {
      if (!charged.includes(path)) charged.push(path);
      return { delayMs: 200 };
    },
    faults: ['rateLimit', 'serverError', 'serverErrorAfterEffect', 'slowResponse', 'lostResponse'],
  });
  const paying = scenario({
    machines: { 'pay.example': pay, app: node(program) },
    eventually: { charges: ({ services }) => services['pay.example'].state.charged.length > 0 },
    check: ({ services }) => unique(services['pay.example'].state.charged),
  });
  expect(failingSeeds(paying)).toEqual([]);
});
