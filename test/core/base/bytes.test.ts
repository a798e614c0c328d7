import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { type ByteString, copyBytes, fromText, sortFew, toText } from '../../../core/base/bytes.ts';
import { runs } from '../../support/runs.ts';

it('text round-trips through UTF-8, with and without non-ASCII characters', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'grapheme' }), (text) => {
      expect(toText(fromText(text))).toBe(text);
      expect(fromText(text)).toBe(Buffer.from(text, 'utf8').toString('latin1'));
    }),
    { numRuns: runs(50, 2000) },
  );
});

const longText = `é${'x'.repeat(6_000_000)}`;
const longBytes = Buffer.from(longText).toString('latin1') as ByteString;

it.each([
  ['fromText', () => fromText(longText), longBytes],
  ['toText', () => toText(longBytes), longText],
] as const)(
  '%s needs only a few bytes for each character of a long text',
  { tags: 'slow' },
  (_, convert, expected) => {
    const before = process.memoryUsage().heapUsed;
    const result = convert();
    // The limit leaves room for the garbage in V8's young generation.
    expect(process.memoryUsage().heapUsed - before).toBeLessThan(20 * longText.length);
    expect(result === expected).toBe(true);
  },
);

it('copyBytes copies exactly the requested range, short or long', () => {
  const bytes = Uint8Array.from({ length: 300 }, (_, i) => i % 251);
  for (const length of [0, 1, 63, 64, 65, 200]) {
    const into = new Uint8Array(300).fill(255);
    copyBytes(bytes, 7, 7 + length, into, 40);
    expect([...into.subarray(40, 40 + length)]).toEqual([...bytes.subarray(7, 7 + length)]);
    expect(into.filter((byte) => byte === 255)).toHaveLength(300 - length);
  }
});

it('sortFew is stable and matches Array.sort on short and long lists', async () => {
  const byTen = (a: number, b: number): number => Math.floor(a / 10) - Math.floor(b / 10);
  await fc.assert(
    fc.property(fc.array(fc.nat(99), { maxLength: 14 }), (list) => {
      expect(sortFew([...list], byTen)).toEqual([...list].sort(byTen));
    }),
    { numRuns: runs(50, 1000) },
  );
});
