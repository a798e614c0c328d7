import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { compareStrings } from '../../../core/base/bytes.ts';
import { differences } from './differences.ts';

it('the documented differences match the rules of the differential test', () => {
  const text = readFileSync(new URL('../../../docs/reference/etcd-differences.md', import.meta.url), 'utf8');
  const [compared = ''] = text.split('\n## ');
  const entries = [...compared.matchAll(/^- \*\*(.+?)\*\*/gm)].map(([, name = '']) => name);
  expect(entries.toSorted(compareStrings)).toEqual(
    differences.map(({ name }) => name).toSorted(compareStrings),
  );
});
