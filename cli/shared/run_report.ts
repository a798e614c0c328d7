/**
 * What one run came to, as a person reads it: verdict, numbers, checks, goals. (`detcd report` is about
 * swarms: swarm_report.ts.)
 */
import { knobText } from '../../sim/base/moment_text.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { grouped, plural, seconds, type Style, violationText, wrapped } from '../../sim/api/format.ts';
import type { Violation } from '../../sim/trace/violation.ts';

/** What a person reads after a run. */
export function report(info: RunInfo, style: Style): string {
  const { summary, verdict } = info;
  const out: string[] = [];
  const title = `${info.scenario}  seed ${info.seed}  ${sizesOf(info).join('  ')}`;
  out.push(style(title, 'bold'), style(wrapped(info.sentence, ''), 'dim'), '');
  const lost = verdict.checks.filter(({ status }) => status === 'not guaranteed').length;
  const time = `${seconds(summary.virtualNs)} of virtual time`;
  out.push(
    !verdict.passed
      ? style(
          verdict.violations[0] === undefined ? undecided : `VIOLATED  ${verdict.violations[0].id}`,
          'red',
        )
      : lost === 0
        ? style(`PASSED  every guarantee held for ${time}`, 'green')
        : style(
            `PASSED  what is promised${verdict.damage === undefined ? '' : ' on such disks'} held for ${time}; lost: ${plural(lost, 'guarantee')}`,
            'yellow',
          ),
  );
  for (const violation of verdict.violations.slice(0, violationsShown))
    out.push('', ...violationLines(violation, style));
  const more = verdict.violations.length - violationsShown;
  if (more > 0) out.push('', `  and ${plural(more, 'more violation')}; the timeline has all of them`);
  out.push(
    '',
    ...numbers(info),
    ...bounds(info),
    ...disks(info),
    '',
    ...checks(info, style),
    ...goals(info, style),
  );
  return out.join('\n');
}

/** `3 members`, `2 machines`, `1 client`: the kinds of lanes that the run has. Spares do not count. */
function sizesOf({ lanes, options: { spares = 0 } }: RunInfo): string[] {
  return (['member', 'machine', 'client'] as const).flatMap((kind) => {
    const count = lanes.filter((lane) => lane.kind === kind).length - (kind === lanes[1]?.kind ? spares : 0);
    return count > 0 ? [plural(count, kind)] : [];
  });
}

const undecided =
  'UNDECIDED  too many orders to try, which is no pass: take fewer --clients or a shorter --duration';
const violationsShown = 3;

function violationLines(violation: Violation, style: Style): string[] {
  const head = wrapped(violationText(violation), '  ');
  const where = violation.atNs > 0 ? style(`  at ${seconds(violation.atNs)}`, 'dim') : '';
  return [
    style(head, 'bold'),
    ...violation.details.map((line) => wrapped(line.message, '    ')),
    where,
  ].filter((line) => line !== '');
}

/** Bounds that are not the standard ones, on lines of their own. */
function bounds({ options }: RunInfo): string[] {
  const turned = knobText(options.knobs);
  return turned === '' ? [] : [`  bounds      ${wrapped(turned, '              ').trimStart()}`];
}

function numbers(info: RunInfo): string[] {
  // Most systems have neither revisions nor elections.
  const { operations, messages, revision, elections } = info.summary;
  const total = operations.ok + operations.fail + operations.unknown;
  return [
    `  operations  ${grouped(total)}: ${grouped(operations.ok)} ok, ${grouped(operations.fail)} refused, ${grouped(operations.unknown)} unknown${revision > 0 ? `; revision ${grouped(revision)}` : ''}`,
    `  messages    ${grouped(messages.sent)} sent, ${grouped(messages.delivered)} delivered, ${grouped(messages.dropped)} lost`,
    `  trouble     ${plural(info.faultSchedule.length, 'intervention')}, ${plural(info.summary.crashes, 'crash', 'crashes')}${elections > 0 ? `, ${plural(elections, 'election')}` : ''}`,
    `  events      ${grouped(info.summary.traceEvents)} in the trace, digest ${info.digest}`,
  ];
}

/** Which disks were damaged, and what that cost. */
function disks({ verdict, lanes }: RunInfo): string[] {
  const { damage } = verdict;
  if (damage === undefined) return [];
  const members = damage.members.map(
    ({ member, faults, copy }) => `${lanes[member]?.name} ${faults.join(', ')} (${copy})`,
  );
  const lines = [`  disks       ${members.join('; ')}`];
  if (damage.safetyLostNs >= 0)
    lines.push(
      `              from ${seconds(damage.safetyLostNs)} on more members could forget than Raft survives`,
    );
  else if (damage.availabilityLost)
    lines.push('              too many were stopped at once to make a quorum');
  for (const { message } of damage.expected.slice(0, violationsShown))
    lines.push(`              not promised: ${message}`);
  const more = damage.expected.length - violationsShown;
  if (more > 0) lines.push(`              and ${more} more`);
  return lines;
}

const marks = {
  passed: ['ok  ', 'green'],
  violated: ['FAIL', 'red'],
  unknown: ['??  ', 'yellow'],
  'not guaranteed': ['lost', 'yellow'],
} as const;

function checks(info: RunInfo, style: Style): string[] {
  return info.verdict.checks.map((check) => {
    const [mark, colour] = marks[check.status];
    return `  ${style(mark, colour)}  ${check.id}${check.detail === undefined ? '' : style(`  ${check.detail.message}`, 'dim')}`;
  });
}

function goals(info: RunInfo, style: Style): string[] {
  if (info.sometimes.length === 0) return [];
  return [
    '',
    ...info.sometimes.map(({ goal, reached }) => {
      return `  ${reached ? style('seen', 'green') : style('not ', 'yellow')}  ${goal}`;
    }),
  ];
}
