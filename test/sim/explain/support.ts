import { expect } from 'vitest';
import { explained } from '../../../sim/report/explained_run.ts';
import type { ExplainOptions } from '../../../sim/explain/explain.ts';
import { type RunRequest, runScenario } from '../../../sim/run/run.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import type { RunFile } from '../../../sim/trace/codec.ts';
import type { Explanation, Step } from '../../../sim/trace/explanation.ts';
import { scenarioOf } from '../runtimes/node/project.ts';
import { falseStatements } from './false_statements.ts';

/**
 * Runs a request that must fail, explains it, and checks the explanation against the trace. An explanation
 * exists only if the replay had the same digest.
 */
export function explain(
  request: Omit<RunRequest, 'seed'> & { seed?: string },
  options: ExplainOptions = {},
): RunFile & { explanation: Explanation } {
  const complete = { seed: '1', ...request };
  const original = runScenario(complete);
  expect(original.info.verdict.violations).not.toEqual([]);
  const file = explained(complete, original, options);
  expect(file.info.explanation, 'capturing must not change the run').toBeDefined();
  expect(falseStatements(file)).toEqual([]);
  return { ...file, explanation: file.info.explanation as Explanation };
}

/** One line per step: its columns, its label, and what became of a message and its reply. */
export function outline({ columns, steps }: Pick<Explanation, 'columns' | 'steps'>): string[] {
  const nameOf = (column: number): string => columns[column]?.name ?? '';
  return steps.map((step: Step) => {
    if (step.kind === 'fault' || step.kind === 'violation') return step.kind;
    if (step.kind !== 'message') return `${nameOf(step.column)}: ${step.label.message}`;
    const reply = step.reply === undefined ? '' : ` => ${step.reply.label.message}`;
    return `${nameOf(step.from)} > ${nameOf(step.to)} ${step.fate.status}: ${step.label.message}${reply}`;
  });
}

const buyer = `import { setTimeout as sleep } from 'node:timers/promises';
setInterval(() => {}, 70).unref();
for (let item = 1; item <= 3; ) {
  await sleep(400);
  try {
    const response = await fetch('http://counter/take' + (process.env.QUERY ?? ''), {
      method: 'POST',
      headers: JSON.parse(process.env.HEADERS ?? '{"x-mark":"REQUEST-HEADER"}'),
      body: JSON.stringify({ item, ...JSON.parse(process.env.BODY ?? '{}') }),
      signal: AbortSignal.timeout(500),
    });
    await response.json();
    item += 1;
  } catch {}
}`;

const counter = `import { createServer } from 'node:http';
let stock = 3;
function take(item) {
  const password = 'SECRET-in-source';
  if (--stock < 0 && process.env.STRICT) throw new RangeError('stock is negative');
  console.log('taken', { item, stock }, ...JSON.parse(process.env.LOG ?? '[]'));
}
createServer((request, response) => {
  let body = '';
  request.on('data', (part) => (body += part));
  request.on('end', () => {
    take(JSON.parse(body).item);
    response.end(JSON.stringify({ stock }));
  });
}).listen(80);`;

/** A buyer retries its second request, because a partition drops the response. The counter takes it twice. */
export function lostResponse(
  check: Scenario['check'],
  env: Record<string, string> = {},
): Omit<RunRequest, 'seed'> {
  return {
    scenario: scenarioOf({ 'counter.mjs': counter, 'buyer.mjs': buyer }, (program) => ({
      machines: { counter: program('counter.mjs', { env }), buyer: program('buyer.mjs', { env }) },
      durationMs: 1500,
      recoveryMs: 2000,
      ...(check && { check }),
    })),
    faultSchedule: [{ atNs: 700_000_000, kind: 'partition', from: [1], to: [2] }],
  };
}

/** The steps that are no actions of a program, such as waits: each one's message id, and its line. */
export function notesOf({ steps }: Explanation): string[] {
  return steps
    .filter(({ label }) => /^(?:wait|crash|close)\//.test(label.messageId))
    .map(({ label, source }) => label.messageId + (source ? ` ${source.file}:${source.line}` : ''));
}
