/**
 * The details of a failure of the baseline. That is usually a mistake in a new test, so the failure quotes
 * what the programs and the databases have logged about it, and names the field to edit.
 */
import { groupBy } from '../../base/group_by.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { argument, Kind, logLevelNames } from '../../trace/kinds.ts';
import { hintDetail, logLineDetail, type Violation } from '../../trace/violation.ts';
import { dataAccessOf } from '../machines/data_access.ts';
import { fullySimulated } from '../machines/process.ts';
import type { Attempt } from '../workload/attempt.ts';
import type { LogLine } from '../world/logs.ts';
import type { World } from '../world/world.ts';

/** The kinds of service that have the options `env`, `args` and `files`. */
const configurableKinds = ['node', 'go'];
const programLinesMax = 8;
const databaseLinesMax = 3;
const lineLengthMax = 500;

/** Returns the violation with that advice. `attempts` are the workload's operations that have ended. */
export function withBaselineAdvice(
  world: World,
  violation: Violation,
  attempts: readonly Attempt[],
): Violation {
  // The user's properties do not count in the baseline, and an obstacle has its own advice.
  if (violation.scope === 'scenario' || violation.id === fullySimulated.id) return violation;
  const { databases, advisers } = dataAccessOf(world);
  const groupOf = (machine: unknown): string | undefined =>
    world.lanes.find(({ name }) => name === machine)?.group;
  const lines = world.logs.lines.filter(
    ({ atNs, machine }) => atNs <= violation.atNs && groupOf(machine) !== undefined,
  );
  const isOfDatabase = ({ machine }: LogLine): boolean => databases.has(groupOf(machine) ?? '');
  const errors = lines.filter((line) => isOfDatabase(line) && isError(world, line));
  // A process that has failed quotes its own lines.
  const failed = groupOf(violation.fields['machine']);
  const request = attempts.findLast(({ startNs }) => startNs <= violation.atNs);
  const sinceNs = failed === undefined ? (request?.startNs ?? Infinity) : Infinity;
  const quoted = [
    ...lines.filter((line) => !isOfDatabase(line) && line.atNs >= sinceNs).slice(-programLinesMax),
    // A restart repeats its errors, with other process ids.
    ...[...groupBy(errors, ({ text }) => text.replaceAll(/\d+/g, '')).values()]
      .map(([first]) => first)
      .slice(-databaseLinesMax),
  ].sort((a, b) => a.event - b.event);
  const advice = advisers.flatMap((advise) => advise());
  const details = [
    ...violation.details,
    ...quoted.map(({ atNs, machine, text }) => logLineDetail(atNs, machine, text.slice(0, lineLengthMax))),
    ...[...advice, ...nameFields(world, failed, request !== undefined)].map(hintDetail),
  ];
  return { ...violation, details };
}

function isError({ trace }: World, { event }: LogLine): boolean {
  return (
    trace.kinds[event] === Kind.log && logLevelNames[trace.arg(event, argument('log', 'level'))] === 'error'
  );
}

/** `failed` is the service whose process has failed, if the violation names one. */
function nameFields({ lanes }: World, failed: string | undefined, hasRequest: boolean): StructuredMessage[] {
  const programs = lanes.filter(({ service = '' }) => configurableKinds.includes(service));
  const names = [...new Set(programs.flatMap(({ group }) => group ?? []))].filter(
    (name) => name === (failed ?? name),
  );
  if (names.length === 0 || (failed === undefined && !hasRequest)) return [];
  const fields = { fields: names.map((name) => `\`machines.${name}\``) };
  return [
    failed === undefined
      ? msg(
          'baseline/edit-workload',
          'If the request is wrong, edit `workload`. If the configuration is, edit `env` or `args` in {fields}.',
          fields,
        )
      : msg(
          'baseline/edit-machine',
          'If the configuration is wrong, edit `env`, `args` or `files` in {fields}.',
          fields,
        ),
  ];
}
