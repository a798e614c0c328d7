/**
 * Handles the viewer's requests other than live runs: a full run, the nearest passing run, the scenario list
 * and the known bugs. Values from URLs are untrusted, so they are validated here.
 */
import { clientsMax, durationMsMax, machinesMax } from '../../core/limits.ts';
import type { BugScript } from '../../scenarios/bugs/injected_bug.ts';
import { missingBugs } from '../../scenarios/bugs/registry.ts';
import { allScenarios, findScenario, unlisted } from '../../scenarios/catalogue.ts';
import { leaderFailover } from '../../scenarios/leader_failover.ts';
import { bySubject } from '../../scenarios/listing/subjects.ts';
import { describeSearchResult, gallery, galleryTotals } from '../../scenarios/bugs/gallery.ts';
import { checkKnobs } from '../../sim/services/etcd/state/knobs.ts';
import type { Knobs } from '../../sim/trace/run_info.ts';
import { explainRun } from '../../sim/explain/explain.ts';
import { openRun, type RunRequest, runScenario } from '../../sim/run/run.ts';
import { ViewRecorder } from '../../sim/run/machines/view_recorder.ts';
import type { ViewSample } from '../../sim/trace/machine_view.ts';
import type { CompleteScenario } from '../../sim/run/scenario/scenario.ts';
import { type ScheduledFault, isAnnotation } from '../../sim/faults/schedule.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import type {
  Catalogue,
  CatalogueEntry,
  ExhibitScript,
  Gallery,
  LiveOptions,
  NearestRequest,
  RunSpec,
} from '../model/worker_protocol.ts';
import { msg, messageOfError, MessageError } from '../../sim/base/message.ts';
import { faultsOf } from '../../sim/faults/registry.ts';
import { layoutOf } from '../../sim/run/scenario/layout.ts';
import { loadOwnScenarios } from './own_scenario.ts';

/** A user-facing error about invalid input from a URL or a form. */
export class SpecError extends MessageError {
  override readonly name = 'SpecError';
}

const ownScenarios = loadOwnScenarios();

/** The scenarios that the viewer offers. The user's own, from `detcd view ./my-system.ts`, comes first. */
const viewerScenarios = [...ownScenarios, ...allScenarios];

const durationMsMin = 1;

/**
 * Validates a spec and converts it to a run request. Throws SpecError, or UsageError for an invalid fault
 * schedule.
 */
export function requestOf(spec: RunSpec): RunRequest {
  const { scenario: name, seed, options, faultSchedule } = spec;
  const scenario = viewerScenarios.find((each) => each.name === name) ?? findScenario(name);
  if (scenario === undefined) {
    const known = viewerScenarios.map((each) => each.name).join(', ');
    throw new SpecError(
      msg('viewer/unknown-scenario', 'there is no scenario "{name}"; there are these:\n{known}', {
        name,
        known,
      }),
    );
  }
  if (!/^\d+$/.test(seed) || !Number.isSafeInteger(Number(seed)))
    throw new SpecError(
      msg('viewer/invalid-seed', 'seed: expected a whole number below 2^53, got "{seed}"', { seed }),
    );
  const bugs = (options.bugs ?? []).map((bug) => {
    if (Object.values(scenario.machines).some((service) => service.bugs?.includes(bug))) return bug;
    throw new SpecError(msg('viewer/unknown-bug', 'there is no injectable bug "{bug}"', { bug }));
  });
  checkRange(options, 'members', 1, machinesMax);
  checkRange(options, 'clients', Math.min(1, scenario.clients), clientsMax);
  checkRange(options, 'durationMs', durationMsMin, durationMsMax);
  const { members, clients, durationMs, load, knobs, failure } = options;
  const { lanes } = layoutOf(scenario, { members, clients });
  return {
    scenario,
    seed: String(Number(seed)),
    bugs,
    ...(members === undefined ? {} : { members }),
    ...(clients === undefined ? {} : { clients }),
    ...(durationMs === undefined ? {} : { durationMs }),
    ...(load === undefined || load.length === 0 ? {} : { load: checkedLoad(load) }),
    ...(failure && { failure }),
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

/** Runs a scenario to its end, and records the machines' views for the stage. */
export function runWithViews(request: RunRequest): { file: RunFile; views: readonly ViewSample[] } {
  const run = openRun(request);
  const recorder = new ViewRecorder(run.world);
  return { file: run.close(), views: recorder.take() };
}

interface NearestPassingRun {
  readonly file: RunFile;
  /** The index of the removed fault, or -1 if the injected bugs were removed. */
  readonly without: number;
}

/**
 * Finds a passing run by removing one fault from a failing run. It tries the latest fault first, so that the
 * two runs diverge as late as possible. It skips notes and goals, and faults that come after the first
 * violation.
 *
 * If no such run passes, or `late` reports that time is up, it tries the run without its injected bugs.
 * Returns null if no passing run is found.
 */
export function nearestPassing(
  { spec, brokenNs }: Pick<NearestRequest, 'spec' | 'brokenNs'>,
  tried: (runs: number, of: number) => void,
  late: () => boolean,
): NearestPassingRun | null {
  const { faultSchedule, options } = spec;
  const places = [...faultSchedule.keys()].reverse().filter((at) => {
    const each = faultSchedule[at] as ScheduledFault;
    return !isAnnotation(each) && each.atNs <= brokenNs;
  });
  const hasBugs = (options.bugs ?? []).length > 0;
  const count = places.length + (hasBugs ? 1 : 0);
  for (const [runs, without] of places.entries()) {
    if (late()) break;
    tried(runs, count);
    const file = runScenario(requestOf({ ...spec, faultSchedule: faultSchedule.toSpliced(without, 1) }));
    if (file.info.verdict.passed) return { file, without };
  }
  if (!hasBugs) return null;
  tried(count - 1, count);
  const file = runScenario(requestOf({ ...spec, options: { ...options, bugs: [] } }));
  return file.info.verdict.passed ? { file, without: -1 } : null;
}

/** Returns a scenario's catalogue entry for the viewer. */
function entryOf(scenario: CompleteScenario): CatalogueEntry {
  const { name, subject = null, description, clients } = scenario;
  const members = layoutOf(scenario).primary.members.length;
  return { name, subject, description, members, clients };
}

/** Returns the user's own scenarios, followed by the built-in ones as `detcd list` lists them. */
export function catalogueForPage(): Catalogue {
  const listed = [...ownScenarios, ...bySubject([leaderFailover, ...allScenarios])];
  return { type: 'catalogue', scenarios: listed.map(entryOf), unlisted: unlisted.map(entryOf) };
}

/** Returns the known bugs, as `detcd etcd bugs` lists them. */
export function galleryForPage(): Gallery {
  const exhibits = gallery();
  return {
    type: 'gallery',
    exhibits: exhibits.map(({ bug, finding }) => ({
      ...bug,
      script: bug.script === null ? null : exhibitScript(bug.script),
      randomSearch: finding === undefined ? null : describeSearchResult(finding),
    })),
    missing: missingBugs.map(({ code, title, why }) => ({ code, title, why })),
    totals: galleryTotals(exhibits),
  };
}

function exhibitScript({ scenario, seed, schedule }: BugScript): ExhibitScript {
  return { scenario: scenario.name, seed, schedule };
}

/** Explains a failing run. The user is waiting, so it skips the replays that look for a passing run. */
export function explained(request: RunRequest, file: RunFile): RunFile {
  return explainRun(request, file, { replays: 0 });
}
