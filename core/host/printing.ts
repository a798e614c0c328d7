/**
 * All terminal output goes through this module. Much of it is untrusted: keys, values, trace contents and
 * server errors. Control characters in that text could overwrite earlier output, set the window title or even
 * inject keystrokes, so they are escaped:
 *
 *     command               destination              control characters
 *     `detcd etcd ctl`      terminal                 escaped, as in \u001b
 *     `detcd etcd ctl`      file or pipe             unchanged, to match etcdctl byte for byte
 *     all others            terminal, file or pipe   escaped
 *
 * Newlines and tabs are kept. Use `printable` (core/base/bytes.ts) to force untrusted text onto one line. Our
 * own colour codes pass through because they carry a random per-process nonce that no input can know.
 */
import { type ByteString, printable, toBytes, toText } from '../base/bytes.ts';

/**
 * A random tag that marks detcd's own colour codes. It comes from Web Crypto, not node:crypto, because the
 * viewer runs parts of the CLI in a browser.
 */
const nonce = crypto.getRandomValues(new Uint32Array(2)).join('');
const tokenPattern = new RegExp(`(\\r?\\n|\\t)|\\u001b${nonce}\\[(\\d+m)|[^\\n\\r\\t\\u001b]+|.`, 'gsu');
const plain = /^[\t\n -~]*$/;

/** Returns the ANSI style sequence for `code` (0 resets), tagged so that this module does not escape it. */
export function colourCode(code: string): string {
  return `\u001b${nonce}[${code}m`;
}

/** Escapes the control characters in `text`, except newlines, tabs and our own colour codes. */
export function escapeForTerminal(text: string): string {
  if (plain.test(text)) return text;
  return text.replace(tokenPattern, (part, lineEnd?: string, colour?: string) => {
    if (lineEnd !== undefined) return lineEnd;
    return colour === undefined ? printable(part) : `\u001b[${colour}`;
  });
}

let writeOut = (text: string): void => void process.stdout.write(text);

/** Makes `printOut` call `write` instead of writing to stdout. */
export function redirectOut(write: (text: string) => void): void {
  writeOut = write;
}

export function printOut(text: string): void {
  writeOut(escapeForTerminal(text));
}

export function printError(text: string): void {
  process.stderr.write(escapeForTerminal(text));
}

/**
 * Prints to stderr even if the thread blocks afterwards. A test runner may run tests in a worker thread,
 * whose `process.stderr` holds back its output until the next event loop iteration.
 */
export function printUnbuffered(text: string): void {
  // Not imports, because the viewer loads this module.
  if (process.getBuiltinModule('node:worker_threads').isMainThread) return printError(text);
  const bytes = Buffer.from(escapeForTerminal(text));
  let written = 0;
  try {
    written = process.getBuiltinModule('node:fs').writeSync(2, bytes);
  } catch {
    // The pipe is full, so the text has to wait.
  }
  if (written < bytes.length) printError(bytes.subarray(written).toString());
}

/** Calls `done` once all that was printed has left the process, however slow the reader of a pipe is. */
export function afterOutput(done: () => void): void {
  process.stdout.write('', () => process.stderr.write('', done));
}

/** Overwrites the last line of stderr, which must be a terminal. An empty string clears the line. */
export function rewriteLine(text: string): void {
  process.stderr.write(`\r\u001b[2K${printable(text)}`);
}

/** Prints the output of `detcd etcd ctl`. Escapes it only if `stream` is a terminal. */
export function printBytes(stream: NodeJS.WriteStream, bytes: ByteString): void {
  stream.write(stream.isTTY ? escapeForTerminal(toText(bytes)) : toBytes(bytes));
}

/** Quotes `text` for a POSIX shell, such as the one that runs a simulated script. */
export function posixQuote(text: string): string {
  return /^[\w@%+=:,./][\w@%+=:,./-]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** The viewer calls this in a browser, which has no `process`. */
const isWindows = (): boolean => typeof process === 'object' && process.platform === 'win32';

/** Returns the kind of shell from which detcd was started. On Windows, its variables show that. */
function userShell(): 'posix' | 'powershell' | 'cmd' {
  if (!isWindows()) return 'posix';
  const { SHELL, MSYSTEM, PSModulePath = '' } = process.env;
  if (SHELL || MSYSTEM) return 'posix';
  // Windows sets it to two directories of the system. PowerShell adds the user's own.
  return /\\(?:Users|Documents)\\[^;]*PowerShell\\Modules/i.test(PSModulePath) ? 'powershell' : 'cmd';
}

/**
 * Quotes `text` for commands that the user may copy. Windows gets double quotes, which all of its shells
 * know, unless one of them would expand something inside.
 */
export function shellQuote(text: string): string {
  const quoted = posixQuote(text);
  if (!isWindows() || quoted === text) return quoted;
  if (!/["$`%!]|\\(?:\\|$)/.test(text)) return `"${text}"`;
  const shell = userShell();
  if (shell === 'posix') return quoted;
  if (shell === 'powershell') return `'${text.replaceAll(/['\u2018-\u201b]/g, '$&$&')}'`;
  // Backslashes escape a quote that follows them, and a caret escapes `%` only outside quotes.
  const parts = text.split('%').map((part) => part.replaceAll(/\\+(?="|$)/g, '$&$&').replaceAll('"', '""'));
  return parts.map((part) => (part === '' ? '' : `"${part}"`)).join('^%');
}

/** Returns the line that sets a variable for one command in the user's shell. `value` needs no quotes. */
export function withVariable(name: string, value: string, command: string): string {
  const shell = userShell();
  if (shell === 'posix') return `${name}=${value} ${command}`;
  // These shells would keep the variable for later commands.
  return shell === 'powershell'
    ? `$env:${name}='${value}'; ${command}; $env:${name}=$null`
    : `set "${name}=${value}" & ${command} & set "${name}="`;
}
