import { describe, expect, it } from 'vitest';
import { bugIds, isBugId, noBugs } from '../../../core/bugs.ts';
import { missingBugs, injectedBugs } from '../../../scenarios/bugs/registry.ts';
import { catalogue, findScenario } from '../../../scenarios/catalogue.ts';

const upTo = (family: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${family}${index + 1}`);

/**
 * The codes of all known bugs. The letter is the family: B for apply and durability, W watch, L lease, A
 * auth, R raft, D disk and J Jepsen. D5 was never assigned.
 */
const listed = [
  ...upTo('B', 14),
  ...upTo('W', 8),
  ...upTo('L', 6),
  ...upTo('A', 5),
  ...upTo('R', 14),
  ...upTo('D', 7).filter((code) => code !== 'D5'),
  ...upTo('J', 2),
];

describe('the registry of injected bugs', () => {
  it('has every known bug, or a reason why it cannot be injected', () => {
    const known = new Set([...injectedBugs, ...missingBugs].map(({ code }) => code));
    expect(listed.filter((code) => !known.has(code))).toEqual([]);
    for (const code of known) if (code !== null) expect(listed).toContain(code);
  });

  it('describes every bug flag in core/bugs.ts, in the same order', () => {
    expect(injectedBugs.map(({ id }) => id)).toEqual(bugIds);
  });

  it('has a unique id and complete documentation for every bug', () => {
    expect(new Set(injectedBugs.map(({ id }) => id)).size).toBe(injectedBugs.length);
    for (const bug of injectedBugs) {
      expect(bug.id).toMatch(/^[a-z]+(-[a-z]+)*$/);
      expect(isBugId(bug.id)).toBe(true);
      for (const text of [bug.title, bug.cause, bug.guarantee, bug.check, bug.missed, bug.lesson]) {
        expect(text.length, bug.id).toBeGreaterThan(5);
      }
    }
  });

  it('enables no bug by default', () => {
    expect([...noBugs]).toEqual([]);
  });
});

describe('the scripts', () => {
  it('exist for every real bug', () => {
    const without = injectedBugs.filter(({ code, script }) => code !== null && script === null);
    expect(without.map(({ id }) => id)).toEqual([]);
  });

  it('can be found by scenario name', () => {
    for (const { id, script } of injectedBugs) {
      if (script === null) continue;
      expect(script.scenario.name).toBe(`bug-${id}`);
      expect(findScenario(script.scenario.name)).toEqual({ windDownMs: 0, ...script.scenario });
    }
  });

  it('list only catalogue scenarios to search', () => {
    const names = new Set(catalogue.map(({ name }) => name));
    const hunted = injectedBugs.flatMap(({ script }) => script?.hunt ?? []);
    expect(hunted.filter((name) => !names.has(name))).toEqual([]);
  });
});
