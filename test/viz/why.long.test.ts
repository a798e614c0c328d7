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

it('a lost write is explained from the early acknowledgement to the leader that lacks it', () => {
  const explanation = explanationOf('recorded-majority-crash', '14', 'respond-before-fsync');
  expect(explanation).toMatch(
    /(n\d) acknowledges entry (\d+) before its disk has it.*\1 crashes.*\1 starts again, without entry \2.*is elected, though its log ends before.*response to get/s,
  );
  expect(explanation, 'writes lost much earlier are omitted').toMatch(/^c\d gets the response to put/);
});

it.each([
  [
    'respond-before-fsync',
    /acknowledges entry 4 while its disk still has [\d.]+ ms to go.*counts entry 4 as committed/s,
  ],
  [
    'commit-earlier-term',
    /counts entry 32 as committed.*votes for (n\d).*\1 is elected for term 7, without that entry/s,
  ],
  ['meta-before-data', /(n\d) crashes, and \d+ sectors .*\1 starts again.*\1 failed: backend/s],
  [
    'compaction-drops-tombstone',
    /change of revision 3 is made.*compact to revision 3.*begins watch 1.*receives 1 event on/s,
  ],
  ['learner-refuses-vote', /the last leader, stops leading.*campaigns/s],
  ['deposed-leader-revokes', /leads after (n\d).*its clock measures the leases.*\1 responds/s],
] as const)('%s is explained by its own chain of causes', (bug, chain) => {
  expect(explanationOf(`bug-${bug}`, '1', bug)).toMatch(chain);
});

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
    for (const violation of violations.slice(0, 1)) {
      const english = violation.message;
      const chinese = inChinese(() => translatedMessage(violation));
      skip(chinese === english, `not translated: ${english}`);
      expect(chinese).toMatch(/\p{Script=Han}/u);
      expect(numbers(chinese), chinese).toEqual(numbers(english));
    }
  },
);

it('if no pattern matches, the last fault is listed before the violation', () => {
  expect(explanationOf('bug-heartbeat-commit-unclipped', '1', 'heartbeat-commit-unclipped')).toMatch(
    /^The last preceding fault: .*\nViolation: /,
  );
});
