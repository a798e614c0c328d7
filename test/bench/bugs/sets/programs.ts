/** The buggy programs in tools/bugs. shared.mjs there describes their files. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { caseNames } from '../../../../tools/bugs/cases.mjs';
import { install } from '../../../../tools/setup.mjs';
import { newPath } from '../../../../tools/verdict/measure.mjs';
import { type BugCase, type BugSet, isViolation, type Variant } from '../case.ts';

function caseOf(name: string, isScripted: boolean): BugCase {
  return {
    name,
    async prepare({ checkout, simulate }) {
      install(join(checkout, 'tools/bugs'));
      const url = pathToFileURL(join(checkout, 'tools/bugs', name, 'buggy.mjs')).href;
      const { isExpected, script } = await import(url);
      if (isScripted && script === undefined) throw new Error(`${name}/buggy.mjs exports no \`script\`.`);
      const variantOf = (isFixed: boolean): Variant => {
        const file = `${newPath()}.mjs`;
        const fields = `...bug.variant(${isFixed}), ${isScripted ? 'nemesis: bug.script' : ''}`;
        writeFileSync(file, `import * as bug from "${url}";\nexport default { ${fields} };`);
        return simulate({ file });
      };
      return {
        buggy: variantOf(false),
        fixed: variantOf(true),
        isExpected: (failure, { result }) => isViolation(failure) && isExpected(failure, result),
      };
    },
  };
}

export const programs: BugSet = {
  description: 'the buggy programs in tools/bugs, under the default faults',
  seeds: 50,
  cases: () => caseNames.map((name) => caseOf(name, false)),
};

export const scripted: BugSet = {
  description: 'the reported and unseen programs, under their own fault scripts',
  seeds: 5,
  cases: () =>
    caseNames.filter((name) => /^(?:reported|unseen)\//.test(name)).map((name) => caseOf(name, true)),
};
