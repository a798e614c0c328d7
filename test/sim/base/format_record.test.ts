import { expect, it } from 'vitest';
import { formatRecord } from '../../../sim/base/format_values.ts';

it('formats nested records and 64-bit ids', () => {
  const record = { ID: 2n ** 63n, perm: [{ key: 'a' }], options: null, absent: undefined };
  expect(formatRecord(record)).toBe('(ID 9223372036854775808, perm [(key "a")], options null)');
});

it('tells a separator in a string from a real one', () => {
  expect(formatRecord(['a", "b'])).not.toBe(formatRecord(['a', 'b']));
});
