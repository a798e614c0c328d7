import { expect, it } from 'vitest';
import { formatGoAddress, parseGoAddress } from '../../../../sim/runtimes/go/address.ts';

it('keeps the flags of go test in an address', () => {
  const parts = { pattern: './a b/...', goArgs: ['-run', 'Test/x -- %20', '-args', ''] };
  expect(parseGoAddress(formatGoAddress(parts))).toEqual(parts);
});

it('leaves the address of a test as it is', () => {
  expect(parseGoAddress('./a.test.ts#one -- two')).toEqual({ pattern: './a.test.ts#one -- two', goArgs: [] });
});
