/** The tap's decoding of the wire protocol, on scripted conversations. It needs no engine. */
import { describe, expect, it } from 'vitest';
import type { PendingStatement, SqlSession } from '../../../../sim/run/machines/sql.ts';
import { encode, protocolVersion, TypeOid, uint16 } from '../../../../sim/services/postgres/protocol.ts';
import { StatementTap } from '../../../../sim/services/postgres/statement_tap.ts';
import { formatSqlResult, type SqlResult } from '../../../../sim/trace/sql.ts';

type Transfer = readonly [side: 'onWrite' | 'onRead', ...messages: Uint8Array[]];

const ready = (status: string) => encode('Z', Buffer.from(status));
const error = (code: string, text: string) => encode('E', `C${code}`, `M${text}`, '');
const parse = (name: string, sql: string) => encode('P', name, sql, uint16(0));
const value = (bytes: Uint8Array) => [bytes.length, bytes];
const bind = (name: string, format: number, bytes: Uint8Array) =>
  encode('B', '', name, uint16(1), uint16(format), uint16(1), ...value(bytes), uint16(1), uint16(format));
const [execute, sync] = [encode('E', '', 0), encode('S')];
const sslRequestCode = 80_877_103;

const startup: Transfer[] = [
  ['onWrite', encode('', sslRequestCode)],
  ['onRead', Buffer.from('N')],
  ['onWrite', encode('', protocolVersion, 'user', 'ann', ''), encode('p', 'SECRET')],
  ['onRead', encode('R', 0), encode('K', 77, 0), ready('I')],
];

/** Returns what the tap reports, given `size` bytes at a time. */
function decode(transfers: readonly Transfer[], size: number): string[] {
  const lines: string[] = [];
  const session = {
    begin: (text: string) => ({ facts: { text } }),
    end: ({ facts }: PendingStatement, result?: SqlResult) =>
      lines.push(`${facts.text} => ${result === undefined ? 'unknown' : formatSqlResult(result)}`),
    endTransaction: () => lines.push('idle'),
  };
  const tap = new StatementTap(session as unknown as SqlSession, (pid) => lines.push(`pid ${pid}`));
  for (const [side, ...messages] of [...startup, ...transfers]) {
    const bytes = Buffer.concat(messages);
    for (let at = 0; at < bytes.length; at += size) tap[side](bytes.subarray(at, at + size));
  }
  tap.onClose();
  expect(lines.splice(0, 3)).toEqual(['pid 77', 'connect to ann as ann => connected', 'idle']);
  return lines;
}

describe.for([1, 1000])('the tap, with %i bytes at a time', (size) => {
  it('decodes binary values with the types of an earlier description', () => {
    const column = ['n', 0, uint16(0), TypeOid.int4, uint16(4), -1, uint16(0)];
    const transfers: Transfer[] = [
      ['onWrite', parse('s', 'select $1 + 1 as n'), encode('D', 'Ss'), sync],
      ['onRead', encode('t', uint16(1), TypeOid.int4), encode('T', uint16(1), ...column), ready('T')],
      ['onWrite', bind('s', 1, Uint8Array.of(0, 0, 1, 0)), execute, sync],
      [
        'onRead',
        encode('D', uint16(1), ...value(Uint8Array.of(0, 0, 1, 1))),
        encode('C', 'SELECT 1'),
        ready('T'),
      ],
    ];
    expect(decode(transfers, size)).toEqual(['select 256 + 1 as n => n=257']);
  });

  it('pairs pipelined batches, and blames a failed commit on the last statement', () => {
    const insert = (text: string) => [bind('', 0, Buffer.from(text)), execute, sync];
    const done = encode('C', 'INSERT 0 1');
    const transfers: Transfer[] = [
      ['onWrite', parse('', 'insert $1'), ...insert('a'), ...insert('b'), ...insert('c')],
      ['onRead', done, ready('I'), done, error('40001', 'conflict'), ready('I')],
    ];
    expect(decode(transfers, size)).toEqual([
      "insert 'a' => INSERT 0 1",
      'idle',
      "insert 'b' => 40001 conflict",
      'idle',
      "insert 'c' => unknown",
    ]);
  });

  it('reports a statement that fails to be prepared, and a fatal error', () => {
    const transfers: Transfer[] = [
      ['onWrite', parse('s', 'selct'), sync],
      ['onRead', error('42601', 'syntax error'), ready('E')],
      ['onWrite', encode('Q', 'rollback')],
      ['onRead', error('57P01', 'terminating')],
    ];
    expect(decode(transfers, size)).toEqual(['selct => 42601 syntax error', 'rollback => 57P01 terminating']);
  });

  it('stops at bytes that violate the protocol', () => {
    expect(decode([['onWrite', Buffer.from('Q\0\0\0\0'), encode('Q', 'select')]], size)).toEqual([]);
  });
});
