import { describe } from 'vitest';
import { injectedBugs } from '../../../scenarios/bugs/registry.ts';
import { itHoldsWithSeeds } from '../../support/seeded_items.ts';
import { checkScript } from './check_script.ts';

const directory = new URL('../../../scenarios/bugs/', import.meta.url);

describe('the gallery script', () => {
  for (const bug of injectedBugs) {
    const { id, script } = bug;
    if (script === null) continue;
    itHoldsWithSeeds({ id, directory, seeds: [script.seed] }, ([seed = '']) => {
      checkScript(bug, { ...script, seed }, seed === script.seed);
    });
  }
});
