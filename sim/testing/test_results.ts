/**
 * The results file of a `simTest`, in the format of a swarm's. It lets an interrupted test resume, and lets
 * `detcd show` merge shards. Most tests end within seconds, so results are written only from `keep` on.
 */
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { msg } from '../base/message.ts';
import { UsageError } from '../base/usage_error.ts';
import type { SwarmResult } from '../search/swarm.ts';
import type { TestedCode } from '../load/fingerprint.ts';
import type { Fingerprint } from '../trace/fingerprint.ts';
import { fingerprintsIn, type SessionLine, type UnstampedSession } from '../search/swarm_results.ts';
import { createViolation } from '../trace/violation.ts';
import { ignoringErrors } from '../files/leftovers.ts';
import { claimDirectory } from '../files/run_files.ts';
import { readResults, resultsFileName, ResultsWriter } from '../files/results_files.ts';
import type { ScenarioSizes } from '../run/scenario/layout.ts';

export interface TestResultsOptions {
  /** The directory to use, unless another test owns it. `owner` identifies this test. */
  readonly preferred: string;
  readonly owner: readonly unknown[];
  readonly scenario: string;
  /** The scenario's file or test, as the CLI names it. */
  readonly path: string;
  readonly defaults: ScenarioSizes;
  readonly code: TestedCode;
  /** Called with the names of what has changed, if the test cannot resume because of that. */
  readonly onChanged: (names: readonly string[]) => void;
  readonly session: Omit<UnstampedSession, 'sources' | 'scenarios' | 'fingerprints' | 'defaults'>;
  /** Whether to take over the passes of an earlier run of the same code and shard. */
  readonly resumes: boolean;
}

export class TestResults {
  /** The passes that were taken over, by seed. */
  readonly resumed = new Map<string, SwarmResult>();
  private readonly options: TestResultsOptions;
  private unwritten: SwarmResult[] = [];
  /** Null if the file is closed or cannot be written, which must not change the test's verdict. */
  private file:
    { readonly path: string; readonly name: string; readonly writer: ResultsWriter } | null | undefined;

  constructor(options: TestResultsOptions) {
    this.options = options;
    // The results of an earlier run must not outlive this one.
    if (options.session.shard.count > 1 || existsSync(options.preferred)) this.keep();
  }

  /** Undefined if there is no file. */
  get path(): string | undefined {
    return this.file?.path;
  }

  add(result: SwarmResult): void {
    this.unwritten.push({ ...result, failures: result.failures.map(withoutValues) });
    if (this.file !== undefined) this.keep();
  }

  /** Writes the results so far, and from now on each one at once. */
  keep(): void {
    try {
      if (this.file === undefined) this.open();
      for (const result of this.unwritten.splice(0))
        this.file?.writer.add({ ...result, scenario: this.file.name });
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      this.close();
    }
  }

  /** Removes the results of these seeds, so that a later run does not skip them. */
  remove(seeds: ReadonlySet<string>): void {
    const isKept = ({ seed }: SwarmResult): boolean => !seeds.has(seed);
    this.unwritten = this.unwritten.filter(isKept);
    if (!this.file) return;
    const { path, name } = this.file;
    this.close();
    ignoringErrors(() => {
      const written = readResults(path);
      // A line has only the new part of its fingerprint, so the other lines may rely on a removed one.
      const fingerprints = { [name]: fingerprintsIn([written]).get(name)?.fingerprint ?? {} };
      const session = { ...(written.sessions[0] as SessionLine), fingerprints };
      this.file = { path, name, writer: new ResultsWriter(path, session, 0) };
      this.unwritten = written.results.filter(isKept);
    });
    this.keep();
  }

  /** Records that a search without a fixed number of runs is complete. */
  end(): void {
    ignoringErrors(() => this.file?.writer.end());
  }

  close(): void {
    this.file?.writer.close();
    this.file = null;
  }

  private open(): void {
    const { preferred, owner, scenario, code, session: given } = this.options;
    const directory = claimDirectory(preferred, owner);
    // The tests of a file share their scenario's default name, and a report tells results apart by name.
    const name = `${scenario}-${basename(directory)}`;
    const session = {
      ...given,
      scenarios: [name],
      fingerprints: {},
      defaults: { [name]: this.options.defaults },
      sources: { [name]: { path: this.options.path } },
    };
    const path = join(directory, resultsFileName(session.shard));
    const { members, clients, durationMs, bugs, etcd } = session;
    const options = code.entryForOptions('the test', { members, clients, durationMs, bugs, etcd });
    const own = { ...code.fingerprint, ...options };
    const fingerprint = { ...(this.options.resumes && this.resume(path, session, own)), ...own };
    this.unwritten.unshift(...this.resumed.values());
    for (const other of readdirSync(directory)) {
      const match = /^results(?:-\d+-of-(\d+))?\.jsonl$/.exec(other);
      if (match !== null && Number(match[1] ?? 1) !== session.shard.count)
        rmSync(join(directory, other), { force: true });
    }
    this.file = {
      path,
      name,
      writer: new ResultsWriter(path, { ...session, fingerprints: { [name]: fingerprint } }, 0),
    };
  }

  /** Takes over the passes in a file if they still apply, and then returns their fingerprint. */
  private resume(path: string, session: UnstampedSession, own: Fingerprint): Fingerprint | undefined {
    const { scenario, code, onChanged } = this.options;
    const earlier = ignoringErrors(() => readResults(path));
    if (earlier === undefined) return undefined;
    const { fingerprint = {} } = fingerprintsIn([earlier]).get(session.scenarios[0] ?? '') ?? {};
    const changed = code.changesSince(fingerprint, own);
    if (changed.length > 0) {
      onChanged(changed);
      return undefined;
    }
    const ignored = { jobs: 0, fingerprints: {}, stamp: '' };
    if (!isDeepStrictEqual({ ...earlier.sessions[0], ...ignored }, { ...session, ...ignored }))
      return undefined;
    // With the whole fingerprint, the test notices an edit between now and its first new seed.
    for (const result of earlier.results)
      if (result.passed)
        this.resumed.set(result.seed, {
          ...result,
          scenario,
          endedMs: 0,
          ...(this.resumed.size === 0 && { fingerprint }),
        });
    return fingerprint;
  }
}

type Failure = SwarmResult['failures'][number];

/** A violation's values may be credentials, which only the report's redaction recognizes. */
function withoutValues({ id, atNs, location }: Failure): Failure {
  const message = msg('test/seed-failed', "the test's output has the details");
  return { ...createViolation({ id }, message, atNs, location && { location }), signature: id };
}
