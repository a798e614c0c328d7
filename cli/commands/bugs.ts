/**
 * `detcd bugs`: the planted bugs as a list, one of them by its script, and the hunt for them by chance.
 */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { performance } from 'node:perf_hooks';
import { pathToFileURL } from 'node:url';
import { printError } from '../../core/serve/host/printing.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { amended, type Finding, type Hunted, huntRuns, isCaught } from '../../scenarios/bugs/hunt.ts';
import { hunted } from '../../scenarios/bugs/hunted.ts';
import type { BugScript, PlantedBug } from '../../scenarios/bugs/planted_bug.ts';
import { missingBugs, plantedBugs } from '../../scenarios/bugs/registry.ts';
import { type Exhibit, findingText, gallery, galleryTotals } from '../../sim/api/bug_gallery.ts';
import { type CliCommand, type JsonFlags, print, printJson } from '../shared/command.ts';
import { integer, outputOptions, parseDurationMs, saveRun } from '../shared/flags.ts';
import { grouped, plural, seconds, type Style, styleFor, wrapped } from '../../sim/api/format.ts';
import { exitCodes, failureReason } from '../../sim/api/errors.ts';
import { hintFor } from '../../sim/base/near_name.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { reproducingLine } from '../../sim/api/command_lines.ts';
import { execute, historyOption, type SingleRunFlags, writeHistory } from './run.ts';
import { type RunAnswer, type Runner, ThreadRunner } from '../../sim/api/swarm_runs.ts';
import type { Violation } from '../../sim/trace/violation.ts';

interface HuntFlags extends JsonFlags {
  readonly seeds: number;
  readonly jobs: number;
  readonly runLimit?: number;
  readonly record?: string;
}

/** Defines `detcd bugs`. */
export function defineBugs(command: CliCommand): void {
  command
    .explain(
      `Bugs that etcd, raft and bbolt really had, each behind a switch, each with a script that shows it.
      Without a word after it: the list, with what chance needed to find each. ID is a bug's name or its
      code, such as watch-back-in-time or W2.`,
    )
    .json()
    .withSubcommands()
    .allowExcessArguments()
    .exitCodes('0 listed, or every bug was found; 1 one was not; 2 a mistake on the command line')
    .runs((flags: JsonFlags) => listBugs(command.args, flags));
  command
    .command('run <ID>')
    .description("run a bug's script, explain the violation, and write the trace and the timeline")
    .allowExcessArguments(false)
    .option('--seed <N>', "another seed than the script's", integer(0))
    .addOptions([...outputOptions('bug-ID'), historyOption()])
    .option('--open', 'open the timeline in the browser')
    .runs(runBug);
  command
    .command('hunt [ID...]')
    .description('run catalogue scenarios with a bug injected until its checker finds it (default: all bugs)')
    .option('--seeds <N>', 'runs for each bug', integer(1, 1_000_000), 200)
    .option('--jobs <J>', 'bugs at once, each in a thread', integer(1, 256), availableParallelism())
    .option('--run-limit <T>', 'end a run that takes more wall time than this (default: 2m)', parseDurationMs)
    .option('--record <FILE>', 'write the findings as the module behind the list and docs/reference/known-bugs.md')
    .runs(huntBugs);
}

/** `detcd bugs`: all of them, and what the last hunt needed to find each. */
function listBugs([extra]: readonly string[], flags: JsonFlags): number {
  if (extra !== undefined) throw new UsageError(`detcd bugs: expected run, hunt or nothing, got "${extra}".`);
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
    print(wrapped(`${code}  not planted: ${title}: ${why}`, ''));
  print('');
  print(wrapped(galleryTotals(exhibits).message, ''));
  print(
    '`detcd bugs run ID` shows one; runs and time: what chance needed without its script (docs/reference/known-bugs.md).',
  );
  return exitCodes.passed;
}

function asJson({ bug, finding }: Exhibit): object {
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

/** Does a bug's script. Found is what is wanted: exit code 0. */
function runBug(name: string, flags: SingleRunFlags & { readonly open?: true }): number {
  const [bug, ...more] = bugsNamed(name);
  if (bug === undefined || more.length > 0) {
    const ids = [bug, ...more].flatMap((each) => (each === undefined ? [] : [each.id]));
    throw new UsageError(`detcd bugs run: ${name} stands for several bugs: name one of ${ids.join(', ')}.`);
  }
  const script = scriptOf(bug);
  const seed = String(flags.seed ?? script.seed);
  const json = flags.json === true;
  const request = { scenario: script.scenario, seed, bugs: [bug.id] };
  const { file } = execute(request, !json);
  const written = saveRun(file, flags, ['bug', bug.id]);
  if (flags.history !== undefined) writeHistory(flags.history, request);
  const caught = file.info.verdict.checks.some(
    (check) => check.id === bug.check && check.status === 'violated',
  );
  const again = reproducingLine(file.info);
  if (json) {
    const { script: shown, ...described } = bug;
    printJson({
      bug: described,
      schedule: shown?.schedule,
      caught,
      ...file.info,
      files: written,
      reproduce: again,
    });
  } else {
    print(bugStory(bug, script, file.info, styleFor(process.stdout)));
    print('');
    if (written !== null) print(`  trace       ${written.trace}`);
    const timeline = written?.timeline ?? null;
    if (timeline !== null) print(`  timeline    ${pathToFileURL(timeline).href}`);
    print(`  again       ${again}`);
  }
  if (flags.open === true) openTimeline(written?.timeline ?? null);
  return caught ? exitCodes.passed : exitCodes.violation;
}

const openers: Readonly<Partial<Record<NodeJS.Platform, readonly string[]>>> = {
  darwin: ['open'],
  win32: ['cmd', '/c', 'start', ''],
};

function openTimeline(timeline: string | null): void {
  if (timeline === null) throw new UsageError('--open: there is no timeline to open.');
  const [program = 'xdg-open', ...args] = openers[process.platform] ?? ['xdg-open'];
  const child = spawn(program, [...args, timeline], { stdio: 'ignore', detached: true });
  child.on('error', () => printError(`--open: there is no ${program} here: open ${timeline} yourself\n`));
  child.unref();
}

/** The story of a run with a planted bug: what was promised, what was done, what happened. */
function bugStory(bug: PlantedBug, script: BugScript, info: RunInfo, style: Style): string {
  const code = bug.code === null ? '' : `${bug.code}  `;
  const seen = info.verdict.violations.find(({ id }) => id === bug.check);
  const part = (title: string, lines: readonly string[]): string[] => ['', style(title, 'bold'), ...lines];
  const text = (sentence: string): string => wrapped(sentence, '  ');
  return [
    style(`${code}${bug.id}  ${bug.title}`, 'bold'),
    style(wrapped(`${bug.source}; versions: ${bug.versions}`, ''), 'dim'),
    ...part('promised', [text(bug.guarantee)]),
    ...part('the mistake', [text(bug.cause)]),
    ...part(
      `what was done (${plural(info.faultSchedule.length, 'intervention')}, seed ${info.seed})`,
      script.schedule.map((sentence, index) => wrapped(`${index + 1}. ${sentence}`, '  ')),
    ),
    ...part('what happened', seen === undefined ? [notSeen(bug, info)] : happened(seen, bug, style)),
    ...part('without that check', [text(bug.missed)]),
    ...part('lesson', [text(bug.lesson)]),
  ].join('\n');
}

function happened({ message, details, atNs }: Violation, bug: PlantedBug, style: Style): string[] {
  const where = atNs > 0 ? `, at ${seconds(atNs)}` : '';
  return [
    style(wrapped(message, '  '), 'red'),
    ...details.map((line) => wrapped(line.message, '    ')),
    style(`  caught by: ${bug.check}${where}`, 'dim'),
  ];
}

function notSeen(bug: PlantedBug, { verdict }: RunInfo): string {
  const other = verdict.violations[0];
  const instead = other === undefined ? 'every guarantee held' : `${other.id}: ${other.message}`;
  return wrapped(`The check "${bug.check}" found nothing with this seed; ${instead}`, '  ');
}

/** Bugs by name or code: a code may stand for several. Throws UsageError if there is none. */
function bugsNamed(name: string): readonly PlantedBug[] {
  const found = plantedBugs.filter(({ id, code }) => id === name || code === name);
  if (found.length > 0) return found;
  const missing = missingBugs.find(({ code }) => code === name);
  if (missing !== undefined) throw new UsageError(`${name} is not planted: ${missing.why}`);
  const ids = plantedBugs.map(({ id }) => id);
  throw new UsageError(
    `there is no planted bug "${name}". ${hintFor(name, ids, '`detcd bugs` shows all of them.')}`,
  );
}

/** Throws UsageError if the bug has no script. */
function scriptOf(bug: PlantedBug): BugScript {
  if (bug.script !== null) return bug.script;
  throw new UsageError(
    `${bug.id} has no script: try \`detcd swarm --bug ${bug.id}\`, which looks for it in every story.`,
  );
}

/** Hunts the bugs and tells each finding as it comes. */
async function huntBugs(names: readonly string[], flags: HuntFlags): Promise<number> {
  const { seeds: runs, jobs, runLimit: runLimitMs = 120_000, record } = flags;
  const quarries = quarriesNamed(names);
  const json = flags.json === true;
  const width = Math.max(0, ...quarries.map(({ bug }) => bug.id.length));
  const onFinding = (finding: Finding): void => {
    if (!json)
      print(
        `${finding.bug.padEnd(width)}  ${findingText(finding).message}, ${(finding.wallMs / 1000).toFixed(1)} s`,
      );
  };
  const findings = await huntAll(quarries, { runs, jobs, runLimitMs, onFinding });
  const command = ['npx detcd bugs hunt', ...names, `--seeds ${runs}`].join(' ');
  const result: Hunted = { date: new Date().toISOString().slice(0, 10), command, findings };
  if (record !== undefined) writeRecord(record, names.length === 0 ? result : amended(hunted, findings));
  if (json) printJson(result);
  return findings.every(({ found }) => found !== null) ? exitCodes.passed : exitCodes.violation;
}

/** A bug to be found, and the script that names the stories to look in. */
interface Quarry {
  readonly bug: PlantedBug;
  readonly script: BugScript;
}

/** Those named, or all that have a script. */
function quarriesNamed(names: readonly string[]): readonly Quarry[] {
  if (names.length > 0) {
    return names.flatMap(bugsNamed).map((bug) => ({ bug, script: scriptOf(bug) }));
  }
  return plantedBugs.flatMap((bug) => (bug.script === null ? [] : [{ bug, script: bug.script }]));
}

function writeRecord(path: string, found: Hunted): void {
  const text = `import type { Hunted } from './hunt.ts';

/** What \`npm run hunt\` found last, and wrote here. */
export const hunted: Hunted = ${literal(found)};
`;
  try {
    writeFileSync(path, text);
  } catch (error) {
    throw new UsageError(`--record ${path}: can't write there: ${failureReason(error)}`);
  }
}

/** As prettier leaves it: a finding a line. */
function literal({ date, command, findings }: Hunted): string {
  const rows = findings.map(({ bug, runs, found, wallMs }) => {
    const where = found === null ? 'null' : `{ scenario: '${found.scenario}', seed: '${found.seed}' }`;
    return `    { bug: '${bug}', runs: ${runs}, found: ${where}, wallMs: ${wallMs} },`;
  });
  return `{
  date: '${date}',
  command: '${command}',
  findings: [
${rows.join('\n')}
  ],
}`;
}

interface HuntOptions {
  /** Runs for each bug. */
  readonly runs: number;
  readonly jobs: number;
  /** Real time after which a run is ended, in ms. */
  readonly runLimitMs: number;
  readonly onFinding: (finding: Finding) => void;
}

/** Hunts the bugs, as many at once as there are jobs, each in a thread of its own. Findings are in the order of the bugs. */
async function huntAll(quarries: readonly Quarry[], options: HuntOptions): Promise<readonly Finding[]> {
  const findings = new Map<string, Finding>();
  const waiting = [...quarries];
  const worker = async (): Promise<void> => {
    for (let quarry = waiting.shift(); quarry !== undefined; quarry = waiting.shift()) {
      const runner = new ThreadRunner({ bugs: [quarry.bug.id], files: [] }, options.runLimitMs);
      // One bug after another is the point: each job has its own.
      const finding = await hunt(quarry, runner, options.runs); // oxlint-disable-line no-await-in-loop
      await runner.stop(); // oxlint-disable-line no-await-in-loop
      findings.set(quarry.bug.id, finding);
      options.onFinding(finding);
    }
  };
  await Promise.all(Array.from({ length: options.jobs }, worker));
  return quarries.flatMap(({ bug }) => findings.get(bug.id) ?? []);
}

/** Runs until the bug's check catches it. What another check says, or a run that throws, is not counted as found. */
async function hunt({ bug, script }: Quarry, runner: Runner, runs: number): Promise<Finding> {
  const startMs = performance.now();
  let made = 0;
  for (const run of huntRuns(script, runs)) {
    const answer = await runner.run(run); // oxlint-disable-line no-await-in-loop
    made++;
    if (!isCaught(bug, brokenChecks(answer))) continue;
    const { scenario, seed } = run;
    return { bug: bug.id, runs: made, found: { scenario, seed }, wallMs: sinceMs(startMs) };
  }
  return { bug: bug.id, runs: made, found: null, wallMs: sinceMs(startMs) };
}

function brokenChecks(answer: RunAnswer): readonly string[] {
  return answer.kind === 'result' ? answer.result.failures.map(({ id }) => id) : [answer.violation.id];
}

function sinceMs(startMs: number): number {
  return Math.round(performance.now() - startMs);
}
