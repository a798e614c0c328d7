import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'rolldown/utils';
import { membersOfSeed } from '../../../scenarios/lab/stages.ts';
import { projectOf } from '../../speed/verdict/checkouts.ts';
import { mutants } from '../../../test/scenarios/lab/mutants.ts';
import { edited, referenceSource } from '../../../test/scenarios/lab/reference.ts';
import { type BugSet, isViolation } from '../case.ts';

/** Writes the scenario that tests a solution in one stage, and returns its path. */
function writeStage(checkout: string, stage: string, solution: string): string {
  const folder = projectOf(checkout);
  const source = `import { labStage } from 'detcd/lab';\n${solution}\nexport default labStage('${stage}', raft);`;
  writeFileSync(join(folder, 'stage.mjs'), transformSync('stage.ts', source).code);
  return join(folder, 'stage.mjs');
}

export const lab: BugSet = {
  description: "the mutants of the lab's reference solution, in the stage that should find each",
  seeds: 50,
  cases: () =>
    mutants.map(({ id, stage, edits }) => ({
      name: `${stage}/${id}`,
      prepare({ checkout, from, simulate }) {
        const twinFile = writeStage(checkout, stage, referenceSource);
        return {
          buggy: simulate({ file: writeStage(checkout, stage, edited(edits)), twinFile }),
          fixed: simulate({ file: twinFile }),
          isExpected: isViolation,
          plan: (index) => ({ seed: from + index, members: membersOfSeed(from + index) }),
        };
      },
    })),
};
