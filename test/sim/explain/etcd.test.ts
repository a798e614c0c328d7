/** The rows and figures with which etcd's own violations are explained. */
import { expect, it } from 'vitest';
import type { BugId } from '../../../core/bugs.ts';
import { injectedBugs } from '../../../scenarios/bugs/registry.ts';
import { formatFigure } from '../../../sim/report/figure_text.ts';
import { runScenario } from '../../../sim/run/run.ts';
import type { Explanation } from '../../../sim/trace/explanation.ts';
import { explain, outline } from './support.ts';

function explainBug(bug: BugId): Explanation {
  const { scenario, seed } = injectedBugs.find(({ id }) => id === bug)?.script ?? expect.unreachable(bug);
  return explain({ scenario, seed, bugs: [bug] }, { replays: 0 }).explanation;
}

const figureRows = ({ figures = [] }: Explanation): string[][] =>
  figures.map((figure) => formatFigure(figure).slice(1));

it('draws a failpoint when it fires, before the restart', { tags: 'slow' }, () => {
  const { steps, faults } = explainBug('compaction-forgets-revision');
  const at = steps.findIndex(({ kind }) => kind === 'fault');
  expect(steps[at]?.label.fields).toEqual({ machine: 'n1', site: 'compactBeforeSetFinishedCompact' });
  expect(steps[at]?.atNs).toBeGreaterThan(faults[0]?.atNs ?? Infinity);
  expect(steps[at + 1]?.label.fields['loaded']).toMatchObject({ messageId: 'etcd-step/recovers-other' });
});

it('names the decisive fault, but compares no steps with the passing run', { tags: 'slow' }, () => {
  const bug = 'compaction-forgets-revision';
  const { scenario, seed } = injectedBugs.find(({ id }) => id === bug)?.script ?? expect.unreachable(bug);
  const { passing } = explain({ scenario, seed, bugs: [bug] }, { replays: 1 }).explanation;
  expect(passing).toEqual({ withoutFault: 0, steps: [], rows: [] });
});

it('shows the delete, the compaction and the watch that misses the delete', () => {
  const explanation = explainBug('compaction-drops-tombstone');
  expect(outline(explanation).join('\n')).toMatch(
    /c1 > n1.*delete a[^]*compact to revision 3[^]*from revision 3/,
  );
  expect(figureRows(explanation)).toEqual([
    ['     expected   received', '> 3  delete a   nothing', '  4  put b = x  put b = x'],
  ]);
});

it('lists the keys in which two members differ', { tags: 'slow' }, () => {
  expect(figureRows(explainBug('txn-reads-skipped'))[0]?.at(-1)).toMatch(/^> b +x @5 +absent$/);
});

it('draws a lease from its grant to its revocation', { tags: 'slow' }, () => {
  expect(figureRows(explainBug('renews-dead-lease'))[0]).toEqual([
    expect.stringMatching(/^ {2}\[=+\] +granted by n3/),
    expect.stringMatching(/^ {3,}\[=+\] +renewed by n3/),
    expect.stringMatching(/^> +\| +revoked/),
  ]);
});

it("draws the members' logs before and after an entry is lost", { tags: 'slow' }, () => {
  const [grid] = explainBug('log-cut-at-any-damage').figures ?? [];
  const cells = grid?.kind === 'table' ? grid.rows.at(-1)?.cells : [];
  expect(cells?.map(({ text }) => text.message).join()).toBe('2,2,2,,,,,,,');
});

it('describes a lease that outlived its deadline by typed fields', { tags: 'slow' }, () => {
  const bug = 'checkpoints-end';
  const { scenario, seed } = injectedBugs.find(({ id }) => id === bug)?.script ?? expect.unreachable(bug);
  const { violations } = runScenario({ scenario, seed, bugs: [bug] }).info.verdict;
  const outlived = violations.find(({ id }) => id === 'lease/holder-sees-expiry');
  expect(outlived?.fields).toMatchObject({ client: 1, key: 'held/held/a', ttlSeconds: 15 });
  expect(outlived?.message).not.toContain('{');
});
