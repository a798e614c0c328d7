import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Decoder } from '../../../sim/protocols/decoder.ts';

/** Converts a string with one byte per character. */
export const bytesOf = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'latin1'));

/** The inverse of `bytesOf`. */
export const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

/** Arbitrary bytes, one per character. */
export const anyBytes = fc.uint8Array({ maxLength: 20 }).map(textOf);

/** Pushes `text` in segments whose sizes cycle through `sizes`. Returns the items, and why no more follow. */
export function decodeAll<Item extends object>(decoder: Decoder<Item>, text: string, sizes = [text.length]) {
  const bytes = bytesOf(text);
  const items: Item[] = [];
  for (let at = 0, i = 0; at < bytes.length; i++) {
    const segment = bytes.subarray(at, (at += sizes[i % sizes.length] as number));
    for (const item of decoder.push(segment)) items.push(item);
    // The caller may reuse its buffer.
    segment.fill(0xee);
  }
  return { items, state: decoder.next() };
}

/**
 * Tests the guarantees of every decoder, on `valid` input and on that input with arbitrary bytes spliced in.
 */
export function itDecodesIncrementally(create: () => Decoder<object>, valid: fc.Arbitrary<string>): void {
  const sizes = fc.array(fc.integer({ min: 1, max: 12 }), { minLength: 1 });
  const damaged = fc
    .tuple(valid, fc.nat(), fc.nat(3), anyBytes)
    .map(([text, at, lost, noise]) => text.slice(0, (at %= text.length + 1)) + noise + text.slice(at + lost));

  it('reads valid input to its end, however it is segmented', async () => {
    await fc.assert(
      fc.property(valid, sizes, (text, each) => {
        const decoder = create();
        expect(decodeAll(decoder, text, each)).toEqual({ ...decodeAll(create(), text), state: 'incomplete' });
        expect(decoder.unreadBytes).toBe(0);
      }),
    );
  });

  it('never throws on arbitrary bytes, and gives the same result however they are segmented', async () => {
    await fc.assert(
      fc.property(fc.oneof(anyBytes, damaged), sizes, (text, each) => {
        expect(decodeAll(create(), text, each)).toEqual(decodeAll(create(), text));
      }),
      { numRuns: 200 },
    );
  });
}
