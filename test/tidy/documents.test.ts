/**
 * Checks that test/e2e/package runs what the docs show. An inline command must match a line that is run: in a
 * block, in a suite or in instances.ts. That file also lists the commands that are not run, with reasons.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { suites } from '../../tools/suites/suites.ts';
import {
  blocksOf,
  commandsOf,
  documents,
  fileLanguages,
  isWhole,
  mentionsOf,
  read,
  skippedLanguages,
} from '../e2e/package/documents.ts';
import { sh } from '../e2e/package/installed.ts';
import { instances, notRunHere } from '../e2e/package/instances.ts';
import { root } from './sources.ts';

const tierCommands = [
  ...(read('.ci/run').match(/(?<=^ *step .*)npm .*/gm) ?? []).map((line) => line.replace(' --silent', '')),
  ...Object.values(suites).flatMap(({ command }) => command?.split(' && ') ?? []),
];

/** No suite runs a measurement, because its result must not block a change. */
const isMeasurement = (mention: string): boolean => /^npm run (?:bench|record) /.test(mention);

it('every block has a known language, and no command is outside a block', () => {
  for (const path of documents) {
    for (const { language, text } of blocksOf(path)) {
      expect([...fileLanguages, 'sh', 'console', ...skippedLanguages], `${path}: ${text}`).toContain(
        language,
      );
      if (fileLanguages.includes(language)) expect(text, path).toMatch(/^(?:\/\/|--) \S+\.\w+\n/);
      if (language === 'text') expect(text, path).not.toMatch(/^(?:\$|np[mx]) /m);
    }
    expect(read(path).replaceAll(/^```[^]*?^```$/gm, ''), path).not.toMatch(
      /^ {4}(?:np[mx]|detcd|etcdctl) /m,
    );
  }
});

it('inline commands name existing scripts, files and flags', { tags: 'long' }, async () => {
  const mentions = documents.flatMap(mentionsOf);
  const { scripts: known } = JSON.parse(read('package.json')) as { scripts: object };
  const all = (pattern: RegExp): string[] =>
    mentions.flatMap((each) => [...each.matchAll(pattern)].map(([, found = '']) => found));
  expect(all(/npm run (\S+)/g).filter((name) => !(name in known))).toEqual([]);
  expect(all(/ ((?:test|tools)\/\S+)/g).filter((path) => !existsSync(join(root, path)))).toEqual([]);
  const helps = new Map<string, string>();
  for (const mention of mentions) {
    const command =
      /^(?:npx )?detcd ((?:etcd ctl(?: [a-z-]+){1,2}|(?:fleet|etcd) [a-z][a-z-]*|[a-z][a-z-]*))/.exec(
        mention,
      )?.[1];
    if (command === undefined || command === 'etcd ctl help') continue;
    if (!helps.has(command)) {
      const { code, output } = await sh(`node cli/detcd.mjs ${command} --help`, root);
      expect(code, `${mention}\n${output}`).toBe(0);
      helps.set(command, `${output} --help`);
    }
    for (const [flag] of mention.matchAll(/--[a-z-]+/g)) expect(helps.get(command), mention).toContain(flag);
  }
});

/** Returns a pattern that matches a line with the inline command's words in order. */
function patternOf(mention: string): RegExp {
  const words = mention
    .replaceAll(/[[\]]|\.\.\.(?= |$)/g, '')
    .split(' ')
    .filter((word) => word !== '')
    .map((word) =>
      word
        .replaceAll('.', '\\.')
        .replaceAll(/\b[A-Z]+\b|(?:\\\.){3}/g, '\\S+')
        .replace(/^\d+/, '\\d+'),
    );
  return new RegExp(`(?:^| )${words.join(' (?:.* )?')}(?: |$)`);
}

it('every inline command is run, or is listed with a reason', { tags: 'slow' }, () => {
  const mentions = [...new Set(documents.flatMap(mentionsOf))];
  const blocks = documents
    .flatMap(blocksOf)
    .filter(({ language }) => language === 'sh' || language === 'console');
  const texts = Object.values(instances).map((text) => ({
    language: 'sh',
    text,
  }));
  const lines = [
    ...[...blocks, ...texts].flatMap(({ language, text }) =>
      commandsOf(language, text).map(({ line }) => line),
    ),
    ...mentions.filter(isWhole),
    ...tierCommands,
  ];
  const left = mentions.filter((mention) => {
    const pattern = patternOf(mention);
    return !isMeasurement(mention) && !lines.some((line) => pattern.test(line));
  });
  expect(new Set(left)).toEqual(new Set(Object.keys(notRunHere)));
  expect(documents).toEqual(expect.arrayContaining(Object.keys(instances)));
});

it('docs/how-to/extend.md shows the files of examples/service', () => {
  for (const name of ['server.ts', 'service.ts', 'logins.ts'])
    expect(read('docs/how-to/extend.md')).toContain(`// ${name}\n${read(`examples/service/${name}`)}`);
});

it('docs/how-to/operate-etcd.md shows its first example as it is', () => {
  expect(read('docs/how-to/operate-etcd.md')).toContain(read('examples/operations/zone-loss.mjs'));
});
