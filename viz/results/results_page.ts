/**
 * The one page for many runs: a suite of tests, a swarm, a comparison or a fleet. It has the verdict, the
 * findings, and then what was tested. Of several subjects, each is a row that is drawn when it unfolds.
 */
import { sum } from 'd3';
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { precedence } from '../../sim/trace/summary/outcome.ts';
import type { FleetResults, Results, SubjectResults } from '../../sim/trace/summary/results.ts';
import { type Child, h, replaceChildren } from '../drawing/dom.ts';
import { formatCount, t, translated, translatedMessage } from '../model/text.ts';
import { distributionSection } from './distributions.ts';
import { mergeFindings } from './findings.ts';
import { fleetSections, fleetThroughput } from './fleet.ts';
import type { LoadedResults } from './load_results.ts';
import type { TalliedSubject } from './open_run.ts';
import { countTable, folded, section, statusLabels, table } from './parts.ts';
import { coverageSections, figuresOf, findingCard, gridSection } from './subject.ts';
import { answerOf, describeServedShares } from '../../sim/trace/summary/comparison.ts';
import { formatSize, metricLabel } from '../../sim/trace/summary/service_text.ts';
import '../style/results.css';

type Status = SubjectResults['status'];
type Subject = SubjectResults & Pick<TalliedSubject, 'index' | 'from'>;

const statusOrder: readonly Status[] = [...precedence, 'unfinished', 'passed', 'notApplicable'];
const findingsShown = 5;

const rankOf = (status: Status): number => statusOrder.indexOf(status);
const isTallied = (subject: Subject): subject is TalliedSubject => subject.tally !== undefined;
const titleOf = ({ test, name }: Subject): string => `${test?.file ?? ''} ${name}`;
const statusTag = (status: Status): HTMLElement =>
  h('span', { class: `tag is-${status}` }, translated(statusLabels[status]));

/** Builds the page. */
export function resultsPage({ data, address }: LoadedResults): HTMLElement {
  const subjects = (data.subjects ?? []).map((subject, index) => ({ ...subject, index, from: address }));
  const parts =
    data.kind === 'detcd fleet' ? fleetParts(data, subjects, address) : resultsParts(data, subjects);
  return h('main', { class: 'results' }, ...parts);
}

function fleetParts(fleet: FleetResults, subjects: readonly Subject[], address: string | null): Child[] {
  const { outcome, name, at, jobs } = fleet;
  const state = t`${new Date(at).toLocaleString()} \u00b7 jobs: ${formatCount(jobs.running)} running, ${formatCount(jobs.waiting)} waiting`;
  return [
    heading(outcome, t`The fleet ${name}`, [state]),
    ...fleetSections(fleet, address),
    section(t`Scenarios`, t`The latest seeds of the newest campaign.`, subjectList(subjects)),
    folded(t`Throughput`, ...fleetThroughput(fleet)),
  ];
}

function resultsParts({ campaign }: Results, subjects: readonly Subject[]): Child[] {
  const tallied = subjects.filter(isTallied);
  const only = subjects.length === 1 ? subjects[0] : undefined;
  const counts = statusOrder
    .map((status) => ({ status, count: subjects.filter((each) => each.status === status).length }))
    .filter(({ count }) => count > 0);
  const many = campaign ? t`${subjects.length} scenarios` : t`${subjects.length} tests`;
  const [title = '', ...answers] = campaign?.isComparison
    ? describeComparison(subjects, tallied)
    : [only?.name ?? many];
  const lines = campaign?.reasons.map((each) =>
    [each.scenario, each.id, translatedMessage(each)].filter(Boolean).join(': '),
  ) ?? [counts.map(({ status, count }) => `${count} ${translated(statusLabels[status])}`).join(' \u00b7 ')];
  return [
    heading(campaign?.outcome ?? counts[0]?.status ?? 'inconclusive', title, [...answers, ...lines]),
    only && isTallied(only) ? figuresOf(only) : null,
    findingsSection(tallied),
    campaign?.isComparison ? distributionSection(tallied) : null,
    ...(only
      ? subjectDetails(only, false)
      : [section(campaign ? t`Scenarios` : t`Tests`, '', subjectList(subjects))]),
    campaign && folded(t`Throughput`, ...throughput(campaign)),
  ];
}

function heading(status: Status, title: string, lines: readonly string[]): HTMLElement {
  return h(
    'div',
    { class: 'results-verdict' },
    h('h1', {}, statusTag(status), ' ', title),
    ...lines.map((line) => h('p', {}, line)),
  );
}

/** Returns the sentences that open a comparison: the share of the requests served, and then its answer. */
function describeComparison(subjects: readonly Subject[], tallied: readonly TalliedSubject[]): string[] {
  const served = describeServedShares(tallied.flatMap(({ tally }) => tally.distributions));
  const answer = describeAnswer(tallied) ?? subjects.map(({ name }) => name).join(t` vs. `);
  return served === undefined ? [answer] : [translatedMessage(served), answer];
}

/** States the answer of a comparison, unless nothing was compared. */
function describeAnswer(subjects: readonly TalliedSubject[]): string | undefined {
  const answer = answerOf(subjects.flatMap(({ tally }) => tally.distributions));
  if (answer === undefined) return undefined;
  const { metric, scenario, difference } = answer;
  const { finding, median, pairs } = difference;
  const baseline = subjects[0]?.name ?? '';
  if (finding === 'same') return t`No difference from ${baseline} on any seed`;
  if (finding === 'noise') return t`No clear difference from ${baseline} in ${pairs} seeds`;
  if (finding === 'tooFewSeeds') return t`Too few seeds (${pairs}) to tell a difference from ${baseline}`;
  const label = translated(metricLabel(metric));
  const change = finding === 'higher' ? t`raises the ${label}` : t`lowers the ${label}`;
  const sized = median === 0 ? change : t`${change} by ${formatSize(metric, median)}`;
  return t`${scenario} ${sized}, compared with ${baseline} (${difference[finding]} of ${pairs} seeds)`;
}

function findingsSection(subjects: readonly TalliedSubject[]): HTMLElement | null {
  const findings = mergeFindings(subjects).sort(
    (a, b) => rankOf(a.parts[0].outcome) - rankOf(b.parts[0].outcome),
  );
  const cards = findings.map(findingCard);
  const omitted = sum(subjects, ({ tally }) => tally.findingCount - tally.findings.length);
  return section(t`Findings`, omitted === 0 ? '' : t`\`detcd show --json\` has ${omitted} rarer ones.`, [
    ...cards.slice(0, findingsShown),
    folded(t`and ${cards.length - findingsShown} more`, ...cards.slice(findingsShown)),
  ]);
}

function subjectDetails(subject: Subject, hasFigures: boolean): Child[] {
  const { summary, test } = subject;
  const time =
    test &&
    h('span', { class: 'quiet' }, `${test.file} \u00b7 ${new Date(test.recordedAt).toLocaleString()}\n`);
  const text = summary && h('p', { class: 'subject-summary' }, time, summary);
  if (!isTallied(subject)) return [text];
  return [text, hasFigures ? figuresOf(subject) : null, gridSection(subject), ...coverageSections(subject)];
}

/** Lists the subjects, failures first, below a filter. */
function subjectList(subjects: readonly Subject[]): HTMLElement[] {
  const rows = subjects
    .toSorted(
      (a, b) =>
        rankOf(a.status) - rankOf(b.status) || titleOf(a).localeCompare(titleOf(b), 'en', { numeric: true }),
    )
    .map(subjectRow);
  const label = t`Filter by name or status`;
  const filter = h('input', { type: 'search', class: 'find', placeholder: label, 'aria-label': label });
  filter.addEventListener('input', () => {
    for (const row of rows)
      row.hidden = !row.firstChild?.textContent?.toLowerCase().includes(filter.value.toLowerCase());
  });
  return rows.length === 0 ? [] : [filter, h('div', { class: 'subjects' }, ...rows)];
}

function subjectRow(subject: Subject): HTMLElement {
  const { name, status, test, tally } = subject;
  const facts = [test?.file, tally && t`Runs: ${formatCount(tally.runs)}`].filter(Boolean).join(' \u00b7 ');
  const body = h('div');
  const summary = h('summary', {}, statusTag(status), h('b', {}, name), h('span', { class: 'quiet' }, facts));
  // The history remembers the row, so that it is open again when the user comes back from a run.
  const row = h('details', { open: history.state === titleOf(subject) }, summary, body);
  row.addEventListener('toggle', () => {
    replaceChildren(body, ...(row.open ? subjectDetails(subject, true) : []));
    history.replaceState(row.open ? titleOf(subject) : null, '');
  });
  return row;
}

function throughput(campaign: NonNullable<Results['campaign']>): Child[] {
  const { build, seedsPerMinute, elapsedMs, virtualNs, canary, failpoints } = campaign;
  const rows = [
    [t`seeds per minute`, formatCount(Math.round(seedsPerMinute))],
    [t`real time`, formatShortDuration(elapsedMs * 1e6)],
    [t`virtual time`, formatShortDuration(virtualNs)],
  ];
  if (canary.runs > 0) rows.push([t`canary found (${canary.bug})`, t`${canary.found} of ${canary.runs}`]);
  return [table([t`build`, build], rows), countTable([t`failpoint`, t`times fired`], failpoints)];
}
