/** The lab passes correct solutions and finds the mutants. `npm run bench -- bugs lab` measures how soon. */
import { expect, it } from 'vitest';
import { stageNames } from '../../../scenarios/lab/stages.ts';
import { designs } from './designs.ts';
import { graded } from './graded.ts';
import { mutants } from './mutants.ts';
import { edited, referenceSource, withAwait } from './reference.ts';

it.for(stageNames)('the reference solution passes %s', async (stage) => {
  expect(await graded(referenceSource, stage, { from: 1, seeds: 50 })).toMatchObject({ status: 'passed' });
});

it.for(designs)('the design $id passes $stage', async ({ edits, stage }) => {
  expect(await graded(edited(edits), stage, { from: 1, seeds: 20 })).toMatchObject({ status: 'passed' });
});

it.for(mutants)('the mutant $id is found', { timeout: 600_000 }, async ({ edits, stage }) => {
  expect(await graded(edited(edits), stage, { from: 1, seeds: 300 })).toMatchObject({ status: 'failed' });
});

it.for(stageNames)('with await, the reference solution passes %s', async (stage) => {
  const source = withAwait(referenceSource);
  expect(source).not.toMatch(/machine\.after|sync\(\(/);
  expect(await graded(source, stage, { from: 1, seeds: 20 })).toMatchObject({ status: 'passed' });
});

it.for(mutants)('with await, the mutant $id is found', { timeout: 600_000 }, async ({ edits, stage }) => {
  const grade = await graded(withAwait(edited(edits)), stage, { from: 1, seeds: 300 });
  expect(grade).toMatchObject({ status: 'failed' });
  expect(grade.id).not.toMatch(/^lab\/load|^run\//);
});
