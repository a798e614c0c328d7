/** Grades the source of a solution, as `detcd lab grade` does. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { solutionFile } from '../../cli/lab/folder.ts';
import { gradeSubmission, type StageGrade } from '../../cli/lab/grading.ts';
import type { SeedRange } from '../../cli/lab/search.ts';
import type { StageName } from '../../scenarios/lab/stages.ts';

/** Returns the result of one stage. */
export async function graded(source: string, stage: StageName, range: SeedRange): Promise<StageGrade> {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-solution-'));
  try {
    writeFileSync(join(folder, solutionFile), source);
    const { stages } = await gradeSubmission(folder, { ...range, stages: [stage], timeMs: 86_400_000 });
    return stages[0] as StageGrade;
  } finally {
    rmSync(folder, { recursive: true });
  }
}
