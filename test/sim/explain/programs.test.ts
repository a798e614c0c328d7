/** Explanations of failures in Node programs. */
import assert from 'node:assert/strict';
import { expect, it } from 'vitest';
import { formatMarkdown } from '../../../sim/report/failure_document.ts';
import { formatSummary } from '../../../sim/report/summary_text.ts';
import { formatMermaid } from '../../../sim/report/explanation_text.ts';
import { none, unique } from '../../../sim/run/properties/findings.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import { decodeRunFile, encodeRunFile } from '../../../sim/trace/codec.ts';
import { jsonLines, JsonLinesReader } from '../../../sim/trace/json_lines.ts';
import { scenarioOf } from '../runtimes/node/project.ts';
import { committing, keepsCommits } from '../runtimes/node/sqlite_programs.ts';
import { explain, lostResponse, notesOf, outline } from './support.ts';

const takenOnce: Scenario['check'] = ({ logs }) => unique(logs('taken').map(({ item }) => item));
const quickly = { replays: 0 };

it('shows a lost response, the timeout and the retry, next to the passing run', { tags: 'slow' }, () => {
  const file = explain(lostResponse(takenOnce));
  const { explanation } = file;
  const { steps, faults, passing } = explanation;
  expect(outline(explanation).slice(-8)).toEqual([
    'fault',
    'buyer > counter delivered: POST /take {"item":2}',
    'counter: taken { item: 2, stock: 1 }',
    'counter > buyer lost: 200 {"stock":1}',
    'buyer: POST /take: The operation was aborted due to timeout',
    expect.stringContaining('buyer > counter delivered: POST /take {"item":2}'),
    'counter: taken { item: 2, stock: 0 }',
    'violation',
  ]);
  expect(faults).toMatchObject([{ kind: 'partition', atNs: 700e6, endNs: 1500e6 }]);
  expect(steps.at(-7)).toMatchObject({
    source: {
      file: 'buyer.mjs',
      line: 6,
      firstLine: 3,
      lines: expect.arrayContaining(['  await sleep(400);']),
    },
    request: { headers: expect.arrayContaining([['x-mark', 'REQUEST-HEADER']]), body: '{"item":2}' },
    response: { title: '200 OK', body: '{"stock":1}' },
  });
  expect(steps.at(-2)).toMatchObject({
    isEvidence: true,
    source: { line: 6 },
    fields: [
      ['item', '2'],
      ['stock', '0'],
    ],
  });

  const row = passing?.rows[passing.firstDifference?.row ?? -1];
  expect(passing?.firstDifference?.label.messageId).toBe('explain/other-outcome');
  expect(outline({ ...explanation, steps: passing?.steps ?? [] })).toContain(
    'counter: taken { item: 3, stock: 0 }',
  );
  expect(steps[row?.failing ?? -1]).toMatchObject({ kind: 'message' });
  expect(passing?.rows.flatMap(({ failing }) => failing ?? [])).toEqual(steps.map((_, at) => at));

  expect(decodeRunFile(encodeRunFile(file)).info.explanation).toEqual(explanation);
  const lines = [...jsonLines(file)].join('').split('\n');
  const calls = lines.filter((line) => line.includes('"kind":"invoke"'));
  expect(calls).toHaveLength(4);
  for (const call of calls) expect(call).toMatch(/buyer\.mjs:6.*REQUEST-HEADER.*item.*"response".*stock/);
  const reader = new JsonLinesReader();
  for (const line of lines) reader.take(line);
  expect(reader.finish().info.detail).toEqual(file.info.detail);
});

it(
  'shows the logs that a plain assert has read, and prints its message on several lines',
  { tags: 'slow' },
  () => {
    const { explanation, info } = explain(
      lostResponse(({ logs }) => assert.equal(logs('taken').length, 3)),
      quickly,
    );
    const read = explanation.steps.filter(({ isEvidence }) => isEvidence);
    expect(read.map(({ kind }) => kind)).toEqual(['log', 'log', 'log', 'log']);
    expect(formatSummary(info).body).toContain('  | 4 !== 3');
  },
);

it('shows the source of an uncaught error, and the request that caused it', { tags: 'slow' }, () => {
  const { explanation } = explain(lostResponse(undefined, { STRICT: '1' }), quickly);
  expect(outline(explanation).at(-2)).toBe('buyer > counter delivered: POST /take {"item":3}');
  expect(explanation.steps.at(-1)).toMatchObject({
    column: explanation.columns.findIndex(({ name }) => name === 'counter'),
    source: {
      file: 'counter.mjs',
      line: 5,
      lines: expect.arrayContaining([expect.stringContaining('RangeError')]),
    },
  });
});

it('redacts credentials in the explanation, the detail and the trace', { tags: 'slow' }, () => {
  const file = explain(
    lostResponse(takenOnce, {
      QUERY: '?access_token=SECRET-1',
      HEADERS: JSON.stringify({
        authorization: 'Bearer SECRET-2',
        cookie: 'sid=SECRET-3',
        'x-api-key': 'SECRET-4',
      }),
      BODY: JSON.stringify({ password: 'SECRET-5' }),
      LOG: JSON.stringify([
        'postgres://app:SECRET-6@db/x',
        'as',
        'SECRET-2',
        { clientSecret: 'SECRET-7' },
        'SECRET-8',
      ]),
      DB_PASSWORD: 'SECRET-8',
    }),
    { replays: 1 },
  );
  const saved = decodeRunFile(encodeRunFile(file));
  expect([...jsonLines(saved)].join('').match(/.{0,40}SECRET.{0,9}/g)).toBeNull();
  expect(saved.info.redactedDigest).not.toBe(saved.info.digest);
});

it('keeps hostile text inert in Markdown and Mermaid', { tags: 'slow' }, () => {
  const hostile = '```<img src=x>; %%{init}%% @all #9;';
  const { explanation, info } = explain(lostResponse(takenOnce, { LOG: JSON.stringify([hostile]) }), {
    ...quickly,
    test: `\`${hostile}\n# x`,
  });
  const labels = formatMermaid(explanation).map((line) => /: (.*)/.exec(line)?.[1] ?? '');
  expect(labels.join('')).toContain('img src=x');
  expect(labels.join('').replaceAll(/#\d+;/g, '')).not.toMatch(/[<>;%`#{}@"]/);
  const lines = formatMarkdown(explanation, info).split('\n');
  expect(lines[0]).toMatch(/^### ````` ````<img.*# x ````` fails/);
  expect(lines.filter((line) => line.startsWith('`'))).toEqual(['````text', '````', '```mermaid', '```']);
});

it('shows the write that a power loss undoes', { tags: 'slow' }, () => {
  const store = `const fs = require('fs');
    if (fs.existsSync('/data/state')) console.log('found', fs.readFileSync('/data/state', 'utf8'));
    else {
      fs.writeFileSync('/data/state', 'first', { flush: true });
      fs.fsyncSync(fs.openSync('/data', 'r'));
      setTimeout(() => fs.promises.appendFile('/data/state', ' second'), 200);
    }
    setInterval(() => {}, 1000);`;
  const { explanation } = explain(
    {
      scenario: scenarioOf(
        { 'store.cjs': store },
        {
          durationMs: 1000,
          recoveryMs: 200,
          check: ({ file }) => file('store', '/data/state') === 'first second',
        },
      ),
      faultSchedule: [{ atNs: 500e6, kind: 'crash', member: 1, mode: 'drop' }],
    },
    { replays: 1 },
  );
  const lost = explanation.steps.find(({ label }) => label.messageId === 'explain/unsynced-left');
  expect(lost).toMatchObject({
    isEvidence: true,
    source: { line: 6 },
    label: { fields: { change: { fields: { data: 'second' } } } },
  });
  expect(explanation.steps.map(({ label }) => label.messageId)).toContain('explain/lost-data');
});

it(
  'shows the half-open connection of a silent program when a liveness property fails',
  { tags: 'slow' },
  () => {
    const files = {
      'feed.cjs': `require('net').createServer((socket) => setInterval(() => socket.write('price'), 500)).listen(7);`,
      'reader.cjs': `setTimeout(() => require('net').connect(7, 'feed').on('data', () => console.log('received')), 100);`,
    };
    const scenario = scenarioOf(files, {
      durationMs: 2000,
      recoveryMs: 0,
      eventually: {
        fresh: { withinMs: 4000, holds: ({ logs }) => logs('received').some(({ atMs }) => atMs > 3000) },
      },
    });
    const { explanation } = explain(
      { scenario, faultSchedule: [{ atNs: 1400e6, kind: 'crash', member: 1, mode: 'keep' }] },
      { replays: 1 },
    );
    expect(outline(explanation).slice(0, 2)).toEqual(['reader: received', 'fault']);
    expect(notesOf(explanation)).toEqual(['wait/dead-connection reader.cjs:1']);
  },
);

it('decodes HTTP/2 and TLS, and shows a kill inside a turn', { tags: 'long' }, () => {
  const files = {
    'api.cjs': `require('http2').createSecureServer().on('stream', (stream) => {
      stream.respond({ ':status': 201, 'x-id': '7' });
      stream.end('made');
    }).listen(443);`,
    'user.cjs': `const fs = require('fs');
    if (fs.existsSync('/data/begun')) console.log('torn');
    else setTimeout(() => require('http2').connect('https://api').request({ ':method': 'PUT', ':path': '/x' }).end('body').resume().on('end', () => {
      fs.writeFileSync('/data/begun', 'yes');
      fs.rmSync('/data/begun');
    }), 100);
    setInterval(() => {}, 1000);`,
  };
  const scenario = scenarioOf(files, {
    durationMs: 1000,
    recoveryMs: 200,
    check: ({ logs }) => none(logs('torn')),
  });
  const trigger = { machine: 2, kind: 'write', target: '/data/begun' };
  const { explanation } = explain({
    scenario,
    faultSchedule: [{ atNs: 0, kind: 'kill', member: 2, trigger }],
  });
  expect(outline(explanation)).toEqual([
    'user > api delivered: PUT /x body => 201 made',
    ...outline(explanation).slice(1, -5),
    'user: writes `yes` to /data/begun',
    'fault',
    'user: starts again',
    'user: torn',
    'violation',
  ]);
  expect(explanation.passing?.firstDifference?.label.messageId).toBe('explain/interrupted');
});

it('shows the SQLite statement behind a log line, and leaves out the WAL index', { tags: 'long' }, () => {
  const scenario = scenarioOf(committing('pragma journal_mode = wal; pragma synchronous = normal'), {
    ...keepsCommits,
    *nemesis(nemesis) {
      yield* nemesis.untilLog('committed');
      yield* nemesis.bounce('app', 10, 'drop');
    },
  });
  const lines = outline(explain({ scenario }, quickly).explanation).join('\n');
  expect(lines).toContain('select count(*) as n from t');
  expect(lines).toContain('app.db-wal');
  expect(lines).not.toContain('-shm');
});

it('says how much of a torn write was received', { tags: 'slow' }, () => {
  const scenario = scenarioOf(
    {
      'server.js': `require('net').createServer((socket) => socket.on('error', () => {}).end('a'.repeat(100))).listen(7)`,
      'client.js': `setInterval(() => require('net').connect(7, 'server').on('error', () => {})
        .on('data', ({ length }) => length < 100 && console.log('torn')), 100)`,
    },
    {
      durationMs: 2000,
      recoveryMs: 0,
      *nemesis(nemesis) {
        while ((yield* nemesis.untilBoundary({ machine: 'server', kind: 'send' })) !== null)
          nemesis.resetConnections('server', 'client');
      },
      check: ({ logs }) => none(logs('torn')),
    },
  );
  const notes = explain({ scenario }, quickly).explanation.steps.map(
    (step) => step.kind === 'message' && step.fate.note,
  );
  expect(notes).toContainEqual(
    expect.objectContaining({
      messageId: 'explain/torn',
      fields: { readBytes: expect.any(Number), bytes: 100 },
    }),
  );
});

it('blames a proxy, and not the peer, for the close before a crash', { tags: 'slow' }, () => {
  const scenario = scenarioOf(
    {
      'server.js': `require('net').createServer().listen(7)`,
      'client.js': `setTimeout(() => require('net').connect(7, 'server').resume().on('end', () => null.retry()), 100)`,
    },
    {
      durationMs: 2000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(1000);
        nemesis.closeConnections('server', 'client');
      },
    },
  );
  expect(JSON.stringify(explain({ scenario }, quickly).explanation)).toContain('"crash/proxy"');
});

it('shows a UDP datagram as text, or by its length', { tags: 'slow' }, () => {
  const files = {
    'sender.mjs': `import { createSocket } from 'node:dgram';
      const socket = createSocket('udp4');
      setTimeout(() => socket.send('ping', 7000, 'receiver'), 100);
      setTimeout(() => socket.send(Buffer.alloc(8), 7000, 'receiver'), 200);`,
    'receiver.mjs': `import { createSocket } from 'node:dgram';
      createSocket('udp4').bind(7000).on('message', (bytes) => {
        if (bytes[0] === 0) throw new Error('empty heartbeat');
      });`,
  };
  const scenario = scenarioOf(files, (node) => ({
    machines: { receiver: node('receiver.mjs'), sender: node('sender.mjs') },
  }));
  expect(outline(explain({ scenario }, quickly).explanation)).toEqual(
    expect.arrayContaining([
      'sender > receiver delivered: UDP ping',
      'sender > receiver delivered: UDP (8 bytes)',
    ]),
  );
});
