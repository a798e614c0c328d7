import { describe, expect, it } from 'vitest';
import { importsOf, sources } from '../tidy/sources.ts';

/** Numbers, small helpers, what readers of files keep to, and the requests and answers of etcd's API; nothing of how a member works. */
const allowed = /^(?:sim\/checkers\/|core\/base\/|core\/api\/|core\/limits\.ts$|sim\/trace\/outside\.ts$)/;

describe('checkers', () => {
  it('know nothing of the implementation: they see histories and what they are told', () => {
    const own = sources(/^sim\/checkers\/.*\.ts$/);
    const foreign = own.flatMap((source) =>
      importsOf(source)
        .filter((target) => !allowed.test(target))
        .map((target) => `${source.path}: ${target}`),
    );
    expect(foreign).toEqual([]);
    expect(own.length).toBeGreaterThan(50);
  });
});
