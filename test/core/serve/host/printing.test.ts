import { describe, expect, it, vi } from 'vitest';
import { fromBytes, fromText } from '../../../../core/base/bytes.ts';
import {
  colourCode,
  posixQuote,
  printBytes,
  shellQuote,
  escapeForTerminal,
} from '../../../../core/host/printing.ts';

describe('terminal output', () => {
  it('escapes control characters in untrusted text', () => {
    expect(escapeForTerminal('a\u001b]0;title\u0007\u009b2J\rb\u202e\u2028c\u{e0041}')).toBe(
      'a\\u001b]0;title\\u0007\\u009b2J\\u000db\\u202e\\u2028c\\udb40\\udc41',
    );
    expect(escapeForTerminal('\u001b[31mred')).toBe('\\u001b[31mred');
  });

  it('keeps newlines, tabs, non-Latin text and our own colour codes', () => {
    const text = 'a\tb\r\nگل\u200cها 👩\u200d🔬 é\n';
    expect(escapeForTerminal(text)).toBe(text);
    expect(escapeForTerminal(`${colourCode('31')}red${colourCode('0')}`)).toBe('\u001b[31mred\u001b[0m');
  });

  it('passes ctl output through unchanged unless it goes to a terminal', () => {
    const written: unknown[] = [];
    const stream = (isTTY: boolean) =>
      ({ isTTY, write: (part: unknown) => written.push(part) }) as unknown as NodeJS.WriteStream;
    const value = fromBytes(Uint8Array.of(0x1b, 0x5b, 0x41, 0xff));
    printBytes(stream(false), value);
    printBytes(stream(true), value);
    printBytes(stream(true), fromText('é'));
    expect(written).toEqual([Uint8Array.of(0x1b, 0x5b, 0x41, 0xff), '\\u001b[A\ufffd', 'é']);
  });

  it('quotes file names for the shells of Windows', () => {
    const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
    const quoted = ['a/b.db', 'runs\\a b', "it's", '$a'].map(shellQuote);
    platform.mockRestore();
    expect(quoted).toEqual(['a/b.db', '"runs\\a b"', `"it's"`, "'$a'"]);
  });

  it('quotes file names for a POSIX shell', () => {
    expect(['a/b.db', 'a b', "it's", '-x'].map(posixQuote)).toEqual([
      'a/b.db',
      "'a b'",
      "'it'\\''s'",
      "'-x'",
    ]);
  });
});
