/**
 * Collects the hits of a line. Node programs report theirs from the worker thread. The scenario's own code,
 * which includes callback machines, runs in this thread and gets a breakpoint here.
 */
import { existsSync, realpathSync } from 'node:fs';
import { basename, isAbsolute, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Script } from 'node:vm';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { nearName } from '../../sim/base/near_name.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { readOpened } from '../../sim/files/opened_file.ts';
import { isOwnFile } from '../../sim/load/user_code.ts';
import { framesOf, userFrames } from '../../sim/run/world/location.ts';
import { Breakpoint, expressionMsMax } from '../../sim/runtimes/node/breakpoint/breakpoint.ts';
import {
  type HitCollector,
  hitCollectors,
  type LoadedSource,
  type RawHit,
  type TurnBreakpoint,
} from '../../sim/runtimes/node/breakpoint/hit_collector.ts';
import { linkedSources, namesPath, plainSources } from '../../sim/runtimes/node/breakpoint/sources.ts';
import { nameProjectFile } from '../../sim/host/project_paths.ts';
import { describeNames } from '../../sim/trace/fingerprint.ts';
import { lanesNamed, periodFilter } from '../../sim/trace/queries/listings.ts';
import type { Answer, Hit, ValueQuestion } from '../../sim/trace/queries/question.ts';
import { positionOf } from './moments.ts';
import type { Replay } from './replay.ts';

const defaultLimit = 100;

/** Throws UsageError unless the question names one line with code, or if its expression never ends. */
export function answerValue(replay: Replay, given: ValueQuestion): Answer {
  checkQuestion(given);
  const isPath = (/^\.\.?[\\/]/.test(given.file) || isAbsolute(given.file)) && existsSync(given.file);
  const question = isPath ? { ...given, file: realpathSync(given.file) } : given;
  const hits = new LineHits(replay, question);
  hitCollectors.set(replay.run.world, hits);
  watchScenarioCode(replay, question, hits);
  replay.runThrough(question.to);
  return hits.answer(given.file);
}

function checkQuestion({ file, expression }: ValueQuestion): void {
  if (file.endsWith('.go'))
    throw new UsageError(
      `${file}: Go's variables cannot be read. Add a log line, or ask for \`goroutines\`.`,
    );
  try {
    // A private name is valid only inside its class.
    if (expression !== undefined) void new Script(expression.replaceAll('#', '_').replace(/^\s*\{/, '0,{'));
  } catch (error) {
    throw new UsageError(`"${expression}" is not a JavaScript expression: ${(error as Error).message}.`);
  }
}

/** A file that the question may mean. */
interface Candidate {
  hasCode: boolean;
  /** The hits to return, and the number of all. */
  readonly hits: Hit[];
  count: number;
  /** By machine: its last values, as JSON. */
  readonly lastValues: Map<number, string>;
}

class LineHits implements HitCollector {
  private readonly replay: Replay;
  private readonly question: ValueQuestion;
  private readonly limit: number;
  private readonly machines: readonly number[];
  private readonly isInPeriod: ReturnType<typeof periodFilter>;
  private readonly fromNs: number;
  private readonly loaded = new Set<string>();
  /** By path. */
  private readonly candidates = new Map<string, Candidate>();
  private loopedAtNs: number | undefined;
  private isDone = false;

  constructor(replay: Replay, question: ValueQuestion) {
    const { lanes } = replay.run.world;
    this.replay = replay;
    this.question = question;
    this.limit = question.limit ?? defaultLimit;
    this.machines = lanesNamed(lanes, question.machine).map(({ id }) => id);
    this.isInPeriod = periodFilter(lanes, question);
    this.fromNs = question.from === undefined ? 0 : positionOf(replay.recorded, question.from).atNs;
  }

  wantsHitsAt(atNs: number): boolean {
    return !this.isDone && atNs >= this.fromNs;
  }

  breakpointFor(machine: number): TurnBreakpoint | undefined {
    if (!this.machines.includes(machine)) return undefined;
    return { ...this.question, isActive: this.wantsHitsAt(this.replay.run.nowNs) };
  }

  addSources(sources: readonly LoadedSource[]): void {
    for (const { path, hasBreakpoint } of sources) {
      this.loaded.add(path);
      if (!namesPath(this.question.file, path)) continue;
      this.candidates.getOrInsertComputed(path, emptyCandidate).hasCode ||= hasBreakpoint;
    }
  }

  addHit(machine: number, { path, stack, evaluation }: RawHit): boolean {
    const { world } = this.replay.run;
    const place = { ...this.replay.position, machine: world.nameOf(machine) };
    const candidate = this.candidates.get(path) ?? emptyCandidate();
    const { hits, lastValues } = candidate;
    if (evaluation === 'timeout') this.loopedAtNs ??= place.atNs;
    else if (this.isInPeriod(place)) {
      const values = JSON.stringify(evaluation);
      if (this.question.onlyChanges !== true || lastValues.get(machine) !== values)
        hits.push({ ...place, stack: framesOf(stack).map(({ source }) => source), ...evaluation });
      lastValues.set(machine, values);
      if (hits.length <= this.limit) candidate.count++;
    }
    this.isDone ||= evaluation === 'timeout' || (hits.length > this.limit && this.bestPaths().includes(path));
    if (this.isDone) world.stop();
    return !this.isDone;
  }

  /** `file` is the name that the user wrote. */
  answer(file: string): Answer {
    const { line, expression } = this.question;
    const paths = this.bestPaths();
    const found = this.candidates.get(paths[0] ?? '');
    if (found === undefined) throw new UsageError(this.describeUnknown(file));
    if (paths.length > 1) throw new UsageError(`${file} is ambiguous. Name one of ${listPaths(paths)}.`);
    if (!found.hasCode)
      throw new UsageError(
        `${file}:${line} has no code that runs. Choose a line on which a statement starts.`,
      );
    if (this.loopedAtNs !== undefined)
      throw new UsageError(
        `"${expression}" did not end within ${expressionMsMax / 1000} s, in the hit at ${formatVirtualTime(this.loopedAtNs)}. Check it for an endless loop.`,
      );
    return {
      kind: 'value',
      hits: found.hits.slice(0, this.limit),
      count: found.count,
      isTruncated: found.hits.length > this.limit,
    };
  }

  /** A file that reports call by exactly this name wins over those whose path only ends with it. */
  private bestPaths(): string[] {
    const { file, package: wantedPackage } = this.question;
    const paths = [...this.candidates.keys()];
    const exact = paths.filter((path) => {
      const named = nameProjectFile(path);
      return named.file === file && (wantedPackage === undefined || named.package === wantedPackage);
    });
    return exact.length > 0 ? exact : paths;
  }

  private describeUnknown(file: string): string {
    const { machine = 'the run', to } = this.question;
    const loaded = [...this.loaded];
    const near = nearName(
      basename(file),
      loaded.map((path) => basename(path)),
    );
    const similar = loaded.filter((path) =>
      near === undefined ? !path.includes('node_modules') : basename(path) === near,
    );
    const problem = `${machine} loaded no file ${file}${to === undefined ? '' : ' before --to'}.`;
    return similar.length === 0 ? problem : `${problem} It loaded ${listPaths(similar)}.`;
  }
}

const emptyCandidate = (): Candidate => ({ hasCode: false, hits: [], count: 0, lastValues: new Map() });

const listPaths = (paths: readonly string[]): string =>
  describeNames(paths.map((path) => relative('.', path)));

/** Returns the current stack without its outermost dependencies, which are those of detcd's command line. */
function stackOfScenario(): string {
  Error.stackTraceLimit = 40;
  const frames = userFrames(new Error().stack).map((frame) => `    ${frame}`);
  return frames.slice(0, frames.findLastIndex((frame) => !frame.includes('node_modules')) + 1).join('\n');
}

function watchScenarioCode(replay: Replay, question: ValueQuestion, hits: LineHits): void {
  const { world } = replay.run;
  const paths = replay.request.scenario.origin.code.sourcePaths;
  hits.addSources(paths.map((path) => ({ path, hasBreakpoint: false })));
  // A debugger would slow down the simulator and the database engines.
  if (!paths.some((path) => namesPath(question.file, path))) return;
  const breakpoint = new Breakpoint(question, (path, evaluation) =>
    hits.addHit(world.runningMachine, { path, stack: stackOfScenario(), evaluation }),
  );
  breakpoint.onEachScript(({ scriptId, url }) => {
    const path = url.startsWith('file:') ? fileURLToPath(url) : url;
    if (!isAbsolute(path) || isOwnFile(path) || !existsSync(path)) return;
    const sources = paths.includes(path) ? plainSources(path) : linkedSources(path, readOpened(path, String));
    if (sources !== undefined) hits.addSources(breakpoint.add(scriptId, sources));
  });
  world.observe(() => breakpoint.setActive(hits.wantsHitsAt(replay.run.nextNs)));
}
