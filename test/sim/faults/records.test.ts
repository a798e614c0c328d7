import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { genericFaults } from '../../../sim/faults/schedule.ts';
import { root } from '../../tidy/sources.ts';
import { builtInFaults, etcdFaults } from '../../../sim/services/etcd/faults/index.ts';

/** Formats a Markdown table as prettier does, with each column as wide as its widest cell. */
function tableOf(rows: readonly (readonly [string, string])[]): string {
  const [first, second] = [0, 1].map((column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  const line = (a: string, b: string, fill: string): string =>
    `| ${a.padEnd(first ?? 0, fill)} | ${b.padEnd(second ?? 0, fill)} |\n`;
  const [head = '', ...rest] = rows.map(([a, b]) => line(a, b, ' '));
  return [head, line('', '', '-'), ...rest].join('');
}

describe('the fault types', () => {
  it('match the table in docs/reference/fault-kinds.md (DETCD_UPDATE=1 regenerates it)', () => {
    const path = join(root, 'docs/reference/fault-kinds.md');
    const text = readFileSync(path, 'utf8');
    const rows = builtInFaults.all.map(({ kind, does = '' }) => [`\`${kind}\``, does] as const);
    const table = tableOf([['kind', 'what it does'], ...rows]);
    const current = /^\| kind .*\n(?:\|.*\n)+/m;
    if (process.env['DETCD_UPDATE'] === '1')
      writeFileSync(
        path,
        text.replace(current, () => table),
      );
    else expect(current.exec(text)?.[0]).toBe(table);
  });

  it('have unique kinds', () => {
    const kinds = [...genericFaults, ...etcdFaults].map(({ kind }) => kind);
    expect(new Set(kinds).size).toBe(kinds.length);
  });
});
