/** Redacts what a run reports, with the credentials that its scenario gives to its programs. */
import { originOf } from '../run/scenario/origin.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import type { AnyService } from '../run/scenario/service.ts';
import type { RunFile } from '../trace/codec.ts';
import { keyFilter } from '../trace/redaction/private_keys.ts';
import { Redactor } from '../trace/redaction/redact.ts';
import { redactedMark } from '../trace/replay_match.ts';
import type { RunInfo } from '../trace/run_info.ts';
import { differenceLines } from './events_text.ts';

/** A longer file is data and not configuration. */
const settingsFileLengthMax = 65_536;

/**
 * Returns a function that redacts plain data, unless DETCD_REDACT is 0. It knows the credentials of the
 * scenario and of the runs in `files`.
 */
export function redactorOf(scenario: CompleteScenario, ...files: RunFile[]): <Data>(data: Data) => Data {
  let redactor: Redactor | undefined;
  return (data) => {
    if (process.env['DETCD_REDACT'] === '0') return data;
    redactor ??= files.reduce((known, file) => known.learnFrom(file), new Redactor(settingsOf(scenario)));
    return redactor.redact(data);
  };
}

/** Like `redactorOf`, for successive lines of output. A private key may span several calls. */
export function outputRedactorOf(scenario: CompleteScenario): (text: string) => string {
  const [redact, withoutKeys] = [redactorOf(scenario), keyFilter(redactedMark)];
  return (text) => (process.env['DETCD_REDACT'] === '0' ? text : redact(withoutKeys(text)));
}

/** Returns a run's description without credentials. It is free for a passing run that quotes no program. */
export function redactedInfo(scenario: CompleteScenario, file: RunFile): RunInfo {
  if (process.env['DETCD_REDACT'] === '0' || !quotesProgram(file.info)) return file.info;
  return new Redactor(settingsOf(scenario)).learnFrom(file).info(file.info);
}

/** Describes the first difference between two runs, without credentials. */
export function redactedDifference(scenario: CompleteScenario, first: RunFile, second: RunFile): string[] {
  return redactorOf(scenario, first, second)(differenceLines(first, second));
}

/** Whether a run's description may have text of the program under test. */
export function quotesProgram({ verdict, warnings, errors, activity }: RunInfo): boolean {
  if (!verdict.passed || verdict.damage !== undefined || (warnings ?? errors) !== undefined) return true;
  if (activity === undefined) return false;
  return (
    (activity.nearMatches ?? activity.open) !== undefined ||
    (activity.tests ?? []).some(({ tests }) => tests.some(({ failure }) => failure !== undefined)) ||
    activity.reads.some(({ hint }) => hint !== undefined) ||
    activity.operations.some(({ failure }) => failure !== undefined)
  );
}

/** Returns the variables, arguments and files of a scenario's programs, as objects of names and values. */
export function settingsOf(scenario: CompleteScenario): object[] {
  const { machines, workload, env = {} } = scenario;
  const own = typeof workload === 'object' ? [workload.env ?? {}] : [];
  // A value of `--env` that is not saved is a credential, whatever its name.
  const withheld = Object.entries(originOf(scenario)?.env ?? {}).flatMap(([name, value]) =>
    value === null ? { secret: env[name] } : [],
  );
  return [env, ...withheld, ...own, ...settingsOfServices(machines)].filter(
    (each) => Object.keys(each).length > 0,
  );
}

function settingsOfServices(services: Readonly<Record<string, AnyService>>): object[] {
  return Object.values(services).flatMap(({ env = {}, options, parts = {} }) => {
    const { args, files } = Object(options) as { readonly args?: unknown; readonly files?: unknown };
    const words = Array.isArray(args) ? args.map(String) : [];
    const flagOf = (word: string, before = ''): string =>
      /^-[^=]*$/.test(before) && !word.startsWith('-') ? before : '';
    return [
      env,
      ...words.map((word, at) => ({ [flagOf(word, words[at - 1])]: word })),
      ...Object.entries(Object(files) as object).flatMap(([path, text]: [string, unknown]): object =>
        typeof text === 'string' && text.length <= settingsFileLengthMax ? { [path]: text.trim() } : [],
      ),
      ...settingsOfServices(parts),
    ];
  });
}
