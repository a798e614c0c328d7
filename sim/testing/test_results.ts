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
import { findChange } from '../pool/resume.ts';
import type { ResultsLog } from '../pool/search.ts';
import type { Subject } from '../pool/search_plan.ts';
import {
  fingerprintsIn,
  type ResultsFile,
  type SessionLine,
  type UnstampedSession,
  withScenarioName,
} from '../search/swarm_results.ts';
import { createViolation } from '../trace/violation.ts';
import { ignoringErrors } from '../files/leftovers.ts';
import { claimDirectory } from '../files/run_files.ts';
import { readResults, resultsFileName, ResultsWriter } from '../files/results_files.ts';

export interface TestResultsOptions {
  /** The directory to use, unless another test owns it. `owner` identifies this test. */
  readonly preferred: string;
  readonly owner: readonly unknown[];
  readonly subject: Subject;
  /** Called with a description of what has changed, if the test cannot resume because of that. */
  readonly onChanged: (change: string) => void;
  readonly session: UnstampedSession;
  /** Whether to take over the passes of an earlier run of the same code and shard. */
  readonly resumes: boolean;
}

export class TestResults implements ResultsLog {
  earlier: ResultsFile | undefined;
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

  end(): void {
    ignoringErrors(() => this.file?.writer.end());
  }

  close(): void {
    this.file?.writer.close();
    this.file = null;
  }

  private open(): void {
    const { preferred, owner, subject, resumes } = this.options;
    const directory = claimDirectory(preferred, owner);
    // The tests of a file share their scenario's default name, and a report tells results apart by name.
    const name = `${subject.scenario.name}-${basename(directory)}`;
    const { code } = subject.scenario.origin;
    const { members, clients, durationMs, bugs, etcd } = this.options.session;
    const options = code.entryForOptions('the test', { members, clients, durationMs, bugs, etcd });
    const own = { ...this.options.session.fingerprints[subject.scenario.name], ...options };
    const session = {
      ...withScenarioName(this.options.session, name),
      sources: { [name]: { path: subject.address } },
      fingerprints: { [name]: own },
    };
    const path = join(directory, resultsFileName(session.shard));
    if (resumes) this.resume(path, session, name);
    const resumed = this.earlier?.results ?? [];
    const fingerprint = { ...resumed[0]?.fingerprint, ...own };
    this.unwritten.unshift(...resumed);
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

  /** Takes over the passes in a file, if they are of the same search and still hold. */
  private resume(path: string, session: UnstampedSession, name: string): void {
    const { subject, onChanged } = this.options;
    const earlier = ignoringErrors(() => readResults(path));
    if (earlier === undefined) return;
    const change = findChange(earlier, session, new Map([[name, subject]]));
    if (change !== undefined) return onChanged(change);
    const ignored = { fingerprints: {}, stamp: '' };
    if (!isDeepStrictEqual({ ...earlier.sessions[0], ...ignored }, { ...session, ...ignored })) return;
    // With the whole fingerprint, the test notices an edit between now and its first new seed.
    const { fingerprint = {} } = fingerprintsIn([earlier]).get(name) ?? {};
    const results = earlier.results
      .filter(({ passed }) => passed)
      .map((each, at) => ({
        ...each,
        scenario: subject.scenario.name,
        endedMs: 0,
        ...(at === 0 && { fingerprint }),
      }));
    this.earlier = { ...earlier, sessions: [], results, elapsedMs: 0 };
  }
}

type Failure = SwarmResult['failures'][number];

/** A violation's values may be credentials, which only the report's redaction recognizes. */
function withoutValues({ id, atNs, location }: Failure): Failure {
  const message = msg('test/seed-failed', "the test's output has the details");
  return { ...createViolation({ id }, message, atNs, location && { location }), signature: id };
}
