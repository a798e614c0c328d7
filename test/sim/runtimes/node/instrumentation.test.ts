/** An error in a callback of native code ends the process, whichever async hooks are enabled. */
import { describe, expect, it } from 'vitest';
import { simulated } from './project.ts';

const hooks = {
  'no hook': '',
  'an init hook': `hooks.createHook({ init() {} }).enable();`,
  'a before hook': `hooks.createHook({ before() {}, after() {} }).enable();`,
  'a hook that reads resources': `hooks.createHook({ init: hooks.executionAsyncResource }).enable();`,
  AsyncLocalStorage: `new hooks.AsyncLocalStorage().enterWith(1);`,
};

const feed = `const serve = (_, response) => (response.write('{}'), setTimeout(() => response.end('{'), 500));
  require('http').createServer(serve).listen(80);
  require('http2').createServer(serve).on('sessionError', () => {}).listen(81);`;
const session = `require('http2').connect('http://feed:81').request()`;
const programs = {
  'an HTTP response': `require('http').get('http://feed/', (response) => response.on('data', JSON.parse));`,
  'an HTTP request': `require('http').createServer((request) => request.on('data', JSON.parse)).listen(80);
    const request = require('http').request('http://localhost/', { method: 'POST' });
    request.write('{}');
    setTimeout(() => request.end('{'), 500);`,
  'an HTTP/2 body': `${session}.on('data', JSON.parse);`,
  'HTTP/2 headers': `${session}.on('response', () => JSON.parse('{'));`,
};

const runOf = (app: string, capture?: 'sources') =>
  simulated(
    { 'feed.js': feed, 'app.js': `const hooks = require('async_hooks'); ${app}` },
    (program) => ({
      machines: {
        feed: program('feed.js', { ready: { port: 81 } }),
        app: program('app.js', { restart: 'never' }),
      },
      durationMs: 1000,
    }),
    capture && { capture },
  );

describe.each(Object.entries(programs))('an error in a listener of %s', { tags: 'slow' }, (_, program) => {
  it.each(Object.entries(hooks))('is a crash with %s, also in a replay that observes it', (_name, hook) => {
    const { violations, info } = runOf(hook + program);
    expect(violations[0]).toMatchObject({
      id: 'process/no-failure',
      fields: { machine: 'app', name: 'SyntaxError' },
    });
    expect(runOf(hook + program, 'sources').info.digest).toBe(info.digest);
  });
});

it('the hooks of a program still enclose the callbacks of native code', { tags: 'slow' }, () => {
  const { lines } = runOf(`const types = new Map(), open = [];
    hooks.createHook({
      init: (id, type) => types.set(id, type), before: (id) => open.push(id), after: () => open.pop(),
    }).enable();
    require('http').get('http://feed/', (response) => {
      console.log(types.get(open.at(-1)), open.at(-1) === hooks.executionAsyncId());
      response.resume();
    });`);
  expect(lines).toEqual(['HTTPCLIENTREQUEST true']);
});
