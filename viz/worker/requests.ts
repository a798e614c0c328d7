/**
 * What the page asks of the simulator, apart from live runs: a run, the nearest one that passes, the list of scenarios, the known bugs. What
 * comes from a link is a person's input: it is checked, and a mistake is answered in a sentence.
 */
import { clientsMax, durationMsMax, machinesMax } from '../../core/limits.ts';
import type { BugScript } from '../../scenarios/bugs/planted_bug.ts';
import { missingBugs } from '../../scenarios/bugs/registry.ts';
import { allScenarios, findScenario } from '../../scenarios/catalogue.ts';
import { findingText, gallery, galleryTotals } from '../../sim/api/bug_gallery.ts';
import { checkKnobs } from '../../sim/services/etcd/knobs.ts';
import type { Knobs } from '../../sim/trace/run_info.ts';
import { type RunRequest, runScenario } from '../../sim/run/run.ts';
import type { CompleteScenario } from '../../sim/run/scenario.ts';
import { isEtcdService } from '../../sim/services/etcd/service.ts';
import { type ScheduledFault, isAnnotation } from '../../sim/faults/schedule.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import type {
  CatalogueEntry,
  ExhibitScript,
  Gallery,
  LiveOptions,
  NearestRequest,
  RunSpec,
} from '../model/worker_protocol.ts';
import { msg, messageOfError, MessageError } from '../../sim/base/message.ts';
import { faultsOf } from '../../sim/faults/registry.ts';
import { layoutOf } from '../../sim/run/layout.ts';
import { loadOwnScenarios } from './own_scenario.ts';

/** What is wrong with a link or a form, in a sentence for people. */
export class SpecError extends MessageError {
  override readonly name = 'SpecError';
}

/** What the page offers. `detcd view ./my-system.ts` has the worker load a person's own scenario first. */
export const stories = [...loadOwnScenarios(), ...allScenarios];

const durationMsMin = 1;

/** The simulator's request for what a link or a branch says. Throws SpecError, or UsageError for a list that can't be applied. */
export function requestOf(spec: RunSpec): RunRequest {
  const { scenario: name, seed, options, faultSchedule } = spec;
  const scenario = stories.find((each) => each.name === name) ?? findScenario(name);
  if (scenario === undefined) {
    const known = stories.map((each) => each.name).join(', ');
    throw new SpecError(
      msg('viewer/unknown-scenario', 'there is no scenario "{name}"; there are these:\n{known}', {
        name,
        known,
      }),
    );
  }
  if (!/^\d{1,16}$/.test(seed))
    throw new SpecError(msg('viewer/invalid-seed', 'seed: expected a whole number, got "{seed}"', { seed }));
  const bugs = (options.bugs ?? []).map((bug) => {
    if (Object.values(scenario.machines).some((service) => service.bugs?.includes(bug))) return bug;
    throw new SpecError(msg('viewer/unknown-bug', 'there is no planted bug "{bug}"', { bug }));
  });
  checkRange(options, 'members', 1, machinesMax);
  checkRange(options, 'clients', Math.min(1, scenario.clients), clientsMax);
  checkRange(options, 'durationMs', durationMsMin, durationMsMax);
  const { members, clients, durationMs, load, knobs } = options;
  const { lanes } = layoutOf(scenario, { members, clients });
  return {
    scenario,
    seed: String(Number(seed)),
    bugs,
    ...(members === undefined ? {} : { members }),
    ...(clients === undefined ? {} : { clients }),
    ...(durationMs === undefined ? {} : { durationMs }),
    ...(load === undefined || load.length === 0 ? {} : { load: checkedLoad(load) }),
    ...(knobs === undefined ? {} : { knobs: checkedKnobs(knobs) }),
    ...(faultSchedule === undefined
      ? {}
      : { faultSchedule: faultsOf(scenario).parseSchedule(faultSchedule, lanes) }),
  };
}

function checkRange(
  options: LiveOptions,
  name: 'members' | 'clients' | 'durationMs',
  low: number,
  high: number,
): void {
  const value = options[name];
  if (value === undefined || (Number.isInteger(value) && value >= low && value <= high)) return;
  throw new SpecError(
    msg('viewer/out-of-range', '{name}: expected a whole number from {low} to {high}, got {value}', {
      name,
      low,
      high,
      value,
    }),
  );
}

function checkedKnobs(knobs: Knobs): Knobs {
  try {
    checkKnobs(knobs);
    return knobs;
  } catch (error) {
    throw new SpecError(messageOfError(error));
  }
}

function checkedLoad(load: NonNullable<LiveOptions['load']>): NonNullable<LiveOptions['load']> {
  const whole = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0;
  const fits = load.every(
    ({ client, operations }) =>
      whole(client) &&
      Array.isArray(operations) &&
      operations.every(({ first, last, atNs }) => whole(first) && whole(last) && whole(atNs)),
  );
  if (!fits)
    throw new SpecError(
      msg('viewer/invalid-load', 'load: expected a list of {shape}', {
        shape: '{ client, operations: [{ first, last, atNs }] }',
      }),
    );
  return load;
}

interface Nearest {
  readonly file: RunFile;
  /** The intervention (from 0) that it does without; -1: the planted bugs. */
  readonly without: number;
}

/**
 * The run with one intervention fewer that passes and differs last: those that were done last are left out first. Notes and goals
 * change nothing and stay, and so does what was done after the first guarantee had broken. If none passes, or `late` says that it takes
 * too long, the run without its planted bugs. Null if that does not pass either.
 */
export function nearestPassing(
  { spec, brokenNs }: Pick<NearestRequest, 'spec' | 'brokenNs'>,
  tried: (runs: number, of: number) => void,
  late: () => boolean,
): Nearest | null {
  const { faultSchedule, options } = spec;
  const places = [...faultSchedule.keys()].reverse().filter((at) => {
    const each = faultSchedule[at] as ScheduledFault;
    return !isAnnotation(each) && each.atNs <= brokenNs;
  });
  const planted = (options.bugs ?? []).length > 0;
  const count = places.length + (planted ? 1 : 0);
  for (const [runs, without] of places.entries()) {
    if (late()) break;
    tried(runs, count);
    const file = runScenario(requestOf({ ...spec, faultSchedule: faultSchedule.toSpliced(without, 1) }));
    if (file.info.verdict.passed) return { file, without };
  }
  if (!planted) return null;
  tried(count - 1, count);
  const file = runScenario(requestOf({ ...spec, options: { ...options, bugs: [] } }));
  return file.info.verdict.passed ? { file, without: -1 } : null;
}

/** What the page is told of a scenario. */
export function entryOf(scenario: CompleteScenario): CatalogueEntry {
  const { name, description, clients, durationMs, links, windDownMs } = scenario;
  const { primary, groups } = layoutOf(scenario);
  const { service } = primary;
  return {
    name,
    sentence: description,
    members: primary.members.length,
    clients,
    durationMs,
    settings: { ...(links && { links }), ...(windDownMs !== undefined && { windDownMs }) },
    etcdOptions: groups.length === 1 && isEtcdService(service) ? { ...service.options } : null,
  };
}

/** The known bugs, as `detcd bugs` tells of them. */
export function galleryForPage(): Gallery {
  const exhibits = gallery();
  return {
    type: 'gallery',
    exhibits: exhibits.map(({ bug, finding }) => ({
      ...bug,
      script: bug.script === null ? null : exhibitScript(bug.script),
      chance: finding === undefined ? null : findingText(finding),
    })),
    missing: missingBugs.map(({ code, title, why }) => ({ code, title, why })),
    totals: galleryTotals(exhibits),
  };
}

function exhibitScript({ scenario, seed, schedule }: BugScript): ExhibitScript {
  return { scenario: scenario.name, seed, schedule };
}
