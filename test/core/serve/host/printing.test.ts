import { describe, expect, it, vi } from 'vitest';
import { fromBytes, fromText } from '../../../../core/base/bytes.ts';
import {
  colourCode,
  posixQuote,
  printBytes,
  shellQuote,
  withVariable,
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

  const systemModules = 'C:\\Program Files\\WindowsPowerShell\\Modules';
  it.for([
    ['Git Bash', { MSYSTEM: 'MINGW64' }, [`'$a'\\''s'`, `'5% "b"\\'`], 'A=1 go'],
    [
      'PowerShell',
      { PSModulePath: `C:\\Users\\a\\Documents\\PowerShell\\Modules;${systemModules}` },
      [`'$a''s'`, `'5% "b"\\'`],
      `$env:A='1'; go; $env:A=$null`,
    ],
    ['cmd.exe', {}, [`"$a's"`, `"5"^%" ""b""\\\\"`], 'set "A=1" & go & set "A="'],
  ] as const)('writes commands for %s on Windows', ([, variables, special, line]) => {
    const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
    const env = { SHELL: '', MSYSTEM: '', PSModulePath: systemModules, ...variables };
    for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
    const quoted = ['a/b.db', 'runs\\a b', "it's", "$a's", '5% "b"\\'].map(shellQuote);
    const command = withVariable('A', '1', 'go');
    platform.mockRestore();
    vi.unstubAllEnvs();
    expect(quoted).toEqual(['a/b.db', '"runs\\a b"', `"it's"`, ...special]);
    expect(command).toBe(line);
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
