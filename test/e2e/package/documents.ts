/**
 * Follows a document's code blocks in order, as a reader would:
 *
 *     ts, js, go, sql   A file, named by its first line.
 *     sh                Commands. They must exit with 0, or 1 after `# fails` and 3 after `# inconclusive`.
 *     console           Commands after `$ `, with expected output lines. Numbers and `...` match anything.
 *                       README.md and the tutorials must show consecutive lines, without `...`.
 *     typescript, text  A fragment of code, and anything else. They are not executed.
 *     html              A page. element.test.ts opens those of its guide.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join, sep } from 'node:path';
import { expect } from 'vitest';
import { recordBlock } from '../../../bench/records/documents.ts';
import { root } from '../../tidy/sources.ts';
import { home, Job, sh, write } from './installed.ts';

export interface Command {
  readonly line: string;
  /** The expected exit code. Null accepts 0 and 1. */
  readonly code: number | null;
  readonly expectedOutput: string[];
  /** The command is stopped once its output matches this. */
  readonly until?: RegExp;
  /** Whether `expectedOutput` must be consecutive lines of the output, without any `...`. */
  readonly isVerbatim?: boolean;
}

export const read = (path: string): string => readFileSync(join(root, path), 'utf8');
export const fileLanguages = ['ts', 'js', 'go', 'sql'];
export const skippedLanguages = ['typescript', 'text', 'diff', 'html'];

export const inClone = ['README.md', 'CONTRIBUTING.md'];
const inDocs = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' }).map(
  (name) => `docs/${name.replaceAll(sep, '/')}`,
);
/** The pages whose code is run. docs/api has signatures, and examples that api_examples.test.ts checks. */
export const documents = [...inClone, ...inDocs.filter((path) => /^docs\/(?!api\/).*\.md$/.test(path))];

/** Returns a document's inline commands. */
export function mentionsOf(path: string): string[] {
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

/** Whether an inline command can run as it is written. */
export const isWhole = (mention: string): boolean =>
  mention.startsWith('npx detcd ') && !/ [A-Z]+\b(?!\d)|\.\.\.| fleet | hunt\b|--inspect/.test(mention);

export const isTutorial = (path: string): boolean => path.startsWith('docs/tutorials/');
export const installsEngine = (path: string): boolean =>
  /^(?:\$ )?npm install .*detcd-(?:postgres|valkey)-/m.test(read(path));

export function blocksOf(path: string): { readonly language: string; readonly text: string }[] {
  return [...read(path).matchAll(/^```(\w*)\n([^]*?)^```$/gm)].map(([, language = '', text = '']) => ({
    language,
    text,
  }));
}

export function commandsOf(language: string, text: string): Command[] {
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
  if (line.endsWith('&'))
    return /^etcd |detcd etcd serve/.test(line) ? /ready to serve client requests/ : /./;
  return /detcd view(?!.* --html )|--listen /.test(line) ? /http:\/\/\S+/ : null;
}

async function begin(line: string, folder: string, until: RegExp): Promise<void> {
  // A stopped command leaves its temporary files, so they go into a folder that is removed later.
  const job = new Job(`TMPDIR=${home()} ${line}`, folder);
  await job.prints(until).finally(() => job.stop());
}

/** The lines that a command prints only if it is slow, or has to build something first. */
const progressLine = /^(?:RUNS|building|detcd: still|explain replay|shrink (?:attempt|N fault)) /;

export const isProgress = (line: string): boolean => progressLine.test(masked(line));

/** Runs a command, and checks its exit code and output. One that keeps running is added to `jobs`. */
export async function runCommand(command: Command, folder: string, jobs: Job[]): Promise<void> {
  const { line } = command;
  if (command.until !== undefined) return begin(line, folder, command.until);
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
  if (command.isVerbatim === true) {
    const linesOf = (lines: readonly string[]): string =>
      lines
        .filter((each) => each.trim() !== '' && !isProgress(each))
        .map(masked)
        .join('\n');
    expect(linesOf(output.split('\n')), `${line}\n${output}`).toContain(linesOf(command.expectedOutput));
  }
  const missing = command.expectedOutput.filter(
    (each) => !each.split('...').every((part) => masked(output).includes(masked(part))),
  );
  expect(missing, `${line}\n${output}`).toEqual([]);
}

/**
 * Writes a document's files and runs its commands in `folder`. `lineOf` returns the line to run for a
 * command, or null to skip it. Returns the names of the files.
 */
export async function followBlocks(
  path: string,
  folder: string,
  jobs: Job[],
  lineOf: (command: Command) => string | null,
  run = runCommand,
): Promise<string[]> {
  const files: string[] = [];
  const isVerbatim = path === 'README.md' || isTutorial(path);
  let cwd = folder;
  for (const { language, text } of blocksOf(path)) {
    if (fileLanguages.includes(language)) {
      files.push(/^(?:\/\/|--) (\S+)/.exec(text)?.[1] as string);
      write(cwd, { [files.at(-1) as string]: text });
    } else if (!skippedLanguages.includes(language))
      for (const command of commandsOf(language, text)) {
        const line = lineOf(command);
        const [, target] = /^cd (\S+)$/.exec(command.line) ?? [];
        if (target !== undefined) cwd = join(cwd, target);
        else if (line !== null) await run({ ...command, line, isVerbatim }, cwd, jobs);
      }
  }
  return files;
}
