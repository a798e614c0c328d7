/**
 * `detcd shrink`: the search for a smaller run is in sim/search/shrink; here are its flags, its report, and the threads that try
 * candidates.
 *
 * The search is synchronous, and waits for its threads with `Atomics.wait`. Which candidate wins does not depend on which thread was
 * faster, so that one core and sixteen find the same.
 */
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { MessageChannel, type MessagePort, receiveMessageOnPort, type Worker } from 'node:worker_threads';
import { startThread } from '../core/serve/config/package_root.ts';
import { printError } from '../core/serve/host/printing.ts';
import type { RunRequest } from '../sim/services/etcd/run.ts';
import { InterventionError } from '../sim/faults/check.ts';
import { isWord } from '../sim/faults/intervention.ts';
import {
  activeClients,
  type RunsAtOnce,
  type ShrinkCase,
  type ShrinkTarget,
} from '../sim/search/candidates.ts';
import { shrink, ShrinkError, type Shrunk } from '../sim/search/shrink.ts';
import { leftInWords, loadCalls } from '../sim/search/shrunk_words.ts';
import { decodeRunFile, type RunFile } from '../sim/trace/codec.ts';
import { anySystem } from '../scenarios/any_run.ts';
import { findScenario } from '../scenarios/catalogue.ts';
import { type Command, flagInteger, flagText, type Parsed, parseFlags, print, printJson } from './command.ts';
import { Budget, grouped, plural, styleFor, wrapped } from '../sim/api/format.ts';
import { exitCodes, UsageError } from '../sim/api/errors.ts';
import { type Named, replayingLine } from './report.ts';
import { writeRunFiles } from '../sim/api/run_files.ts';
import { type LoadedScenario, loadScenario } from '../sim/api/scenario_file.ts';
import type { ShrinkAnswer, ShrinkTask, ShrinkWorkerData } from '../sim/api/shrink_thread.ts';
import { flagDurationMs, namesGiven, runMeant, scenarioHelp, whichRunFlags } from './which_run.ts';

const defaultBudgetMs = 60_000;
const jobsMax = 1024;

/** Threads need about as long to start and to warm up. */
const longRunMs = 1000;

export const shrinkCommand: Command = {
  help: `usage: detcd shrink FILE [options]
       detcd shrink SCENARIO --seed N [options]

Takes a run that violates a guarantee, from a trace or by its scenario and seed, and leaves out faults, client operations, clients,
members and time, and makes parameters plainer, as long as the same violation stays: of the same check, with the same words but for
names and numbers. Writes the smallest run as a trace that replays, and says what is left of it.

  --time T          stop after this long (default 60s); what was found by then is written
  --jobs J          worker threads that try candidates side by side (default: 1, and the machine's cores if a run takes over a second).
                    What is found does not depend on it, but for the time
  --check NAME      keep the violation of this check (default: the first that the run tells)
  --out DIR         folder for trace.detcd and timeline.html (default runs/shrunk-SCENARIO-SEED)
  --no-out          write no files
  --seed, --members, --clients, --duration, --bug
                    which run, as for \`detcd run\`; only with a scenario
  --import DIR...   the directories that the trace was recorded on; they must be unchanged
${scenarioHelp}
  --json            print the result as JSON
  --help            show this text

exit codes: 0 the violation stays in what was written, 1 there is no violation to keep, 2 a mistake on the command line`,
  run(args) {
    const parsed = parseFlags('shrink', args, {
      ...whichRunFlags,
      out: { type: 'string' },
      'no-out': { type: 'boolean' },
      time: { type: 'string' },
      jobs: { type: 'string' },
      check: { type: 'string' },
    });
    const request = runMeant('shrink', parsed);
    const jobs = flagInteger(parsed, 'jobs', 1, jobsMax);
    const json = parsed.values['json'] === true;
    const budget = new Budget(flagDurationMs(parsed, 'time') ?? defaultBudgetMs, 'shrink', !json);
    const check = flagText(parsed, 'check');
    const started = (many: number): ShrinkThreads | undefined =>
      many === 1 ? undefined : new ShrinkThreads(many, request, ownFile(parsed));
    let threads = jobs === undefined ? undefined : started(jobs);
    let isChosen = jobs !== undefined;
    try {
      const shrunk = shrink(anySystem, request, {
        // Asked for when the run itself has been done, so it is known how long one takes.
        get atOnce() {
          if (!isChosen && budget.elapsedMs > longRunMs) threads = started(availableParallelism());
          isChosen = true;
          return threads;
        },
        ...(check === undefined ? {} : { check }),
        goOn: () => budget.goesOn,
        onRun: ({ tried, pass, current }) =>
          budget.show(`${sizeText(current)}, ${pass}, ${plural(tried, 'run')}`),
      });
      budget.clear();
      return finish(shrunk, parsed, budget.elapsedMs);
    } catch (error) {
      budget.clear();
      if (error instanceof InterventionError) throw new UsageError(`detcd shrink: ${error.message}.`);
      if (!(error instanceof ShrinkError)) throw error;
      printError(`detcd shrink: ${error.message}.\n`);
      return exitCodes.violation;
    } finally {
      void threads?.close();
    }
  },
};

const linesShown = 40;
const byItself = 'No fault and no client is needed: the members come to it by themselves.';

/** The file that the scenario is from, if it is none of the catalogue. */
function ownFile(parsed: Parsed): (LoadedScenario & { readonly path: string }) | null {
  const { scenario: path } = namesGiven(parsed);
  return path === undefined ? null : { ...loadScenario(path), path };
}

function finish(shrunk: Shrunk, parsed: Parsed, wallMs: number): number {
  const { file, tried, accepted, exhausted, before, after, violation } = shrunk;
  const { scenario, seed, options } = file.info;
  const directory =
    flagText(parsed, 'out') ?? join('runs', ['shrunk', scenario, seed, ...options.bugs].join('-'));
  const written = parsed.values['no-out'] === true ? null : writeRunFiles(directory, file);
  const left = leftInWords(file, after);
  if (parsed.values['json'] === true) {
    const search = { tried, accepted, exhausted, wallMs: Math.round(wallMs) };
    printJson({
      ...search,
      before: sizes(before),
      after: { ...sizes(after), operations: loadCalls(file).length },
      left,
      violation,
      info: file.info,
      files: written,
    });
    return exitCodes.passed;
  }
  const style = styleFor(process.stdout);
  print(style(`${scenario}  seed ${seed}`, 'bold'));
  print(style(wrapped(violation.sentence, ''), 'red'));
  print('');
  print(`  before  ${sizeText(before)}`);
  print(
    `  after   ${sizeText(after)}, ${plural(loadCalls(file).length, 'operation')}, ${plural(file.trace.length, 'event')}`,
  );
  print(
    `  tried   ${plural(tried, 'run')} in ${(wallMs / 1000).toFixed(1)} s, ${grouped(accepted)} of them with the same violation`,
  );
  print(`  ${outcomeText(shrunk)}`);
  print('');
  for (const line of left.length === 0 ? [byItself] : left.slice(0, linesShown)) print(`  ${line}`);
  if (left.length > linesShown)
    print(`  and ${plural(left.length - linesShown, 'more line')}; the timeline has all`);
  print('');
  print(filesText(written, file, namesGiven(parsed)));
  return exitCodes.passed;
}

function filesText(
  written: ReturnType<typeof writeRunFiles> | null,
  { info }: RunFile,
  named: Named,
): string {
  if (written === null) return `  digest  ${info.digest}`;
  const page = written.timeline === null ? '' : `  page    ${written.timeline}\n`;
  return `${page}  trace   ${written.trace}\n  again   ${replayingLine(written.trace, info, named)}`;
}

/** What the search came to, honestly. */
function outcomeText({ exhausted, accepted }: Shrunk): string {
  if (exhausted && accepted === 0) return 'It could not get smaller: nothing of it can be left out alone.';
  if (exhausted) return 'Nothing more of it can be left out.';
  return accepted === 0
    ? 'The time was up before anything could be left out; a longer --time may help.'
    : 'The time was up; a longer --time may make it smaller.';
}

function sizes(from: ShrinkCase) {
  const interventions = from.interventions.filter((each) => !isWord(each)).length;
  const { members, durationMs } = from;
  return { members, clients: activeClients(from).length, durationMs, interventions };
}

function sizeText(from: ShrinkCase): string {
  const { members, clients, durationMs, interventions } = sizes(from);
  const world = `${plural(members, 'member')}, ${plural(clients, 'client')}`;
  return `${plural(interventions, 'intervention')}, ${world}, ${durationMs / 1000} s`;
}

interface Thread {
  readonly worker: Worker;
  readonly port: MessagePort;
  /** Tasks that it has not answered. */
  open: number;
}

/** A thread that says nothing for so long is gone: a run that big is not one of a shrinker's. */
const silenceMsMax = 600_000;

/**
 * Runs candidates in threads. The search is synchronous, so it sleeps until a thread has an answer. Of candidates that were begun and are
 * wanted no more, the answers are dropped.
 */
class ShrinkThreads implements RunsAtOnce {
  readonly width: number;
  private readonly threads: readonly Thread[];
  private readonly answers = new Int32Array(new SharedArrayBuffer(4));
  private next = 0;
  private windowStart = 0;
  private readonly heard = new Map<number, ShrinkAnswer>();

  /** `own`: the scenario's file, if it is none of the catalogue. */
  constructor(jobs: number, base: RunRequest, own: (LoadedScenario & { readonly path: string }) | null) {
    this.width = jobs;
    this.threads = Array.from({ length: jobs }, () => this.start(base, own));
  }

  private start(
    { scenario, ...base }: RunRequest,
    own: (LoadedScenario & { readonly path: string }) | null,
  ): Thread {
    if (own === null && findScenario(scenario.name) === undefined)
      throw new Error(`${scenario.name} is neither of the catalogue nor of a file`);
    const { port1, port2 } = new MessageChannel();
    const file = own === null ? null : { path: own.path, module: own.module };
    const { answers } = this;
    const data: ShrinkWorkerData = { base, scenario: scenario.name, file, port: port2, answers };
    const worker = startThread('shrink', { workerData: data, transferList: [port2] });
    worker.unref();
    port1.unref();
    return { worker, port: port1, open: 0 };
  }

  first(
    candidates: readonly ShrinkCase[],
    target: ShrinkTarget,
  ): { readonly position: number; readonly file: RunFile } | null {
    const from = this.next;
    this.windowStart = from;
    this.heard.clear();
    for (const candidate of candidates) this.post({ number: this.next++, candidate, target });
    for (let position = 0; position < candidates.length; position++) {
      const { bytes, error } = this.answerTo(from + position);
      if (error !== null) throw new Error(error);
      if (bytes !== null) return { position, file: decodeRunFile(bytes) };
    }
    return null;
  }

  private post(task: ShrinkTask): void {
    const [free] = [...this.threads].sort((a, b) => a.open - b.open);
    if (free === undefined) throw new Error('there is no thread');
    free.open++;
    // oxlint-disable-next-line unicorn/require-post-message-target-origin
    free.port.postMessage(task);
  }

  /** Sleeps until this task is answered. */
  private answerTo(number: number): ShrinkAnswer {
    for (;;) {
      const seen = Atomics.load(this.answers, 0);
      this.receive();
      const found = this.heard.get(number);
      if (found !== undefined) {
        this.heard.delete(number);
        return found;
      }
      if (Atomics.wait(this.answers, 0, seen, silenceMsMax) === 'timed-out')
        throw new Error(`no thread has answered for ${silenceMsMax / 1000} s`);
    }
  }

  private receive(): void {
    for (const thread of this.threads) {
      for (;;) {
        const received = receiveMessageOnPort(thread.port) as { readonly message: ShrinkAnswer } | undefined;
        if (received === undefined) break;
        thread.open--;
        const { message } = received;
        // Of a window that was left early nobody wants the rest.
        if (message.number >= this.windowStart) this.heard.set(message.number, message);
      }
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.threads.map(({ worker }) => worker.terminate()));
  }
}
