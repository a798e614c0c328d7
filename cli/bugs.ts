/**
 * `detcd bugs`: the planted bugs as a list, one of them by its script, and the hunt for them by chance.
 */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { pathToFileURL } from 'node:url';
import { printError } from '../core/serve/host/printing.ts';
import type { RunInfo, Violation } from '../sim/trace/run_info.ts';
import { amended, type Finding, type Hunted, huntRuns, isCaught } from '../scenarios/bugs/hunt.ts';
import { hunted } from '../scenarios/bugs/hunted.ts';
import type { BugScript, PlantedBug } from '../scenarios/bugs/planted_bug.ts';
import { missingBugs, plantedBugs } from '../scenarios/bugs/registry.ts';
import { type Exhibit, findingText, gallery, galleryTotals } from './bug_gallery.ts';
import {
  type Command,
  flagInteger,
  flagText,
  onePositional,
  type Parsed,
  parseFlags,
  print,
  printJson,
} from './command.ts';
import { grouped, plural, seconds, type Style, styleFor, wrapped } from '../sim/api/format.ts';
import { exitCodes, failureReason, hintFor, UsageError } from '../sim/api/errors.ts';
import { reproducingLine } from './report.ts';
import { execute, outputFlags, writeHistory } from './run.ts';
import { writeRunFiles } from '../sim/api/run_files.ts';
import { type RunAnswer, type Runner, ThreadRunner } from '../sim/api/swarm_runs.ts';
import { flagDurationMs } from './which_run.ts';

export const bugs: Command = {
  help: `usage: detcd bugs [--json]
       detcd bugs run ID [--seed N] [--out DIR] [--no-out] [--open] [--json]
       detcd bugs hunt [ID...] [--seeds N] [--jobs J] [--record FILE] [--json]

Bugs that etcd, raft and bbolt really had, each behind a switch, each with a script that shows it. Without a word after it: the list,
with what chance needed to find each. ID is a bug's name or its code, such as watch-back-in-time or W2.

  run ID            does its script, tells what was promised and what happened, writes the trace and the timeline
    --seed N        another seed than the script's
    --out DIR       folder for trace.detcd and timeline.html (default runs/bug-ID)
    --no-out        write no files
    --open          open the timeline in the browser
  hunt [ID...]      runs stories of the catalogue with the bug on, seed after seed, until its check catches it; all bugs if none is named
    --seeds N       runs for each bug (default 200)
    --jobs J        bugs at once, each in a thread (default: the machine's cores, here ${availableParallelism()})
    --run-limit T   end a run that takes longer than this in real time (default 2m)
    --record FILE   write what was found as the module that the list and docs/BUGS.md are made of
  --json            print as JSON
  --help            show this text

exit codes: 0 listed, or every bug was found; 1 one was not; 2 a mistake on the command line`,
  run(args) {
    const [verb] = args;
    const rest = args.slice(1);
    if (verb === 'run') {
      return runBug(
        parseFlags('bugs run', rest, { ...outputFlags, seed: { type: 'string' }, open: { type: 'boolean' } }),
      );
    }
    if (verb === 'hunt') {
      const text = { type: 'string' } as const;
      return huntBugs(
        parseFlags('bugs hunt', rest, { seeds: text, jobs: text, 'run-limit': text, record: text }),
      );
    }
    const parsed = parseFlags('bugs', args, {});
    if (parsed.positionals.length === 0) return listBugs(parsed);
    throw new UsageError(`detcd bugs: expected run, hunt or nothing, got "${parsed.positionals[0]}".`);
  },
};

/** `detcd bugs`: all of them, and what the last hunt needed to find each. */
function listBugs(parsed: Parsed): number {
  const exhibits = gallery();
  if (parsed.values['json'] === true) {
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
  print(wrapped(galleryTotals(exhibits), ''));
  print(
    '`detcd bugs run ID` shows one; runs and time: what chance needed without its script (docs/BUGS.md).',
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
function runBug(parsed: Parsed): number {
  const name = onePositional('bugs run', parsed, "a bug's name or code");
  const [bug, ...more] = bugsNamed(name);
  if (bug === undefined || more.length > 0) {
    const ids = [bug, ...more].flatMap((each) => (each === undefined ? [] : [each.id]));
    throw new UsageError(`detcd bugs run: ${name} stands for several bugs: name one of ${ids.join(', ')}.`);
  }
  const script = scriptOf(bug);
  const seed = String(flagInteger(parsed, 'seed', 0, Number.MAX_SAFE_INTEGER) ?? script.seed);
  const json = parsed.values['json'] === true;
  const request = { scenario: script.scenario, seed, bugs: [bug.id] };
  const { file } = execute(request, !json);
  const directory = flagText(parsed, 'out') ?? join('runs', `bug-${bug.id}`);
  const written = parsed.values['no-out'] === true ? null : writeRunFiles(directory, file);
  const history = flagText(parsed, 'history');
  if (history !== undefined) writeHistory(history, request);
  const caught = file.info.verdict.checks.some(
    (check) => check.name === bug.check && check.status === 'violated',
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
  if (parsed.values['open'] === true) openTimeline(written?.timeline ?? null);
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
  const seen = info.verdict.violations.find(({ check }) => check === bug.check);
  const part = (title: string, lines: readonly string[]): string[] => ['', style(title, 'bold'), ...lines];
  const text = (sentence: string): string => wrapped(sentence, '  ');
  return [
    style(`${code}${bug.id}  ${bug.title}`, 'bold'),
    style(wrapped(`${bug.source}; versions: ${bug.versions}`, ''), 'dim'),
    ...part('promised', [text(bug.guarantee)]),
    ...part('the mistake', [text(bug.cause)]),
    ...part(
      `what was done (${plural(info.interventions.length, 'intervention')}, seed ${info.seed})`,
      script.schedule.map((sentence, index) => wrapped(`${index + 1}. ${sentence}`, '  ')),
    ),
    ...part('what happened', seen === undefined ? [notSeen(bug, info)] : happened(seen, bug, style)),
    ...part('without that check', [text(bug.missed)]),
    ...part('lesson', [text(bug.lesson)]),
  ].join('\n');
}

function happened({ sentence, lines, atNs }: Violation, bug: PlantedBug, style: Style): string[] {
  const where = atNs > 0 ? `, at ${seconds(atNs)}` : '';
  return [
    style(wrapped(sentence, '  '), 'red'),
    ...lines.map((line) => wrapped(line, '    ')),
    style(`  caught by: ${bug.check}${where}`, 'dim'),
  ];
}

function notSeen(bug: PlantedBug, { verdict }: RunInfo): string {
  const other = verdict.violations[0];
  const instead = other === undefined ? 'every guarantee held' : `${other.check}: ${other.sentence}`;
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

const runsDefault = 200;
const runsMax = 1_000_000;
const jobsMax = 256;
const runLimitMsDefault = 120_000;

/** Hunts the bugs and tells each finding as it comes. */
async function huntBugs(parsed: Parsed): Promise<number> {
  const runs = flagInteger(parsed, 'seeds', 1, runsMax) ?? runsDefault;
  const jobs = flagInteger(parsed, 'jobs', 1, jobsMax) ?? availableParallelism();
  const runLimitMs = flagDurationMs(parsed, 'run-limit') ?? runLimitMsDefault;
  const quarries = quarriesNamed(parsed.positionals);
  const json = parsed.values['json'] === true;
  const width = Math.max(0, ...quarries.map(({ bug }) => bug.id.length));
  const onFinding = (finding: Finding): void => {
    if (!json)
      print(`${finding.bug.padEnd(width)}  ${findingText(finding)}, ${(finding.wallMs / 1000).toFixed(1)} s`);
  };
  const findings = await huntAll(quarries, { runs, jobs, runLimitMs, onFinding });
  const command = ['npx detcd bugs hunt', ...parsed.positionals, `--seeds ${runs}`].join(' ');
  const result: Hunted = { date: new Date().toISOString().slice(0, 10), command, findings };
  const record = flagText(parsed, 'record');
  if (record !== undefined)
    writeRecord(record, parsed.positionals.length === 0 ? result : amended(hunted, findings));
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
  return answer.kind === 'result' ? answer.result.failures.map(({ check }) => check) : [answer.check];
}

function sinceMs(startMs: number): number {
  return Math.round(performance.now() - startMs);
}
