/** Compares power losses with the outcomes that power_loss.oracle.test.ts has observed on real filesystems. */
import { expect, it } from 'vitest';
import { outcomesAfterPowerLoss, powerLossRows } from './power_loss_rows.ts';

for (const row of powerLossRows)
  it(row.name, { tags: 'slow' }, () => {
    expect(outcomesAfterPowerLoss(row)).toEqual(row.observed);
  });
