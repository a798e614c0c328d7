import type { Command } from 'commander';
import { expect, it } from 'vitest';
import { createProgram } from '../../cli/command_line.ts';
import { loaded } from '../cli/run_here.ts';
import { documents, read } from '../e2e/package/documents.ts';
import { sources } from './sources.ts';

/** Returns the words of a command line that are not commands or flags, although their position says so. */
function unknownWords(command: Command, words: readonly string[]): string[] {
  const [first = '', ...rest] = words;
  if (command.commands.length > 0 && /^[a-z]/.test(first)) {
    const subcommand = command.commands.find((each) => each.name() === first);
    return subcommand === undefined ? [first] : unknownWords(subcommand, rest);
  }
  // These parse etcd's flags themselves.
  if (['serve', 'ctl'].includes(command.name())) return [];
  const flags = new Set([...command.options, ...(command.parent?.options ?? [])].map(({ long }) => long));
  return words.filter((word) => /^--[a-z-]+$/.test(word) && word !== '--help' && !flags.has(word));
}

it('every command and flag that the docs and the source name exists', { tags: 'slow' }, () => {
  const program = createProgram(loaded);
  const files = [
    ...documents.filter((path) => path !== 'CHANGELOG.md').map((path) => ({ path, text: read(path) })),
    ...sources(/^(?!test\/).*\.(?:ts|mjs|json|yaml|html)$/),
  ];
  // A template string that is a sentence about detcd has punctuation before its closing backtick.
  const commandLine = /(?<=npx detcd )[\w ./=,-]*[\w/]|(?<=`detcd )[\w ./=-]*\w(?=\\?`)/g;
  const lines = files.flatMap(({ path, text }) =>
    (text.match(commandLine) ?? []).map((line) => ({ path, line })),
  );
  expect(lines.length).toBeGreaterThan(300);
  expect(lines.filter(({ line }) => unknownWords(program, line.split(' ')).length > 0)).toEqual([]);
});
