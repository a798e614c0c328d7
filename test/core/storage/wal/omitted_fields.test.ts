import { expect, it } from 'vitest';
import { NodeIdTable } from '../../../../core/base/ids.ts';
import { readEntry } from '../../../../core/raft/wire.ts';
import { decodedExactly, hardStateCodec, writeWalEntry } from '../../../../core/storage/wal/record.ts';

const { read, write } = hardStateCodec(new NodeIdTable());
const asEntry = (hex: string) => decodedExactly(readEntry, writeWalEntry, Buffer.from(hex, 'hex'));
const asState = (hex: string) => decodedExactly(read, write, Buffer.from(hex, 'hex'));

it('a record may omit fields that are 0, as in etcd 3.7', () => {
  expect(asEntry('10021804')).toMatchObject({ type: 0, term: 2, index: 4 });
  expect(asState('08021803')).toEqual({ term: 2, vote: 0, commit: 3 });
});

it('a record of another type is still rejected', () => {
  expect(asEntry('080110051803')).toBeNull();
  expect(asState('10021804220178')).toBeNull();
});

it('so are fields out of order, repeated or unknown', () => {
  for (const hex of ['18041002', '100218041804', '100218042800']) expect(asEntry(hex)).toBeNull();
});
