/** The sections about one test, scenario or variant: its findings, fault grid, properties and runs. */
import type { GridCell, RunIndex } from '../../sim/trace/summary/results.ts';
import { injectedBugsOf } from '../../sim/trace/summary/summary.ts';
import { group, sum } from 'd3';
import { type Child, h } from '../drawing/dom.ts';
import { formatCount, t, translatable, translated, translatedMessage } from '../model/text.ts';
import { describeService, noteList } from '../panels/verdict_notes.ts';
import type { MergedFinding } from './findings.ts';
import { openRun, runAt, runName, type TalliedSubject, wayToOpen } from './open_run.ts';
import { folded, section, shareOfRuns, statusLabels, table, withArrowKeys } from './parts.ts';
import { builtInProfiles } from '../../sim/services/profiles.ts';

/** Names what a run's button does. A saved page cannot repeat a run, and shows its command instead. */
function actionLabel(subject: TalliedSubject, index: RunIndex): string {
  const name = runName(runAt(subject, index));
  return wayToOpen(subject, index) === null ? t`Show the command of ${name}` : t`Open ${name}`;
}

function runButton(subject: TalliedSubject, index: RunIndex, kind: string, ...content: Child[]): HTMLElement {
  const title = runName(runAt(subject, index));
  return h('button', { class: kind, title, onclick: () => void openRun(subject, index) }, ...content);
}

/** Returns a subject's totals, and its longest outage with a link to that run. */
export function figuresOf(subject: TalliedSubject): HTMLElement {
  const { runs, faults, service, outageRun } = subject.tally;
  return h(
    'p',
    { class: 'figures' },
    [...describeService(service), t`${faults} faults in ${runs} runs.`].join(' '),
    ' ',
    outageRun === undefined ? null : runButton(subject, outageRun, 'chip', actionLabel(subject, outageRun)),
  );
}

/** Returns a finding, with links to its smallest runs. */
export function findingCard({ parts, runs }: MergedFinding<TalliedSubject>): HTMLElement {
  const [{ subject, id, messages, outcome, examples, described }] = parts;
  const [headline, ...details] = messages.map(translatedMessage);
  const [smallest] = examples;
  const links = parts
    .flatMap((part) => part.examples.map((index) => ({ owner: part.subject, index })))
    .filter(({ owner, index }) => wayToOpen(owner, index) !== null)
    .map(({ owner, index }, at) => {
      const run = runAt(owner, index);
      const seed = parts.length === 1 ? runName(run) : `${owner.name}, ${runName(run)}`;
      const name = run.saved === undefined ? seed : t`the report of ${seed}`;
      if (at > 0) return runButton(owner, index, 'chip', name);
      const isSmallest = parts.length === 1 && runs > 1 && index === smallest;
      return runButton(
        owner,
        index,
        'chip leading',
        isSmallest ? t`Open the smallest run: ${name}` : t`Open ${name}`,
      );
    });
  const bugs = examples
    .slice(0, 1)
    .flatMap((index) => injectedBugsOf(runAt(subject, index).options.bugs, builtInProfiles));
  const label = {
    ...statusLabels,
    passed: translatable('known failure'),
    failed: bugs.length > 0 ? translatable('failed') : translatable('new failure'),
  }[outcome];
  const tag = h('span', { class: 'tag' }, translated(label));
  return h(
    'article',
    { class: `finding is-${outcome === 'passed' ? 'known' : outcome}` },
    h(
      'p',
      { class: 'chips quiet' },
      tag,
      parts.map((part) => part.subject.name).join(', '),
      h('code', {}, id),
      shareOfRuns(
        runs,
        sum(parts, (part) => part.subject.tally.runs),
      ),
      bugs.length === 0 ? null : h('b', {}, t`injected bug: ${bugs.join(', ')}`),
    ),
    h('h3', {}, headline),
    ...details.map((text) => h('p', {}, text)),
    links.length === 0 && smallest !== undefined
      ? h('pre', { tabindex: 0 }, runAt(subject, described ?? smallest).command)
      : withArrowKeys(h('p', { class: 'chips' }, ...links)),
  );
}

/** Returns the grid of fault families against machines. */
export function gridSection(subject: TalliedSubject): HTMLElement | null {
  const { machines, cells, untestedFamilies } = subject.tally;
  const rows = [...group(cells, ({ family }) => family)]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([family, own]) => [
      family,
      ...machines.map((name) => gridCell(own.find(({ machine }) => machine === name))),
    ]);
  const untested = untestedFamilies.map((family) => h('span', { class: 'untested' }, family));
  return section(t`Faults and machines`, t`The faults that reached each machine, in all runs.`, [
    h('div', { class: 'fault-grid' }, table([t`fault`, ...machines], rows)),
    untested.length === 0
      ? null
      : h('p', { class: 'chips quiet' }, t`Not tested on any machine:`, ...untested),
  ]);
}

function gridCell(cell: GridCell | undefined): HTMLElement {
  return cell === undefined
    ? h('span', { class: 'untested' }, t`not tested`)
    : h('span', { class: 'tested' }, t`${cell.tries} tries`);
}

const propertiesShown = 8;

/** Returns the properties, the goals, the list of runs and the notes. */
export function coverageSections(subject: TalliedSubject): Child[] {
  const { properties, goals, runs, listed } = subject.tally;
  const heads = [t`property`, t`violated`, t`exercised in`];
  const rows = properties
    .toSorted((a, b) => b.violated - a.violated || a.runs - b.runs)
    .map(({ id, violated, runs: count }) => [
      id,
      violated === 0 ? '' : h('span', { class: 'tag is-failed' }, formatCount(violated)),
      shareOfRuns(count, runs),
    ]);
  const goalRows = goals
    .toSorted((a, b) => a.reached - b.reached)
    .map(({ goal, reached }) => [translated(goal), shareOfRuns(reached, runs)]);
  const seeds = listed.map((run, index) =>
    runButton(
      subject,
      index,
      `chip ${run.passed ? '' : 'is-failed'}`,
      `${run.passed ? '\u2713' : '\u2717'} ${runName(run)}`,
    ),
  );
  // The table of properties replaces some of the notes.
  const notes = subject.tally.notes.filter(({ status }) => status !== 'not exercised');
  const runsTitle =
    listed.length === runs ? t`Runs: ${formatCount(runs)}` : t`${formatCount(listed.length)} of ${runs} runs`;
  return [
    section(t`Properties`, t`The runs in which each property had something to check.`, [
      table(heads, rows.slice(0, propertiesShown)),
      folded(t`and ${rows.length - propertiesShown} more`, table(heads, rows.slice(propertiesShown))),
      table([t`goal`, t`reached in`], goalRows),
    ]),
    section(t`Notes on the verdict`, '', [noteList({ ...subject.tally, notes })]),
    folded(runsTitle, withArrowKeys(h('p', { class: 'chips seeds' }, ...seeds))),
  ];
}
