/**
 * The one door to the terminal. Much of what is printed was written by others: keys and values, names and texts of a trace, the errors of a
 * server. A terminal obeys control characters: they move the cursor over what was said before, set titles, even type for the person. So:
 *
 *     from                 to                          a control character goes out
 *     every command        a terminal, a file, a pipe  as text: \u001b
 *     `detcd ctl`          a terminal                  as text, too
 *     `detcd ctl`          a file, a pipe              as it is: programs read there what etcdctl gives them, byte for byte
 *
 * Line ends and tabs stay. Where a text of others must stand on one line, `printable` (core/base/bytes.ts) takes its line ends, too. Our own
 * colours pass, because they carry a word that is made anew in each process: no file can know it.
 */
import { type ByteString, printable, toBytes, toText } from '../../base/bytes.ts';

/** By what Node and browsers both have: the page's worker has parts of the command line. */
const word = crypto.getRandomValues(new Uint32Array(2)).join('');
const ours = new RegExp(`(\\r?\\n|\\t)|\\u001b${word}\\[(\\d+m)|[^\\n\\r\\t\\u001b]+|.`, 'gsu');
const plain = /^[\t\n -~]*$/;

/** The beginning of bold, red and the like (0: their end), for text that is printed here. */
export function colourCode(code: string): string {
  return `\u001b${word}[${code}m`;
}

/** What a terminal may get of this text. */
export function shown(text: string): string {
  if (plain.test(text)) return text;
  return text.replace(ours, (part, lineEnd?: string, colour?: string) => {
    if (lineEnd !== undefined) return lineEnd;
    return colour === undefined ? printable(part) : `\u001b[${colour}`;
  });
}

export function printOut(text: string): void {
  process.stdout.write(shown(text));
}

export function printError(text: string): void {
  process.stderr.write(shown(text));
}

/** Writes over the last line of stderr, a terminal: '' only removes it. */
export function rewriteLine(text: string): void {
  process.stderr.write(`\r\u001b[2K${printable(text)}`);
}

/** What `detcd ctl` prints. */
export function printBytes(stream: NodeJS.WriteStream, bytes: ByteString): void {
  stream.write(stream.isTTY ? shown(toText(bytes)) : toBytes(bytes));
}

/** As a shell takes it, for commands that a person may copy. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./][\w@%+=:,./-]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
