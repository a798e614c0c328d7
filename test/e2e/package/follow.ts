/**
 * Follows a document as a reader would (documents.ts). README.md and CONTRIBUTING.md run in a fresh clone, a
 * tutorial in an empty directory, and the others in a project that has installed the packed package.
 *
 * TypeScript must compile under `strict` and `nodenext`, and a file that the document mentions only once is
 * also run. Outside the tutorials, a command without expected output gets fewer seeds and less time. npm
 * scripts that another suite runs are skipped. An inline `npx detcd ...` runs after the document's blocks.
 *
 * With DETCD_UPDATE=1, a document is followed only as far as its last quoted output, and the quotes are rewritten.
 */
import { cpSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect } from 'vitest';
import { hasEtcd } from '../../support/etcd_process.ts';
import { root } from '../../tidy/sources.ts';
import { copyClone } from '../../tools/fresh_clone.ts';
import {
  blocksOf,
  type Command,
  commandsOf,
  documents,
  followBlocks,
  inClone,
  installsEngine,
  isProgress,
  isTutorial,
  isWhole,
  mentionsOf,
  read,
  runCommand,
  skippedLanguages,
} from './documents.ts';
import { instances } from './instances.ts';
import { equipped, fleetTarball, home, type Job, sh, tarball, write } from './installed.ts';
import { renewQuote } from './renew_quote.ts';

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
  const isInTier = /^npm (?:(?:start|test|run example)(?: -- |$)|run suite -- fuzz\b)/.test(line);
  return isInTier || (line.startsWith('etcd ') && !hasEtcd) ? null : line;
}

async function runShortened(command: Command, folder: string, jobs: Job[]): Promise<void> {
  const line = lineOf(command);
  if (line !== null) await runCommand({ ...command, line }, folder, jobs);
}

function folderFor(path: string, needsClone: boolean): string {
  if (!needsClone) {
    const name = basename(path, '.md');
    const folder = join(isTutorial(path) ? join(home(), name) : equipped(), name);
    mkdirSync(folder, { recursive: true });
    // A document that runs `npm install` gets its own empty project.
    if (read(path).includes('\nnpm install')) {
      if (!isTutorial(path)) write(folder, { 'package.json': '{}' });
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

/** Rewrites a document's quotes. It leaves a quote as it is, and fails, if the command's verdict has changed. */
async function renewDocument(path: string): Promise<void> {
  let quotesLeft = blocksOf(path)
    .flatMap(({ language, text }) => (language === 'console' ? commandsOf(language, text) : []))
    .filter(({ expectedOutput }) => expectedOutput.length > 0).length;
  if (quotesLeft === 0) return;
  // The text before `rest` is renewed.
  const original = read(path);
  let [done, rest] = ['', original];
  const problems: string[] = [];

  async function renew(command: Command, folder: string, jobs: Job[]): Promise<void> {
    const { line, expectedOutput, isVerbatim = false } = command;
    if (expectedOutput.length === 0) return runCommand(command, folder, jobs);
    quotesLeft--;
    const { code, output } = await sh(line, folder);
    let quote = expectedOutput.join('\n');
    const start = rest.indexOf(`\n${quote}\n`, rest.indexOf(`\n$ ${line.slice(0, 16)}`)) + 1;
    expect(start, `the position of the quote of ${line}`).toBeGreaterThan(0);
    const [before, after] = [rest.slice(0, start), rest.slice(start + quote.length)];
    try {
      if (!(command.code === null ? [0, 1] : [command.code]).includes(code ?? -1))
        throw new Error(`It exits with ${code} instead of ${command.code}:\n${output}`);
      const lines = output.split('\n').filter((each) => !isProgress(each));
      const renewed = renewQuote(expectedOutput, lines, isVerbatim).join('\n');
      if (renewed.includes(home())) throw new Error(`The quote would have a temporary path:\n${renewed}`);
      quote = renewed;
    } catch (error) {
      problems.push(`$ ${line}\n${(error as Error).message}`);
    }
    [done, rest] = [done + before + quote, after];
  }

  const jobs: Job[] = [];
  const lineToRun = (command: Command): string | null =>
    quotesLeft === 0 ? null : isTutorial(path) ? command.line : lineOf(command);
  try {
    // The quoted commands print the same in a project as in a clone, which would have to be built first.
    await followBlocks(path, folderFor(path, false), jobs, lineToRun, renew);
  } finally {
    if (done + rest !== original) writeFileSync(join(root, path), done + rest);
    await Promise.all(jobs.map((job) => job.stop()));
  }
  if (problems.length > 0) throw new AggregateError(problems.map((problem) => new Error(problem)));
}

export async function runDocument(path: string): Promise<void> {
  if (process.env['DETCD_UPDATE'] === '1') return renewDocument(path);
  const folder = folderFor(path, inClone.includes(path));
  const [files, jobs]: [string[], Job[]] = [[], []];
  try {
    files.push(...(await followBlocks(path, folder, jobs, isTutorial(path) ? ({ line }) => line : lineOf)));
    // The tutorial had only the packages that it installs. The checks below also need the compiler and the fleet.
    if (isTutorial(path)) symlinkSync(join(equipped(), 'node_modules'), join(folder, '../node_modules'));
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

/** The documents that have something to run, except those that `npm run suite -- release` follows. */
export const toFollow = documents
  .filter((path) => !installsEngine(path))
  .filter(
    (path) =>
      path in instances ||
      mentionsOf(path).some(isWhole) ||
      blocksOf(path).some(({ language }) => !skippedLanguages.includes(language)),
  );
