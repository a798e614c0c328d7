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

function told(name: string, seed: string, bug: BugId): string {
  const model = modelWith(name, seed, bug);
  const [violation] = model.info.verdict.violations;
  if (violation === undefined) throw new Error(`${name} passed`);
  return causesOf(model, violation)
    .map(({ words }) => words)
    .join('\n');
}

it('a lost write is told from the early acknowledgement to the leader that lacks it', () => {
  const words = told('recorded-majority-crash', '14', 'respond-before-fsync');
  expect(words).toMatch(
    /(n\d) acknowledges entry (\d+) before its disk has it.*\1 crashes.*\1 starts again, without entry \2.*is elected, though its log ends before.*answer to get/s,
  );
  expect(words, 'what was forgotten long before is left out').toMatch(/^c\d has its answer to put/);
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
    /change of revision 3 is made.*compact to revision 3.*begins watch 1.*hears of 1 event on/s,
  ],
  ['learner-refuses-vote', /the last leader, leads no more.*tries to become leader/s],
  ['deposed-leader-revokes', /leads after (n\d).*its clock measures the leases.*\1 answers/s],
] as const)('%s is told by its own chain of causes', (bug, chain) => {
  expect(told(`bug-${bug}`, '1', bug)).toMatch(chain);
});

/** One known bug for each check that catches any. */
const byCheck = new Map(
  galleryForPage().exhibits.flatMap(({ id, check, script }) =>
    script === null ? [] : [[check, { id, ...script }] as const],
  ),
);

it.for([...byCheck.values()])(
  'what $id breaks is said in Chinese, with the same numbers',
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

it('where no story is found, the last fault stands before the violation', () => {
  expect(told('bug-heartbeat-commit-unclipped', '1', 'heartbeat-commit-unclipped')).toMatch(
    /^The last fault before: .*\nA promise breaks: /,
  );
});
