/**
 * Checks the history of clients that retry. The attempts of one write count as one operation, which lasts
 * from the first call to the first response:
 *
 *     c1  append(a, "x") |--- timeout      |--- refused     |---| = "x"         |---| = "x"
 *                        |--------------------------------------|               a repeated response
 *
 * As operations of their own, the attempts without a response would make the search exponential.
 */
import { msg } from '../../sim/base/message.ts';
import { checkAgainstModel } from '../../sim/checkers/linearizability/check.ts';
import { dataText, impossible, type Model } from '../../sim/checkers/linearizability/model.ts';
import type { CheckReport } from '../../sim/run/scenario/service.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import { type Command, describeCommand } from './clients.ts';
import { helpFor, labProperties, linearizabilityRule } from './properties.ts';
import { type Attempt, idOf, violationOf } from './responses.ts';

const stepsMax = 5_000_000;

const storeModel: Model<string, Command, unknown> = {
  initial: '',
  part: ({ key }) => key,
  writes: ({ op }) => op !== 'get',
  step(state, { op, value }, output) {
    const next = op === 'get' ? state : op === 'put' ? value : state + value;
    return output === undefined || output === next ? next : impossible;
  },
  describe: (input, output) =>
    describeCommand(input) + (output === undefined ? '' : ` = ${dataText(output)}`),
  describeState: (state) => msg('lab/value-is', 'the value is {value}', { value: dataText(state) }),
};

/** Returns one operation for each request, by its id. A request that was only ever refused has none. */
function requestsOf(history: readonly Attempt[]): Map<string | undefined, Attempt> {
  const requests = new Map<string | undefined, Attempt>();
  for (const attempt of history) {
    const id = idOf(attempt.input);
    const { callNs, callSequence, outcome } = requests.get(id) ?? attempt;
    if (attempt.outcome.status !== 'fail' && !(requests.has(id) && outcome.status === 'ok'))
      requests.set(id, { ...attempt, callNs, callSequence });
  }
  return requests;
}

/** Returns the first response that has one write twice, or that differs from the request's first response. */
export function findRepetition(history: readonly Attempt[]): Violation | undefined {
  const requests = requestsOf(history);
  for (const attempt of history) {
    const { input, outcome, client = input.client } = attempt;
    const first = requests.get(idOf(input))?.outcome;
    if (outcome.status !== 'ok' || first?.status !== 'ok') continue;
    const { output } = outcome;
    const writes: string[] = (typeof output === 'string' ? output.match(/\S+ /g) : null) ?? [];
    const write = writes.find((each, at) => writes.indexOf(each) < at);
    if (write === undefined && (outcome === first || dataText(output) === dataText(first.output))) continue;
    const fields = { request: describeCommand(input), client, response: dataText(output) };
    const message =
      write === undefined
        ? msg(
            'lab/responses-differ',
            '{request} of {client} returned {first}, but its retry returned {response}',
            {
              ...fields,
              first: dataText(first.output),
            },
          )
        : msg(
            'lab/applied-twice',
            'the write of {write} took effect twice: {request} of {client} returned {response}',
            {
              ...fields,
              write: dataText(write),
            },
          );
    return violationOf(labProperties.exactlyOnce, message, attempt);
  }
  return undefined;
}

/** Checks that the requests are linearizable. */
export function checkLinearizability(history: readonly Attempt[]): CheckReport {
  const report = checkAgainstModel([...requestsOf(history).values()], storeModel, { stepsMax });
  const help = helpFor(linearizabilityRule, 'clients');
  return {
    ...report,
    violations: report.violations.map((each) => ({ ...each, details: [...each.details, ...help] })),
  };
}
