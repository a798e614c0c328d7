import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { behaviourLines as readLines } from './behaviour_lines.ts';

const behaviourLines = readLines();

const root = new URL('..', import.meta.url);
const testName = /\bit(?:\.each\((?:[^()]|\([^()]*\))*\))?\(\s*(['"`])((?:\\.|(?!\1).)*)\1/gs;

const cache = new Map<string, ReadonlySet<string>>();

/** The test titles in a file, as written in the source. */
function testsOf(file: string): ReadonlySet<string> {
  const known = cache.get(file);
  if (known !== undefined) return known;
  const text = readFileSync(new URL(file, root), 'utf8');
  const names = new Set([...text.matchAll(testName)].map(([, , name = '']) => name.replaceAll("\\'", "'")));
  cache.set(file, names);
  return names;
}

describe('the index of behaviours that etcd reimplementations often get wrong', () => {
  it('names an existing test for every behaviour', () => {
    const missing = behaviourLines.filter(({ file, test }) => !testsOf(file).has(test));
    expect(missing).toEqual([]);
  });

  it('covers every part of the server, without duplicates', () => {
    const lines = behaviourLines.map(({ section, line }) => `${section}: ${line}`);
    expect(new Set(lines).size).toBe(lines.length);
    const sections = new Set(behaviourLines.map(({ section }) => section));
    const parts = 'alarms auth backend lease membership mvcc raft loop server snapshot txn v2 wal watch';
    expect([...sections].sort().join(' ')).toBe(parts);
    expect(lines.length).toBeGreaterThanOrEqual(140);
  });

  it('detects a missing test', () => {
    expect(testsOf('server/requests.test.ts').has('a test that does not exist')).toBe(false);
    expect(testsOf('server/requests.test.ts').size).toBeGreaterThan(10);
  });
});
