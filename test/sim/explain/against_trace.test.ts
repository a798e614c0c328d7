/**
 * Checks the explanations of etcd's known bugs against their traces: `explain` does that for every caller.
 * test/bench/bugs/programs.long.test.ts does the same for the programs of the benchmark.
 */
import { describe, expect, it } from 'vitest';
import { injectedBugs } from '../../../scenarios/bugs/registry.ts';
import { findScenario } from '../../../scenarios/catalogue.ts';
import type { CompleteScenario } from '../../../sim/run/scenario/scenario.ts';
import type { MessageStep, Step } from '../../../sim/trace/explanation.ts';
import { headlineOf } from '../../../sim/trace/summary/headline.ts';
import { sample } from '../../support/runs.ts';
import { falseStatements } from './false_statements.ts';
import { explain, lostResponse } from './support.ts';
import { builtInProfiles } from '../../../sim/services/profiles.ts';

const scripted = injectedBugs.flatMap(({ id, code, script }) =>
  script === null ? [] : { id, code, script },
);

it.each(sample(scripted, ({ code }) => code === 'W4' || code === 'W5'))(
  'the trace confirms each row in the explanation of $id',
  { tags: 'slow' },
  ({ id, script: { scenario, seed } }) => {
    const { explanation } = explain({ scenario, seed, bugs: [id] }, { replays: 0 });
    expect(headlineOf(explanation.violation, builtInProfiles), 'it has a headline').toBeDefined();
  },
);

it(
  'the trace confirms the arrows of requests that were retried after a power failure',
  { tags: 'long' },
  () => {
    const scenario = findScenario('power-failure') as CompleteScenario;
    const { explanation } = explain({ scenario, seed: '7', bugs: ['respond-before-fsync'] }, { replays: 0 });
    expect(explanation.steps.map(({ kind }) => kind)).toContain('message');
  },
);

describe('the checker', () => {
  let file: ReturnType<typeof explain> | undefined;
  const lost = { status: 'lost' } as const;

  it.each<[string, (step: MessageStep) => Step]>([
    ['a wrong receiver', (step) => ({ ...step, to: step.from })],
    ['a wrong time', (step) => ({ ...step, atNs: step.atNs - 200_000_000 })],
    ['an arrival before any packet', (step) => ({ ...step, fate: { ...step.fate, arrivedNs: step.atNs } })],
    ['the loss of a message that arrived', (step) => ({ ...step, fate: { ...step.fate, ...lost } })],
  ])('rejects %s', { tags: 'slow' }, (_name, falsify) => {
    file ??= explain(lostResponse(undefined, { STRICT: '1' }), { replays: 0 });
    const { explanation } = file;
    const arrow = explanation.steps.findLast(
      (step) => step.kind === 'message' && step.fate.status === 'delivered',
    );
    const steps = explanation.steps.map((step) => (step === arrow ? falsify(step as MessageStep) : step));
    const info = { ...file.info, explanation: { ...explanation, steps } };
    expect(falseStatements({ ...file, info })).toHaveLength(1);
  });
});
