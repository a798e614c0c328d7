import { describe, expect, it } from 'vitest';
import { importsOf, sources } from '../../tidy/sources.ts';

/**
 * The modules that every checker may import: other generic checkers, small helpers, limits, messages,
 * violations and the versions of stored formats.
 */
const generic =
  /^(?:sim\/checkers\/|core\/base\/|core\/limits\.ts$|sim\/base\/(?:message|stored_formats)\.ts$|sim\/trace\/(?:untrusted_input|subject|violation)\.ts$)/;

/**
 * The additional modules that etcd's checkers may import. They define the requests and responses of etcd's
 * API, but not how a member works.
 */
const etcdApi = /^(?:sim\/services\/etcd\/checkers\/|core\/api\/)/;

describe('imports of checkers', () => {
  it.each([
    ['generic checkers know nothing of etcd', /^sim\/checkers\/.*\.ts$/, [generic]],
    ["etcd's checkers know only its API", /^sim\/services\/etcd\/checkers\/.*\.ts$/, [generic, etcdApi]],
  ])('%s', (_title, paths, allowed) => {
    const own = sources(paths);
    const foreign = own.flatMap((source) =>
      importsOf(source)
        .filter((target) => !allowed.some((pattern) => pattern.test(target)))
        .map((target) => `${source.path}: ${target}`),
    );
    expect(foreign).toEqual([]);
    expect(own.length).toBeGreaterThan(20);
  });
});
