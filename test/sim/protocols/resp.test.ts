import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { RespDecoder } from '../../../sim/protocols/resp.ts';
import { anyBytes, decodeAll, itDecodesIncrementally } from './support.ts';

const { value } = fc.letrec<{ value: string }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    anyBytes.map((text) => `$${text.length}\r\n${text}\r\n`),
    fc.constantFrom('+OK\r\n', '-ERR no\r\n', ':-7\r\n', '_\r\n', '*-1\r\n'),
    fc.array(tie('value'), { maxLength: 3 }).map((items) => `*${items.length}\r\n${items.join('')}`),
  ),
}));

itDecodesIncrementally(
  () => new RespDecoder(),
  fc.array(value, { maxLength: 4 }).map((values) => values.join('')),
);

it.each([
  ['+OK\r\n', 'OK'],
  ["-ERR unknown command 'asdf'\r\n", { error: "ERR unknown command 'asdf'" }],
  [':1000\r\n', 1000],
  [':9223372036854775807\r\n', '9223372036854775807'],
  ['$5\r\nhello\r\n', 'hello'],
  ['$0\r\n\r\n', ''],
  ['$-1\r\n', null],
  ['*0\r\n', []],
  ['*3\r\n$5\r\nhello\r\n$-1\r\n$5\r\nworld\r\n', ['hello', null, 'world']],
  ['_\r\n', null],
  ['#t\r\n', 't'],
  [',1.23\r\n', '1.23'],
  ['!21\r\nSYNTAX invalid syntax\r\n', { error: 'SYNTAX invalid syntax' }],
  ['=15\r\ntxt:Some string\r\n', 'txt:Some string'],
  ['%2\r\n+first\r\n:1\r\n+second\r\n:2\r\n', ['first', 1, 'second', 2]],
  ['>2\r\n+message\r\n~1\r\n:1\r\n', ['message', [1]]],
  ['EXISTS somekey\r\n', ['EXISTS', 'somekey']],
])("reads the specification's %j", (text, expected) => {
  expect(decodeAll(new RespDecoder(100), text).items).toEqual([
    { value: expected, isPush: text.startsWith('>'), start: 100, end: 100 + text.length },
  ]);
});

it.each(['$-7\r\n', '$x\r\n', '$1.5\r\n', '$9999999999\r\n', '*1\r\n'.repeat(18)])('rejects %j', (text) => {
  expect(decodeAll(new RespDecoder(), text)).toEqual({ items: [], state: 'malformed' });
});

// A decoder that started the array again for each segment would not finish.
it('reads a long array in tiny segments', { tags: 'slow' }, () => {
  const { items } = decodeAll(new RespDecoder(), `*50000\r\n${':1\r\n'.repeat(50_000)}`, [3]);
  expect(items[0]?.value).toHaveLength(50_000);
});
