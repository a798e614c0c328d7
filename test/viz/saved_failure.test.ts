import { expect, it } from 'vitest';
import { runScenario } from '../../sim/run/run.ts';
import { chaptersOf } from '../../viz/model/chapters.ts';
import { runParams, specOfLink } from '../../viz/model/run_link.ts';
import { specOf } from '../../viz/model/run_source.ts';
import { requestOf } from '../../viz/worker/requests.ts';
import { modelOf } from './page_model.ts';

it('a link, the flags and the chapters keep the failure of a saved run', { tags: 'slow' }, async () => {
  const scripted = requestOf({
    scenario: 'bug-respond-before-fsync',
    seed: '1',
    options: { bugs: ['respond-before-fsync'] },
  });
  const { violations } = runScenario(scripted).info.verdict;
  const failure = violations.find(({ id }) => id === 'raft/durable-state') ?? expect.unreachable();
  expect(violations[0]).not.toBe(failure);
  const saved = runScenario({ ...scripted, failure: { id: failure.id } });

  const params = await runParams(specOf(saved.info));
  const linked =
    (await specOfLink(new URL(`https://example.com/#${params.toString()}`))) ?? expect.unreachable();
  expect(runScenario(requestOf(linked)).info.verdict.violations[0]).toEqual(failure);

  const model = modelOf(saved);
  expect(model.flags.filter(({ isFailure }) => isFailure).map(({ description }) => description)).toEqual([
    failure,
  ]);
  const flagged = model.flags.filter(({ kind, description }) => kind === 'violation' && description);
  expect(flagged.length).toBeGreaterThan(1);
  for (const { description, occurredNs } of flagged) expect(description).toHaveProperty('atNs', occurredNs);
  const incidents = chaptersOf(model)
    .flatMap((chapter) => chapter.incidents)
    .filter(({ kind }) => kind === 'violation');
  const [first] = incidents.sort((a, b) => b.weight - a.weight);
  expect([first?.atNs, first?.describe()]).toEqual([failure.atNs, failure.message]);
});
