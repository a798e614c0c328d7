// The list of cases. shared.ts describes their files.
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

/** The directories of the cases. */
export const sets = ['classic', 'libraries', 'reported', 'systems', 'unseen'];

const casesIn = (set: string) =>
  readdirSync(join(import.meta.dirname, set))
    .map((name) => `${set}/${name}`)
    .filter((name) => existsSync(join(import.meta.dirname, name, 'buggy.mjs')));

/** The cases as `SET/NAME`. */
export const caseNames = sets.filter((set) => existsSync(join(import.meta.dirname, set))).flatMap(casesIn);

/** The cases in `deep`. They are not among `caseNames`, because a search for one can take minutes. */
export const deepCaseNames = casesIn('deep');

/** The cases in `replicated`. They need no dependencies. */
export const replicatedCaseNames = casesIn('replicated');
