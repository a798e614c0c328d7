/** The parts of the results page that only a fleet has: failures across builds, campaigns and workers. */
import type { FleetFailure, FleetReport } from '../../sim/trace/summary/fleet_report.ts';
import { type Child, h } from '../drawing/dom.ts';
import { formatCount, t, translated, translatedMessage } from '../model/text.ts';
import { describeService, noteList } from '../panels/verdict_notes.ts';
import { countTable, folded, section, table } from './parts.ts';

/** Returns a fleet's findings and builds. The paths of its traces are relative to `address`. */
export function fleetSections({ campaigns, failures }: FleetReport, address: string | null): Child[] {
  const cards = (isOpen: boolean): HTMLElement[] =>
    failures
      .filter(({ closedBy }) => (closedBy === null) === isOpen)
      .map((each) => failureCard(each, address));
  const known = campaigns.flatMap(({ id, knownFailures }) =>
    knownFailures.map(({ entry, runs }) => [`${entry.id}: ${entry.reason}`, String(id), formatCount(runs)]),
  );
  const states = { running: t`running`, done: t`done`, stopped: t`stopped` };
  const builds = campaigns.map(({ id, build, state, lastError, done, seeds, failed, isMutants }) => [
    build,
    String(id),
    lastError === null || state === 'done' ? states[state] : `${states[state]}: ${lastError}`,
    `${seeds === null ? formatCount(done) : t`${formatCount(done)} of ${formatCount(seeds)}`}${isMutants ? t` mutants` : ''}`,
    `${formatCount(failed)}${isMutants ? t` found` : ''}`,
  ]);
  const [newest] = campaigns.toSorted((a, b) => b.id - a.id);
  const reasons = (newest?.reasons ?? []).map((each) =>
    h('p', {}, [each.id ?? [], translatedMessage(each)].flat().join(': ')),
  );
  return [
    section(t`Findings`, '', [
      ...cards(true),
      table([t`known failure`, t`campaign`, t`seeds`], known),
      folded(t`Closed failures`, ...cards(false)),
    ]),
    section(t`Notes on the verdict`, '', [
      ...reasons,
      ...describeService(newest?.service).map((text) => h('p', {}, text)),
      newest && noteList(newest),
    ]),
    section(t`Builds`, '', [table([t`build`, t`campaign`, t`state`, t`seeds`, t`failed`], builds)]),
  ];
}

/** Returns the speed of a fleet's workers, and what their recent batches have reached. */
export function fleetThroughput({ machines, goals, failpoints }: FleetReport): Child[] {
  return [
    table(
      [t`machine`, t`seeds an hour`],
      machines.map(({ name, seedsPerHour }) => [name, formatCount(seedsPerHour)]),
    ),
    countTable([t`goal`, t`recent runs that reached it`], goals),
    countTable([t`failpoint`, t`times fired`], failpoints),
  ];
}

function failureCard(failure: FleetFailure, address: string | null): HTMLElement {
  const { id, seeds, message, build, firstBad, closedBy, absence, shrunk, reproduce, trace } = failure;
  const file = trace && address && new URL(trace, new URL(address, location.href)).href;
  const history = [
    t`Seen in ${build}. First bad: ${firstBad ?? t`not known yet`}.${closedBy === null ? '' : t` Closed by ${closedBy}.`}`,
    absence &&
      t`Not seen in ${formatCount(absence.passedSeeds)} seeds of newer builds. At its rate, ${formatCount(absence.neededSeeds)} distinct passing seeds close it.`,
  ];
  return h(
    'article',
    { class: `finding ${closedBy === null ? 'is-failed' : 'is-passed'}` },
    h(
      'p',
      { class: 'chips quiet' },
      h('span', { class: 'tag' }, t`failure ${id}`),
      t`Runs: ${formatCount(seeds)}`,
    ),
    h('h3', {}, translated(message)),
    h('p', { class: 'quiet' }, history.join(' ')),
    folded(t`Minimal fault schedule`, ...shrunk.map((line) => h('p', {}, line))),
    h('pre', {}, reproduce),
    file &&
      h('a', { href: `#trace=${encodeURIComponent(file)}`, class: 'chip leading' }, t`Open its shrunk run`),
  );
}
