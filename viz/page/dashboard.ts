/**
 * The dashboard for fleet and swarm results, with a link to each failing run. Swarm results are aggregated in
 * a web worker, in the same way as by `detcd show`.
 */
import type { FleetFailure, FleetReport } from '../../sim/trace/fleet_report.ts';
import { type Child, h, svg } from '../drawing/dom.ts';
import { callWorker, fetchTrace } from '../model/run_source.ts';
import { t, translated, translatedMessage } from '../model/text.ts';
import type { FailedRun, FailureRow, ScenarioRow, SwarmReport } from '../model/worker_protocol.ts';
import { languageSwitch, logo } from './header.ts';
import { MessageError } from '../../sim/base/message.ts';
import { noteList } from '../panels/verdict_notes.ts';

const count = (value: number): string => value.toLocaleString('en-US');

/**
 * The data that the dashboard shows: a swarm's or a fleet's report. For a fleet, `address` is the report's
 * URL, to which its trace paths are relative. It is null if the report came from a local file.
 */
export type Report = SwarmReport | (FleetReport & { readonly address: string | null });

export function dashboardPage(report: Report): HTMLElement {
  const home = h('a', { href: '#', class: 'home', 'aria-label': t`detcd: start page` }, logo());
  const parts = 'campaigns' in report ? fleetParts(report, report.address) : swarmParts(report);
  return h(
    'main',
    { class: 'start dashboard' },
    h('div', { class: 'wide-card' }, home, languageSwitch(), ...parts),
  );
}

function fleetParts(report: FleetReport, address: string | null): Child[] {
  const { name, at, jobs, machines, campaigns, failures, goals } = report;
  const open = failures.filter(({ closedBy }) => closedBy === null);
  const [newest] = campaigns.toSorted((a, b) => b.id - a.id);
  const list = (some: readonly FleetFailure[]) =>
    some.length === 0
      ? null
      : h('ol', { class: 'failures' }, ...some.map((each) => fleetFailure(each, address)));
  const states = { running: t`running`, done: t`done`, stopped: t`stopped` };
  const builds = campaigns.map(({ id, build, state, lastError, done, seeds, failed, isMutants }) => [
    h('td', {}, build),
    h('td', {}, String(id)),
    h('td', {}, lastError === null || state === 'done' ? states[state] : `${states[state]}: ${lastError}`),
    h(
      'td',
      {},
      `${seeds === null ? count(done) : t`${count(done)} of ${count(seeds)}`}${isMutants ? t` mutants` : ''}`,
    ),
    h(
      'td',
      { class: failed > 0 && !isMutants ? 'bad' : undefined },
      `${count(failed)}${isMutants ? t` found` : ''}`,
    ),
  ]);
  const known = campaigns.flatMap(({ id, knownFailures }) =>
    knownFailures.map(({ entry, runs }) => [
      h('td', {}, `${entry.id}: ${entry.reason}`),
      h('td', {}, String(id)),
      h('td', {}, count(runs)),
    ]),
  );
  const rarest = Object.entries(goals)
    .toSorted(([, a], [, b]) => a - b)
    .map(([goal, runs]) => [
      h('td', {}, translated(goal)),
      h('td', { class: runs > 0 ? 'good' : 'warn' }, count(runs)),
    ]);
  return [
    h('h1', {}, t`The fleet ${name}`),
    h(
      'p',
      { class: 'quiet' },
      t`${new Date(at).toLocaleString()} \u00b7 jobs: ${count(jobs.running)} running, ${count(jobs.waiting)} waiting`,
    ),
    h(
      'div',
      { class: `swarm-verdict ${report.outcome === 'passed' ? 'passed' : 'failed'}`, role: 'status' },
      h(
        'strong',
        {},
        report.outcome === 'passed'
          ? t`\u2713 No failure is open`
          : open.length === 0
            ? t`? inconclusive`
            : t`\u2717 Open failures: ${open.length}`,
      ),
    ),
    ...titled(t`Open failures`, list(open)),
    ...(newest?.reasons ?? []).map((reason) =>
      h('p', { class: 'warn' }, `${reason.id}: ${translatedMessage(reason)}`),
    ),
    ...titled(t`Notes on the verdict`, newest === undefined ? null : noteList(newest)),
    ...titled(t`Builds`, table([t`build`, t`campaign`, t`state`, t`seeds`, t`failed`], builds)),
    ...titled(
      t`Seeds an hour, by machine`,
      bars(Object.fromEntries(machines.map((each) => [each.name, each.seedsPerHour]))),
    ),
    ...titled(
      t`Known failures`,
      known.length === 0 ? null : table([t`known failure`, t`campaign`, t`seeds`], known),
    ),
    ...titled(t`Closed failures`, list(failures.filter((each) => !open.includes(each)))),
    ...titled(t`Failpoints that fired recently`, bars(report.failpoints)),
    ...titled(
      t`Goals, the rarest first`,
      rarest.length === 0 ? null : table([t`goal`, t`recent runs that reached it`], rarest),
    ),
  ];
}

function fleetFailure(
  { id, seeds, message, build, firstBad, closedBy, absence, shrunk, reproduce, trace }: FleetFailure,
  address: string | null,
): HTMLElement {
  const file =
    trace === null || address === null ? null : new URL(trace, new URL(address, location.href)).href;
  return h(
    'li',
    { class: 'failure' },
    h('h3', {}, h('span', { class: 'failure-count' }, `${count(seeds)} \u00d7`), t`failure ${id}`),
    h('p', {}, translated(message)),
    h(
      'p',
      { class: 'quiet' },
      t`Seen in ${build}. First bad: ${firstBad ?? t`not known yet`}.${closedBy === null ? '' : t` Closed by ${closedBy}.`}`,
    ),
    absence === null
      ? null
      : h(
          'p',
          { class: 'quiet' },
          t`Not seen in ${count(absence.passedSeeds)} seeds of newer builds. At its rate, ${count(absence.neededSeeds)} distinct passing seeds close it.`,
        ),
    shrunk.length === 0
      ? null
      : h(
          'details',
          {},
          h('summary', {}, t`Minimal fault schedule`),
          h('ul', {}, ...shrunk.map((line) => h('li', {}, line.split('  ').map(translated).join('  ')))),
        ),
    h('pre', {}, reproduce),
    file === null
      ? null
      : h(
          'a',
          { href: `#${new URLSearchParams({ trace: file }).toString()}`, class: 'seed' },
          t`Open its shrunk run`,
        ),
  );
}

/**
 * Renders a swarm's results: the verdict, throughput, failures grouped by signature, goals and failpoints.
 * Also shows whether the canary was found, which is a bug injected on purpose to prove that the checkers
 * work.
 */
function swarmParts(report: SwarmReport): Child[] {
  const { failures, inconclusive, passed } = report;
  const reasons = [...report.reasons, ...inconclusive].map((reason) => translatedMessage(reason));
  const notPassed = report.reasons.length === 0 ? t`? inconclusive` : t`\u2717 Failed`;
  return [
    h('h1', {}, t`A swarm`),
    h('p', { class: 'quiet' }, t`build ${report.build} \u00b7 ${report.files.join(', ')}`),
    h(
      'div',
      { class: `swarm-verdict ${passed ? 'passed' : 'failed'}`, role: 'status' },
      h('strong', {}, passed ? t`\u2713 Passed: no violation in ${report.runs} runs` : notPassed),
      passed ? null : h('ul', {}, ...reasons.map((reason) => h('li', {}, reason))),
    ),
    figures(report),
    ...titled(t`Failures`, failures.length === 0 ? null : failureList(failures)),
    ...titled(t`Notes on the verdict`, noteList(report)),
    ...titled(t`Runs per minute`, report.pace.length > 1 ? paceChart(report.pace) : null),
    ...titled(t`Known failures`, knownFailureTable(report)),
    ...titled(t`Scenarios`, scenarioTable(report.scenarios)),
    ...titled(t`Coverage goals`, goalTable(report)),
    ...titled(t`Failpoints`, failpoints(report)),
    ...titled(t`Injected faults`, bars(report.faults)),
  ];
}

function titled(title: string, body: HTMLElement | null): Child[] {
  return body === null ? [] : [h('h2', {}, title), body];
}

function figures({
  runs,
  failedRuns,
  seedsPerMinute,
  elapsedMs,
  virtualNs,
  canary,
  scenarios,
}: SwarmReport): HTMLElement {
  const goals = scenarios.flatMap((scenario) => scenario.goals);
  const each: (readonly [name: string, value: string, mark?: string | undefined])[] = [
    [t`runs`, count(runs)],
    [t`failed`, count(failedRuns), failedRuns > 0 ? 'bad' : undefined],
    [t`seeds per minute`, count(seedsPerMinute)],
    [t`real time`, spanText(elapsedMs)],
    [t`virtual time`, spanText(virtualNs / 1e6)],
    [t`goals reached`, t`${goals.filter(({ reached }) => reached > 0).length} of ${goals.length}`],
  ];
  if (canary.runs > 0)
    each.push([
      t`canary found (${canary.bug})`,
      t`${canary.found} of ${canary.runs}`,
      canary.found === 0 ? 'bad' : undefined,
    ]);
  return h(
    'ul',
    { class: 'figures', 'aria-label': t`The swarm in numbers` },
    ...each.map(([name, value, mark]) => h('li', {}, h('b', { class: mark }, value), h('span', {}, name))),
  );
}

function knownFailureTable({ knownFailures }: SwarmReport): HTMLElement | null {
  const rows = knownFailures.map(({ entry, runs }) => [
    h('td', {}, `${entry.id}: ${entry.reason}`),
    h('td', { class: runs > 0 ? 'warn' : undefined }, count(runs)),
  ]);
  return rows.length === 0 ? null : table([t`known failure`, t`runs`], rows, 'prose');
}

function scenarioTable(rows: readonly ScenarioRow[]): HTMLElement {
  const sorted = rows.toSorted((a, b) => b.failedRuns - a.failedRuns || (a.scenario < b.scenario ? -1 : 1));
  return table(
    [t`scenario`, t`runs`, t`failed`, t`ms per run`, t`virtual time`, t`goals`],
    sorted.map(({ scenario, runs, failedRuns, wallMs, virtualNs, goals }) => [
      h('td', {}, scenario),
      h('td', {}, count(runs)),
      h('td', { class: failedRuns > 0 ? 'bad' : undefined }, count(failedRuns)),
      h('td', {}, count(Math.round(wallMs / Math.max(1, runs)))),
      h('td', {}, spanText(virtualNs / 1e6)),
      h('td', {}, t`${goals.filter(({ reached }) => reached > 0).length} of ${goals.length}`),
    ]),
  );
}

function goalTable({ scenarios, goalRuns }: SwarmReport): HTMLElement | null {
  const goals = scenarios
    .flatMap(({ scenario, goals: own }) => own.map((goal) => ({ scenario, ...goal })))
    .toSorted((a, b) => a.reached / Math.max(1, a.of) - b.reached / Math.max(1, b.of));
  if (goals.length === 0) return null;
  return table(
    [t`goal`, t`scenario`, t`reached in`],
    goals.map(({ goal, scenario, reached, of }) => {
      const isChecked = goalRuns > 0 && of >= goalRuns;
      const mark = reached > 0 ? 'good' : isChecked ? 'bad' : 'warn';
      const never = isChecked ? t` \u2717 never` : t` (too few runs to check)`;
      return [
        h('td', {}, translated(goal)),
        h('td', {}, scenario),
        h('td', { class: mark }, t`${count(reached)} of ${count(of)}${reached > 0 ? '' : never}`),
      ];
    }),
    'prose',
  );
}

function failpoints({ failpoints: fired, failpointsNeverArmed: never }: SwarmReport): HTMLElement | null {
  const names = Object.entries(fired);
  if (names.length === 0) return null;
  const ended = names.filter(([, times]) => times > 0).length;
  const all = names.length + never.length;
  return h(
    'div',
    {},
    h('p', {}, t`${ended} of ${all} failpoints crashed a member.`),
    bars(fired),
    never.length === 0 ? null : h('p', { class: 'warn' }, t`Never armed: ${never.join(', ')}.`),
  );
}

function bars(counts: Readonly<Record<string, number>>): HTMLElement | null {
  const rows = Object.entries(counts).toSorted(([a, x], [b, y]) => y - x || (a < b ? -1 : 1));
  if (rows.length === 0) return null;
  const most = Math.max(1, ...rows.map(([, times]) => times));
  return h(
    'ul',
    { class: 'bars' },
    ...rows.map(([name, times]) => {
      const bar = h('span', { class: 'bar', 'aria-hidden': 'true' });
      bar.style.width = `${(times / most) * 100}%`;
      return h(
        'li',
        { class: times === 0 ? 'warn' : undefined },
        h('span', {}, name),
        h('span', { class: 'bar-count' }, count(times)),
        h('span', { class: 'bar-room', 'aria-hidden': 'true' }, bar),
      );
    }),
  );
}

function table(
  heads: readonly string[],
  rows: readonly (readonly HTMLElement[])[],
  kind = 'numbers',
): HTMLElement {
  return h(
    'div',
    { class: 'table-room', tabindex: 0, role: 'group', 'aria-label': t`Table: ${heads.join(', ')}` },
    h(
      'table',
      { class: kind },
      h('thead', {}, h('tr', {}, ...heads.map((head) => h('th', { scope: 'col' }, head)))),
      h('tbody', {}, ...rows.map((cells) => h('tr', {}, ...cells))),
    ),
  );
}

const runsShown = 12;

/** Lists the failures grouped by signature, most frequent first, each with a command to reproduce it. */
function failureList(failures: readonly FailureRow[]): HTMLElement {
  return h('ol', { class: 'failures' }, ...failures.map(group));
}

function group(failure: FailureRow): HTMLElement {
  const { id, details: lines, runs, signature } = failure;
  const [first] = runs;
  const more = runs.length - runsShown;
  return h(
    'li',
    { class: 'failure' },
    h('h3', {}, h('span', { class: 'failure-count' }, `${runs.length} \u00d7`), id),
    h('p', {}, translatedMessage(failure)),
    lines.length === 0
      ? null
      : h(
          'details',
          {},
          h('summary', {}, t`Why`),
          h('ul', {}, ...lines.map((line) => h('li', {}, translatedMessage(line)))),
        ),
    first === undefined ? null : h('pre', {}, first.again),
    h(
      'ul',
      { class: 'failed-runs', 'aria-label': t`Runs with this failure: ${signature}` },
      ...runs.slice(0, runsShown).map(runLink),
    ),
    more > 0 ? h('p', { class: 'quiet' }, t`and ${more.toLocaleString('en-US')} more runs`) : null,
  );
}

function runLink(run: FailedRun): HTMLElement {
  const label = `${run.scenario} ${run.seed}${run.fault === undefined ? '' : `, ${run.fault}`}`;
  if (!run.known)
    return h('li', { title: t`This run uses a scenario file: reproduce it with the command` }, label);
  return h('li', {}, h('a', { href: failedRunAddress(run), class: 'seed' }, label));
}

const width = 720;
const height = 90;
/** The chart spans at least this many minutes, so that a short swarm does not get very wide columns. */
const minutesMin = 30;

/** Draws runs per wall-clock minute as a column chart, with a caption as its text alternative. */
function paceChart(pace: readonly number[]): HTMLElement {
  const most = Math.max(1, ...pace);
  const step = width / Math.max(minutesMin, pace.length);
  const columns = pace.map((runs, minute) =>
    svg('rect', {
      x: minute * step + step * 0.08,
      y: height - (runs / most) * height,
      width: step * 0.84,
      height: (runs / most) * height,
      class: 'pace-column',
    }),
  );
  const picture = svg(
    'svg',
    { viewBox: `0 0 ${width} ${height}`, class: 'pace', preserveAspectRatio: 'none', 'aria-hidden': 'true' },
    ...columns,
  );
  const figure = h(
    'figure',
    { class: 'pace-figure' },
    h(
      'figcaption',
      { class: 'quiet' },
      t`${pace.length} minutes; from ${Math.min(...pace).toLocaleString('en-US')} to ${most.toLocaleString('en-US')} runs a minute.`,
    ),
  );
  figure.prepend(picture);
  return figure;
}

/** Returns the URL fragment that reproduces a swarm's run with its original options. */
export function failedRunAddress({ scenario, seed, members, clients, durationMs, bugs }: FailedRun): string {
  const params = new URLSearchParams({ scenario, seed });
  for (const [name, value] of Object.entries({ members, clients, durationMs }))
    if (value > 0) params.set(name, String(value));
  if (bugs.length > 0) params.set('bugs', bugs.join(','));
  return `#${params.toString()}`;
}

/** Formats a duration, such as "1 h 20 min", "3 min 20 s" or "12 s". */
export function spanText(ms: number): string {
  const seconds = Math.round(ms / 1000);
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return t`${Math.floor(seconds / 60)} min ${seconds % 60} s`;
  const days = Math.floor(seconds / 86_400);
  const hours = Math.floor(seconds / 3600) % 24;
  if (days > 0) return `${days.toLocaleString('en-US')} d ${hours} h`;
  return t`${hours} h ${Math.floor(seconds / 60) % 60} min`;
}

/** Builds a report from local files. Throws an Error with a user-facing message. */
export async function reportOfFiles(files: readonly File[]): Promise<Report> {
  return countedReport(
    await Promise.all(files.map(async (file) => ({ name: file.name, text: await file.text() }))),
  );
}

/** Builds a report from one or more comma-separated URLs. */
export async function reportOfAddress(addresses: string): Promise<Report> {
  const names = addresses.split(',');
  const bytes = await Promise.all(names.map((name) => fetchTrace(name)));
  const decoder = new TextDecoder();
  return countedReport(
    names.map((name, at) => ({ name, text: decoder.decode(bytes[at]) })),
    addresses,
  );
}

async function countedReport(
  files: readonly { readonly name: string; readonly text: string }[],
  address: string | null = null,
): Promise<Report> {
  const text = files[0]?.text ?? '';
  if (text.slice(0, 32).includes('"detcd fleet"')) return { ...(JSON.parse(text) as FleetReport), address };
  const response = await callWorker({ type: 'swarm', files }, () => undefined);
  if (response.type === 'swarm') return response;
  throw response.type === 'error'
    ? new MessageError(response.error)
    : new Error(t`the worker could not read these results`);
}
