/**
 * The suite's index page, `runs/index.html`: the latest outcome of every `simTest`, with links to the
 * reports.
 *
 * Test files run in separate processes, so each test keeps its outcome in a file of its own under
 * `runs/.tests`, and then renders the page from all of those files. There is no lock. After a process has
 * replaced the page, it reads the outcomes again, and starts over if they have changed. So whichever process
 * writes the page last has seen every outcome.
 *
 * An outcome is deleted once its test file has changed or is gone, which covers renamed and removed tests.
 */
import { createHash, randomUUID } from 'node:crypto';
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import * as z from 'zod';
import { escapeHtml, plural } from './format.ts';
import { readOpened } from '../files/opened_file.ts';

/** In the order in which the page lists them. */
const statuses = ['failed', 'inconclusive', 'unfinished', 'passed'] as const;

const entrySchema = z.object({
  /** The test file, relative to the index. */
  file: z.string(),
  fileHash: z.string(),
  name: z.string(),
  recordedAt: z.string(),
  status: z.enum(statuses),
  summary: z.string(),
  /** The report of a failing seed, relative to the index. */
  report: z.string().optional(),
  seed: z.string().optional(),
});

type IndexEntry = z.infer<typeof entrySchema>;

/** A test's entry in the index. */
export interface TestOutcome {
  /** `unfinished` stays if the test's process is killed. */
  readonly status: (typeof statuses)[number];
  /** A summary of the pass or the failure. */
  readonly summary: string;
  /** The path of the failing seed's report. */
  readonly report?: string | undefined;
  /** The seed that found the bug, in a test with `finds`. */
  readonly seed?: string;
}

/** Identifies a test. */
export interface IndexedTest {
  /** The path of the test file. */
  readonly path: string;
  /** The test's name, with those of its suites. */
  readonly name: string;
  /** Tells apart the tests of one file that have the same name. */
  readonly occurrence: number;
}

/**
 * Records a test's outcome, and updates `index.html` in `directory`. It does nothing if it cannot write
 * there, because the index must not change a test's verdict.
 */
export function recordOutcome(directory: string, test: IndexedTest, outcome: TestOutcome): void {
  const inside = (path: string): string => relative(directory, path).replaceAll('\\', '/');
  const folder = join(directory, '.tests');
  const entry: IndexEntry = {
    ...outcome,
    file: inside(test.path),
    fileHash: hashOfFile(test.path),
    name: test.name,
    recordedAt: new Date().toISOString(),
    report: outcome.report === undefined ? undefined : inside(outcome.report),
  };
  try {
    mkdirSync(folder, { recursive: true });
    // With the hash in the name, deleting a stale outcome can never remove its replacement.
    const id = hashOf(JSON.stringify([entry.file, entry.fileHash, test.name, test.occurrence]));
    replaceFile(folder, join(folder, `${id}.json`), JSON.stringify(entry));
    for (let written = ''; ;) {
      const page = indexPage(currentEntries(directory, folder));
      if (page === written) return;
      replaceFile(folder, join(directory, 'index.html'), (written = page));
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
  }
}

const hashOf = (content: string): string => createHash('sha256').update(content).digest('hex').slice(0, 24);

/** Returns '' for a file that does not exist, which another process may just have deleted. */
function contentOf(path: string): string {
  try {
    return readOpened(path, (bytes) => bytes.toString());
  } catch {
    return '';
  }
}

const hashOfFile = (path: string): string => hashOf(contentOf(path));

/** Replaces a file atomically, so that no reader sees a part of it. */
function replaceFile(scratchFolder: string, path: string, content: string): void {
  const temporary = join(scratchFolder, `${randomUUID()}.tmp`);
  writeFileSync(temporary, content);
  renameSync(temporary, path);
}

function parseEntry(json: string): IndexEntry | undefined {
  try {
    return entrySchema.parse(JSON.parse(json));
  } catch {
    return undefined;
  }
}

/** Reads all outcomes, and deletes the stale ones. */
function currentEntries(directory: string, folder: string): IndexEntry[] {
  const hashes = new Map<string, string>();
  const isCurrent = ({ file, fileHash }: IndexEntry): boolean => {
    if (!hashes.has(file)) hashes.set(file, hashOfFile(resolve(directory, file)));
    return hashes.get(file) === fileHash;
  };
  return readdirSync(folder)
    .filter((name) => name.endsWith('.json'))
    .flatMap((name) => {
      const entry = parseEntry(contentOf(join(folder, name)));
      if (entry !== undefined && isCurrent(entry)) return [entry];
      rmSync(join(folder, name), { force: true });
      return [];
    });
}

const style = `
:root { color-scheme: light dark; --ink: #161c28; --muted: #566072; --bg: #fff; --line: #dfe4ec; --link: #403cc1; --failed: #971400; --passed: #0b6b3a; --other: #7a5a00; }
@media (prefers-color-scheme: dark) { :root { --ink: #e9eef6; --muted: #9aa7ba; --bg: #0f141b; --line: #263141; --link: #7aa0ff; --failed: #ff7d63; --passed: #5fd08f; --other: #efc900; } }
body { margin: 0; background: var(--bg); color: var(--ink); font: 14px/1.5 Inter, 'SF Pro Text', 'Segoe UI', Roboto, Arial, sans-serif; overflow-wrap: anywhere; }
main { max-width: 980px; margin: auto; padding: 24px 16px; }
h1 { margin: 0; font-size: 22px; }
h2 { margin: 28px 0 6px; color: var(--muted); font-size: 13px; }
p, ul { margin: 0; padding: 0; }
li { display: grid; grid-template-columns: 7.5em 1fr; gap: 0 12px; padding: 10px 0; border-top: 1px solid var(--line); }
li p { grid-column: 2; white-space: pre-wrap; }
a { color: var(--link); }
.name { font-weight: 650; }
.quiet { color: var(--muted); font-size: 12px; }
.status { color: var(--other); font-weight: 650; }
.failed .status { color: var(--failed); }
.passed .status { color: var(--passed); }
@media (width < 520px) { li { display: block; } }
`;

const compare = (a: string, b: string): number => Number(a > b) - Number(a < b);

/** Renders the page. Files with failures come first, and so do the failures within a file. */
function indexPage(entries: readonly IndexEntry[]): string {
  const sorted = entries.toSorted(
    (a, b) =>
      statuses.indexOf(a.status) - statuses.indexOf(b.status) ||
      compare(a.file, b.file) ||
      compare(a.name, b.name) ||
      compare(a.recordedAt, b.recordedAt),
  );
  const counts = statuses.flatMap((status) => {
    const { length } = entries.filter((entry) => entry.status === status);
    return length === 0 ? [] : [`${length} ${status}`];
  });
  const sections = [...new Set(sorted.map(({ file }) => file))].map((file) => {
    const items = sorted.filter((entry) => entry.file === file).map(listItem);
    return `<h2>${escapeHtml(file.replace(/^\.\.\//, ''))}</h2>\n<ul>\n${items.join('\n')}\n</ul>`;
  });
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${counts.join(', ')} \u00b7 detcd</title>
<style>${style}</style>
</head>
<body>
<main>
<h1>${counts.join(', ')}</h1>
<p class="quiet">The latest outcome of ${plural(entries.length, 'detcd test')}</p>
${sections.join('\n')}
</main>
</body>
</html>
`;
}

function listItem({ name, status, summary, report, recordedAt }: IndexEntry): string {
  const href = report?.split('/').map(encodeURIComponent).join('/');
  const title = href === undefined ? escapeHtml(name) : `<a href="./${href}">${escapeHtml(name)}</a>`;
  const time = escapeHtml(`${recordedAt.slice(0, 10)} ${recordedAt.slice(11, 19)} UTC`);
  return `<li class="${status}"><span class="status">${status}</span> <span class="name">${title}</span><p>${escapeHtml(summary)}</p><p class="quiet">${time}</p></li>`;
}
