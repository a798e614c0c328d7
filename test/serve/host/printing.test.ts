import { describe, expect, it } from 'vitest';
import { fromBytes, fromText } from '../../../core/base/bytes.ts';
import { colourCode, printBytes, shellWord, shown } from '../../../core/serve/host/printing.ts';

describe('what is printed', () => {
  it('commands no terminal, whatever others wrote', () => {
    expect(shown('a\u001b]0;title\u0007\u009b2J\rb\u202e\u2028c\u{e0041}')).toBe(
      'a\\u001b]0;title\\u0007\\u009b2J\\u000db\\u202e\\u2028c\\udb40\\udc41',
    );
    expect(shown('\u001b[31mred')).toBe('\\u001b[31mred');
  });

  it('keeps lines, tabs, letters of all scripts, and our own colours', () => {
    const text = 'a\tb\r\nگل\u200cها 👩\u200d🔬 é\n';
    expect(shown(text)).toBe(text);
    expect(shown(`${colourCode('31')}red${colourCode('0')}`)).toBe('\u001b[31mred\u001b[0m');
  });

  it('of ctl is byte for byte what etcdctl gives, but on a terminal', () => {
    const written: unknown[] = [];
    const stream = (isTTY: boolean) =>
      ({ isTTY, write: (part: unknown) => written.push(part) }) as unknown as NodeJS.WriteStream;
    const value = fromBytes(Uint8Array.of(0x1b, 0x5b, 0x41, 0xff));
    printBytes(stream(false), value);
    printBytes(stream(true), value);
    printBytes(stream(true), fromText('é'));
    expect(written).toEqual([Uint8Array.of(0x1b, 0x5b, 0x41, 0xff), '\\u001b[A\ufffd', 'é']);
  });

  it('names files as a shell takes them', () => {
    expect(['a/b.db', 'a b', "it's", '-x'].map(shellWord)).toEqual(['a/b.db', "'a b'", "'it'\\''s'", "'-x'"]);
  });
});
