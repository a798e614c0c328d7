/**
 * The tiers of the tests. A case chooses its tier with a tag, as in `it(name, { tags: 'slow' }, body)`. A file
 * named `*.long.test.ts` is long as a whole.
 */
import type { RunnerTask, RunnerTestFile } from 'vitest';
import { MinimalReporter, type TestModule } from 'vitest/node';

export const tiers = [
  { name: 'slow', description: 'Takes over a tenth of a second or so. Runs in the merge gate.' },
  { name: 'long', description: 'Takes several seconds. Runs in the long suites.' },
  { name: 'vital', description: 'Stays in the quick tier whatever it costs.' },
];

/**
 * The time above which a case has outgrown its tier. It is far above the tier's aim, because the first case
 * that needs a module or a thread also pays for starting it.
 */
const outgrownMs = { quick: 1000, slow: 15_000 };
const outgrownListedMax = 10;

/** The tests that have a configuration of their own. */
export const separateSuites = ['test/e2e/{browser,package,release}/**', 'test/**/*.{engine,oracle}.test.ts'];

/**
 * Prints only progress, failures and totals. It does not count the cases of other tiers as skipped. It lists
 * the cases that have outgrown their tier, but does not fail them, because the machine may be busy.
 */
export class TierReporter extends MinimalReporter {
  private endedFiles = 0;
  private readonly outgrown: { readonly ms: number; readonly line: string }[] = [];

  override onTestModuleEnd(module: TestModule): void {
    super.onTestModuleEnd(module);
    if (++this.endedFiles % 5 === 0) process.stdout.write('.');
    for (const test of module.children.allTests('passed')) {
      const ms = test.diagnostic()?.duration ?? 0;
      const [tier, next] = test.tags.includes('slow')
        ? (['slow', 'long'] as const)
        : (['quick', 'slow'] as const);
      if (ms <= outgrownMs[tier] || test.tags.includes('vital')) continue;
      const line = `${(ms / 1000).toFixed(1)} s  ${module.relativeModuleId} > ${test.fullName} (tag it '${next}')`;
      this.outgrown.push({ ms, line });
    }
  }

  override reportTestSummary(files: RunnerTestFile[], errors: unknown[], leakCount: number): void {
    const longest = this.outgrown.toSorted((a, b) => b.ms - a.ms).slice(0, outgrownListedMax);
    if (longest.length > 0) this.log('\nUnless the machine is busy, these cases have outgrown their tier:');
    for (const { line } of longest) this.log(`  ${line}`);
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
