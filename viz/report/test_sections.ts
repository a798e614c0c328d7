/** The sections of a test run's report: its failures with their goroutines, its stalls and its tests. */
import { renderField } from '../../sim/base/message.ts';
import { formatShortDuration } from '../../sim/faults/fault.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import {
  describeStallNeed,
  stepsInTests,
  testCountsOf,
  type TestStatus,
  testStatuses,
} from '../../sim/trace/summary/suite.ts';
import type { Violation, ViolationDetail } from '../../sim/trace/violation.ts';
import { type Child, h } from '../drawing/dom.ts';
import { formatCount, t, translatedMessage } from '../model/text.ts';
import { formatStepTime } from './describe_step.ts';

/** A longer table is cut off. */
const rowsMax = 200;
/** The tests that need attention come first. */
const listOrder: readonly TestStatus[] = ['failed', 'unfinished', 'skipped', 'passed'];

const code = (text: string): HTMLElement => h('code', {}, text);

function table(heads: readonly string[], rows: readonly (readonly Child[])[]): Child[] {
  const cells = (row: readonly Child[]): HTMLElement[] => row.map((cell) => h('td', {}, cell));
  return [
    h(
      'table',
      {},
      h('thead', {}, h('tr', {}, ...heads.map((head) => h('th', { scope: 'col' }, head)))),
      h('tbody', {}, ...rows.slice(0, rowsMax).map((row) => h('tr', {}, ...cells(row)))),
    ),
    rows.length > rowsMax ? h('p', { class: 'quiet' }, t`and ${rows.length - rowsMax} more`) : null,
  ];
}

function statusLabel(status: TestStatus): string {
  return { passed: t`passed`, failed: t`failed`, unfinished: t`unfinished`, skipped: t`skipped` }[status];
}

/** Counts the results, as in `2 passed, 1 failed`. */
export function describeTestCounts(info: RunInfo): string {
  const counts = testCountsOf(info);
  return testStatuses
    .filter((status) => counts[status] > 0 || status === 'passed')
    .map((status) => `${formatCount(counts[status])} ${statusLabel(status)}`)
    .join(', ');
}

/** Renders a failure with the test's own message, the hints, and the goroutines at that time. */
export function failureSection(violation: Violation): HTMLElement {
  const { location, details } = violation;
  const output = details.filter(({ role }) => role !== 'hint' && role !== 'goroutines');
  const hints = details.filter(({ role }) => role === 'hint');
  const groups = details.filter(({ role }) => role === 'goroutines');
  return h(
    'section',
    { class: 'test-failure' },
    h('h2', {}, translatedMessage(violation)),
    location && h('p', {}, code(`${location.file}:${location.line}`)),
    output.length === 0 ? null : h('pre', {}, output.map(translatedMessage).join('\n')),
    ...hints.map((hint) => h('p', {}, translatedMessage(hint))),
    ...(groups.length === 0
      ? []
      : [
          h('h3', {}, t`Goroutines when it failed`),
          ...table([t`Count`, t`State`, t`Line`, t`Function`, t`Started at`], groups.map(goroutineRow)),
        ]),
  );
}

function goroutineRow({ fields }: ViolationDetail): Child[] {
  const text = (name: string): string => renderField(name, fields[name] ?? '', translatedMessage);
  return [text('count'), text('activity'), ...['line', 'function', 'createdAt'].map(text).map(code)];
}

/** Renders the run's stalls, and whether its failure needs them. Returns null if there is nothing to show. */
export function stallSection(info: RunInfo): HTMLElement | null {
  const { testStalls, explanation, verdict } = info;
  const need = describeStallNeed(info);
  if (testStalls === undefined && need === undefined) return null;
  const { count = 0, longestNs = 0, list = [] } = testStalls ?? {};
  const rows = list.map(({ stallNs, line, visit, test }) => [
    formatShortDuration(stallNs),
    code(line.split('/').slice(-2).join('/')),
    String(visit),
    test,
  ]);
  const canShrink = count > 0 && verdict.violations.length > 0 && explanation?.shrunk === undefined;
  return h(
    'section',
    { class: 'test-stalls' },
    h('h2', {}, t`Stalls`),
    need && h('p', {}, h('strong', {}, translatedMessage(need))),
    count > 1 ? h('p', {}, t`${count} stalls of up to ${formatShortDuration(longestNs)}.`) : null,
    canShrink
      ? h('p', {}, t`To find those that the failure needs, run:`, ' ', code('npx detcd shrink'))
      : null,
    ...(rows.length === 0 ? [] : table([t`Length`, t`Line`, t`Visit`, t`Test`], rows)),
  );
}

/** Renders the steps that lead to an explained failure. Returns null if there are none. */
export function stepSection({ explanation }: RunInfo): HTMLElement | null {
  const rows = stepsInTests(explanation?.steps ?? []).map(({ atNs, label }) => [
    formatStepTime(atNs),
    translatedMessage(label),
  ]);
  if (rows.length === 0) return null;
  return h('section', {}, h('h2', {}, t`What led to it`), ...table([t`Time`, t`What happened`], rows));
}

/** Lists the tests by their result. */
export function testSection({ activity }: RunInfo): HTMLElement {
  const files = activity?.tests ?? [];
  const all = files.flatMap(({ file, tests }) => tests.map((test) => ({ file, test })));
  const rows = listOrder.flatMap((status) =>
    all
      .filter(({ test }) => (test[status] ?? 0) > 0)
      .map(({ file, test }) => [
        h('span', { class: `test-${status}` }, statusLabel(status)),
        files.length > 1 || test.name === '' ? `${file} ${test.name}` : test.name,
      ]),
  );
  return h('section', {}, h('h2', {}, t`Tests`), ...table([t`Result`, t`Test`], rows));
}
