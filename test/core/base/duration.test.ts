import { expect, it } from 'vitest';
import { parseGoDuration } from '../../../core/base/duration.ts';

// The values and the messages are those of Go's time.ParseDuration.
it.each([
  ['0', 0],
  ['-0', 0],
  ['.5s', 500_000_000],
  ['5.s', 5_000_000_000],
  ['+1h2m3.004s', 3_723_004_000_000],
  ['-1.5µs', -1500],
  ['1μs1us1.9ns', 2001],
  ['', 'invalid duration'],
  ['s', 'invalid duration'],
  ['.s', 'invalid duration'],
  ['3000000h', 'invalid duration'],
  ['5', 'missing unit in duration'],
  ['1m30', 'missing unit in duration'],
  ['1.2.3s', 'missing unit in duration'],
  ['1d', 'unknown unit "d" in duration'],
  ['5 s', 'unknown unit " s" in duration'],
  ['1constructor', 'unknown unit "constructor" in duration'],
])('parses "%s"', (text, expected) => {
  expect(parseGoDuration(text)).toEqual(
    typeof expected === 'number' ? { ns: expected } : { problem: expected },
  );
});
