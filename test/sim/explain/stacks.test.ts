/** The stacks of steps, and the frames that label them. */
import { describe, expect, it } from 'vitest';
import { none } from '../../../sim/run/properties/findings.ts';
import type { Action } from '../../../sim/explain/action.ts';
import { StackLabels } from '../../../sim/explain/stacks.ts';
import { type CallSite, callSiteOf } from '../../../sim/run/world/location.ts';
import { decodeRunFile, encodeRunFile } from '../../../sim/trace/codec.ts';
import { scenarioOf } from '../runtimes/node/project.ts';
import { explain } from './support.ts';

/**
 * Takes actions such as `debit 6 8`: a content, and the lines of a stack. Returns the lines of the labels.
 */
function labelsOf(...given: string[]): number[] {
  const actions = given.map((each): Action => {
    const [summary = '', ...lines] = each.split(' ');
    const source = callSiteOf(lines.map((line) => ({ file: 'a.js', line: Number(line) })));
    return { kind: 'log', summary, source, lane: 1, events: [], atNs: 0, order: 0, cause: -1 };
  });
  const labels = new StackLabels(actions);
  return actions.map(({ source }) => labels.frameOf(source as CallSite).line);
}

describe("a step's label", () => {
  it('is the caller of any number of wrappers', () => {
    expect(labelsOf('debit 5 6 8 20', 'credit 5 6 9 20')).toEqual([8, 9]);
    expect(labelsOf('add 6 8', 'add 6 9')).toEqual([8, 9]);
    expect(labelsOf('begin 5 8', 'debit 6 8', 'begin 5 9', 'credit 6 9')).toEqual([5, 8, 5, 9]);
  });

  it('goes no further out than is needed', () => {
    expect(labelsOf('debit 8 20', 'credit 9 20')).toEqual([8, 9]);
    expect(labelsOf('debit 6 8 20', 'credit 6 9 20', 'debit 6 8 21', 'credit 6 9 21')).toEqual([8, 9, 8, 9]);
    expect(labelsOf('poll 6 8', 'poll 6')).toEqual([6, 6]);
  });
});

it('saves the frames across awaits, without credentials', { tags: 'slow' }, () => {
  const files = {
    'api.cjs': `require('http').createServer((_, response) => response.end()).listen(80);`,
    'http.mjs': `export async function post(path) {
      await new Promise((resolve) => setTimeout(resolve, 100));
      await fetch('http://api' + path, { method: 'POST' });
    }`,
    'shop.mjs': `import { post } from './http.mjs';
      async function pay() {
        await post('/debit');
        await post('/credit');
      }${'\n'.repeat(10)}await pay({ password: 'SECRET-in-a-caller' });${'\n'.repeat(10)}console.log('paid');`,
  };
  const scenario = scenarioOf(files, (program) => ({
    machines: { api: program('api.cjs'), shop: program('shop.mjs') },
    durationMs: 500,
    recoveryMs: 0,
    check: ({ logs }) => none(logs('paid')),
  }));
  const { explanation, detail } = decodeRunFile(encodeRunFile(explain({ scenario, faultSchedule: [] }))).info;
  const calls = explanation?.steps.filter(({ kind }) => kind === 'message') ?? [];
  expect(calls.map(({ source }) => `${source?.file}:${source?.line}`)).toEqual(['shop.mjs:3', 'shop.mjs:4']);
  expect(calls[1]?.stack).toMatchObject([
    { file: 'http.mjs', line: 3, function: 'post' },
    { file: 'shop.mjs', line: 4, function: 'pay' },
    { file: 'shop.mjs', line: 15, lines: expect.arrayContaining([expect.stringContaining('[redacted]')]) },
  ]);
  const saved = detail?.events[calls[1]?.events[0] ?? -1]?.stack?.map((index) => detail.sources[index]);
  expect(saved).toEqual(calls[1]?.stack);
});

it('gives only the first call on a pooled connection the line that opened it', { tags: 'slow' }, () => {
  const files = {
    'db.cjs': `require('net').createServer((socket) => socket.on('data', () => socket.write('ok')).write('hello')).listen(1);`,
    'node_modules/a-pool/index.js': `exports.query = (texts, done) => {
      const socket = require('net').connect(1, 'db');
      socket.on('data', () => (texts.length > 0 ? socket.write(texts.shift()) : done()));
    };`,
    'app.cjs': `setTimeout(() => require('a-pool').query(['first', 'second'], () => console.log('done')), 100);`,
  };
  const scenario = scenarioOf(files, (program) => ({
    machines: { db: program('db.cjs'), app: program('app.cjs') },
    durationMs: 500,
    recoveryMs: 0,
    check: ({ logs }) => none(logs('done')),
  }));
  const { detail } = explain({ scenario, faultSchedule: [] }).info;
  const calls = ['first', 'second'].map((body) =>
    Object.values(detail?.events ?? {}).find(({ request }) => request?.body === body),
  );
  expect(calls.map((call) => call && (detail?.sources[call.source ?? -1]?.file ?? 'none'))).toEqual([
    'app.cjs',
    'none',
  ]);
});
