import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { EntryType, makeEntry } from '../../core/raft/entry.ts';
import { describeEntry, hasSecret } from '../../cli/data_directory/entry_text.ts';
import { hexId, jsonText, quoted } from '../../cli/data_directory/readable.ts';
import { message } from './member_directory.ts';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

it('an entry has a secret if its request has a password or a token', () => {
  const [put, authenticate, userAdd, userDelete, changePassword] = [4, 1012, 1100, 1101, 1103];
  const has = (field: number): boolean =>
    hasSecret(makeEntry(1, 1, EntryType.normal, message([field, message([1, 'a'], [2, 'b'])])));
  expect([put, authenticate, userAdd, userDelete, changePassword].filter(has)).toEqual([
    authenticate,
    userAdd,
    changePassword,
  ]);
});

describe('bytes as text', () => {
  it('keeps text, escapes the rest', () => {
    expect(quoted(bytes('plain é 漢字 🙂'))).toBe('"plain é 漢字 🙂"');
    expect(quoted(bytes('a"b\\c\n\t'))).toBe('"a\\"b\\\\c\\n\\t"');
    expect(quoted(Uint8Array.of(0, 0x7f, 0xff, 0xc3, 0x28, 0xe2, 0x82))).toBe(
      '"\\x00\\x7f\\xff\\xc3(\\xe2\\x82"',
    );
    // These must be escaped: a byte order mark, a right-to-left override, a line separator, an encoded
    // surrogate and an overlong encoding.
    expect(quoted(bytes('\ufeff\u202e\u2028'))).toBe('"\\xef\\xbb\\xbf\\xe2\\x80\\xae\\xe2\\x80\\xa8"');
    expect(quoted(Uint8Array.of(0xed, 0xa0, 0x80, 0xc0, 0xaf))).toBe('"\\xed\\xa0\\x80\\xc0\\xaf"');
  });

  it('truncates at a character boundary and reports the omitted size', () => {
    expect(quoted(bytes('abcdef'), 3)).toBe('"abc"... (3 more bytes)');
    expect(quoted(bytes('aé漢x'), 2)).toBe('"a"... (6 more bytes)');
    expect(quoted(bytes('aé漢x'), 5)).toBe('"aé"... (4 more bytes)');
    expect(quoted(bytes('abc'), 3)).toBe('"abc"');
  });

  it('escapes all terminal control characters, reversibly', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (data) => {
        const shown = quoted(data);
        expect(shown).not.toMatch(/[\p{C}\p{Zl}\p{Zp}]/u);
        const back = shown
          .slice(1, -1)
          .replaceAll(
            /\\(?:x([0-9a-f]{2})|(.))|([^\\]+)/gu,
            (_all, hex?: string, one?: string, plain?: string) => {
              if (hex !== undefined) return String.fromCharCode(Number.parseInt(hex, 16));
              const text = one === 'n' ? '\n' : one === 't' ? '\t' : (one ?? plain ?? '');
              return String.fromCharCode(...bytes(text));
            },
          );
        expect(back).toBe(String.fromCharCode(...data));
      }),
    );
  });

  it('shows JSON as it is, if it is safe and short', () => {
    expect(jsonText(bytes('{"a":1}'))).toBe('{"a":1}');
    expect(jsonText(bytes('{"a":"\u001b"}'))).toBe('"{\\"a\\":\\"\\x1b\\"}"');
    expect(jsonText(bytes('no JSON'))).toBe('"no JSON"');
    expect(jsonText(bytes('{"a":1}'), 3)).toBe('"{\\"a"... (4 more bytes)');
  });

  it('shows ids as etcd does', () => {
    expect(hexId(0x8e9e05c52164694dn)).toBe('8e9e05c52164694d');
    expect(hexId(-1n)).toBe('ffffffffffffffff');
  });
});

describe('entry descriptions', () => {
  const describeData = (data: Uint8Array, type: EntryType = EntryType.normal) =>
    describeEntry(makeEntry(1, 1, type, data));

  it('never throws, whatever the bytes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), fc.constantFrom(0, 1, 2), (data, type) => {
        expect(describeData(data, type as EntryType).text).not.toMatch(/[\p{C}\p{Zl}\p{Zp}]/u);
      }),
    );
  });

  it('distinguishes v2 requests from v3 requests by their method', () => {
    const value = [4, 'v'] as const;
    expect(describeData(message([1, 5], [2, 'PUT'], [3, '/1/a'], value, [8, 0]))).toEqual({
      kind: 'v2 request',
      text: 'PUT /1/a "v" prev_exist=false',
    });
    expect(describeData(message([1, 5], [2, 'DELETE'], [3, '/1/a b'], [6, 'old'], [12, 1])).text).toBe(
      'DELETE "/1/a b" prev_value="old" recursive=1',
    );
    expect(describeData(message([4, message([1, 'k'], [2, 'v'])])).text).toBe('put "k" = "v"');
    expect(describeData(message([1, 5], [2, 'PATCH'])).kind).not.toBe('v2 request');
  });

  it('names unknown fields by number', () => {
    expect(describeData(message([2000, 'abc'])).text).toBe('unknown request: field 2000 (3 bytes)');
    expect(describeData(message([9, message([1, 77], [5, 'new'], [6, 1])])).text).toBe(
      'lease revoke ID=4d field 5 (3 bytes) field 6',
    );
    expect(describeData(message([10, message([1, 9])])).text).toBe('alarm action=9 alarm=NONE');
    expect(describeData(message([3, 1], [1, 1], [2, 7]), EntryType.confChange).text).toBe(
      'change of type 7 1',
    );
  });
});
