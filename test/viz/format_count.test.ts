import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { formatCount } from '../../viz/model/text.ts';
import { keyIn } from './page_model.ts';

it('formats counts with English thousands separators', async () => {
  await fc.assert(
    fc.property(fc.maxSafeNat(), (count) => {
      expect(formatCount(count)).toBe(count.toLocaleString('en-US'));
    }),
    { numRuns: 50 },
  );
  expect(formatCount(1_000)).toBe('1,000');
});

it('extracts the same key from an operation as JSON.parse', async () => {
  const parsed = (text: string): string | null => {
    const { key } = JSON.parse(text) as { key?: unknown };
    return typeof key === 'string' ? key : null;
  };
  const field = fc.oneof(fc.string(), fc.integer(), fc.constant('"key"'));
  await fc.assert(
    fc.property(field, field, fc.boolean(), (key, value, first) => {
      const text = JSON.stringify(first ? { key, value } : { value, key });
      expect(keyIn(text)).toBe(parsed(text));
    }),
  );
  const texts = ['{"key":"a","key":"b"}', '{"key":"a\\"b"}', '{"key":"","value":1}', '{"value":1}'];
  expect(texts.map(keyIn)).toEqual(['b', 'a"b', '', null]);
  expect(['', 'no JSON', '{"key":"cut short'].map(keyIn)).toEqual([null, null, null]);
});
