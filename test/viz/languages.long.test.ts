import { describe, expect, it } from 'vitest';
import { decodeColumns } from '../../sim/trace/codec.ts';
import { reasonOf, t, translated, translatedMessage } from '../../viz/model/text.ts';
import { requestOf } from '../../viz/worker/requests.ts';
import { parseResults } from '../../sim/search/swarm_results.ts';
import { inChinese, sectionsOf } from './languages.ts';
import { msg } from '../../sim/base/message.ts';

const chinese = sectionsOf('zh');
const valuesIn = (text: string): string[] =>
  [...new Set(text.match(/\{(?:\d+|it)\b/g))].toSorted((a, b) => (a < b ? -1 : 1));

describe('a catalogue', () => {
  it('keeps the English placeholders in every translation', () => {
    const all = [chinese, sectionsOf('en')]
      .flatMap((sections) => Object.values(sections))
      .flatMap((texts) => Object.entries(texts));
    expect(
      all.filter(([english, text]) => text !== '' && valuesIn(english).join() !== valuesIn(text).join()),
    ).toEqual([]);
  });

  it('translates a string the same way in all sections', () => {
    const entries = Object.values(chinese).flatMap((texts) => Object.entries(texts));
    const merged = new Map(entries);
    expect(entries.filter(([english, text]) => merged.get(english) !== text)).toEqual([]);
  });
});

describe('a UI string', () => {
  const counts = (): string[] => [1, 1234].map((count) => t`${count} events`);

  it('has the plurals and numbers of its language', () => {
    expect(counts()).toEqual(['1 event', '1,234 events']);
    expect(inChinese(counts)).toEqual(['1 个事件', '1,234 个事件']);
  });

  it('falls back to English if it has no translation', () => {
    const texts = inChinese(() => [t`${3} zebras crossed`, translated('A zebra crossed.')]);
    expect(texts).toEqual(['3 zebras crossed', 'A zebra crossed.']);
  });

  it('is translated by id, with nested messages and unchanged user text', () => {
    const messages = [
      msg(
        'raft/leader-lacks-entry',
        'reworded: {member} {leaderTerm} {found} {index} {term} {status} {duringTerm}',
        {
          member: 'n2',
          leaderTerm: 4,
          found: msg('raft/entry-absent', 'absent'),
          index: 57,
          term: 3,
          status: msg('raft/committed', 'committed'),
          duringTerm: 3,
        },
      ),
      msg('etcd/panic', '{member} panicked: {text}', { member: 'n2', text: 'no leader for 5000 ms' }),
    ];
    expect(inChinese(() => messages.map(translatedMessage))).toEqual([
      'n2 是任期 4 的领导人，但它的日志中没有该条目：任期 3 的条目 57 在任期 3 就已提交',
      'n2 异常终止：“no leader for 5000 ms”',
    ]);
  });

  it.each(['test/unknown', 'constructor'])('stays English if its id is %s', (id) => {
    const message = msg(id, 'began at {atNs}, {lateMs} ms late', { atNs: 16_804_524_000, lateMs: 9000 });
    expect(inChinese(() => translatedMessage(message))).toBe('began at 16.804524 s, 9000 ms late');
  });

  it("is translated when it is a worker's error about a link or a file", () => {
    const spec = { scenario: 'calm-days', seed: '1', options: {} };
    const failingCalls = [
      () => requestOf({ ...spec, scenario: 'no such thing' }),
      () => requestOf({ ...spec, options: { members: 0 } }),
      () => parseResults('my own results', '[]\n'),
      () => decodeColumns(new TextEncoder().encode('a letter to a friend'), true),
    ];
    const errorOf = (call: () => unknown): string => {
      try {
        return `no error: ${typeof call()}`;
      } catch (error) {
        return reasonOf(error);
      }
    };
    expect(inChinese(() => failingCalls.map(errorOf))).toEqual([
      expect.stringMatching(/^没有场景 "no such thing"；可用的有：\n.*calm-days/),
      expect.stringMatching(/^“members”：应为 1 到 \d+ 之间的整数，实际为“0”$/),
      'my own results：第 1 行：JSON 应为“an object”，实际为“an array of length 0”',
      expect.stringMatching(/^这不是 detcd 的轨迹：开头应为/),
    ]);
  });

  it('stays in English if the catalogue has no entry for it', () => {
    const strings = [
      'the cat and the leader sat on a mat',
      'constructor',
      '',
      'a, '.repeat(200),
      `${'n1: '.repeat(150)}"`,
    ];
    expect(inChinese(() => strings.map(translated))).toEqual(strings);
  });
});
