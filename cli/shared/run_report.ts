/** The terminal report of one run: its summary, and with `--verbose` all else that its file records. */
import { formatKnobs, grouped } from '../../sim/base/format_values.ts';
import { formatZones } from '../../sim/base/lane.ts';
import { formatFigure } from '../../sim/report/figure_text.ts';
import {
  formatVerdict,
  type VerdictWord,
  formatRow,
  formatViolation,
  hanging,
  plural,
  type Style,
  wrappedRow,
} from '../../sim/report/format.ts';
import { formatSummary } from '../../sim/report/summary_text.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { describeIncident } from '../../sim/trace/summary/incident_text.ts';
import type { MeasuredRun } from '../../sim/trace/summary/incidents.ts';
import { outlineOf } from '../../sim/trace/summary/outline.ts';
import {
  formatMetric,
  formatService,
  metricLabel,
  withServedShare,
} from '../../sim/trace/summary/service_text.ts';
import { summaryOf } from '../../sim/trace/summary/summary.ts';
import { isTestRun, testCountsOf } from '../../sim/trace/summary/suite.ts';
import { builtInProfiles } from '../../sim/services/profiles.ts';

/** A command's options for a run's report, and the lines that it adds. */
export interface ReportOptions {
  /** Adds the violation's details and figures, the run's statistics, and every check, goal and knob. */
  readonly verbose?: boolean | undefined;
  /** The first word, for a command whose purpose is to get a failing run (default: the run's outcome). */
  readonly word?: VerdictWord;
  /** The rows that end the summary, each from `formatRow`. */
  readonly footer: readonly string[];
}

/** Formats a run's report, without a final newline. */
export function formatRunReport({ info, trace }: MeasuredRun, options: ReportOptions, style: Style): string {
  const { outcome, failure } = summaryOf(info, builtInProfiles);
  const { verbose = false, word = outcome, footer } = options;
  const { sentence, body } = formatSummary(info, verbose, trace);
  return [
    formatVerdict(word, `${info.explanation?.test ?? info.scenario}, seed ${info.seed}: ${sentence}`, style),
    ...body,
    ...(failure === undefined || verbose ? [formatRow('digest', info.digest)] : []),
    ...footer,
    ...(verbose ? verboseLines(info, style) : []),
  ].join('\n');
}

/**
 * Returns a run's report for `--json`. The fields that only etcd fills are omitted for other systems, and
 * those of a service for a run of tests alone.
 */
export function runJson(run: MeasuredRun): object {
  const { detail: _detail, ...info } = run.info;
  const { lanes, options, summary, linearizations } = info;
  const incidents = outlineOf(run).incidents.map((each) => ({
    ...each,
    message: describeIncident(each, info).message,
  }));
  const json = { ...summaryOf(info, builtInProfiles), incidents, ...info };
  if (lanes.some(({ service }) => service === 'etcd')) return json;
  const hasMembers = lanes.some(({ kind }) => kind === 'member');
  const general = {
    ...json,
    failure: json.failure && {
      ...json.failure,
      bugs: options.bugs.length > 0 ? json.failure.bugs : undefined,
    },
    options: {
      ...options,
      members: hasMembers ? options.members : undefined,
      bugs: options.bugs.length > 0 ? options.bugs : undefined,
    },
    summary: { ...summary, revision: undefined, elections: summary.elections || undefined },
    linearizations: linearizations.length > 0 ? linearizations : undefined,
  };
  if (!isTestRun(info)) return general;
  const { incidents: _incidents, measurement: _measurement, unscriptedOperations: _ids, ...own } = general;
  const { virtualNs, schedulerEvents, traceEvents, metrics } = summary;
  return { ...own, tests: testCountsOf(info), summary: { virtualNs, schedulerEvents, traceEvents, metrics } };
}

function verboseLines(info: RunInfo, style: Style): string[] {
  const sections = [
    (info.explanation?.figures ?? []).flatMap(formatFigure).map((line) => `  ${line}`),
    (summaryOf(info, builtInProfiles).failure?.others ?? []).flatMap((each) => [
      ...hanging('  ', formatViolation(each), 4),
      ...each.details.flatMap(({ message }) => hanging('    ', message, 6)),
    ]),
    [...hanging('  ', info.description, 2), ...statisticRows(info)],
    info.sometimes.map(({ goal, reached }) => `  ${(reached ? 'reached' : 'not reached').padEnd(16)}${goal}`),
    checkLines(info, style),
  ];
  return sections.filter((lines) => lines.length > 0).flatMap((lines) => ['', ...lines]);
}

function statisticRows(info: RunInfo): string[] {
  const { lanes, options, strategies = [], summary, verdict } = info;
  const { service, calls, messages, metrics = {}, revision, traceEvents } = withServedShare(summary);
  const rows = {
    size: isTestRun(info) ? '' : sizesOf(info).join(', '),
    etcd: options.etcd === undefined ? '' : `upstream ${options.etcd}`,
    zones: formatZones(lanes),
    input: info.input ?? '',
    knobs: formatKnobs(options.knobs),
    strategies: strategies.join(', '),
    operations: service === undefined ? '' : formatService(service),
    calls: calls === undefined ? '' : `${formatService(calls)} (the programs' own)`,
    measured: Object.entries(metrics)
      .map(([name, value]) => `${metricLabel(name)} ${formatMetric(name, value)}`)
      .join(', '),
    revision: revision > 0 ? grouped(revision) : '',
    messages: isTestRun(info)
      ? ''
      : `${grouped(messages.sent)} sent, ${grouped(messages.delivered)} delivered, ${grouped(messages.dropped)} lost`,
    events: grouped(traceEvents),
    disks: (verdict.damage?.members ?? [])
      .map(({ member, faults, copy }) => `${lanes[member]?.name} ${faults.join(', ')} (${copy})`)
      .join('; '),
  };
  return [
    ...Object.entries(rows).flatMap(([label, value]) => (value === '' ? [] : wrappedRow(label, value))),
    ...(verdict.damage?.effects ?? []).flatMap(({ message }) => wrappedRow('', message)),
  ];
}

/** Counts the run's members, machines and clients. Spare machines are not part of the initial cluster. */
function sizesOf({ lanes, options: { spares = 0 } }: RunInfo): string[] {
  return (['member', 'machine', 'client'] as const).flatMap((kind) => {
    const count = lanes.filter((lane) => lane.kind === kind).length - (kind === lanes[1]?.kind ? spares : 0);
    return count > 0 ? [plural(count, kind)] : [];
  });
}

/** The label and color of each status, in the order in which they are listed. */
const statusStyles = [
  { status: 'violated', label: 'failed', color: 'red' },
  { status: 'unknown', label: 'inconclusive', color: 'yellow' },
  { status: 'known failure', label: 'known failure', color: 'yellow' },
  { status: 'not guaranteed', label: 'not guaranteed', color: 'yellow' },
  { status: 'passed', label: 'passed', color: 'green' },
  { status: 'not exercised', label: 'not exercised', color: 'dim' },
  { status: 'not applicable', label: 'not applicable', color: 'dim' },
] as const;

function checkLines({ verdict }: RunInfo, style: Style): string[] {
  return statusStyles.flatMap(({ status, label, color }) =>
    verdict.checks
      .filter((check) => check.status === status)
      .map(({ id, detail }) => {
        const suffix = detail === undefined ? '' : style(`  ${detail.message}`, 'dim');
        return `  ${style(label.padEnd(16), color)}${id}${suffix}`;
      }),
  );
}
