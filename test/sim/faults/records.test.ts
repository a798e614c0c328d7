import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { genericFaults } from '../../../sim/faults/schedule.ts';
import { root } from '../../tidy/sources.ts';
import { builtInFaults, etcdFaults } from '../../../sim/services/etcd/faults/index.ts';
import { replicationFaults } from '../../../sim/services/postgres/faults.ts';

type Row = readonly [string, string];

/** Formats a Markdown table as prettier does, with each column as wide as its widest cell. */
function tableOf(rows: readonly Row[]): string {
  const [first, second] = [0, 1].map((column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  const line = (a: string, b: string, fill: string): string =>
    `| ${a.padEnd(first ?? 0, fill)} | ${b.padEnd(second ?? 0, fill)} |\n`;
  const [head = '', ...rest] = rows.map(([a, b]) => line(a, b, ' '));
  return [head, line('', '', '-'), ...rest].join('');
}

/** Compares the page's table that has this header with `rows`. With DETCD_UPDATE=1, rewrites the table. */
function expectTable(page: string, header: Row, rows: readonly Row[]): void {
  const path = join(root, 'docs/reference', page);
  const text = readFileSync(path, 'utf8');
  const table = tableOf([header, ...rows]);
  const current = new RegExp(`^\\| ${header[0]} .*\\n(?:\\|.*\\n)+`, 'm');
  if (process.env['DETCD_UPDATE'] === '1')
    writeFileSync(
      path,
      text.replace(current, () => table),
    );
  else expect(current.exec(text)?.[0], 'run `npm run renew`').toBe(table);
}

describe('the fault types', () => {
  it('match the table in docs/reference/fault-kinds.md', () => {
    const rows = builtInFaults.all.map(({ kind, does = '', nemesisMethods }): Row => {
      const methods = Object.keys(nemesisMethods ?? {});
      const method = methods.length === 0 || methods.includes(kind) ? '' : ` (\`${methods[0]}()\`)`;
      return [`\`${kind}\`${method}`, does];
    });
    expectTable('fault-kinds.md', ['kind', 'what it does'], rows);
  });

  it('match the table of those that are not drawn, in docs/reference/faults.md', () => {
    const namesByReason = new Map<string, string[]>();
    for (const { kind, whyNotDrawn } of [...builtInFaults.all, ...replicationFaults(false)]) {
      const reasons = typeof whyNotDrawn === 'string' ? { [kind]: whyNotDrawn } : (whyNotDrawn ?? {});
      for (const [name, reason] of Object.entries(reasons))
        namesByReason.set(reason, [...(namesByReason.get(reason) ?? []), `\`${name}\``]);
    }
    const rows = [...namesByReason].map(([reason, names]): Row => [names.join(', '), reason]);
    expectTable('faults.md', ['Not drawn', 'Why'], rows);
  });

  it('have unique kinds', () => {
    const kinds = [...genericFaults, ...etcdFaults].map(({ kind }) => kind);
    expect(new Set(kinds).size).toBe(kinds.length);
  });
});
