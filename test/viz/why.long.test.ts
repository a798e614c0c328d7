import { expect, it } from 'vitest';
import type { BugId } from '../../core/bugs.ts';
import { runScenario } from '../../scenarios/any_run.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { causesOf } from '../../viz/panels/why.ts';
import { modelOf } from './page_model.ts';

function told(name: string, seed: string, bug: BugId): string {
  const scenario = findScenario(name);
  if (scenario === undefined) throw new Error(`there is no scenario ${name}`);
  const model = modelOf(runScenario({ scenario, seed, bugs: [bug] }));
  const [violation] = model.info.verdict.violations;
  if (violation === undefined) throw new Error(`${name} passed`);
  return causesOf(model, violation)
    .map(({ words }) => words)
    .join('\n');
}

it('a lost write is told from the early acknowledgement to the leader that lacks it', () => {
  const words = told('majority-crash', '4', 'respond-before-fsync');
  expect(words).toMatch(
    /(n\d) acknowledges entry (\d+) before its disk has it.*\1 crashes.*\1 starts again, without entry \2.*is elected, though its log ends before.*answer to get/s,
  );
  expect(words, 'what was forgotten long before is left out').toMatch(/^c\d has its answer to put/);
});

it('where neither story is found, the last fault stands before the violation', () => {
  expect(told('bug-commit-earlier-term', '1', 'commit-earlier-term')).toMatch(
    /^The last fault before: .*\nA promise breaks: /,
  );
});
