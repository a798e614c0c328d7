import { describe, expect, it } from 'vitest';
import type { Nemesis } from '../../../sim/faults/nemesis.ts';
import type { NodeOptions } from '../../../sim/runtimes/node/node.ts';
import { simulated } from './project.ts';

const store = `require('http').createServer((_, response) => response.end('{}')).listen(80);`;
const prelude = `const fs = require('fs');
  const load = async () => (await fetch('http://store/')).text();
  const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
  const work = () => setInterval(() => console.log('working'), 500);
  const listen = () => require('net').createServer().listen(80);`;

function* restartWithoutStore(nemesis: Nemesis) {
  yield* nemesis.sleep(1000);
  nemesis.kill('store');
  yield* nemesis.bounce('app', 100);
}

function* killStore(nemesis: Nemesis) {
  yield* nemesis.sleep(700);
  nemesis.kill('store');
}

function runApp(app: string, nemesis = restartWithoutStore, options: NodeOptions = {}) {
  const { violations, info } = simulated(
    { 'store.js': store, 'app.js': `${prelude}\n${app}` },
    (program) => ({
      machines: { store: program('store.js'), app: program('app.js', options) },
      durationMs: 5000,
      recoveryMs: 0,
      nemesis,
    }),
  );
  return { violations, warnings: (info.warnings ?? []).map(({ messageId }) => messageId) };
}

const excused = { violations: [], warnings: ['process/failed-start'] };
const crash = { id: 'process/no-failure', messageId: 'process/uncaught-error' };

describe('a start that fails while a dependency is down is a warning', () => {
  it.each([
    ['if a promise is rejected', 'load().then(work);'],
    ['if it exits', 'load().then(work, () => process.exit(1));'],
    ['if it listens first', 'listen(); load();'],
    ['if it retries first', 'load().catch(() => sleep(1500).then(load)).then(work);'],
    ['for a job', `load().then(() => console.log('done'));`],
  ])('%s', { tags: 'slow' }, (name, app) => {
    function* nemesis(each: Nemesis) {
      if (name === 'for a job') each.kill('store');
      else yield* restartWithoutStore(each);
    }
    expect(runApp(app, nemesis)).toEqual(excused);
  });

  it('if DNS is down', { tags: 'slow' }, () => {
    function* nemesis(each: Nemesis) {
      yield* each.sleep(1000);
      each.dns('app', 'fail');
      yield* each.bounce('app', 100);
    }
    expect(runApp('load().then(work);', nemesis)).toEqual(excused);
  });

  it('until the process is ready, however late that is', { tags: 'slow' }, () => {
    const app = 'sleep(600).then(load).then(work);';
    expect(runApp(app).violations).toMatchObject([
      {
        ...crash,
        details: expect.arrayContaining([expect.objectContaining({ messageId: 'node/ready-hint' })]),
      },
    ]);
    expect(runApp(app, restartWithoutStore, { ready: { log: 'working' } })).toEqual(excused);
  });
});

describe('a failure stays a violation', () => {
  it('in a worker that has started, and is called an unhandled rejection', { tags: 'slow' }, () => {
    const { violations } = runApp('load().then(() => setInterval(load, 100));', killStore);
    expect(violations).toMatchObject([{ ...crash, fields: { escape: { messageId: 'node/as-rejection' } } }]);
    expect(JSON.stringify(violations)).not.toContain('mayFail');
  });

  it('if the process exits with an error once it is ready', { tags: 'slow' }, () => {
    const app = 'listen(); setInterval(() => load().catch(() => process.exit(1)), 100);';
    expect(runApp(app, killStore, { ready: { port: 80 } }).violations).toMatchObject([
      { messageId: 'process/exit-after-ready' },
    ]);
  });

  it('if a fault leaves the process in a crash loop, whose restarts back off', { tags: 'slow' }, () => {
    const app = `if (fs.existsSync('/data/lock')) process.exit(1);
      fs.writeFileSync('/data/lock', ''), listen();`;
    function* nemesis(each: Nemesis) {
      yield* each.sleep(1000);
      each.kill('app');
    }
    const { violations } = runApp(app, nemesis, { ready: { port: 80 } });
    expect(violations).toMatchObject([
      { messageId: 'process/exit-before-ready' },
      { messageId: 'process/exit-after-faults' },
      { id: 'service/ready' },
    ]);
    expect(
      violations[2]?.details.find(({ messageId }) => messageId === 'ready/exits')?.fields['count'],
    ).toBeLessThan(20);
  });

  it('if the error is a bug in the code', { tags: 'slow' }, () => {
    expect(
      runApp('load().catch(() => null).then((text) => text.length).then(work);').violations,
    ).toMatchObject([crash]);
  });

  it('if the process is not restarted', () => {
    expect(runApp('load().then(work);', restartWithoutStore, { restart: 'never' }).violations).toMatchObject([
      crash,
    ]);
  });

  it('if only its own restart precedes it', { tags: 'slow' }, () => {
    const app = `load().then(() => {
      if (!fs.existsSync('/data/lock')) return fs.writeFileSync('/data/lock', ''), work();
      fs.rmSync('/data/lock');
      throw new Error('stale lock');
    });`;
    function* nemesis(each: Nemesis) {
      yield* each.sleep(1000);
      each.kill('app');
      each.restart('app');
    }
    expect(runApp(app, nemesis)).toMatchObject({ violations: [crash], warnings: [] });
  });

  it.each(['throw error', 'process.exit(1)'])(
    'if every later start also ends with `%s`',
    { tags: 'slow' },
    (end) => {
      const app = `load().then(() => { if (fs.existsSync('/data/broken')) throw new Error('broken'); work(); })
      .catch((error) => { fs.writeFileSync('/data/broken', ''); ${end}; });`;
      expect(runApp(app)).toMatchObject({ violations: [{ id: 'process/no-failure' }], warnings: [] });
    },
  );

  it('if the next start never becomes ready', { tags: 'slow' }, () => {
    const app = `if (fs.existsSync('/data/broken')) work();
      else load().then(listen, (error) => { fs.writeFileSync('/data/broken', ''); throw error; });`;
    const { violations } = runApp(app, restartWithoutStore, { ready: { port: 80 } });
    expect(violations.map(({ messageId }) => messageId)).toContain('process/never-recovered');
  });
});

describe('an error code that no fault explains', () => {
  const app = `if (fs.existsSync('/data/lock')) fs.rmSync('/data/lock'), process.exit(1);
    fs.writeFileSync('/data/lock', ''), listen();`;
  function* restartApp(each: Nemesis) {
    yield* each.sleep(1000);
    yield* each.bounce('app', 100);
  }

  it('is a violation with `ready`', () => {
    expect(runApp(app, restartApp, { ready: { port: 80 } }).violations).toMatchObject([
      { id: 'process/no-failure', messageId: 'process/exit-before-ready' },
    ]);
  });

  it('is a warning without `ready`', () => {
    expect(runApp(app, restartApp)).toEqual({ violations: [], warnings: ['process/unexplained-exit'] });
  });

  it('is a warning in a child', () => {
    const parent = (child: string): string =>
      `if (process.send) ${child}; else require('child_process').fork(__filename), work();`;
    expect(runApp(parent('process.exit(1)'), killStore).warnings).toEqual(['process/child-exit']);
    const explained = parent('sleep(900).then(load).catch(() => process.exit(1))');
    expect(runApp(explained, killStore).warnings).toEqual([]);
  });
});

it(
  'a connection from another machine ends a start, and the readiness probe does not',
  { tags: 'slow' },
  () => {
    const app = `${prelude}
    require('http').createServer(({ url }, response) => {
      if (url === '/health') load().then(() => response.end(), () => response.writeHead(503).end());
      else load().then(() => response.end());
    }).listen(80);
    if (process.env.CHECKS) sleep(600).then(load);`;
    const violationsOf = (client: string, env = {}) =>
      simulated({ 'store.js': store, 'app.js': app, 'client.js': client }, (program) => ({
        machines: {
          store: program('store.js'),
          app: program('app.js', { env, ready: { url: 'http://localhost/health' } }),
          client: program('client.js'),
        },
        durationMs: 5000,
        recoveryMs: 0,
        nemesis: restartWithoutStore,
      })).violations;
    expect(violationsOf("setTimeout(() => fetch('http://app/').catch(() => {}), 2000)")).toMatchObject([
      crash,
    ]);
    expect(violationsOf('', { CHECKS: '1' })).toEqual([]);
  },
);
