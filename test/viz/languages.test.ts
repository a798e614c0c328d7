import { describe, expect, it } from 'vitest';
import { decodeColumns } from '../../sim/trace/codec.ts';
import { reasonOf, t, translated } from '../../viz/model/text.ts';
import { requestOf } from '../../viz/worker/requests.ts';
import { parsedResults } from '../../viz/worker/swarm_report.ts';
import { inChinese, sectionsOf } from './languages.ts';

const chinese = sectionsOf('zh');
const valuesIn = (text: string): string[] =>
  [...new Set(text.match(/\{(?:\d+|it)\b/g))].toSorted((a, b) => (a < b ? -1 : 1));

describe('a catalogue', () => {
  it('has in each text the values of its English', () => {
    const all = [chinese, sectionsOf('en')]
      .flatMap((sections) => Object.values(sections))
      .flatMap((texts) => Object.entries(texts));
    expect(
      all.filter(([english, text]) => text !== '' && valuesIn(english).join() !== valuesIn(text).join()),
    ).toEqual([]);
  });

  it('translates a text the same way in the viewer and in lessons', () => {
    const { page = {}, lessons = {} } = chinese;
    expect(
      Object.keys(page).filter((english) => english in lessons && lessons[english] !== page[english]),
    ).toEqual([]);
  });
});

describe('a text', () => {
  const counts = (): string[] => [1, 1234].map((count) => t`${count} events`);

  it('has the plurals and numbers of its language', () => {
    expect(counts()).toEqual(['1 event', '1,234 events']);
    expect(inChinese(counts)).toEqual(['1 个事件', '1,234 个事件']);
  });

  it('falls back to English if it has no translation', () => {
    const texts = inChinese(() => [t`${3} zebras crossed`, translated('A zebra crossed.')]);
    expect(texts).toEqual(['3 zebras crossed', 'A zebra crossed.']);
  });

  it('of the simulator is read by its templates, and what is somebody’s own stays as it is', () => {
    const said = [
      'n2 leads term 4, but its log does not have it: entry 57 of term 3 was committed in term 3',
      'get(x) = "held by c2" by c4, from 1 ms to 2 ms',
      'n2 panicked: applying entry 70 after 21',
    ];
    expect(inChinese(() => said.map(translated))).toEqual([
      'n2 是任期 4 的领导人，但它的日志中没有该条目：任期 3 的条目 57 在任期 3 就已提交',
      'get(x) = "held by c2"［c4］，从 1 ms 至 2 ms',
      'n2 异常终止：“applying entry 70 after 21”',
    ]);
  });

  it('that a worker throws at a link or a file is told in Chinese', () => {
    const spec = { scenario: 'calm-days', seed: '1', options: {} };
    const mistakes = [
      () => requestOf({ ...spec, scenario: 'no such thing' }),
      () => requestOf({ ...spec, options: { members: 0 } }),
      () => parsedResults('my own results', '[]\n'),
      () => decodeColumns(new TextEncoder().encode('a letter to a friend'), true),
    ];
    const told = (mistake: () => unknown): string => {
      try {
        return `no error: ${typeof mistake()}`;
      } catch (error) {
        return reasonOf(error);
      }
    };
    expect(inChinese(() => mistakes.map(told))).toEqual([
      expect.stringMatching(/^没有场景 "no such thing"；可用的有：\n.*calm-days/),
      expect.stringMatching(/^“members”：应为 1 到 \d+ 之间的整数，实际为“0”$/),
      '“my own results”：第 1 行：应为 `detcd swarm` 写出的一行，实际不是',
      expect.stringMatching(/^这不是 detcd 的轨迹：开头应为/),
    ]);
  });

  it('that is not understood stays English as a whole, whatever it is', () => {
    const said = [
      'the cat and the leader sat on a mat',
      'constructor',
      '',
      'a, '.repeat(200),
      `${'n1: '.repeat(150)}"`,
    ];
    expect(inChinese(() => said.map(translated))).toEqual(said);
  });
});
