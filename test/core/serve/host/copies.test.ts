import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { plainCopies } from '../../../../core/base/bytes.ts';
import { bufferCopies } from '../../../../core/serve/host/ports.ts';

it(
  'Buffer-based copies match the plain implementation, including on a view of a larger buffer',
  { tags: 'slow' },
  async () => {
    const padding = fc.nat({ max: 9 });
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 600, size: 'max' }), padding, padding, (all, offset, start) => {
        fc.pre(offset + start <= all.length);
        const bytes = all.subarray(offset);
        const [plain, own] = [plainCopies, bufferCopies].map(({ read, write }) => {
          const text = read(bytes, start, bytes.length);
          const into = new Uint8Array(all.length + 1).fill(7);
          write(text, into.subarray(offset), start);
          return { text, into };
        });
        expect(own).toEqual(plain);
      }),
    );
  },
);
