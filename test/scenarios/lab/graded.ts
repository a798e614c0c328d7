/** Grades the source of a solution, as `detcd lab grade` does. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { solutionFile } from '../../../cli/lab/folder.ts';
import { gradeSubmission, type StageGrade, type StageOptions } from '../../../cli/lab/grading.ts';
import type { StageName } from '../../../scenarios/lab/stages.ts';

/** Returns the result of one stage. */
export async function graded(
  source: string,
  stage: StageName,
  range: Pick<StageOptions, 'from' | 'seeds'>,
): Promise<StageGrade> {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-solution-'));
  try {
    writeFileSync(join(folder, solutionFile), source);
    const { stages } = await gradeSubmission(folder, [stage], { ...range, jobs: 1 });
    return stages[0] as StageGrade;
  } finally {
    rmSync(folder, { recursive: true });
  }
}
