/**
 * The terminal report of one run. The verdict comes last, because that is the part still on the screen:
 *
 *     title and description
 *     statistics      one row each; passed checks are only counted, unless `--verbose` is given
 *     violation       the first one, with its explanation; the others are folded without `--verbose`
 *     verdict         followed by the reproduce command and the files
 *
 * Without `--verbose`, the report of a passing built-in scenario fits 24 lines.
 */
import { failureObstacleLines } from '../../sim/report/warnings.ts';
import { pathToFileURL } from 'node:url';
import { formatViolation, plural, seconds, type Style, wrapped } from '../../sim/report/format.ts';
import type { WrittenFiles } from '../../sim/files/run_files.ts';
import { formatVerdict, verdictNameOf, abridge, runNoteLines } from '../../sim/report/verdict.ts';
import {
  countFaults,
  formatLongestOutage,
  formatMetric,
  formatService,
  metricLabel,
} from '../../sim/trace/service_text.ts';
import { formatKnobs, grouped } from '../../sim/base/format_values.ts';
import type { ClusterRestore, RunInfo, Verdict } from '../../sim/trace/run_info.ts';
import type { CheckResult, Violation } from '../../sim/trace/violation.ts';
import { printable } from '../../core/base/bytes.ts';
import { detailsBesides, formatExplanation } from '../../sim/report/explanation_text.ts';
import type { Explanation } from '../../sim/trace/explanation.ts';
import { furtherViolationLines, headlineLines, injectionLines } from '../../sim/report/violation_text.ts';
import { print } from './command.ts';
import { hasOnlyKnownFailures } from '../../sim/trace/known_failure.ts';
import { formatZones } from '../../sim/base/lane.ts';
import { hasSubject } from '../../sim/run/verdict/tested_something.ts';

/** A command's options for a run's report, and the lines that it adds. */
export interface ReportOptions {
  /** Lists every check, goal and knob. */
  readonly verbose?: boolean | undefined;
  /** Extra rows for the statistics section, each formatted with `formatRow`. */
  readonly rows?: readonly string[];
  /** Replaces the run's own verdict line. */
  readonly verdict?: string;
  /** The lines after the verdict, from `formatFooter`. */
  readonly footer: readonly string[];
}

const itemsShown = 3;
const valueIndent = ' '.repeat(14);

/** Formats a run's report, without a final newline. */
export function formatRunReport(info: RunInfo, options: ReportOptions, style: Style): string {
  const { verbose = false, verdict = verdictLine(info, style), footer } = options;
  const [violation] = info.verdict.violations;
  return [
    formatOpening(info, options, style),
    ...(violation === undefined
      ? []
      : formatCauses(violation, info.explanation, style, injectionLines(info))),
    ...furtherViolations(info, verbose, style),
    '',
    verdict,
    ...footer,
  ].join('\n');
}

/** Returns a run's report for `--json`. The fields that only etcd fills are omitted for other systems. */
export function runJson({ detail: _detail, ...info }: RunInfo): object {
  const { lanes, options, summary, linearizations } = info;
  const json = { outcome: verdictNameOf(info.verdict), ...info };
  if (lanes.some(({ service }) => service === 'etcd')) return json;
  const hasMembers = lanes.some(({ kind }) => kind === 'member');
  return {
    ...json,
    options: {
      ...options,
      members: hasMembers ? options.members : undefined,
      bugs: options.bugs.length > 0 ? options.bugs : undefined,
    },
    summary: { ...summary, revision: undefined, elections: summary.elections || undefined },
    linearizations: linearizations.length > 0 ? linearizations : undefined,
  };
}

/**
 * Prints a run's report up to its violation, because explaining that takes a while. Returns a function that
 * prints the rest of the explained run's report.
 */
export function printOpening(
  info: RunInfo,
  options: Omit<ReportOptions, 'footer'>,
  style: Style,
): (explained: RunInfo, footer: readonly string[]) => void {
  print(formatOpening(info, options, style));
  return (explained, footer) => {
    const report = formatRunReport(explained, { ...options, footer }, style);
    print(report.slice(formatOpening(explained, options, style).length + 1));
  };
}

function formatOpening(info: RunInfo, options: Omit<ReportOptions, 'footer'>, style: Style): string {
  const { verbose = false, rows = [] } = options;
  const [violation] = info.verdict.violations;
  const obstacles = failureObstacleLines(info);
  const sections = [
    [
      style(`${info.scenario}  seed ${info.seed}  ${sizesOf(info).join('  ')}`, 'bold'),
      style(wrapped(info.description, ''), 'dim'),
    ],
    [
      ...(info.options.etcd === undefined ? [] : [formatRow('etcd', `upstream ${info.options.etcd}`)]),
      ...statisticRows(info),
      ...zoneRows(info),
      ...knobRows(info, verbose),
      ...(info.input === undefined ? [] : [wrappedRow('input', info.input)]),
      ...diskRows(info, verbose),
      ...(info.summary.restores ?? []).flatMap((restore) => restoreRows(restore, verbose)),
      ...rows,
      ...goalRows(info, verbose),
      ...checkRows(info.verdict, verbose, style),
      ...runNoteLines(info, verbose).map((line) => `  ${line}`),
    ],
    ...(obstacles.length === 0 ? [] : [obstacles.map((line) => `  ${line}`)]),
    ...(violation === undefined ? [] : [formatStatement(violation, info, style)]),
  ];
  return sections.map((lines) => lines.join('\n')).join('\n\n');
}

function restoreRows(restore: ClusterRestore, verbose: boolean): string[] {
  const { kind, atMs, revision, bumpRevision, lostWrites, staleWatchers } = restore;
  const source = kind === 'restoreSnapshot' ? 'from a snapshot' : 'by forcing a new cluster';
  const bump = bumpRevision === 0 ? '' : `, bumped by ${bumpRevision}`;
  const list = (label: string, items: readonly string[]): string => {
    const shown = verbose || items.length <= itemsShown ? items : [...items.slice(0, itemsShown), '...'];
    return wrappedRow('', `${label}: ${items.length}${items.length === 0 ? '' : ` (${shown.join(', ')})`}`);
  };
  return [
    formatRow('restored', `${source} at ${(atMs / 1000).toFixed(1)} s, to revision ${revision}${bump}`),
    list(
      'acknowledged writes lost',
      lostWrites.map(({ request, keys, client }) => `${request}(${keys.join(', ')}) by ${client}`),
    ),
    list(
      'stale watchers',
      staleWatchers.map((each) => `${each.client} on ${each.key} at revision ${each.revision}`),
    ),
  ];
}

/** Formats a labelled line. The value is not wrapped, so that a command or a path can be copied. */
export function formatRow(label: string, value: string): string {
  return `  ${label}`.padEnd(valueIndent.length) + value;
}

/** Formats the lines that end a report: the reproduce command, if there is one, and the written files. */
export function formatFooter(reproduce: string | null, written: WrittenFiles | null): string[] {
  const rows = reproduce === null ? [] : [formatRow('reproduce', reproduce)];
  if (written === null) return rows;
  const report =
    written.report === null
      ? 'not written: run `npm run build` to build the viewer'
      : pathToFileURL(written.report).href;
  return [...rows, formatRow('trace', written.trace), formatRow('report', report)];
}

function verdictLine({ verdict, summary }: RunInfo, style: Style): string {
  const name = verdictNameOf(verdict);
  const idsWith = (wanted: CheckResult['status']): string[] =>
    verdict.checks.filter(({ status }) => status === wanted).map(({ id }) => id);
  if (name === 'failed') return formatVerdict(name, verdict.violations[0]?.id ?? '', style);
  if (name === 'inconclusive')
    return formatVerdict(name, `not decided: ${abridge(idsWith('unknown'))}`, style);
  const time = `${seconds(summary.virtualNs)} of virtual time`;
  if (hasOnlyKnownFailures(verdict))
    return formatVerdict(
      name,
      `no new violation in ${time}, but a known failure of ${abridge(idsWith('known failure'))}`,
      style,
    );
  const waived = idsWith('not guaranteed').length;
  const reason =
    waived === 0
      ? `no violation in ${time}`
      : `the guarantees held for ${time}. The run broke ${plural(waived, 'other property', 'other properties')}, which these faults allow`;
  return formatVerdict(name, reason, style);
}

function wrappedRow(label: string, value: string): string {
  return formatRow(label, wrapped(value, valueIndent).trimStart());
}

/**
 * Counts the run's members, machines and clients for the title, as in `3 members`. Spare machines, which are
 * not part of the initial cluster, are not counted.
 */
function sizesOf({ lanes, options: { spares = 0 } }: RunInfo): string[] {
  return (['member', 'machine', 'client'] as const).flatMap((kind) => {
    const count = lanes.filter((lane) => lane.kind === kind).length - (kind === lanes[1]?.kind ? spares : 0);
    return count > 0 ? [plural(count, kind)] : [];
  });
}

function furtherViolations({ verdict: { violations } }: RunInfo, verbose: boolean, style: Style): string[] {
  const summary = furtherViolationLines(violations).flatMap((line) => [
    '',
    style(wrapped(line, '  '), 'dim'),
  ]);
  if (!verbose) return summary;
  // One bug often violates a property many times, so show the first violation of each property.
  const firsts = violations.filter(({ id }, at) => violations.findIndex((each) => each.id === id) === at);
  return [
    ...summary,
    ...firsts
      .slice(1)
      .flatMap((each) => ['', ...formatMessage(each), ...formatCauses(each, undefined, style)]),
  ];
}

function formatMessage(violation: Violation, emphasize = (line: string): string => line): string[] {
  // An assertion's message has several lines. The bar keeps them from passing for lines of detcd's own.
  const [message = '', ...more] = violation.message.trimEnd().split('\n');
  return [
    emphasize(wrapped(formatViolation({ ...violation, message }), '  ')),
    ...more.map((line) => `    | ${printable(line)}`.trimEnd()),
  ];
}

/** Formats a violation's headline and its message. */
export function formatStatement(violation: Violation, { verdict }: RunInfo, style: Style): string[] {
  const bold = (line: string): string => style(line, 'bold');
  const headline = headlineLines(violation, verdict.violations).map((line) => bold(wrapped(line, '  ')));
  return [...headline, ...formatMessage(violation, headline.length === 0 ? bold : undefined)];
}

/** Formats a violation's details and the `notes` on its run, followed by its explanation or else its time. */
export function formatCauses(
  violation: Violation,
  explanation: Explanation | undefined,
  style: Style,
  notes: readonly string[] = [],
): string[] {
  const time = violation.atNs > 0 ? [style(`  at ${seconds(violation.atNs)}`, 'dim')] : [];
  return [
    // A line keeps its own indentation, without which a diff is misaligned.
    ...detailsBesides(violation, explanation).map((line) => wrapped(line, `    ${/^ */.exec(line)?.[0]}`)),
    ...notes.map((line) => wrapped(line, '  ')),
    ...(explanation === undefined
      ? time
      : ['', ...formatExplanation(explanation).map((line) => `  ${line}`)]),
  ];
}

function statisticRows(info: RunInfo): string[] {
  const { service, calls, messages, revision, traceEvents } = info.summary;
  // Most systems have no revisions.
  const lastRevision = revision > 0 ? `; revision ${grouped(revision)}` : '';
  const operations =
    service === undefined ? 'none' : formatService({ attempts: service.attempts, served: service.served });
  const metrics = Object.entries(info.summary.metrics ?? {})
    .filter(([name]) => name !== 'longestOutageMs')
    .map(([name, value]) => `${metricLabel(name)} ${formatMetric(name, value)}`);
  const hasOnlyCalls = service === undefined && calls !== undefined;
  return [
    ...(hasOnlyCalls ? [] : [formatRow('operations', operations + lastRevision)]),
    ...(service ? [wrappedRow('outage', formatLongestOutage(service.longestOutage))] : []),
    ...(metrics.length === 0 ? [] : [wrappedRow('measured', metrics.join(', '))]),
    ...(calls === undefined ? [] : [formatRow('calls', `${formatService(calls)} (the programs' own)`)]),
    formatRow(
      'messages',
      `${grouped(messages.sent)} sent, ${grouped(messages.delivered)} delivered, ${grouped(messages.dropped)} lost`,
    ),
    formatRow('faults', grouped(countFaults(info))),
    formatRow('events', `${grouped(traceEvents)} in the trace, digest ${info.digest}`),
  ];
}

function zoneRows({ lanes }: RunInfo): string[] {
  const zones = formatZones(lanes);
  return zones === '' ? [] : [wrappedRow('zones', zones)];
}

function knobRows({ options: { knobs = {} } }: RunInfo, verbose: boolean): string[] {
  const count = Object.keys(knobs).length;
  if (count === 0) return [];
  return [wrappedRow('knobs', verbose ? formatKnobs(knobs) : `${count} changed from the defaults`)];
}

/** Returns the rows that list the members with damaged disks. */
function diskRows({ verdict: { damage }, lanes }: RunInfo, verbose: boolean): string[] {
  if (damage === undefined) return [];
  const members = damage.members.map(({ member, faults, copy }) => {
    return `${lanes[member]?.name} ${verbose ? `${faults.join(', ')} ` : ''}(${copy})`;
  });
  const rows = [wrappedRow('disk faults', verbose ? members.join('; ') : abridge(members))];
  return verbose ? [...rows, ...damage.effects.map(({ message }) => wrappedRow('', message))] : rows;
}

function goalRows({ sometimes }: RunInfo, verbose: boolean): string[] {
  if (sometimes.length === 0) return [];
  const listed = verbose ? sometimes : [];
  return [
    formatRow('goals', `${sometimes.filter(({ reached }) => reached).length} of ${sometimes.length} reached`),
    ...listed.map(({ goal, reached }) => `    ${(reached ? 'reached' : 'not reached').padEnd(16)}${goal}`),
  ];
}

/** The label and color of each status, in the order in which they are listed. */
const statusStyles = [
  { status: 'passed', label: 'passed', color: 'green' },
  { status: 'not exercised', label: 'not exercised', color: 'dim' },
  { status: 'not applicable', label: 'not applicable', color: 'dim' },
  { status: 'not guaranteed', label: 'not guaranteed', color: 'yellow' },
  { status: 'known failure', label: 'known failure', color: 'yellow' },
  { status: 'unknown', label: 'inconclusive', color: 'yellow' },
  { status: 'violated', label: 'failed', color: 'red' },
] as const;

function checkRows({ checks, violations }: Verdict, verbose: boolean, style: Style): string[] {
  if (checks.length === 0) return [formatRow('checks', 'none')];
  const groups = statusStyles
    .map((each) => ({ ...each, members: checks.filter(({ status }) => status === each.status) }))
    .filter(({ members }) => members.length > 0);
  const shownMax = {
    passed: 0,
    'not exercised': 0,
    'not applicable': 0,
    'not guaranteed': itemsShown,
    'known failure': Infinity,
    // A violation matters more than these, and names its own property.
    unknown: violations.length > 0 ? 0 : Infinity,
    violated: violations.length > 0 ? 0 : Infinity,
  };
  const listed = groups.flatMap(({ status, label, color, members }) =>
    members.slice(0, verbose ? Infinity : shownMax[status]).map(({ id, detail }) => {
      const suffix = detail === undefined || id === hasSubject.id ? '' : style(`  ${detail.message}`, 'dim');
      return `    ${style(label.padEnd(16), color)}${id}${suffix}`;
    }),
  );
  const counts = groups.map(({ label, members }) => `${members.length} ${label}`).join(', ');
  const hint = listed.length < checks.length ? style(' (--verbose lists them)', 'dim') : '';
  return [formatRow('checks', counts + hint), ...listed];
}
