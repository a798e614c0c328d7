/** Finds the parts of a private key that is spread over several texts, such as log lines. */
import { beginPattern, endPattern, MarkerReader } from './key_markers.ts';

const base64Runs = /[A-Za-z\d+/]+={0,2}/g;
/** The private members of a JSON web key, in JSON or in the output of `util.inspect`. */
const webKeyMembers = /\b(?:[dkpq]|d[pq]|qi)\\*["']?: ?\\*["']([\w-]{20,})/g;
/** `-----BEGIN`, and then `PRIVATE` at one of the three alignments, as in a Kubernetes secret. */
const inBase64 = String.raw`LS0tLS1CRUdJTi\w{0,20}?(?:UFJJVkFU|BSSVZBVE|QUklWQVRF)[\w+/=-]*`;

/** Matches a key in one text. The key may be cut off. */
export const privateKeyPattern = `${beginPattern}[^]*?(?:${endPattern}|$)|${inBase64}`;

/** Rules out most texts with one search. It is true for at least one text of a key that has parts. */
export const mayHaveKey = (text: string): boolean => /PRIV|VATE|kty/.test(text);

/** The parts of the keys in a sequence of texts. */
export interface KeyParts {
  /** The texts after a BEGIN, up to and including the one with its END. */
  readonly lines: string[];
  /** The base64 in them, which a report may quote without the rest of its line. */
  readonly fragments: string[];
}

/**
 * Searches the texts that one machine wrote, in order. A BEGIN without an END is a key that was cut off, or
 * only a mention in an error message. So the texts after it stay, except for their long fragments.
 */
export function findKeyParts(texts: readonly string[]): KeyParts {
  const parts: KeyParts = { lines: [], fragments: [] };
  let openKeys = 0;
  /** The texts since the last marker. */
  let pending: string[] = [];
  const flush = (isKey: boolean): void => {
    let followsLong = false;
    for (const text of pending) {
      if (isKey && text.trim() !== '') parts.lines.push(text);
      const runs = text.match(base64Runs) ?? [];
      // A key's last line is shorter than the others.
      for (const run of runs)
        if (isKey || followsLong ? isEncoded(run) : isLongEncoded(run)) parts.fragments.push(run);
      followsLong = runs.some(isLongEncoded);
    }
    pending = [];
  };
  const markers = new MarkerReader();
  for (const text of texts) {
    if (text.includes('kty'))
      for (const [, value = ''] of text.matchAll(webKeyMembers)) parts.fragments.push(value);
    if (openKeys > 0) pending.push(text);
    let start = -1;
    for (const { isBegin, end } of markers.read(text)) {
      if (isBegin) [openKeys, start] = [openKeys + 1, end];
      else if (openKeys === 0) continue;
      else openKeys--;
      flush(!isBegin);
      // No pattern finds the key in a text that has only the tail of its BEGIN.
      if (isBegin && end === 0) parts.lines.push(text);
    }
    if (start < 0) continue;
    // In JSON, the lines of a key may be separate values of one text.
    pending.push(text.slice(start));
    flush(false);
  }
  flush(false);
  return parts;
}

/** Whether a run of base64's characters is neither a word nor a number. */
const isEncoded = (run: string): boolean => !/^(?:[A-Z]?[a-z]+=?|\d+)$/.test(run);

const isLongEncoded = (run: string): boolean => run.length >= 32 && /[a-z]/.test(run) && /[A-Z]/.test(run);

/**
 * Returns a function that redacts keys in output that is printed at once, and so cannot wait for an END. It
 * also takes a key to end after its first short line.
 */
export function keyFilter(placeholder: string): (text: string) => string {
  const wholeKeys = new RegExp(privateKeyPattern, 'g');
  const markers = new MarkerReader();
  let isInKey = false;
  const filter = (line: string): string => {
    const found = markers.read(line);
    const shown = isInKey || found[0]?.end === 0 ? placeholder : line.replace(wholeKeys, placeholder);
    const last = found.at(-1);
    if (last !== undefined) isInKey = last.isBegin;
    // Blank lines and the headers of an encrypted key precede its base64.
    else isInKey &&= /[A-Za-z\d+/]{16}|^\s*$|\b(?:Proc-Type|DEK-Info|Version|Comment):/.test(line);
    return shown;
  };
  return (text) => text.split('\n').map(filter).join('\n');
}
