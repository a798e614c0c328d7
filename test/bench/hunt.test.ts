import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { hunted } from '../../scenarios/bugs/hunted.ts';
import type { BugReport } from '../../bench/records/bug_report.ts';
import { formatted } from '../../bench/records/documents.ts';
import { huntedPath, huntedSource } from '../../bench/records/hunted.ts';
import { root } from '../tidy/sources.ts';

const node = (...args: string[]) => spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });

describe('a hunt', () => {
  it('writes its record in the format of the committed one', { tags: 'slow' }, async () => {
    const cases = hunted.findings.map(({ bug, found, runs, wallMs }) => ({
      name: bug,
      runs,
      wallMs,
      failure: found && { ...found, seed: Number(found.seed) },
    }));
    const source = huntedSource({ ...hunted, report: { sets: [{ cases }] } as BugReport });
    expect(await formatted(source, huntedPath)).toBe(readFileSync(huntedPath, 'utf8'));
  });

  it('with --json prints its progress on stderr, and only the report on stdout', { tags: 'long' }, () => {
    const { stdout, stderr } = node(
      'cli/detcd.mjs',
      'etcd',
      'bugs',
      'hunt',
      'partial-txn',
      '--seeds',
      '1',
      '--json',
    );
    expect(JSON.parse(stdout)).toMatchObject({ findings: [{ bug: 'partial-txn', runs: 1 }] });
    expect(stderr).toMatch(/^partial-txn .*1 run/m);
  });
});
