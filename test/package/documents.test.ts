/**
 * Executes every code block of every document in order, as a reader would. README.md and CONTRIBUTING.md run
 * in a fresh clone, and the others in a project that has installed the packed package.
 *
 *     ts, js    A file, named by its first line. TypeScript must compile under `strict` and `nodenext`.
 *               A file that the document mentions only once is also run.
 *     go        A file, named by its first line. The document is skipped without Go.
 *     sql       A file, named by its first line. The document is skipped without the Postgres engine.
 *     sh        Commands. They must exit with 0, or with 1 after `# fails` and 3 after `# inconclusive`.
 *     console   Commands after `$ `, with expected output lines. Numbers and `...` match anything.
 *     text      Not executed.
 *
 * A command without expected output gets fewer seeds and less time. npm scripts that a test tier runs are
 * skipped.
 *
 * An inline `npx detcd ...` runs after the document's blocks. Any other inline command must match a line that
 * is run: in a block, in a test tier or in instances.ts. That file also lists the commands that are not run,
 * with reasons.
 */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';
import { missingBrowser } from '../browser/chromium.ts';
import { canUseEngine } from '../engines.ts';
import { hasEtcd } from '../etcd_process.ts';
import { hasPostgres } from '../fleet/postgres.ts';
import { hasOracle } from '../oracle.ts';
import { hasGo } from '../runtimes/go/support.ts';
import { root } from '../tidy/sources.ts';
import { copyClone } from '../tools/fresh_clone.ts';
import { instances, notRunHere, scripts, waitingScript } from './instances.ts';
import { equipped, fleetTarball, Job, sh, tarball, write } from './installed.ts';

interface Command {
  readonly line: string;
  /** The expected exit code. Null accepts 0 and 1. */
  readonly code: number | null;
  readonly expectedOutput: string[];
  /** The command is stopped once its output matches this. */
  readonly until?: RegExp;
}

const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const fileLanguages = ['ts', 'js', 'go', 'sql'];
const inClone = ['README.md', 'CONTRIBUTING.md'];
const inDocs = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' }).map(
  (name) => `docs/${name}`,
);
const documents = [...inClone, ...inDocs.filter((path) => path.endsWith('.md'))];

const tierCommands = [
  ...(read('.ci/run').match(/(?<=^ *step .*)npm .*/gm) ?? []).map((line) => line.replace(' --silent', '')),
  ...(read('tools/test_full.mjs').match(/npm run (?:test:|fuzz|bench)[^'`\n]*/g) ?? []),
];

function blocksOf(path: string): { readonly language: string; readonly text: string }[] {
  return [...read(path).matchAll(/^```(\w*)\n([^]*?)^```$/gm)].map(([, language = '', text = '']) => ({
    language,
    text,
  }));
}

function mentionsOf(path: string): string[] {
  const text = read(path).replaceAll(/^```[^]*?^```$/gm, '');
  const spans = [...text.matchAll(/`([^`]+)`/g)].map(([, span = '']) => span.replaceAll('\n', ' '));
  return [
    ...new Set(
      spans.filter((span) => /^(?:\w+=\S+ )?(?:np[mx]|detcd|node|etcdctl|docker|kubectl|mv) /.test(span)),
    ),
  ];
}

const isWhole = (mention: string): boolean =>
  mention.startsWith('npx detcd ') && !/ [A-Z]+\b(?!\d)|\.\.\.| fleet | hunt |--inspect/.test(mention);

function commandsOf(language: string, text: string): Command[] {
  const commands: Command[] = [];
  for (const each of text.replaceAll('\\\n', ' ').trim().split('\n')) {
    if (language === 'console' && !each.startsWith('$ ')) commands.at(-1)?.expectedOutput.push(each);
    else {
      const [line = '', comment = ''] = each.replace(/^\$ /, '').split(/ +# /);
      commands.push({
        line,
        code: /^fails\b/.test(comment)
          ? 1
          : comment.startsWith('inconclusive')
            ? 3
            : comment === 'either'
              ? null
              : 0,
        expectedOutput: [],
        ...(comment.startsWith('until ') ? { until: new RegExp(comment.slice('until '.length)) } : {}),
      });
    }
  }
  return commands;
}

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

/** Replaces numbers and hashes, but not the punctuation after them, which a part of a line may start with. */
const masked = (text: string): string =>
  text
    .replaceAll(/\b[\da-f]*\d(?:[\da-f]|[,.]\d)*/g, 'N')
    .replaceAll(/\s+/g, ' ')
    .trim();

/**
 * Returns the output that shows a long-running command to be ready, or null if the command exits by itself.
 */
function readyOf(line: string): RegExp | null {
  if (line.startsWith('for ')) return /(?:ready to serve client requests[^]*){3}/;
  if (line.endsWith('&')) return /^etcd |detcd serve/.test(line) ? /ready to serve client requests/ : /./;
  return /detcd view|--listen /.test(line) ? /http:\/\/\S+/ : null;
}

async function begin(line: string, folder: string, until: RegExp): Promise<void> {
  // A stopped command leaves its temporary files, so they go into a folder that is removed later.
  const job = new Job(`TMPDIR=${equipped()} ${line}`, folder);
  await job.prints(until).finally(() => job.stop());
}

/** Returns a document's extra commands from instances.ts. Those that need etcdctl are skipped without it. */
const instancesOf = (path: string): Command[] => {
  const text = instances[path];
  return text === undefined || (text.includes('etcdctl') && !hasEtcd) ? [] : commandsOf('sh', text);
};

async function runCommand(command: Command, folder: string, jobs: Job[]): Promise<void> {
  const line = shortened(command);
  // A tier runs only some of the benchmarks, so each counts as a script of its own.
  const script = /^npm (?:run )?(bench -- \S+|\S+)/.exec(line)?.[1];
  if (command.until !== undefined) return begin(line, folder, command.until);
  if (
    script !== undefined &&
    tierCommands.some((each) => new RegExp(`^npm (?:run )?${script}(?: |$)`).test(each))
  )
    return;
  if (line.startsWith('etcd ') && !hasEtcd) return;
  if (line === 'kill %1') return jobs[0]?.stop();
  const ready = readyOf(line);
  if (ready !== null) {
    const job = new Job(`${line}\nwait`, folder);
    jobs.push(job);
    await job.prints(ready);
    if (!line.endsWith('&') && !line.startsWith('for '))
      expect((await fetch(ready.exec(job.output)?.[0] ?? '')).status).toBe(200);
    return;
  }
  const { code, output } = await sh(line, folder);
  expect(command.code === null ? [0, 1] : [command.code], `${line}\n${output}`).toContain(code);
  const missing = command.expectedOutput.filter(
    (each) => !each.split('...').every((part) => masked(output).includes(masked(part))),
  );
  expect(missing, `${line}\n${output}`).toEqual([]);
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
    for (const { language, text } of blocksOf(path)) {
      if (fileLanguages.includes(language)) {
        files.push(/^(?:\/\/|--) (\S+)/.exec(text)?.[1] as string);
        write(folder, { [files.at(-1) as string]: text });
      } else if (language !== 'text')
        for (const command of commandsOf(language, text)) await runCommand(command, folder, jobs);
    }
    for (const line of mentionsOf(path).filter(isWhole))
      await runCommand({ line, code: null, expectedOutput: [] }, folder, jobs);
    for (const command of instancesOf(path)) await runCommand(command, folder, jobs);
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
const toFollow = documents.filter(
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
  it.concurrent(group.join(', '), { timeout: 600_000 }, async () => {
    for (const path of group.filter(canFollow)) await runDocument(path);
  });
it.concurrent.for(toFollow.filter((path) => !inTurn.flat().includes(path)))('%s', (path, { skip }) =>
  canFollow(path) ? runDocument(path) : skip('needs Go or the Postgres engine'),
);

const hasChromium = hasOracle('Chromium', missingBrowser === null, 'install it to have the scripts run');

it.runIf(hasEtcd && hasPostgres && hasChromium).concurrent('the benchmark scripts run', async () => {
  const [first, ...others] = commandsOf('sh', scripts) as [Command, ...Command[]];
  // Run the first script alone, because it rebuilds stale output, which two processes must not do at once.
  await runCommand(first, root, []);
  const rest = async (): Promise<void> => {
    for (const command of others) await runCommand(command, root, []);
  };
  await Promise.all([runCommand({ line: waitingScript, code: 0, expectedOutput: [] }, root, []), rest()]);
});
