/** Finds the simplest ways in which a test comes to depend on how busy the machine is. */
import { describe, expect, it } from 'vitest';
import { sources } from './sources.ts';

const tests = sources(/^test\/.*\.test\.ts$/);

const rules = [
  {
    name: 'no test limits elapsed wall time (count work, or use process.cpuUsage)',
    pattern: /expect\((?:Date|performance)\.now\(\) - [^;]*\.toBeLessThan/,
    bad: 'expect(performance.now() - startedMs).toBeLessThan(8000);',
    good: 'expect(performance.now() - startedMs).toBeGreaterThan(10);',
  },
  {
    name: 'no test waits with the 1 s default of vi.waitFor (use expect.poll, or pass waitMsMax)',
    pattern: /\bvi\.wait(?:For|Until)\((?![^;]*(?:waitMsMax|\d_000))/,
    bad: 'await vi.waitFor(() => expect(isClosed).toBe(true));',
    good: 'await vi.waitFor(changed, waitMsMax);',
  },
  {
    name: 'no test sets its own deadline (use test/support/timeouts.ts)',
    pattern: /\bdeadline = Date\.now\(\) \+ \d|\.setDefaultTimeout\(\d/,
    bad: 'const deadline = Date.now() + 5000;',
    good: 'const deadline = Date.now() + waitMsMax;',
  },
];

describe.each(rules)('$name', ({ pattern, bad, good }) => {
  it('holds', () => {
    expect(tests).not.toEqual([]);
    expect(tests.filter(({ code }) => pattern.test(code)).map(({ path }) => path)).toEqual([]);
  });

  it('has a pattern that tells the two forms apart', () => {
    expect([pattern.test(bad), pattern.test(good)]).toEqual([true, false]);
  });
});
