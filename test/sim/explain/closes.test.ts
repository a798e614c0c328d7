/** The steps for a close that discards bytes, and for a connection that is never replaced. */
import { describe, expect, it } from 'vitest';
import type { RunRequest } from '../../../sim/run/run.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import { scenarioOf } from '../runtimes/node/project.ts';
import { explain } from './support.ts';

const slow = { tags: 'slow' };

/** Explains a failure, and returns its steps about closes with the lines that it logged. */
function closesOf(
  files: Record<string, string>,
  fields: Scenario,
  faultSchedule?: RunRequest['faultSchedule'],
) {
  const request = { scenario: scenarioOf(files, fields), ...(faultSchedule && { faultSchedule }) };
  const { steps } = explain(request, { replays: 0 }).explanation;
  const closes = steps.filter(({ label }) => label.messageId.startsWith('close/'));
  return {
    closes: closes.map(({ label, source }) => ({
      ...label.fields,
      at: source && `${source.file}:${source.line}`,
    })),
    lines: steps.filter(({ kind }) => kind === 'log').map(({ label }) => label.message),
  };
}

describe('a close that discards bytes', () => {
  /** Fails because of the line `size`. The server's `reply` and the reader's `extra` are each on line 2. */
  const download = (reply: string, extra = '', topic = 'size') =>
    closesOf(
      {
        'blob.cjs': `require('net').createServer((s) => s.on('error', () => {}).once('data', () => {
          ${reply} })).listen(9);`,
        'puller.cjs': `setTimeout(() => { let size = 0; const s = require('net').connect(9, 'blob'); s.write('GET');
          ${extra}
          s.on('data', (d) => (size += d.length)).on('error', () => {}).on('close', () => console.log('size', size));
        }, 100); setTimeout(() => console.log('other'), 500);`,
      },
      { durationMs: 1000, recoveryMs: 0, check: ({ logs }) => logs(topic).length === 0 },
    );
  const reset = 's.write(Buffer.alloc(600000), () => s.resetAndDestroy());';

  it.each([
    ['close/reset', 'blob.cjs:2', 600_000, reset, ''],
    ['close/reset', 'blob.cjs:2', 600_000, reset, "s.on('close', () => setImmediate(process.exit));"],
    ['close/close', 'blob.cjs:2', 3_000_000, 's.write(Buffer.alloc(3e6)); s.destroy();', ''],
    ['close/process-end', undefined, 3_000_000, 's.write(Buffer.alloc(3e6)); process.exit(0);', ''],
    [
      expect.any(String),
      'puller.cjs:2',
      600_000,
      's.end(Buffer.alloc(600000));',
      "s.once('data', () => s.destroy());",
    ],
  ])('is shown with its line and the bytes: %s at %s', slow, (messageId, at, bytes, reply, extra) => {
    const { closes, lines } = download(reply, extra);
    const unread = bytes - Number(lines[0]?.split(' ')[1]);
    expect(unread).toBeGreaterThan(0);
    expect(closes).toMatchObject([{ close: { messageId }, reader: 'puller', unread, bytes, at }]);
  });

  it.each([
    ['s.end(Buffer.alloc(600000));', 'size 600000'],
    ['s.write(Buffer.alloc(10), () => s.resetAndDestroy());', 'size 10'],
  ])('is not shown if all was read: %s', slow, (reply, line) => {
    expect(download(reply)).toEqual({ closes: [], lines: [line] });
  });

  it('is not shown if the failure is about something else', slow, () => {
    expect(download(reset, '', 'other')).toEqual({ closes: [], lines: ['other'] });
  });
});

describe('a connection that is never replaced', () => {
  const pub = `require('net').createServer((s) => {
    s.on('error', () => {}); const timer = setInterval(() => s.write('x'), 200); s.on('close', () => clearInterval(timer));
  }).listen(7);`;
  const subscriber = (onClose: string) => `let n = 0; setInterval(() => {}, 1000); setTimeout(connect, 100);
    function connect() { const s = require('net').connect(7, 'pub').on('error', () => {});
      s.on('data', () => ++n <= 3 && console.log('tick', n)); ${onClose} }`;
  const stuck: Scenario = {
    durationMs: 2000,
    recoveryMs: 0,
    eventually: { ticks: { withinMs: 4000, holds: ({ logs }) => logs('tick').length > 3 } },
  };
  const proxyCloses: Scenario = {
    ...stuck,
    *nemesis(nemesis) {
      yield* nemesis.sleep(800);
      nemesis.closeConnections('pub', 'sub');
    },
  };
  const kill = [{ atNs: 800e6, kind: 'kill', member: 1 }] as const;

  it('is shown with the line that opened it', slow, () => {
    const files = { 'pub.cjs': pub, 'sub.cjs': subscriber('') };
    const row = (messageId: string) => ({
      end: { messageId, fields: { address: 'pub:7' } },
      machine: 'sub',
      at: 'sub.cjs:2',
    });
    expect(closesOf(files, proxyCloses).closes).toMatchObject([row('crash/proxy')]);
    expect(closesOf(files, stuck, kill).closes).toMatchObject([row('crash/peer')]);
  });

  it.each([
    ['connects again', "s.on('close', connect);"],
    ['has ended it itself', 'setTimeout(() => s.end(), 650);'],
  ])('is not shown if the program %s', slow, (_, onClose) => {
    const files = { 'pub.cjs': pub, 'sub.cjs': subscriber(onClose) };
    const { closes, lines } = closesOf(files, proxyCloses);
    // The row of a successor has no `end`.
    expect([closes.filter((fields) => 'end' in fields), lines]).toEqual([[], ['tick 3']]);
  });

  it('is no idle HTTP connection', slow, () => {
    const files = {
      'pub.cjs': `require('http').createServer((_, response) => response.end('x')).listen(80);`,
      'sub.cjs': `setInterval(() => {}, 1000);
        setTimeout(() => fetch('http://pub/').then((body) => body.text()).then(() => console.log('tick')), 100);`,
    };
    expect(closesOf(files, stuck, kill)).toEqual({ closes: [], lines: ['tick'] });
  });
});
