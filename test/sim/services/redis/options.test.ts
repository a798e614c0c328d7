/** Tests the parts of `redis()` that need no engine: its options, and the tracing of its protocol. */
import { expect, it } from 'vitest';
import { UsageError } from '../../../../sim/base/input.ts';
import { describeCommand } from '../../../../sim/explain/resp.ts';
import { RespDecoder, RespPairing } from '../../../../sim/protocols/resp.ts';
import {
  type RedisOptions,
  sentinelConfig,
  serverConfig,
  settingsOf,
} from '../../../../sim/services/redis/config.ts';
import { redis } from '../../../../sim/services/redis/service.ts';
import { redactText } from '../../../../sim/trace/redaction/redact.ts';

it('has a machine for each server, and further ones only for further Sentinels', () => {
  const sizes = [
    {},
    { replicas: 2, sentinels: 3 },
    { replicas: 1, sentinels: 3 },
    { replicas: 3, sentinels: 1 },
  ];
  expect(sizes.map((options) => redis(options).members)).toEqual([1, 3, 3, 4]);
});

it.each<[object, string]>([
  [{ members: 3 }, 'members'],
  [{ replicas: -1 }, 'replicas'],
  [{ config: { Port: 1 } }, 'Port'],
  [{ config: { requirepass: 'x' } }, '`password`'],
  [{ config: { save: '1 1\nport 1' } }, 'save'],
  [{ sentinelConfig: { 'parallel-syncs': 1 } }, '`sentinels`'],
])('rejects %j', (options, named) => {
  expect(() => redis(options as RedisOptions)).toThrow(UsageError);
  expect(() => redis(options as RedisOptions)).toThrow(named);
});

it('writes the options as directives', () => {
  const settings = settingsOf({
    sentinels: 3,
    password: 'a "b"',
    config: { appendonly: true, save: '', 'rename-command': ['A ""', 'B ""'] },
    sentinelConfig: { 'down-after-milliseconds': 7 },
  });
  expect(serverConfig(settings, 1).split('\n')).toEqual(
    expect.arrayContaining([
      String.raw`requirepass "a \"b\""`,
      'replicaof 10.0.0.1 6379',
      'appendonly yes',
      'save ""',
      'rename-command A ""',
      'rename-command B ""',
    ]),
  );
  expect(sentinelConfig(settings, [1, 2], [1, 2, 3], 2).split('\n')).toEqual(
    expect.arrayContaining([
      'sentinel monitor mymaster 10.0.0.1 6379 2',
      'sentinel down-after-milliseconds mymaster 7',
      'sentinel known-replica mymaster 10.0.0.2 6379',
    ]),
  );
});

it.each([
  ['RESP2', '*'],
  ['RESP3', '>'],
])('pairs replies with commands around a subscription in %s', (_, type) => {
  const pairing = new RespPairing<string>();
  const commands = [['LRANGE', 'k'], ['SUBSCRIBE', 'a', 'b'], ['PING'], ['UNSUBSCRIBE'], ['LRANGE', 'k']];
  for (const words of commands) pairing.add(words, words[0] ?? '');
  const list = '*1\r\n+message\r\n';
  const confirmation = (verb: string, count: number) => `${type}3\r\n+${verb}\r\n+a\r\n:${count}\r\n`;
  const replies = [
    list,
    ...[1, 2].map((count) => confirmation('subscribe', count)),
    `${type}3\r\n+message\r\n+a\r\n+x\r\n`,
    '+PONG\r\n',
    ...[1, 0].map((count) => confirmation('unsubscribe', count)),
    list,
  ];
  const frames = [...new RespDecoder().push(Buffer.from(replies.join('')))];
  expect(frames.map((frame) => pairing.take(frame) ?? '-').join(' ')).toBe(
    'LRANGE SUBSCRIBE - - PING UNSUBSCRIBE - LRANGE',
  );
});

it.each(['CONFIG SET requirepass sesame', 'ACL SETUSER ann on >sesame ~*'])('redacts %s', (command) => {
  expect(redactText(command)).toBe(command.replace('sesame', '[redacted]'));
});

it('shortens scripts and binary arguments', () => {
  expect(describeCommand(['EVAL', 'x'.repeat(99), '1', 'key', '\x93\xa1'])).toBe(
    'EVAL (a script of 99 bytes) 1 key (2 bytes)',
  );
});
