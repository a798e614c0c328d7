/**
 * Writes the results page: `results.html` next to a campaign's results, and `runs/index.html` with the latest
 * outcome of every `simTest`. A page that cannot be written is left out, so that it changes no verdict.
 *
 * Test files run in separate processes, so each test keeps its outcome in a file of its own under
 * `runs/.tests`, and then joins all of those files. There is no lock. After a process has replaced the page,
 * it reads the outcomes again, and starts over if they have changed. So whichever process writes the page
 * last has seen every outcome.
 *
 * An outcome is deleted once its test file has changed or is gone, which covers renamed and removed tests.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import * as z from 'zod';
import { ignoringErrors } from '../files/leftovers.ts';
import { readOpened } from '../files/opened_file.ts';
import { resultsExtension } from '../files/results_files.ts';
import { inFileName, replaceFile, reportIn, standaloneViewer } from '../files/run_files.ts';
import { stampOf } from '../files/run_records.ts';
import type { SwarmResult } from '../search/swarm.ts';
import type { Results, SubjectResults } from '../trace/summary/results.ts';
import { campaignResults } from './results_tally.ts';
import type { CampaignResults } from './swarm_report.ts';

/** Returns the parts of the page for the JSON of `Results`, or null if the viewer has not been built. */
export function resultsPage(json: string): Uint8Array[] | null {
  // Without "<", no name or message can end the script element.
  return standaloneViewer(json.replaceAll('<', '\\u003c'));
}

/** Returns the path of `target` as a page in `directory` links to it. */
export function linkFrom(directory: string, target: string): string {
  return relative(directory, target).replaceAll('\\', '/');
}

/** Returns the directory for the trace and the report of a campaign's failed run, next to its results. */
export function failureDirectory(resultsPath: string, { scenario, seed }: SwarmResult): string {
  return join(dirname(resultsPath), inFileName(`${scenario}-${seed}`));
}

/** Writes the page of a campaign with one results file. Returns its path, unless that failed. */
export function writeResultsPage(collected: CampaignResults): string | undefined {
  const [path = ''] = collected.files;
  const results = campaignResults(collected, (run) => {
    const directory = failureDirectory(path, run);
    return reportIn(directory) && basename(directory);
  });
  const page = resultsPage(JSON.stringify(results));
  if (page === null) return undefined;
  return ignoringErrors(() =>
    replaceFile(dirname(path), `${basename(path, resultsExtension)}.html`, ...page),
  );
}

const outcomesFolder = '.tests';

/**
 * The first line of an outcome's file. The second is its `SubjectResults`, which goes into the page unparsed,
 * so that a large suite stays cheap.
 */
const headerSchema = z.object({ file: z.string(), fileHash: z.string(), stamp: z.string() });

/** A test's entry on the page. */
export interface TestOutcome extends Pick<SubjectResults, 'status' | 'tally'> {
  /** A summary of the pass or the failure. */
  readonly summary: string;
  /** The seed that found the bug, in a test with `finds`. examples/shrinking.ts starts from it. */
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

/** Records a test's outcome, and updates `index.html` in `directory`. */
export function recordOutcome(
  directory: string,
  { path, name, occurrence }: IndexedTest,
  outcome: TestOutcome,
): void {
  const folder = join(directory, outcomesFolder);
  const [file, fileHash] = [linkFrom(directory, path), hashOf(contentOf(path))];
  const test = { file: linkFrom(dirname(directory), path), recordedAt: new Date().toISOString() };
  // With the hash in the name, deleting a stale outcome can never remove its replacement.
  const id = hashOf(JSON.stringify([file, fileHash, name, occurrence]));
  ignoringErrors(() => {
    mkdirSync(folder, { recursive: true });
    const header = JSON.stringify({ file, fileHash, stamp: stampOf(folder) });
    replaceFile(folder, `${id}.outcome`, `${header}\n${JSON.stringify({ name, test, ...outcome })}\n`);
    for (let written = ''; ;) {
      const json = suiteJson(withoutStale(directory, readOutcomes(folder)));
      const page = json === written ? null : resultsPage(json);
      if (page === null) return;
      replaceFile(directory, 'index.html', ...page);
      written = json;
    }
  });
}

/** Reads the tests that were recorded in a directory, if any. `isOwn` is false for a copy of it. */
export function readSuite(directory: string): { results: Results; isOwn: boolean } | undefined {
  const folder = join(directory, outcomesFolder);
  const outcomes = existsSync(folder) ? readOutcomes(folder).filter(({ header }) => header) : [];
  const results = ignoringErrors(() => JSON.parse(suiteJson(outcomes)) as Results);
  if (results === undefined || outcomes.length === 0) return undefined;
  return { results, isOwn: outcomes.every(({ header }) => header?.stamp === stampOf(folder)) };
}

interface OutcomeFile {
  readonly path: string;
  /** Undefined if the file is damaged. */
  readonly header: z.infer<typeof headerSchema> | undefined;
  readonly subject: string;
}

const suiteJson = (outcomes: readonly OutcomeFile[]): string =>
  `{"kind":"detcd results","subjects":[${outcomes.map(({ subject }) => subject).join()}]}`;

const hashOf = (content: string): string => createHash('sha256').update(content).digest('hex').slice(0, 24);

/** Returns '' for a file that does not exist, which another process may just have deleted. */
const contentOf = (path: string): string => ignoringErrors(() => readOpened(path, String)) ?? '';

function readOutcomes(folder: string): OutcomeFile[] {
  const names = readdirSync(folder).filter((name) => name.endsWith('.outcome'));
  return names.map((name) => {
    const path = join(folder, name);
    const [first = '', subject = '', end] = contentOf(path).split('\n');
    const header = end === '' ? ignoringErrors(() => headerSchema.parse(JSON.parse(first))) : undefined;
    return { path, header, subject };
  });
}

/** Deletes the stale and the damaged outcomes, and returns the others. */
function withoutStale(directory: string, outcomes: readonly OutcomeFile[]): OutcomeFile[] {
  const files = new Set(outcomes.flatMap(({ header }) => header?.file ?? []));
  const hashes = new Map([...files].map((file) => [file, hashOf(contentOf(resolve(directory, file)))]));
  return outcomes.filter(({ path, header }) => {
    const isCurrent = header !== undefined && hashes.get(header.file) === header.fileHash;
    if (!isCurrent) rmSync(path, { force: true });
    return isCurrent;
  });
}
