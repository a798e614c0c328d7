/**
 * The tiers of the tests. A case chooses its tier with a tag, as in `it(name, { tags: 'slow' }, body)`. A file
 * named `*.long.test.ts` is long as a whole.
 */
import type { RunnerTask, RunnerTestFile } from 'vitest';
import { MinimalReporter, type TestModule } from 'vitest/node';

export const tiers = [
  { name: 'slow', description: 'Takes over a tenth of a second or so. Runs in the merge gate.' },
  { name: 'long', description: 'Takes several seconds. Runs in `npm run test:long`.' },
];

/** The tests that have a configuration of their own. */
export const separateSuites = ['test/e2e/{browser,package,release}/**', 'test/**/*.{engine,oracle}.test.ts'];

/** Prints only progress, failures and totals. It does not count the cases of other tiers as skipped. */
export class TierReporter extends MinimalReporter {
  private endedFiles = 0;

  override onTestModuleEnd(module: TestModule): void {
    super.onTestModuleEnd(module);
    if (++this.endedFiles % 5 === 0) process.stdout.write('.');
  }

  override reportTestSummary(files: RunnerTestFile[], errors: unknown[], leakCount: number): void {
    super.reportTestSummary(this.inTier(files), errors, leakCount);
  }

  private inTier<Task extends RunnerTask>(tasks: readonly Task[]): Task[] {
    // tools/test.ts and `npm run test:slow` pass only filters of the forms TAG and !TAG.
    const filters = ['!long', ...(this.ctx.config.tagsFilter ?? [])];
    return tasks.flatMap((task) => {
      const hasRun = task.result?.state === 'fail' || task.result?.state === 'pass';
      if (task.type === 'test') {
        const { tags = [] } = task;
        const matches = (filter: string): boolean =>
          filter.startsWith('!') ? !tags.includes(filter.slice(1)) : tags.includes(filter);
        return hasRun || filters.every(matches) ? [task] : [];
      }
      const inside = this.inTier(task.tasks);
      return hasRun || inside.length > 0 ? [{ ...task, tasks: inside }] : [];
    });
  }
}
