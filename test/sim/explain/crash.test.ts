/** The steps of crashes and races in Node programs. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runScenario } from '../../../sim/run/run.ts';
import { unique } from '../../../sim/run/properties/findings.ts';
import { nodeWorkload } from '../../../sim/runtimes/node/workload.ts';
import { project, scenarioOf } from '../runtimes/node/project.ts';
import { explain, notesOf, outline } from './support.ts';

const quickly = { replays: 0 };

describe('a crash', () => {
  const idle = 'setInterval(() => {}, 1000);';
  const faultSchedule = [{ atNs: 150e6, kind: 'partition', from: [1], to: [2] } as const];

  it("names the emitter of an 'error' event, and the warning before it", { tags: 'slow' }, () => {
    const source = `class Client extends require('events') {}
      console.warn('no spare connection'); console.error('debug: no warning');
      setTimeout(() => new Client().emit('error', new Error('lost')), 10);`;
    const { explanation } = explain({ scenario: scenarioOf({ 'app.cjs': source }) }, quickly);
    expect(explanation.violation.details[0]).toMatchObject({
      messageId: 'node/unhandled-event-at',
      fields: { emitter: 'Client', place: 'app.cjs:3' },
    });
    expect(outline(explanation)).toContain('app: no spare connection');
  });

  it('names the connection that the server has just closed', { tags: 'slow' }, () => {
    const files = {
      'store.cjs': `require('net').createServer().listen(7);`,
      'app.cjs': `setTimeout(() => require('net').connect(7, 'store').on('end', () => { throw new Error('ended'); }).resume(), 100);`,
      'other.cjs': `setInterval(() => console.log('tick'), 100);`,
    };
    const { explanation } = explain({
      scenario: scenarioOf(files, { durationMs: 1000, recoveryMs: 0 }),
      faultSchedule: [
        { atNs: 300e6, kind: 'kill', member: 3 },
        { atNs: 400e6, kind: 'restart', member: 3 },
        { atNs: 500e6, kind: 'kill', member: 1 },
      ],
    });
    expect(notesOf(explanation)).toEqual(['crash/peer app.cjs:1']);
  });

  it('names the child process that threw', { tags: 'slow' }, () => {
    const source = `require('child_process').spawn('node', ['-e', 'null.field']);`;
    const { explanation } = explain({ scenario: scenarioOf({ 'app.cjs': source }) }, quickly);
    expect(explanation.violation.details[0]?.fields).toEqual({ process: 'main#1' });
  });

  it('names the call whose promise was dropped', { tags: 'slow' }, () => {
    const source = `async function save() { await null; throw new Error('full'); }
      setTimeout(() => { save(); }, 10);`;
    const { explanation } = explain({ scenario: scenarioOf({ 'app.cjs': source }) }, quickly);
    expect(notesOf(explanation)).toEqual(['crash/promise app.cjs:2']);
  });

  it.each([
    ["throw new Error('refused')", true],
    ['null.field', false],
    ["void Promise.reject(new Error('refused'))", false],
    ["setTimeout(() => new (require('events'))().emit('error', new Error('reset')))", false],
  ])('advises client.operation() only for a call of the workload itself: %s', (code, isAdvised) => {
    const folder = project({
      'client.cjs': `module.exports = async (client) => { await client.sleep(200); ${code}; await client.sleep(50); };`,
    });
    const scenario = scenarioOf(
      { 'a.cjs': idle, 'b.cjs': idle },
      { clients: 1, durationMs: 500, workload: nodeWorkload(join(folder, 'client.cjs')) },
    );
    const [violation] = runScenario({ scenario, seed: '1', faultSchedule }).info.verdict.violations;
    expect(violation?.id).toBe('process/no-failure');
    expect(violation?.details.some(({ messageId }) => messageId.endsWith('-hint'))).toBe(isAdvised);
  });
});

it('shows both requests of a race inside one process', { tags: 'slow' }, () => {
  const files = {
    'shop.cjs': `let next = 0;
      require('http').createServer(async (request, response) => {
        const seat = next;
        await new Promise((resolve) => setTimeout(resolve, 100));
        next = seat + 1;
        console.log('sold', { seat });
        response.end();
      }).listen(80);`,
    'buyer.cjs': `for (const ms of [200, 220]) setTimeout(() => fetch('http://shop/' + ms), ms);`,
  };
  const scenario = scenarioOf(files, { durationMs: 1000, check: ({ logs }) => unique(logs('sold'), 'seat') });
  const { explanation } = explain({ scenario }, quickly);
  expect(
    outline(explanation)
      .filter((line) => !line.startsWith('shop >'))
      .map((line) => line.replace(/ =>.*/, '')),
  ).toEqual([
    'buyer > shop delivered: GET /200',
    'buyer > shop delivered: GET /220',
    'shop: sold { seat: 0 }',
    'shop: sold { seat: 0 }',
    'violation',
  ]);
});
