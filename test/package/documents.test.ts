/**
 * Follows every document as a reader would (documents.ts). README.md and CONTRIBUTING.md run in a fresh
 * clone, and the others in a project that has installed the packed package. A document is skipped without Go
 * or the Postgres engine if it needs them. One that installs an engine is left to `npm run release`.
 *
 * TypeScript must compile under `strict` and `nodenext`, and a file that the document mentions only once is
 * also run. A command without expected output gets fewer seeds and less time. npm scripts that a test tier
 * runs are skipped.
 *
 * An inline `npx detcd ...` runs after the document's blocks. Any other inline command must match a line that
 * is run: in a block, in a test tier or in instances.ts. That file also lists the commands that are not run,
 * with reasons.
 */
import { cpSync, existsSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';
import { recordBlock } from '../../tools/records/documents.mjs';
import { missingBrowser } from '../browser/chromium.ts';
import { canUseEngine } from '../engines.ts';
import { hasEtcd } from '../etcd_process.ts';
import { hasPostgres } from '../fleet/postgres.ts';
import { hasOracle } from '../oracle.ts';
import { hasGo } from '../runtimes/go/support.ts';
import { root } from '../tidy/sources.ts';
import { copyClone } from '../tools/fresh_clone.ts';
import {
  blocksOf,
  type Command,
  commandsOf,
  fileLanguages,
  followBlocks,
  read,
  runCommand,
} from './documents.ts';
import { instances, notRunHere, scripts, waitingScript } from './instances.ts';
import { equipped, fleetTarball, type Job, sh, tarball, write } from './installed.ts';

const inClone = ['README.md', 'CONTRIBUTING.md'];
const inDocs = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' }).map(
  (name) => `docs/${name}`,
);
const documents = [...inClone, ...inDocs.filter((path) => path.endsWith('.md'))];

const tierCommands = [
  ...(read('.ci/run').match(/(?<=^ *step .*)npm .*/gm) ?? []).map((line) => line.replace(' --silent', '')),
  ...(read('tools/test_full.mjs').match(/npm run (?:test:|fuzz|bench|release)[^'`\n]*/g) ?? []),
];

function mentionsOf(path: string): string[] {
  // A record's command has run: the record is its output.
  const text = read(path)
    .replaceAll(recordBlock, '')
    .replaceAll(/^```[^]*?^```$/gm, '');
  const spans = [...text.matchAll(/`([^`]+)`/g)].map(([, span = '']) => span.replaceAll('\n', ' '));
  return [
    ...new Set(
      spans.filter((span) => /^(?:\w+=\S+ )?(?:np[mx]|detcd|node|etcdctl|docker|kubectl|mv) /.test(span)),
    ),
  ];
}

const isWhole = (mention: string): boolean =>
  mention.startsWith('npx detcd ') && !/ [A-Z]+\b(?!\d)|\.\.\.| fleet | hunt\b|--inspect/.test(mention);

function shortened({ line, code, expectedOutput }: Command): string {
  if (expectedOutput.length > 0) return line;
  const seedsMax = code === 0 || code === null ? 3 : 20;
  return line
    .replace(
      /(--seeds|--runs) (\d+)/,
      (_, flag: string, count: string) => `${flag} ${Math.min(Number(count), seedsMax)}`,
    )
    .replace(/detcd compare \w+$/, '$& --seeds 1')
    .replace(/--time \w+/, '--time 2s')
    .replace(/detcd shrink(?!.*--attempts)/, '$& --attempts 30');
}

/** Returns a document's extra commands from instances.ts. Those that need etcdctl are skipped without it. */
const instancesOf = (path: string): Command[] => {
  const text = instances[path];
  return text === undefined || (text.includes('etcdctl') && !hasEtcd) ? [] : commandsOf('sh', text);
};

/** Returns the line to run for a command, or null if a test tier runs it or its program is missing. */
function lineOf(command: Command): string | null {
  const line = shortened(command);
  // A tier runs only some of the benchmarks, so each counts as a script of its own.
  const script = /^npm (?:run )?(bench -- \S+|\S+)/.exec(line)?.[1];
  const isInTier =
    command.until === undefined &&
    script !== undefined &&
    tierCommands.some((each) => new RegExp(`^npm (?:run )?${script}(?: |$)`).test(each));
  return isInTier || (line.startsWith('etcd ') && !hasEtcd) ? null : line;
}

async function runShortened(command: Command, folder: string, jobs: Job[]): Promise<void> {
  const line = lineOf(command);
  if (line !== null) await runCommand({ ...command, line }, folder, jobs);
}

function folderFor(path: string): string {
  if (!inClone.includes(path)) {
    const folder = join(equipped(), basename(path, '.md'));
    mkdirSync(folder);
    // A document that runs `npm install` gets its own empty project.
    if (read(path).includes('\nnpm install')) {
      write(folder, { 'package.json': '{}' });
      for (const file of [tarball(), fleetTarball()]) cpSync(file, join(folder, basename(file)));
    } else if (read(path).includes(' node_modules/detcd/')) {
      // The document's commands refer to `node_modules/detcd/` in the project's root. This folder is one
      // level below the root, so link `node_modules` into it.
      symlinkSync(join(equipped(), 'node_modules'), join(folder, 'node_modules'));
    }
    return folder;
  }
  const clone = join(equipped(), '..', 'clone');
  if (!existsSync(clone)) copyClone(clone);
  return clone;
}

/** Whether the optional tools that a document's blocks need are installed. */
function canFollow(path: string): boolean {
  const blocks = blocksOf(path);
  const needsGo = blocks.some(({ language, text }) => language === 'go' || text.includes(' --etcd '));
  return (
    (!needsGo || hasGo) && (!blocks.some(({ language }) => language === 'sql') || canUseEngine('postgres'))
  );
}

async function runDocument(path: string): Promise<void> {
  const folder = folderFor(path);
  const [files, jobs]: [string[], Job[]] = [[], []];
  try {
    files.push(...(await followBlocks(path, folder, jobs, lineOf)));
    for (const line of mentionsOf(path).filter(isWhole))
      await runShortened({ line, code: null, expectedOutput: [] }, folder, jobs);
    for (const command of instancesOf(path)) await runShortened(command, folder, jobs);
  } finally {
    await Promise.all(jobs.map((job) => job.stop()));
  }
  const typed = files.filter((name) => name.endsWith('.ts'));
  if (inClone.includes(path) || typed.length === 0) return;
  const strict =
    '--noEmit --strict --module nodenext --target es2023 --allowImportingTsExtensions --skipLibCheck';
  expect(await sh(`npx tsc ${strict} ${typed.join(' ')}`, folder)).toEqual({ code: 0, output: '' });
  for (const name of typed.filter((each) => read(path).split(each).length === 2))
    expect(
      await sh(`npx rolldown ${name} --platform node --file run.mjs && node run.mjs`, folder),
    ).toMatchObject({ code: 0 });
}

it('every block has a known language, and no command is outside a block', () => {
  for (const path of documents) {
    for (const { language, text } of blocksOf(path)) {
      expect([...fileLanguages, 'sh', 'console', 'text'], `${path}: ${text}`).toContain(language);
      if (fileLanguages.includes(language)) expect(text, path).toMatch(/^(?:\/\/|--) \S+\.\w+\n/);
      if (language === 'text') expect(text, path).not.toMatch(/^(?:\$|np[mx]) /m);
    }
    expect(read(path).replaceAll(/^```[^]*?^```$/gm, ''), path).not.toMatch(
      /^ {4}(?:np[mx]|detcd|etcdctl) /m,
    );
  }
});

it('inline commands name existing scripts, files and flags', async () => {
  const mentions = documents.flatMap(mentionsOf);
  const { scripts: known } = JSON.parse(read('package.json')) as { scripts: object };
  const all = (pattern: RegExp): string[] =>
    mentions.flatMap((each) => [...each.matchAll(pattern)].map(([, found = '']) => found));
  expect(all(/npm run (\S+)/g).filter((name) => !(name in known))).toEqual([]);
  expect(all(/ ((?:test|tools)\/\S+)/g).filter((path) => !existsSync(join(root, path)))).toEqual([]);
  const helps = new Map<string, string>();
  for (const mention of mentions) {
    const command = /^(?:npx )?detcd ((?:ctl(?: [a-z-]+){1,2}|fleet [a-z]+|[a-z][a-z-]*))/.exec(mention)?.[1];
    if (command === undefined || command === 'ctl help') continue;
    if (!helps.has(command)) {
      const { code, output } = await sh(`node node_modules/.bin/detcd ${command} --help`, equipped());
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

it('every inline command is run, or is listed with a reason', () => {
  const mentions = [...new Set(documents.flatMap(mentionsOf))];
  const blocks = documents
    .flatMap(blocksOf)
    .filter(({ language }) => language === 'sh' || language === 'console');
  const texts = [...Object.values(instances), scripts, waitingScript].map((text) => ({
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
  const left = mentions.filter((mention) => !lines.some((line) => patternOf(mention).test(line)));
  expect(new Set(left)).toEqual(new Set(Object.keys(notRunHere)));
  expect(documents).toEqual(expect.arrayContaining(Object.keys(instances)));
});

it('docs/how-to/extend.md shows the files of examples/service', () => {
  for (const name of ['server.ts', 'service.ts', 'logins.ts'])
    expect(read('docs/how-to/extend.md')).toContain(`// ${name}\n${read(`examples/service/${name}`)}`);
});

const serves = (path: string): boolean => /^(?:npx detcd serve|\$ etcd) /m.test(read(path));
const installsEngine = (path: string): boolean =>
  /^(?:\$ )?npm install .*detcd-(?:postgres|valkey)-/m.test(read(path));
const toFollow = documents
  .filter((path) => !installsEngine(path))
  .filter(
    (path) =>
      path in instances ||
      mentionsOf(path).some(isWhole) ||
      blocksOf(path).some(({ language }) => language !== 'text'),
  );

/**
 * Groups of documents that must run one after another, because they share the cloned repository or etcd's
 * ports.
 */
const inTurn = [inClone, toFollow.filter(serves)];

for (const group of inTurn)
  it.concurrent(group.join(', '), async () => {
    for (const path of group.filter(canFollow)) await runDocument(path);
  });
it.concurrent.for(toFollow.filter((path) => !inTurn.flat().includes(path)))('%s', (path, { skip }) =>
  canFollow(path) ? runDocument(path) : skip('needs Go or the Postgres engine'),
);

const hasChromium = hasOracle('Chromium', missingBrowser === null, 'install it to have the scripts run');

it.runIf(hasEtcd && hasPostgres && hasChromium).concurrent('the benchmark scripts run', async () => {
  const [first, ...others] = commandsOf('sh', scripts) as [Command, ...Command[]];
  // Run the first script alone, because it rebuilds stale output, which two processes must not do at once.
  await runShortened(first, root, []);
  const rest = async (): Promise<void> => {
    for (const command of others) await runShortened(command, root, []);
  };
  await Promise.all([runShortened({ line: waitingScript, code: 0, expectedOutput: [] }, root, []), rest()]);
});
