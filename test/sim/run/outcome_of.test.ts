/** A workload's `outcomeOf`, which says what a response shows about its operation. */
import { expect, it } from 'vitest';
import { type Client, type FetchOptions, impossible, type Scenario } from '../../../sim/api/library.ts';
import { simulated } from '../runtimes/node/project.ts';

/** Responds to the first PUT with 500, after storing it or not. A read returns `read`, or else the value. */
function run(stores: boolean, outcomeOf: FetchOptions['outcomeOf'], read = '') {
  const results: string[] = [];
  const server = `let value = 'old';
    require('http').createServer((request, response) => {
      if (request.method === 'GET') return response.end('${read}' || value);
      if (${stores}) value = 'new';
      response.writeHead(500).end();
    }).listen(80);`;
  const { violations } = simulated({ 'api.js': server }, {
    clients: 1,
    durationMs: 1000,
    operationKind: () => null,
    *workload(client: Client) {
      yield* client.sleep(100);
      const options = { method: 'PUT', body: 'new', ...(outcomeOf && { outcomeOf }) };
      results.push((yield* client.fetch('http://api/', options)).status);
      yield* client.fetch('http://api/');
    },
    model: {
      initial: 'old',
      step: (value: string, request: { method: string; body: string }, response?: { body: string }) =>
        request.method === 'PUT'
          ? request.body
          : response === undefined || response.body === value
            ? value
            : impossible,
    },
  } as Scenario);
  return { results, ids: violations.map(({ id }) => id), messages: violations.map(({ message }) => message) };
}

const unknownIfError: FetchOptions['outcomeOf'] = ({ status }) => (status >= 500 ? 'unknown' : 'ok');
const failure = ['history/linearizability'];

it('lets a 500 have taken effect or not', () => {
  expect(run(false, undefined)).toMatchObject({ results: ['ok'], ids: failure });
  for (const stores of [true, false])
    expect(run(stores, unknownIfError)).toMatchObject({ results: ['unknown'], ids: [] });
});

it('excuses no other response', () => {
  expect(run(true, unknownIfError, 'neither').ids).toEqual(failure);
  expect(run(true, () => 'refused')).toMatchObject({ results: ['refused'], ids: failure });
});

it('must return a status', () => {
  expect(run(true, () => true as never).messages[0]).toContain("`outcomeOf` returned true: return 'ok'");
});
