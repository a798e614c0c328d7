/**
 * The table of verdicts: each row (rows.ts) gets the same verdict in every column (columns.ts), and its correct
 * twin passes. A cell is a test called `COLUMN > ROW`, so a name pattern selects a row or a column.
 *
 * The merge gate has the first column's cheap rows, and one row of each other column. The long tier has all cells.
 */
import { describe, expect, it } from 'vitest';
import { type Cell, type Column, columns } from './columns.ts';
import { type Row, topics } from './row.ts';
import { rows } from './rows.ts';

/** Returns the cells of the broken programs and of their twins. Each kind gets its own exit code. */
const judgeRows = ({ judge }: Column, selected: readonly Row[]) =>
  [true, false].map((isBroken) => {
    const cells = judge(selected.map((row) => ({ row, isBroken })));
    return new Map(selected.map((row, index) => [row, cells[index]]));
  });

/** Output is wrapped at any space. */
const reportOf = ({ output }: Cell): string => output.replaceAll(/\s+/g, ' ');

for (const [index, column] of columns.entries())
  describe.runIf(column.canRun !== false)(column.name, () => {
    const own = rows
      .filter(({ seeds }) => seeds === undefined || !column.hasOneSeed)
      .filter(({ outcome }) => outcome !== 'usage' || !column.readsResults);
    const cheap = own.filter(({ covers }) => covers.includes('callback'));
    const gateRow = column.gateRow ?? cheap[index % cheap.length]?.name;
    let judged: ReturnType<typeof judgeRows> | undefined;

    for (const row of own) {
      const isInGate = index === 0 ? !row.isExpensive : row.name === gateRow;
      // The first test of a column waits for all of its processes, each of which has a timeout.
      it.runIf(row.canRun !== false)(
        row.name,
        { tags: isInGate ? 'slow' : 'long', timeout: 0 },
        ({ task }) => {
          const names = task.suite?.tasks.filter(({ mode }) => mode === 'run').map(({ name }) => name);
          judged ??= judgeRows(
            column,
            own.filter(({ name }) => names?.includes(name)),
          );
          const [broken, twin] = judged.map((cells) => cells.get(row)) as [Cell, Cell];
          expect(broken.outcome, broken.output).toBe(row.outcome);
          expect(reportOf(broken)).toMatch(row.cause);
          expect(twin.outcome, twin.output).toBe('passed');
          if (row.outcome === 'passed') expect(reportOf(twin)).not.toMatch(row.cause);
        },
      );
    }
  });

it('has a row for each rule, runtime and kind of client', () => {
  expect(topics.filter((topic) => !rows.some(({ covers }) => covers.includes(topic)))).toEqual([]);
  expect(new Set(rows.map(({ name }) => name)).size).toBe(rows.length);
});
