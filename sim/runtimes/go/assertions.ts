/**
 * Turns the assertions inside a Go program (see antithesis_sdk.ts) into properties and coverage goals.
 *
 *     assertion              violated if    its goal is reached if
 *     Always                 it is false    it runs
 *     AlwaysOrUnreachable    it is false
 *     Unreachable            it runs
 *     Sometimes                             it is true
 *     Reachable                             it runs
 *
 * A dependency's goals are optional: they describe its authors' tests, and a scenario may use little of it.
 */
import { msg, verbatim } from '../../base/message.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { World } from '../../run/world/world.ts';
import type { Property } from '../../trace/violation.ts';
import type { GoAssertion } from './antithesis_sdk.ts';
import { type GoBuild, isReleased } from './build.ts';
import { withoutVersion } from './symbols.ts';

/** The SDK's record. A process sends one when an assertion is first true, and one when it is first false. */
interface AssertionRecord {
  readonly assert_type: 'always' | 'sometimes' | 'reachability';
  readonly message: string;
  /** False if the record only announces the assertion. */
  readonly hit: boolean;
  readonly must_hit: boolean;
  readonly condition: boolean;
  readonly details?: object | null;
  readonly location: { readonly file: string; readonly function: string; readonly begin_line: number };
}

const propertyOf = (message: string): Property => ({
  id: `assertion/${message}`,
  guarantee: 'This assertion in the program never fails.',
});

/** Lists an assertion in the run's result, even if it never runs. */
export function declareAssertion(world: World, { message, isGoal, isDependency }: GoAssertion): void {
  if (isGoal) world.declareGoal(message, { isOptional: isDependency });
  else world.declare(propertyOf(message));
}

/** Handles one record of the SDK's output. Those for guidance and lifecycle events have no effect. */
export function handleSdkOutput(host: ProcessHost, build: GoBuild, json: string): void {
  const record = parseAssertion(json);
  if (record === undefined) return;
  const { world } = host;
  const { assert_type: type, must_hit: isGoal, message, condition, location } = record;
  const isDependency = isReleased(build.program) || location.file !== withoutVersion(location.file);
  declareAssertion(world, { message, isGoal, isDependency });
  if (!record.hit) return;
  if (type === 'always') world.declare(propertyOf(message));
  if (isGoal && (condition || type !== 'sometimes')) world.reached(message);
  const hasFailed = (type === 'always' && !condition) || (type === 'reachability' && !isGoal);
  if (hasFailed) reportFailure(host, record);
}

function parseAssertion(json: string): AssertionRecord | undefined {
  // A double would round a 64-bit id or hash, so a long integer becomes a string.
  const stringOrNumber = /"(?:\\.|[^"\\])*"|[\d.eE+-]+/g;
  const exact = json.replaceAll(stringOrNumber, (token) =>
    /^-?\d{16,}$/.test(token) ? `"${token}"` : token,
  );
  const record = (JSON.parse(exact) as { antithesis_assert?: AssertionRecord }).antithesis_assert;
  // A lifecycle event can have any name.
  return record?.location === undefined ? undefined : record;
}

function reportFailure(host: ProcessHost, record: AssertionRecord): void {
  const { world, name: machine } = host;
  const { message: assertion, location } = record;
  const failure =
    record.assert_type === 'always'
      ? msg('go/assertion-false', '{machine} failed the assertion "{assertion}"', { machine, assertion })
      : msg('go/assertion-reached', '{machine} reached code that it asserts is unreachable: "{assertion}"', {
          machine,
          assertion,
        });
  const details = Object.entries(record.details ?? {}).map(
    ([name, value]) => `${name}: ${JSON.stringify(value)}`,
  );
  world.report(
    propertyOf(assertion),
    // A known failure can match the details only as a field.
    { ...failure, fields: { ...failure.fields, details: details.join(', ') } },
    {
      location: {
        file: withoutVersion(location.file),
        line: location.begin_line,
        function: location.function,
      },
      details: details.map(verbatim),
      evidence: host.machine.cause < 0 ? [] : [host.machine.cause],
    },
  );
}
