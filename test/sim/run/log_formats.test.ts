/** `logs(topic)` finds the same record whichever logger printed it. */
import { inspect } from 'node:util';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseLiteral } from '../../../sim/trace/literals.ts';
import { Logs } from '../../../sim/run/world/logs.ts';

function logsOf(output: string): Logs {
  const logs = new Logs();
  for (const [event, text] of output.split('\n').entries()) logs.add({ machine: 'a', atNs: 0, event, text });
  return logs;
}

const green = (text: string): string => `\u001b[32m${text}\u001b[39m`;
const nest = `${green('[Nest] 7  - ')}01/01/2024, 12:00:00\u202fAM ${green('    LOG')} ${green('[Billing] ')}`;

it.each([
  ['console', 'charged { invoice: 1 }'],
  ['console with a prefix', "[billing] charged { invoice: 1, to: 'x' }"],
  ['console with a time and a level', '2024-01-01T00:00:00.000Z INFO [billing] charged { invoice: 1 }'],
  ['pino', '{"level":30,"time":1,"invoice":1,"msg":"charged"}'],
  ['pino with msgPrefix', '{"level":30,"invoice":1,"msg":"[billing] charged"}'],
  ['pino-pretty', `[00:00:00.000] ${green('INFO')} (billing/7): charged\n    to: "x"\n    invoice: 1`],
  ['winston json', '{"invoice":1,"level":"info","message":"charged"}'],
  ['winston simple, coloured', `${green('info')}: charged {"invoice":1}`],
  ['winston printf', '2024-01-01 00:00:00 [billing] info: charged {"invoice":1}'],
  ['winston prettyPrint', "{\n  invoice: 1,\n  level: 'info',\n  message: 'charged'\n}"],
  ['winston logstash', '{"@fields":{"invoice":1,"level":"info"},"@message":"charged"}'],
  ['Nest', `${nest}${green('charged {"invoice":1}')} +2ms`],
  ['Nest with two arguments', `${nest}${green('charged')}\n${nest}Object(1) {\n  invoice: ${green('1')}\n}`],
  ['Nest 10 with an object', `${nest}Object:\n{\n  "event": "charged",\n  "invoice": 1\n}`],
  ['Nest json', '{"level":"log","message":{"event":"charged","invoice":1},"context":"Billing"}'],
])('finds the topic and the fields of %s', (_, output) => {
  expect(logsOf(output).find('charged')).toMatchObject([{ invoice: 1 }]);
});

it.each(['not charged', 'skipped: charged', 'error charged', 'charged-back', '{\n  charged: true\n}'])(
  '%j does not have the topic',
  (output) => expect(logsOf(output).find('charged')).toEqual([]),
);

it('a prefix can be part of the topic', () => {
  const logs = logsOf('00:00:01 ERROR [billing] charged');
  for (const topic of ['ERROR', '[billing]', '[billing] charged']) expect(logs.find(topic)).toHaveLength(1);
});

it('reads back what util.inspect prints', async () => {
  const key = fc.stringMatching(/^[a-z -]{1,5}$/);
  const scalar = fc.oneof(fc.string(), fc.integer(), fc.boolean(), fc.constant(null));
  const value = fc.oneof(scalar, fc.array(scalar), fc.dictionary(key, scalar));
  await fc.assert(
    fc.property(fc.dictionary(key, value), (object) => {
      expect(parseLiteral(`${inspect(object)} +2ms`)).toEqual(object);
    }),
  );
  class Invoice {
    readonly id = 7n;
    readonly at = new Date(0);
    readonly deep = { a: { b: { c: 1 } } };
  }
  expect(parseLiteral(inspect(new Invoice()))).toEqual({
    id: '7',
    at: '1970-01-01T00:00:00.000Z',
    deep: { a: { b: '[Object]' } },
  });
});

it('matches no topic with a line of a machine without topics, but still lists that line', () => {
  const logs = logsOf('{"msg":"stopped stream reader"}');
  logs.machinesWithoutTopics.add('a');
  logs.add({ machine: 'c1', atNs: 0, event: 1, text: 'stopped' });
  expect(logs.find('stopped').map(({ machine }) => machine)).toEqual(['c1']);
  expect(logs.messages()).toEqual(['stopped']);
  expect(logs.find()).toHaveLength(2);
});
