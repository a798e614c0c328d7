/**
 * `detcd etcd bugs`: lists the injectable bugs, reproduces one with its script, or searches for them with
 * random seeds.
 */
import { availableParallelism } from 'node:os';
import { dirname, resolve } from 'node:path';
import { runCampaign } from '../../sim/pool/campaign.ts';
import type { SwarmResult } from '../../sim/search/swarm.ts';
import { printError } from '../../core/host/printing.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { huntPlan, type HuntReport, type HuntResult, isCaught } from '../../scenarios/bugs/hunt.ts';
import type { BugScript, InjectedBug } from '../../scenarios/bugs/injected_bug.ts';
import { missingBugs, injectedBugs } from '../../scenarios/bugs/registry.ts';
import {
  type GalleryEntry,
  describeSearchResult,
  gallery,
  galleryTotals,
} from '../../scenarios/bugs/gallery.ts';
import { openInBrowser } from '../shared/browser.ts';
import { bugNamed, bugsNamed } from '../shared/bug_names.ts';
import { type CliCommand, type JsonFlags, print, printJson } from '../shared/command.ts';
import { outputOptions, saveRun, sharedOption } from '../shared/flags.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import {
  formatVerdict,
  formatRow,
  plural,
  seconds,
  type Style,
  styleFor,
  wrapped,
} from '../../sim/report/format.ts';
import { formatFooter } from '../../sim/report/summary_text.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { reproduceCommand } from '../../sim/report/command_lines.ts';
import { execute, historyOption, type SingleRunFlags, writeHistory } from '../commands/run.ts';
import { PoolThread } from '../../sim/pool/worker_pool.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import { headlineOf } from '../../sim/trace/summary/headline.ts';
import { addExperiments } from '../shared/experiments.ts';
import { explained } from '../../sim/report/explained_run.ts';
import { loader } from '../shared/run_selection.ts';
import { defaultSizes } from '../../sim/run/scenario/layout.ts';
import { recordLastFailure } from '../../sim/files/run_records.ts';
import { builtInProfiles } from '../../sim/services/profiles.ts';

interface HuntFlags extends JsonFlags {
  readonly seeds: number;
  readonly jobs: number;
  readonly runLimit?: number;
}

/** Defines `detcd etcd bugs`. */
export function defineBugs(command: CliCommand): void {
  command
    .explain(
      "Bugs that etcd, raft and bbolt really had. Each can be injected, and has a script that reproduces it. Without a subcommand, lists the bugs and how many random runs it took to find each. ID is a bug's name or code, such as watch-back-in-time or W2.",
    )
    .json()
    .withSubcommands()
    .allowExcessArguments()
    .exitCodes('0 every requested bug was found, 1 a bug was missed, 2 usage error')
    .runs((flags: JsonFlags) => listBugs(command.args, flags));
  command
    .command('run <ID>')
    .description("run a bug's script, explain the violation, and write the trace and the report")
    .allowExcessArguments(false)
    .addOption(sharedOption('seed', "default: the script's"))
    .addOptions([...outputOptions('bug-ID'), historyOption()])
    .option('--open', 'open the report in the browser')
    .runs(runBug);
  command
    .command('hunt [ID...]')
    .description('run catalogue scenarios with a bug injected until its checker finds it (default: all bugs)')
    .addOptions([
      sharedOption('seeds', 'for each bug').default(200),
      sharedOption('jobs').default(availableParallelism(), 'all cores'),
      sharedOption('run-limit', 'default: 2m'),
    ])
    .runs(huntBugs);
}

/**
 * Prints every injectable bug, with the number of random runs that the last recorded `detcd etcd bugs hunt`
 * needed to find it.
 */
function listBugs([extra]: readonly string[], flags: JsonFlags): number {
  if (extra !== undefined)
    throw new UsageError(`detcd etcd bugs: expected "run", "hunt" or no subcommand, got "${extra}".`);
  const exhibits = gallery();
  if (flags.json === true) {
    printJson({ bugs: exhibits.map(asJson), missing: missingBugs });
    return exitCodes.passed;
  }
  const style = styleFor(process.stdout);
  const width = Math.max(...exhibits.map(({ bug }) => bug.id.length));
  print(
    style(`     ${'id'.padEnd(width)}  ${'runs'.padStart(6)}  ${'time'.padStart(8)}  what goes wrong`, 'dim'),
  );
  for (const { bug, finding } of exhibits) {
    const runs = finding === undefined ? '-' : finding.found === null ? 'never' : grouped(finding.runs);
    const time = finding === undefined ? '-' : `${(finding.wallMs / 1000).toFixed(1)} s`;
    print(
      `${(bug.code ?? '').padEnd(3)}  ${style(bug.id.padEnd(width), 'bold')}  ${runs.padStart(6)}  ${time.padStart(8)}  ${bug.title}`,
    );
  }
  for (const { code, title, why } of missingBugs)
    print(wrapped(`${code}  not injectable: ${title}: ${why}`, ''));
  print('');
  print(wrapped(galleryTotals(exhibits).message, ''));
  print(
    '`detcd etcd bugs run ID` reproduces one. "runs" and "time" are what a random search needed, without the script.',
  );
  return exitCodes.passed;
}

function asJson({ bug, finding }: GalleryEntry): object {
  const { script } = bug;
  return {
    ...bug,
    script:
      script === null
        ? null
        : { scenario: script.scenario.name, seed: script.seed, schedule: script.schedule, hunt: script.hunt },
    hunted: finding ?? null,
  };
}

/**
 * Runs the script that reproduces a bug. Exits with 0 if the check that should catch the bug fails, because a
 * caught bug is the goal here.
 */
function runBug(name: string, flags: SingleRunFlags & { readonly open?: true }): number {
  const bug = bugNamed(name, 'detcd etcd bugs run');
  const script = scriptOf(bug);
  const seed = String(flags.seed ?? script.seed);
  const json = flags.json === true;
  const request = { scenario: script.scenario, seed, bugs: [bug.id], failure: { id: bug.check } };
  const { file } = execute(request, !json);
  const style = styleFor(process.stdout);
  // Explaining takes a while, so the violation comes first.
  if (!json) print(formatBugRun(bug, script, file.info, style));
  const reproduce = reproduceCommand(file.info, defaultSizes(script.scenario));
  const saved = flags.out === false ? file : explained(request, file, { reproduce });
  const written = saveRun(saved, flags, ['bug', bug.id]);
  if (written !== null && file.info.verdict.violations.length > 0)
    recordLastFailure(dirname(written.trace), script.scenario);
  if (flags.history !== undefined) writeHistory(flags.history, request, file);
  const caught = file.info.verdict.checks.some(
    (check) => check.id === bug.check && check.status === 'violated',
  );
  if (json) {
    const { script: shown, ...described } = bug;
    printJson({
      bug: described,
      schedule: shown?.schedule,
      caught,
      ...file.info,
      files: written,
      reproduce,
    });
  } else {
    print('');
    print(
      caught
        ? formatVerdict('reproduced', `${bug.check} caught the injected bug`, style)
        : formatVerdict('failed', `${bug.check} missed the injected bug`, style),
    );
    for (const line of formatFooter(reproduce, written)) print(line);
    if (flags.history !== undefined) print(formatRow('history', flags.history));
  }
  addExperiments({ request, failing: file, file: saved, written }, flags);
  if (flags.open === true) openReport(written?.report ?? null);
  return caught ? exitCodes.passed : exitCodes.failed;
}

function openReport(report: string | null): void {
  if (report === null) throw new UsageError('--open: no report was written. Remove --no-out.');
  openInBrowser(resolve(report), (program) =>
    printError(`--open: ${program} was not found. Open ${report} in a browser.\n`),
  );
}

/** Formats a run with an injected bug: the violation, the guarantee, the bug and the script's steps. */
function formatBugRun(bug: InjectedBug, script: BugScript, info: RunInfo, style: Style): string {
  const code = bug.code === null ? '' : `${bug.code}  `;
  const [seen] = info.verdict.violations;
  const part = (title: string, lines: readonly string[]): string[] => ['', style(title, 'bold'), ...lines];
  const text = (line: string): string => wrapped(line, '  ');
  return [
    style(`${code}${bug.id}  ${bug.title}`, 'bold'),
    style(wrapped(`source: ${bug.source}; affected: ${bug.versions}`, ''), 'dim'),
    ...part(
      'violation',
      seen?.id === bug.check ? formatViolation(seen, info, style) : [formatMiss(bug, info)],
    ),
    ...part('guarantee', [text(bug.guarantee)]),
    ...part('bug', [text(bug.cause)]),
    ...part(
      `steps (seed ${info.seed})`,
      script.schedule.map((line, index) => wrapped(`${index + 1}. ${line}`, '  ')),
    ),
    ...part('without that check', [text(bug.missed)]),
    ...part('lesson', [text(bug.lesson)]),
  ].join('\n');
}

function formatViolation(violation: Violation, { verdict }: RunInfo, style: Style): string[] {
  const { id, message, details, atNs } = violation;
  const [headline = message, ...rest] = [
    headlineOf(violation, builtInProfiles, verdict.violations)?.message ?? [],
    message,
  ].flat();
  const where = atNs > 0 ? `, at ${seconds(atNs)}` : '';
  return [
    style(wrapped(headline, '  '), 'red'),
    ...rest.map((line) => wrapped(line, '  ')),
    ...details.map((line) => wrapped(line.message, '    ')),
    style(`  caught by: ${id}${where}`, 'dim'),
  ];
}

function formatMiss(bug: InjectedBug, { verdict }: RunInfo): string {
  const other = verdict.violations[0];
  const instead = other === undefined ? 'no other check failed either.' : `${other.id}: ${other.message}`;
  return wrapped(`The check "${bug.check}" found nothing with this seed; ${instead}`, '  ');
}

/** Throws UsageError if the bug has no script. */
function scriptOf(bug: InjectedBug): BugScript {
  if (bug.script !== null) return bug.script;
  throw new UsageError(
    `${bug.id} has no script. Try \`detcd swarm --bug ${bug.id}\`, which searches all scenarios for it.`,
  );
}

/**
 * Searches for the bugs with random seeds, and prints each result as it arrives. With `--json` those lines go
 * to stderr, because a hunt can take hours.
 */
async function huntBugs(names: readonly string[], flags: HuntFlags): Promise<number> {
  const { seeds: runs, jobs, runLimit: runLimitMs = 120_000 } = flags;
  const targets = targetsNamed(names);
  const json = flags.json === true;
  const width = Math.max(0, ...targets.map(({ bug }) => bug.id.length));
  const onFinding = (finding: HuntResult): void => {
    const line = `${finding.bug.padEnd(width)}  ${describeSearchResult(finding).message}, ${(finding.wallMs / 1000).toFixed(1)} s`;
    if (json) printError(`${line}\n`);
    else print(line);
  };
  const findings = await huntAll(targets, { runs, jobs, runLimitMs, onFinding });
  const command = ['npx detcd etcd bugs hunt', ...names, `--seeds ${runs}`].join(' ');
  const result: HuntReport = { date: new Date().toISOString().slice(0, 10), command, findings };
  const foundCount = findings.filter(({ found }) => found !== null).length;
  const verdict = foundCount === findings.length ? 'passed' : 'failed';
  const reason = `found ${foundCount} of ${plural(findings.length, 'injected bug')}`;
  if (json) printJson(result);
  else print(formatVerdict(verdict, reason, styleFor(process.stdout)));
  return exitCodes[verdict];
}

/**
 * A bug to search for, with its reproduction script. The search does not run that script, but uses its `hunt`
 * list of scenarios to try.
 */
interface HuntTarget {
  readonly bug: InjectedBug;
  readonly script: BugScript;
}

/** Returns the named bugs, or all bugs that have a script if `names` is empty. */
function targetsNamed(names: readonly string[]): readonly HuntTarget[] {
  if (names.length > 0) {
    return names
      .flatMap((name) => bugsNamed(name, 'detcd etcd bugs hunt'))
      .map((bug) => ({ bug, script: scriptOf(bug) }));
  }
  return injectedBugs.flatMap((bug) => (bug.script === null ? [] : [{ bug, script: bug.script }]));
}

interface HuntOptions {
  /** The most runs to try for each bug. */
  readonly runs: number;
  readonly jobs: number;
  /** Wall time after which a run is aborted, in milliseconds. */
  readonly runLimitMs: number;
  readonly onFinding: (finding: HuntResult) => void;
}

/**
 * Searches for `options.jobs` bugs at a time, each in its own thread. Results are in the order of `targets`.
 */
async function huntAll(targets: readonly HuntTarget[], options: HuntOptions): Promise<readonly HuntResult[]> {
  const findings = new Map<string, HuntResult>();
  const waiting = [...targets];
  const worker = async (): Promise<void> => {
    const thread = new PoolThread();
    for (let target = waiting.shift(); target !== undefined; target = waiting.shift()) {
      // Sequential on purpose: each job searches for one bug at a time.
      const finding = await hunt(target, thread, options); // oxlint-disable-line no-await-in-loop
      findings.set(target.bug.id, finding);
      options.onFinding(finding);
    }
    await thread.stop();
  };
  await Promise.all(Array.from({ length: options.jobs }, worker));
  return targets.flatMap(({ bug }) => findings.get(bug.id) ?? []);
}

/**
 * Searches for one injected bug, in a campaign that stops when a check that should catch it fails. Other
 * violations, and runs that throw, do not count.
 */
async function hunt(
  { bug, script }: HuntTarget,
  thread: PoolThread,
  { runs, runLimitMs }: HuntOptions,
): Promise<HuntResult> {
  const stopsAfter = ({ failures }: SwarmResult): boolean =>
    isCaught(
      bug,
      failures.map(({ id }) => id),
    );
  const results = await runCampaign(
    {
      plan: huntPlan(script, runs),
      settings: { bugs: [bug.id] },
      scenarioOf: ({ scenario }) => loader.load(scenario),
      runLimitMs,
      stopsAfter,
    },
    [thread],
  );
  const last = results.at(-1) as SwarmResult;
  const found = stopsAfter(last) ? { scenario: last.scenario, seed: last.seed } : null;
  return { bug: bug.id, runs: results.length, found, wallMs: last.endedMs };
}
