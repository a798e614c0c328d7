/** Explanations of etcd's own failures, which follow the object of the violation. */
import { expect, it } from 'vitest';
import type { BugId } from '../../../core/bugs.ts';
import { causeSteps } from './cause_steps.ts';
import { injectedBugs } from '../../../scenarios/bugs/registry.ts';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { renderField } from '../../../sim/base/message.ts';
import type { CompleteScenario } from '../../../sim/run/scenario/scenario.ts';
import { partsOf } from '../../../sim/services/etcd/explain/past.ts';
import { decodeRunFile, encodeRunFile } from '../../../sim/trace/codec.ts';
import type { Explanation, Step } from '../../../sim/trace/explanation.ts';
import { explain, outline } from './support.ts';

function actorOf({ columns }: Explanation, step: Step): string | undefined {
  if (step.kind === 'fault' || step.kind === 'violation') return undefined;
  return columns[step.kind === 'message' ? step.from : step.column]?.name;
}

const scripted = injectedBugs.flatMap(({ id, script }) => (script === null ? [] : { id, ...script }));

it.each(scripted)('the explanation of $id has the step that causes it', ({ id, scenario, seed }) => {
  const file = explain({ scenario, seed, bugs: [id] }, { replays: 0 });
  const explanation = decodeRunFile(encodeRunFile(file)).info.explanation as Explanation;
  const { steps } = explanation;
  const cause = causeSteps[id];
  const parts = steps
    .filter((step) => actorOf(explanation, step) === cause?.actor)
    .flatMap(({ label }) => partsOf(label));
  const rendered = parts
    .filter(({ messageId }) => messageId === cause?.messageId)
    .map(({ fields }) =>
      Object.keys(cause?.fields ?? {}).map((name) => renderField(name, fields[name] ?? null)),
    );
  expect(rendered, outline(explanation).join('\n')).toContainEqual(
    Object.values(cause?.fields ?? {}).map(String),
  );
  const times = steps.map(({ atNs }) => atNs);
  expect(times).toEqual(times.toSorted((a, b) => a - b));
  expect(steps.length).toBeLessThanOrEqual(17);
});

// If this seed no longer loses a write, choose another one.
it('follows a lost write from its commit to its loss', () => {
  const scenario = findScenario('power-failure') as CompleteScenario;
  const bugs: BugId[] = ['respond-before-fsync'];
  const { explanation } = explain({ scenario, seed: '1', bugs }, { replays: 0 });
  const { steps, columns, figures = [] } = explanation;
  const ofEntry = steps.filter(({ label }) => partsOf(label).some(({ fields }) => 'index' in fields));
  expect(
    new Set(ofEntry.flatMap(({ label }) => partsOf(label).flatMap(({ fields }) => fields['index'] ?? [])))
      .size,
  ).toBe(1);
  expect(ofEntry.map(({ label }) => label.messageId.replace('etcd-step/', '')).join(' ')).toMatch(
    /^appends (?:acknowledges-early )+commits (?:starts-without )+elected-without$/,
  );
  expect(columns.map(({ name }) => name)).toEqual(['c1', 'c4', 'n1', 'n2', 'n3', 'n5']);
  expect(figures.map(({ kind }) => kind)).toEqual(['bars', 'table']);
});

it('shows both attempts of a retried read', () => {
  const { id, scenario, seed } = scripted.find((bug) => bug.id === 'singleton-reads-early') ?? expect.fail();
  const { explanation } = explain({ scenario, seed, bugs: [id] }, { replays: 0 });
  expect(outline(explanation).filter((line) => line.includes('attempt'))).toEqual([
    'c2 > n1 delivered: get x (attempt 1)',
    'c2 > n1 delivered: get x (attempt 2)',
  ]);
});

it('does not take the commit of an entry for that of the older one which it replaces', () => {
  const { id, scenario, seed } = scripted.find((bug) => bug.id === 'log-chain-per-file') ?? expect.fail();
  const { explanation } = explain({ scenario, seed, bugs: [id] }, { replays: 0 });
  expect(outline(explanation).filter((line) => line.includes('commits entry 11'))).toEqual([
    expect.stringMatching(/^n2: /),
  ]);
});
