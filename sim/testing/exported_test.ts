/**
 * The two marks by which `simTest` recognizes a test that `detcd export` has written, in any release. Either
 * is enough, so that the user can rename the test or reword its comment.
 *
 *     // These faults violated scenario/check:
 *     simTest('the count survives, with the faults of seed 3', { ... });
 */
import { testCallsIn } from './test_calls.ts';

/** The start of the comment above an exported test. */
export const exportedCommentStart = 'These faults violated';

const nameSuffix = ', with the faults of seed ';

/** Returns the name of the test that is exported from the test or scenario `original`. */
export function exportedTestName(original: string, seed: string): string {
  return `${original}${nameSuffix}${seed}`;
}

/** Whether the test with this name, with or without those of its suites, is an exported one. */
export function isExportedTest(name: string, testPath: string): boolean {
  if (name.includes(nameSuffix)) return true;
  return testCallsIn(testPath, exportedCommentStart).some(
    ({ fullName, comments }) =>
      fullName.test(name) && comments.some((each) => each.startsWith(exportedCommentStart)),
  );
}
