/** `detcd fork`: a run that is as it was until a virtual time, and goes on otherwise from there. */
import { join } from 'node:path';
import { failpointSites } from '../core/server/config.ts';
import { type RunRequest } from '../sim/services/etcd/run.ts';
import { anySystem, runScenario, sizesOf } from '../scenarios/any_run.ts';
import { InterventionError, interventionsFrom } from '../sim/faults/check.ts';
import type { Intervention } from '../sim/faults/intervention.ts';
import { type Fork, ForkError, forkRun, type Rest } from '../sim/search/timeline.ts';
import type { RunFile } from '../sim/trace/codec.ts';
import type { RunInfo } from '../sim/trace/run_info.ts';
import { firstDifference } from '../sim/trace/trace.ts';
import { type Command, flagText, flagTexts, type Parsed, parseFlags, print, printJson } from './command.ts';
import { grouped, seconds, styleFor } from '../sim/api/format.ts';
import { exitCodes, hintFor, UsageError } from '../sim/api/errors.ts';
import { replayingLine, report } from './report.ts';
import { eventWords, interventionWords, writeRunFiles } from '../sim/api/run_files.ts';
import { flagTimeNs, namesGiven, runMeant, scenarioHelp, whichRunFlags } from './which_run.ts';

const rests: readonly Rest[] = ['recorded', 'nothing', 'nemesis'];

export const forkCommand: Command = {
  help: `usage: detcd fork FILE --at T [options]
       detcd fork SCENARIO --seed N --at T [options]

Goes on otherwise: until the time T everything is as it was, event by event, and from then on the given faults happen, too. The result
is an ordinary trace with its own list of faults, which replays.

  --at T            virtual time of the fork, such as 12.5s or 800ms
  --intervene JSON  a fault, such as '{"kind":"crash","member":2,"mode":"drop"}'; with "atMs" it happens at that virtual time, else at T.
                    May be given several times. docs/FAULTS.md has all kinds
  --rest WHAT       what follows beside these: \`recorded\`, the run's other faults as they were (default); \`nothing\`; or \`nemesis\`, the
                    scenario's own script, which may now do something else
  --name NAME       names the fork; its folder is runs/SCENARIO-SEED-NAME (default fork-T)
  --out DIR         folder for trace.detcd and timeline.html
  --no-out          write no files
  --seed, --members, --clients, --duration, --bug
                    which run, as for \`detcd run\`; only with a scenario
  --import DIR...   the directories that the trace was recorded on; they must be unchanged
${scenarioHelp}
  --json            print the result as JSON
  --help            show this text

exit codes: 0 every guarantee held in the fork, 1 a violation was found, 2 a mistake on the command line`,
  run(args) {
    const parsed = parseFlags('fork', args, {
      ...whichRunFlags,
      at: { type: 'string' },
      intervene: { type: 'string', multiple: true },
      rest: { type: 'string' },
      name: { type: 'string' },
      out: { type: 'string' },
      'no-out': { type: 'boolean' },
    });
    const atNs = timeOf(parsed);
    const rest = restOf(parsed);
    const name = nameOf(parsed);
    const request = runMeant('fork', parsed);
    const interventions = interventionsOf(parsed, request, atNs);
    const original = runScenario(request);
    const file = forked(request, original.info, { atNs, rest, interventions });
    return finish(parsed, original, file, { atNs, name, given: interventions });
  },
};

function timeOf(parsed: Parsed): number {
  const atNs = flagTimeNs(parsed, 'at');
  if (typeof atNs === 'number' && atNs > 0) return atNs;
  throw new UsageError('detcd fork: --at: expected the virtual time of the fork, such as 12.5s or 800ms.');
}

function restOf(parsed: Parsed): Rest {
  const given = flagText(parsed, 'rest') ?? 'recorded';
  const rest = rests.find((known) => known === given);
  if (rest === undefined)
    throw new UsageError(`detcd fork: --rest: expected one of ${rests.join(', ')}, got "${given}".`);
  return rest;
}

function nameOf(parsed: Parsed): string {
  const name = flagText(parsed, 'name') ?? `fork-${flagText(parsed, 'at') ?? ''}`;
  if (/^[\w.-]+$/.test(name)) return name;
  throw new UsageError(`detcd fork: --name: expected letters, digits, '-', '_' and '.', got "${name}".`);
}

/** The faults that a person wrote, at times in ns. */
function interventionsOf(
  parsed: Parsed,
  { scenario, members, clients }: RunRequest,
  atNs: number,
): readonly Intervention[] {
  const list = flagTexts(parsed, 'intervene').map((json) => {
    const { atMs, ...given } = objectIn(json);
    if (atMs === undefined) return { atNs, ...given };
    if (typeof atMs !== 'number' || !Number.isSafeInteger(Math.round(atMs * 1_000_000)))
      throw new UsageError(`detcd fork: --intervene: expected atMs to be virtual milliseconds in ${json}.`);
    return { ...given, atNs: Math.round(atMs * 1_000_000) };
  });
  try {
    const interventions = interventionsFrom(list, sizesOf({ scenario, members, clients }));
    checkSites(interventions);
    return interventions;
  } catch (error) {
    if (error instanceof InterventionError)
      throw new UsageError(`detcd fork: --intervene: ${error.message}.`);
    throw error;
  }
}

/** What made no sense when its time came was not recorded: the crash of a member that is down, a disk fault that the atlas refuses. */
function withoutEffect(given: readonly Intervention[], { interventions }: RunInfo): readonly Intervention[] {
  // Whatever the order in which a person named the fields.
  const shown = (each: Intervention): string =>
    JSON.stringify(Object.entries(each).toSorted(([a], [b]) => (a < b ? -1 : 1)));
  const done = new Set(interventions.map(shown));
  return given.filter((each) => !done.has(shown(each)));
}

function checkSites(interventions: readonly Intervention[]): void {
  for (const each of interventions) {
    if (each.kind !== 'failpoint' || failpointSites.some((site) => site === each.site)) continue;
    const hint = hintFor(each.site, failpointSites, `Known: ${failpointSites.join(', ')}.`);
    throw new UsageError(`detcd fork: --intervene: there is no failpoint "${each.site}". ${hint}`);
  }
}

function objectIn(json: string): Readonly<Record<string, unknown>> {
  const example = `'{"kind":"crash","member":2,"mode":"drop"}'`;
  const refuse = (): never => {
    throw new UsageError(`detcd fork: --intervene: expected JSON such as ${example}, got ${json}`);
  };
  try {
    const value: unknown = JSON.parse(json);
    return typeof value === 'object' && value !== null && !Array.isArray(value)
      ? (value as Readonly<Record<string, unknown>>)
      : refuse();
  } catch (error) {
    if (error instanceof SyntaxError) return refuse();
    throw error;
  }
}

function forked(request: RunRequest, original: RunInfo, fork: Fork): RunFile {
  // What the scenario's script did is recorded now; a run from a list has its list.
  const recorded = original.interventions;
  try {
    return forkRun(anySystem, request, recorded, fork);
  } catch (error) {
    if (error instanceof ForkError) throw new UsageError(`detcd fork: ${error.message}.`);
    throw error;
  }
}

function finish(
  parsed: Parsed,
  original: RunFile,
  file: RunFile,
  {
    atNs,
    name,
    given,
  }: { readonly atNs: number; readonly name: string; readonly given: readonly Intervention[] },
): number {
  const { scenario, seed, options, verdict } = file.info;
  const directory =
    flagText(parsed, 'out') ?? join('runs', [scenario, seed, ...options.bugs, name].join('-'));
  const written = parsed.values['no-out'] === true ? null : writeRunFiles(directory, file);
  const at = firstDifference(original.trace, file.trace);
  const same = at === file.trace.length && at === original.trace.length;
  const forkOf = { digest: original.info.digest, atNs, name };
  if (parsed.values['json'] === true) {
    printJson({ fork: forkOf, firstDifference: same ? null : at, ...file.info, files: written });
  } else {
    print(report(file.info, styleFor(process.stdout)));
    print('');
    print(`  fork        ${name}, at ${seconds(atNs)} of the run with digest ${original.info.digest}`);
    print(
      same
        ? '  differs     nowhere: it is the same run'
        : `  differs     from event ${grouped(at)} on: ${at < file.trace.length ? eventWords(file, at) : 'it ends there'}`,
    );
    for (const each of withoutEffect(given, file.info))
      print(`  no effect   ${interventionWords(each, file.info)}`);
    if (written !== null) {
      print(`  trace       ${written.trace}`);
      print(`  again       ${replayingLine(written.trace, file.info, namesGiven(parsed))}`);
    }
  }
  return verdict.passed ? exitCodes.passed : exitCodes.violation;
}
