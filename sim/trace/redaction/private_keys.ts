/** Finds the parts of a private key that is spread over several texts, such as log lines. */

const label = String.raw`(?:[ +]|%20)[A-Z\d +%]{0,40}PRIVATE(?:[ +]|%20)KEY(?: BLOCK)? ?----`;
const begin = `----[- ]BEGIN${label}-?`;
const end = `----[- ]END${label}-?`;
const markers = new RegExp(`(${begin})|${end}`, 'g');
const base64Runs = /[A-Za-z\d+/]+={0,2}/g;

/** Matches a key in one text. The key may be cut off. */
export const privateKeyPattern = `${begin}[^]*?(?:${end}|$)`;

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
    for (const text of pending) {
      if (isKey && text.trim() !== '') parts.lines.push(text);
      for (const run of text.match(base64Runs) ?? [])
        if (isKey ? isEncoded(run) : isLongEncoded(run)) parts.fragments.push(run);
    }
    pending = [];
  };
  for (const text of texts) {
    if (openKeys > 0) pending.push(text);
    if (!text.includes('PRIVATE')) continue;
    let start = 0;
    for (const { 1: isBegin, index } of text.matchAll(markers)) {
      if (isBegin !== undefined) [openKeys, start] = [openKeys + 1, index + isBegin.length];
      else if (openKeys === 0) continue;
      else openKeys--;
      flush(isBegin === undefined);
    }
    if (start === 0) continue;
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
  let isInKey = false;
  const filter = (line: string): string => {
    const last = [...line.matchAll(markers)].at(-1);
    const shown = isInKey ? placeholder : line.replace(wholeKeys, placeholder);
    if (last !== undefined) isInKey = last[1] !== undefined;
    // Blank lines and the headers of an encrypted key precede its base64.
    else isInKey &&= /[A-Za-z\d+/]{16}|^\s*$|\b(?:Proc-Type|DEK-Info|Version|Comment):/.test(line);
    return shown;
  };
  return (text) => text.split('\n').map(filter).join('\n');
}
