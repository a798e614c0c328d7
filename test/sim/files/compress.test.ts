import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { decompressedBytesMin } from '../../../core/limits.ts';
import { compress } from '../../../sim/files/compress.ts';
import { decompressedBytesMax } from '../../../sim/trace/untrusted_input.ts';

it("keeps repetitive data within the reader's limit", { tags: 'slow' }, () => {
  const bytes = Buffer.alloc(2 * decompressedBytesMin, 'x');
  const compressed = compress(bytes);
  const maxOutputLength = decompressedBytesMax(compressed.length);
  expect(gunzipSync(compressed, { maxOutputLength }).equals(bytes)).toBe(true);
  expect(compress(bytes.subarray(0, decompressedBytesMin)).length).toBeLessThan(decompressedBytesMin / 500);
});
