/** The noise-free measure of work in bench/speed/work_count, which the merge gate compares with its record. */
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { differences, recordOf } from '../../bench/speed/work_count/compare.ts';
import { type Count, countWork, type Work } from '../../bench/speed/work_count/count.ts';
import { fixedRuns } from '../../bench/speed/work_count/runs.ts';
import { root } from '../tidy/sources.ts';

function countOf(byFile: Record<string, number>): Count {
  return { total: Object.values(byFile).reduce((a, b) => a + b), byFile };
}

/** Returns what differs from the record: `total`, or the names of files. */
function changed(count: Count, recorded: Count): string[] {
  return differences(count, recordOf(recorded)).map((line) => line.slice(0, line.indexOf(':')));
}

describe('the comparison with a record', () => {
  const files = { 'large.ts': 9750, 'hot.ts': 200, 'warm.ts': 30, 'cold.ts': 20 };

  it.each<[string, Record<string, number>, string[]]>([
    ['accepts a rise of less than a tenth', { 'large.ts': 10_600 }, []],
    ['accepts a doubled file with little work', { 'cold.ts': 40 }, []],
    ['rejects a rise of a tenth', { 'large.ts': 10_900 }, ['total', 'large.ts']],
    ['rejects a fall of a tenth', { 'large.ts': 8500 }, ['total', 'large.ts']],
    ['rejects a record that would let a file double', { 'hot.ts': 90 }, ['hot.ts']],
    ['rejects a doubled file that hardly moves the total', { 'hot.ts': 400 }, ['hot.ts']],
    ['rejects a file that has become hot', { 'new.ts': 200 }, ['new.ts']],
  ])('%s', (_, edits, expected) => {
    expect(changed(countOf({ ...files, ...edits }), countOf(files))).toEqual(expected);
  });
});

it('every fixed run has a record with a reason', () => {
  const path = join(root, 'bench/speed/work_count/record.json');
  const record = JSON.parse(readFileSync(path, 'utf8')) as Record<string, { reason: string }>;
  expect(Object.keys(record).filter((name) => record[name]?.reason)).toEqual(Object.keys(fixedRuns));
});

/** Counts a fixed run on a copy of the bundle, in which `inserted` follows the line `opening`. */
function countEdited(name: string, opening = '', inserted = ''): Work {
  const copy = mkdtempSync(join(tmpdir(), 'detcd-work-test-'));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  const program = join(copy, 'dist/program');
  for (const part of ['dist/program', 'package.json'])
    cpSync(join(root, part), join(copy, part), { recursive: true });
  symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'), 'junction');
  for (const file of readdirSync(program, { recursive: true, encoding: 'utf8' }))
    if (/\.c?js$/.test(file) && opening !== '') {
      const path = join(program, file);
      writeFileSync(path, readFileSync(path, 'utf8').replace(opening, opening + inserted));
    }
  return countWork([join(root, 'bench/speed/work_count/simulate.ts'), program, name], program);
}

describe('the work of a real run', () => {
  it('is repeatable, and shows a hot path that costs double', { tags: 'long' }, () => {
    const [first, second] = [countEdited('etcd'), countEdited('etcd')];
    expect(second.tokens).toEqual(first.tokens);
    expect(Math.abs(second.bytes.total / first.bytes.total - 1)).toBeLessThan(0.01);
    expect(changed(second.bytes, first.bytes)).toEqual([]);
    const twice = countEdited(
      'etcd',
      'function crc32c(crc, bytes, start = 0, end = bytes.length) {',
      'if (crc !== -1) crc32c(-1, bytes, start, end);',
    );
    expect(changed(twice.tokens, first.tokens)).toEqual(['core/base/crc32c.ts']);
    // This work is done by built-in functions, so it has few tokens.
    const copying = countEdited(
      'etcd',
      'sendMessage(from, cause, message) {',
      'JSON.stringify(Object.entries(message));',
    );
    expect(changed(copying.bytes, first.bytes)).toEqual(['sim/services/etcd/builtin/member/transport.ts']);
  });

  it(
    'shows the copying of typed arrays, which has no tokens and is not on the heap',
    { tags: 'long' },
    () => {
      const [plain, copying] = [
        countEdited('etcd'),
        countEdited('etcd', 'sendMessage(from, cause, message) {', 'this.clusterState.trace.kinds.slice();'),
      ];
      expect(changed(copying.buffers, plain.buffers)).toEqual(['total']);
    },
  );

  it('shows long outages without a budget, in a whole test', { tags: 'long' }, () => {
    const unbounded = countEdited('callback-test', 'eventBudget({ eventsPercent }) {', 'return 50000;');
    expect(changed(unbounded.tokens, countEdited('callback-test').tokens)).toContain('total');
  });

  it("includes the thread that runs Node's programs", { tags: 'long' }, () => {
    expect(countEdited('node').tokens.byFile).toHaveProperty(['sim/runtimes/node/isolation.ts']);
  });
});
