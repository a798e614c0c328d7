// Compares a count of work with its record.
//
// A total may differ from its record by a tenth. A fall counts too, so that a gain cannot be lost again
// unnoticed. Most files have only a few percent of a run's work, so doubling one would not move a total that
// far. Each file is therefore also compared with its own record.
import type { Count } from './count.ts';

const changeMax = 0.1;
/** A file must also change by this share of the total. */
const fileChangeMin = 0.01;
/** Smaller files are not recorded, and count as if they had this share. */
const fileShareMin = fileChangeMin / 2;

const rounded = (count: number) => Number(count.toPrecision(4));

/** Returns the part of a count that the record keeps. */
export function recordOf({ total, byFile }: Count): Count {
  const hot = Object.entries(byFile).filter(([, count]) => count >= total * fileShareMin);
  hot.sort(([a], [b]) => (a < b ? -1 : 1));
  return {
    total: rounded(total),
    byFile: Object.fromEntries(hot.map(([file, count]) => [file, rounded(count)])),
  };
}

/** Formats a count relative to its record, such as `+12.0 %`. */
export const formatChange = (count: number, recorded: number): string =>
  `${count < recorded ? '-' : '+'}${Math.abs((100 * count) / recorded - 100).toFixed(1)} %`;

/** Describes the total, and each file, that is too far from its record. */
export function differences({ total, byFile }: Count, recorded: Count) {
  const lines = [];
  if (Math.abs(total / recorded.total - 1) > changeMax)
    lines.push(`total: ${formatChange(total, recorded.total)}`);
  const unlisted = recorded.total * fileShareMin;
  for (const file of Object.keys({ ...recorded.byFile, ...byFile })) {
    const [count = 0, known] = [byFile[file], recorded.byFile[file]];
    const before = known ?? unlisted;
    if (Math.abs(count - before) <= Math.max(recorded.total * fileChangeMin, before * changeMax)) continue;
    const share = `${((100 * count) / total).toFixed(1)} % of the total`;
    lines.push(`${file}: ${known === undefined ? 'newly hot' : formatChange(count, known)}, now ${share}`);
  }
  return lines;
}
