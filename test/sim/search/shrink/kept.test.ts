/** The shrinker keeps what a correct system needs in order to pass, and reports what it kept. */
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import {
  callback,
  type Client,
  httpStub,
  nodeWorkload,
  type Scenario,
  scenario,
  unique,
} from '../../../../sim/api/library.ts';
import { recordedRequest } from '../../../../sim/load/recorded_run.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import { project } from '../../runtimes/node/project.ts';

const base = { clients: 1, durationMs: 1000, nemesis: { faults: [] } };
const requestOf = (given: Scenario) => ({ scenario: completeScenario(given, 'a.ts'), seed: '1' });
const shrunk = (given: Scenario) => shrink(requestOf(given), { attempts: Infinity });

/** A register that acknowledges the write of `lost`, but drops it. */
const register = (lost: number | null) =>
  httpStub({
    state: () => ({ value: 0 }),
    handle({ path }, state) {
      const value = Number(path.slice(1));
      if (value > 0 && value !== lost) state.value = value;
      return { body: String(state.value) };
    },
  });

const readingBack = (onMismatch: (client: Client) => void) =>
  function* (client: Client) {
    for (let value = 1; value < 6; value++) {
      if ((yield* client.fetch(`http://store/${value}`)).status === 'unknown') continue;
      const read = yield* client.fetch('http://store/');
      if (read.status === 'ok' && !read.response.body.includes(String(value))) onMismatch(client);
    }
  };

const asyncClient = `const { once } = require('events'), { text } = require('stream/consumers');
  const get = (path) => once(require('http').get('http://store/' + path), 'response').then(([r]) => text(r));
  module.exports = async (client) => {
    for (let value = 1; value < 6; value++) {
      if ((await client.operation('write', () => get(value))).status === 'unknown') continue;
      const read = await client.operation('read', () => get(''));
      if (read.status === 'ok' && !read.response.includes(value)) throw new Error('stale');
    }
  };`;

describe('a workload that expects no refusal', () => {
  const logging = readingBack((client) => client.log('stale'));
  it.each<[string, () => Scenario]>([
    ['a script that throws', () => ({ workload: readingBack(() => expect.unreachable('stale')) })],
    [
      'a program that throws',
      () => ({ workload: nodeWorkload(join(project({ 'c.cjs': asyncClient }), 'c.cjs')) }),
    ],
    ['a check of its logs', () => ({ workload: logging, check: ({ logs }) => logs('stale').length === 0 })],
    [
      'an invariant',
      () => ({ workload: logging, always: { fresh: ({ logs }) => logs('stale').length === 0 } }),
    ],
  ])('keeps the write that is lost: %s', { tags: 'slow' }, (_, fields) => {
    const given = { ...base, ...fields() };
    const { file, kept } = shrunk({ ...given, machines: { store: register(3) } });
    expect(file.info.summary.operations.ok).toBe(6);
    expect(kept).toContain('earlierOperations');
    const fixed = requestOf({ ...given, machines: { store: register(null) } });
    expect(runScenario({ ...fixed, ...recordedRequest(file.info) }).info.verdict.violations).toEqual([]);
  });
});

it(
  "removes any operation for a duplicate in a service's logs, and the script sees `refused`",
  { tags: 'slow' },
  () => {
    const statuses = new Set<string>();
    const { file, kept } = shrunk({
      ...base,
      machines: {
        app: callback(({ log }) => ({ onRequest: (id, respond) => (log('paid', { id }), respond('ok')) }), {
          count: 1,
        }),
      },
      *workload(client: Client) {
        for (const id of [1, 2, 3, 4, 2]) statuses.add((yield* client.request(1, id)).status);
      },
      check: ({ logs }) => unique(logs('paid'), 'id'),
    });
    expect(file.info.summary.operations.ok).toBe(2);
    expect(kept).toEqual([]);
    expect(statuses).toEqual(new Set(['ok', 'refused']));
  },
);

describe('an input whose check fails with idle clients', () => {
  const storing = (holds: (stored: number[], input: number[]) => boolean) =>
    scenario({
      ...base,
      machines: {
        api: httpStub({
          state: () => ({ stored: [] as number[] }),
          handle({ path }, { stored }) {
            if (Number(path.slice(1)) < 1000) stored.push(Number(path.slice(1)));
          },
        }),
      },
      input: fc.array(fc.nat(100_000), { minLength: 1 }),
      *workload(client) {
        for (const value of client.input) yield* client.fetch(`http://api/${value}`);
      },
      check: ({ input, services }) => holds(services.api.state.stored, input),
    });

  it('is shrunk if the check compares with it', { tags: 'slow' }, () => {
    const { file, kept } = shrunk(storing((stored, input) => input.every((each) => stored.includes(each))));
    expect(file.info.input).toBe('[1000]');
    expect(kept).toEqual(['time', 'operations']);
  });

  it('is kept if the check demands a fixed amount of work', () => {
    const { after, kept } = shrunk(storing((stored) => stored.length >= 20));
    expect(after.inputPath).toBeUndefined();
    expect(kept).toEqual(['time', 'operations', 'input']);
  });
});
