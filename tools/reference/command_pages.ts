// The reference of the commands: the text of each `--help`, laid out as Markdown.
import type { Command } from 'commander';
import { commands, createProgram, loadDefinitions } from '../../cli/command_line.ts';
import { ctlCommands, helpOf } from '../../cli/ctl/run_ctl.ts';

/** Returns the Markdown of the pages, by their names. */
export async function commandPages() {
  const entries = commands.flatMap((each) => ('subcommands' in each ? each.subcommands : each));
  const helps = new Map(helpsBelow(createProgram(await loadDefinitions(entries)), 'detcd'));
  const serve = helps.get('detcd etcd serve') ?? '';
  for (const name of ['serve', 'ctl']) helps.delete(`detcd etcd ${name}`);
  return {
    commands: [
      '# Commands',
      'Run a command as `npx detcd COMMAND`. With `--help`, it prints its part of this page. Besides its own exit codes, it has 4 for an error of detcd. `detcd etcd serve` and `detcd etcd ctl` have [a page of their own](etcd-commands.md).',
      ...[...helps].map(([name, help]) => section(name.split(' ').length > 2 ? '###' : '##', name, help)),
    ].join('\n\n'),
    'etcd-commands': [
      '# etcd serve and ctl',
      'The flags of the real server and of its client. See also [the other commands](commands.md).',
      section('##', 'detcd etcd serve', serve),
      // The sections below replace its list of commands.
      section('##', 'detcd etcd ctl', helpOf([]).replace(/\n\n {2}[^]*?(?=\n\n)/, '')),
      ...ctlCommands.map(({ name }) =>
        section('###', `ctl ${name}`, helpOf([name]).replace(/^Global flags: .*/m, '')),
      ),
    ].join('\n\n'),
  };
}

/** Returns the full name and the unwrapped help of each command below `parent`. */
function helpsBelow(parent: Command, prefix: string): [name: string, help: string][] {
  const visible = parent.createHelp().visibleCommands(parent);
  return parent.commands
    .filter((command) => visible.includes(command))
    .flatMap((command) => {
      const name = `${prefix} ${command.name()}`;
      let help = '';
      // The subcommands get sections of their own.
      const below = helpsBelow(command, name);
      command
        .configureHelp({ helpWidth: Infinity, visibleCommands: () => [] })
        .configureOutput({ writeOut: (text) => (help += text) })
        .helpOption(false)
        .outputHelp();
      return [[name, help], ...below];
    });
}

const section = (level: string, name: string, help: string): string =>
  [`${level} ${name}`, ...help.trim().split(/\n\n+/).map(block)].join('\n\n');

/** Renders a paragraph of a help: the usage, prose, or a title with indented lines. */
function block(paragraph: string) {
  if (/^usage: /i.test(paragraph))
    return `\`\`\`text\n${paragraph.replaceAll(/^(?:usage:)? +| +$/gim, '')}\n\`\`\``;
  const [, title = '', body] = /^(\S.*):\n( {2}[^]*)/.exec(paragraph) ?? [];
  if (body === undefined) return prose(capitalized(paragraph));
  // Two spaces separate the columns. A deeply indented line continues the row above it.
  const rows = body
    .replaceAll(/\n {8,}/g, '; ')
    .split('\n')
    .map((line) => /^ +(\S.*?) {2,}(.*)/.exec(line));
  if (!rows.every((row) => row !== null)) return `**${prose(title)}:** ${prose(body)}`;
  return [
    [prose(capitalized(title)), 'Meaning'],
    ['---', '---'],
    ...rows.map(([, term, meaning = '']) => [`\`${term}\``, prose(meaning)]),
  ]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n');
}

const capitalized = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/**
 * Outside of code, marks flags and URLs as code, and escapes the characters that Markdown would interpret.
 */
function prose(text: string) {
  return text
    .trim()
    .replaceAll(/\s+/g, ' ')
    .replaceAll(/`.*?`|(--[a-z][\w-]*|https?:\/\/[^\s,)]+)|([*<])/g, (all, code, special) =>
      code ? `\`${all}\`` : special ? `\\${all}` : all,
    );
}
