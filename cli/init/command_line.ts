/** Converts between a command of a Dockerfile or a compose file and its words. */
import { parse } from 'shell-quote';
import { posixQuote } from '../../core/host/printing.ts';

/** Splits a command that is written as one string. Operators and variables stay, as `&&` and `${NAME}`. */
export function wordsOf(command: string | readonly string[]): readonly string[] {
  if (typeof command !== 'string') return command;
  try {
    return parse(command, (name) => (name === '' ? '$' : `\${${name}}`)).flatMap((token) => {
      if (typeof token === 'string') return token;
      return 'comment' in token ? [] : token.op === 'glob' ? token.pattern : token.op;
    });
  } catch {
    // A malformed substitution. The project has other ways to start.
    return [];
  }
}

/** Joins the words of `wordsOf` to a command line. */
export function lineOf(words: readonly string[]): string {
  const plain = /^(?:(?:[\w@%+=:,./-]|\$\{[\w:-]+\})+|&&|\|\|?|;)$/;
  return words.map((word) => (plain.test(word) ? word : posixQuote(word))).join(' ');
}
