import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { HuntResult } from '../../scenarios/bugs/hunt.ts';
import { hunted } from '../../scenarios/bugs/hunted.ts';
import { formatRecord, mergeHuntResults, recordPath } from '../../tools/hunt_record.mjs';
import { root } from '../tidy/sources.ts';

const node = (...args: string[]) => spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });

describe('a hunt', () => {
  it('of some bugs keeps the results of the others', () => {
    const after = (runs: number, bug: string): HuntResult => ({ bug, runs, found: null, wallMs: 1 });
    const last = {
      date: '2026-01-02',
      command: 'all',
      commits: ['1'],
      findings: [after(1, 'a'), after(2, 'b')],
    };
    expect(mergeHuntResults(last, [after(3, 'c'), after(4, 'a')], '2')).toEqual({
      ...last,
      commits: ['1', '2'],
      findings: [after(4, 'a'), after(2, 'b'), after(3, 'c')],
    });
  });

  it('writes its record in the format of the committed one', { tags: 'slow' }, async () => {
    expect(await formatRecord(hunted)).toBe(readFileSync(recordPath, 'utf8'));
  });

  it.each([
    [['--fast'], "Unknown option '--fast'"],
    [['X1'], 'there is no injectable bug "X1"'],
  ])('refuses %j without a stack trace', { tags: 'slow' }, (args, problem) => {
    const { status, stderr } = node('tools/hunt.mjs', ...args);
    expect(status).toBe(2);
    expect(stderr).toContain(problem);
    expect(stderr).not.toMatch(/^\s+at /m);
  });

  it('with --json prints its progress on stderr, and only the report on stdout', { tags: 'long' }, () => {
    const { stdout, stderr } = node('bin/detcd.mjs', 'bugs', 'hunt', 'partial-txn', '--seeds', '1', '--json');
    expect(JSON.parse(stdout)).toMatchObject({ findings: [{ bug: 'partial-txn', runs: 1 }] });
    expect(stderr).toMatch(/^partial-txn .*1 run/m);
  });
});
