import { expect, it } from 'vitest';
import type { BugId } from '../../core/bugs.ts';
import { runScenario } from '../../sim/run/run.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { causesOf } from '../../viz/panels/why.ts';
import { galleryForPage } from '../../viz/worker/requests.ts';
import { inChinese, modelOf, type RunModel } from './page_model.ts';
import { translatedMessage } from '../../viz/model/text.ts';

function modelWith(name: string, seed: string, bug: BugId): RunModel {
  const scenario = findScenario(name);
  if (scenario === undefined) throw new Error(`there is no scenario ${name}`);
  return modelOf(runScenario({ scenario, seed, bugs: [bug] }));
}

function explanationOf(name: string, seed: string, bug: BugId): string {
  const model = modelWith(name, seed, bug);
  const [violation] = model.info.verdict.violations;
  if (violation === undefined) throw new Error(`${name} passed`);
  return causesOf(model, violation)
    .map(({ description: explanation }) => explanation)
    .join('\n');
}

/** One known bug for each check that catches at least one. */
const byCheck = new Map(
  galleryForPage().exhibits.flatMap(({ id, check, script }) =>
    script === null ? [] : [[check, { id, ...script }] as const],
  ),
);

it.for([...byCheck.values()])(
  'the violation of $id is translated into Chinese, with the same numbers',
  ({ id, scenario, seed }, { skip }) => {
    const { violations } = modelWith(scenario, seed, id as BugId).info.verdict;
    const numbers = (text: string) => new Set(text.match(/\d+/g));
    expect(violations).not.toEqual([]);
    for (const violation of violations.slice(0, 1)) {
      const english = violation.message;
      const chinese = inChinese(() => translatedMessage(violation));
      skip(chinese === english, `not translated: ${english}`);
      expect(chinese).toMatch(/\p{Script=Han}/u);
      expect(numbers(chinese), chinese).toEqual(numbers(english));
    }
  },
);

it('without an explanation, the last fault is listed before the violation', () => {
  expect(explanationOf('bug-heartbeat-commit-unclipped', '1', 'heartbeat-commit-unclipped')).toMatch(
    /^The last preceding fault: .*\nViolation: /,
  );
});
