import { expect, it } from 'vitest';
import { runChoice } from '../../../cli/shared/run_selection.ts';
import { injectedBugs } from '../../../scenarios/bugs/registry.ts';
import { findScenario } from '../../../scenarios/catalogue.ts';

const bugsOf = (...bug: string[]) =>
  runChoice({ bug }, findScenario('leader-failover') ?? expect.unreachable()).bugs;

it('--bug accepts each code of `detcd etcd bugs`, or names the bugs that share it', () => {
  const coded = injectedBugs.flatMap(({ id, code }) => (code === null ? [] : { id, code }));
  for (const [code, own] of Map.groupBy(coded, (each) => each.code)) {
    const ids = own.map(({ id }) => id);
    if (ids.length === 1) expect(bugsOf(code, code.toLowerCase())).toEqual([...ids, ...ids]);
    else
      expect(() => bugsOf(code)).toThrow(
        `--bug: ${code} matches several bugs. Name one of ${ids.join(', ')}.`,
      );
  }
});

it('--bug says why a listed code cannot be injected', () => {
  expect(() => bugsOf('R13')).toThrow('--bug: R13 cannot be injected: ');
});
