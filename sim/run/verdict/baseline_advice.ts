/**
 * The advice for a baseline that has not passed. That is usually a mistake in a new test, so the advice
 * quotes the programs' output and their failed calls, and names the field to edit.
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import { callsOf } from '../../trace/queries/listings.ts';
import { withoutColours } from '../../trace/log_formats.ts';
import { hintDetail, logLineDetail, type Violation, type ViolationDetail } from '../../trace/violation.ts';
import { dataAccessOf } from '../machines/data_access.ts';
import { fullySimulated } from '../machines/process.ts';
import type { Attempt } from '../workload/attempt.ts';
import type { LogLine } from '../world/logs.ts';
import type { World } from '../world/world.ts';
import type { AnyService } from '../scenario/service.ts';

type Services = Readonly<Record<string, AnyService>>;
type Quote = Pick<LogLine, 'atNs' | 'machine' | 'text'>;

/** Of a longer output, the first and the last lines are shown. */
const [firstLines, lastLines] = [5, 3];
const failedCallsMax = 3;
const lineLengthMax = 500;
const requestLengthMax = 80;
const stackFrame = /^(?:\s+at |\t)/;

/** Returns a violation of the baseline with that advice. `attempts` are the workload's ended operations. */
export function withBaselineAdvice(
  world: World,
  services: Services,
  violation: Violation,
  attempts: readonly Attempt[],
): Violation {
  // The user's properties do not count in the baseline, and an obstacle has its own advice.
  if (violation.scope === 'scenario' || violation.id === fullySimulated.id) return violation;
  const failed = world.lanes.find(({ name }) => name === violation.fields['machine'])?.group;
  // A process that has failed quotes its own lines.
  const request =
    failed === undefined ? attempts.findLast(({ startNs }) => startNs <= violation.atNs) : undefined;
  const advice = baselineAdvice(world, services, violation.atNs, request, failed);
  return { ...violation, details: [...violation.details, ...advice] };
}

/** Returns the advice on what failed by `endNs`: a `request`, or else a process of the service `failed`. */
export function baselineAdvice(
  world: World,
  services: Services,
  endNs: number,
  request?: Attempt,
  failed?: string,
): ViolationDetail[] {
  // An earlier error, such as that of a probe during the boot, has not stopped the program.
  const startNs = request?.startNs ?? 0;
  const quotes = [
    ...outputBetween(world, request?.startNs ?? Infinity, endNs),
    ...failedCalls(world, startNs, endNs),
  ];
  const hints = [
    ...dataAccessOf(world).advisers.flatMap((advise) => advise(startNs)),
    ...nameFields(services, request, failed),
  ];
  return [
    ...quotes
      .sort((a, b) => a.atNs - b.atNs)
      .map(({ atNs, machine, text }) => logLineDetail(atNs, machine, text.slice(0, lineLengthMax))),
    ...hints.map(hintDetail),
  ];
}

function outputBetween(world: World, startNs: number, endNs: number): Quote[] {
  const { databases } = dataAccessOf(world);
  const programs = world.lanes.filter(({ group }) => group !== undefined && !databases.has(group));
  const lines = world.logs.lines
    .filter(
      ({ atNs, machine }) =>
        atNs >= startNs && atNs <= endNs && programs.some(({ name }) => name === machine),
    )
    .flatMap((line) =>
      withoutColours(line.text)
        .split('\n')
        .map((text) => ({ ...line, text })),
    )
    .filter(({ text }) => text.trim() !== '' && !stackFrame.test(text));
  return [...lines.slice(0, firstLines), ...lines.slice(firstLines).slice(-lastLines)];
}

/** Returns the last different errors that the programs have got from a database or another server. */
function failedCalls({ trace, lanes }: World, startNs: number, endNs: number): Quote[] {
  const calls = callsOf({ trace, info: { lanes } }).filter(
    ({ status, machine, atNs }) =>
      status === 'fail' &&
      atNs >= startNs &&
      atNs <= endNs &&
      lanes.some(({ name, kind }) => name === machine && kind === 'machine'),
  );
  return [...Map.groupBy(calls, ({ response = '' }) => response.replaceAll(/\d+/g, '')).values()]
    .slice(-failedCallsMax)
    .map(([{ atNs, machine, request, response }]) => ({
      atNs,
      machine,
      text: `${request.length > requestLengthMax ? `${request.slice(0, requestLengthMax)}...` : request} => ${response}`,
    }));
}

function nameFields(services: Services, request?: Attempt, failed?: string): StructuredMessage[] {
  const fields = Object.keys(services)
    .filter((name) => services[name]?.isConfigurable === true)
    .filter((name) => request !== undefined || name === failed)
    .map((name) => `\`machines.${name}\``);
  if (fields.length === 0) return [];
  return [
    request === undefined
      ? msg(
          'baseline/edit-machine',
          'If the configuration is wrong, edit `env`, `args` or `files` in {fields}.',
          { fields },
        )
      : msg(
          'baseline/edit-workload',
          'If the request is wrong, edit `workload`. If the configuration is, edit `env` or `args` in {fields}.',
          { fields },
        ),
  ];
}
