import { expect, it } from 'vitest';
import { lineLengthMax, LineSplitter } from '../../../sim/run/machines/line_splitter.ts';

function linesOf(writes: readonly string[]) {
  const lines: string[] = [];
  const splitter = new LineSplitter((line) => lines.push(line));
  for (const text of writes) splitter.write(text);
  splitter.flush();
  return lines;
}

it('gives the same lines however the text is divided', () => {
  const text = 'one\n\ntwo\nrest';
  for (const writes of [[text], text.split(''), ['one\n', '\ntw', 'o\nrest']])
    expect(linesOf(writes)).toEqual(['one', '', 'two', 'rest']);
});

it('cuts output that has no line break', () => {
  const half = 'x'.repeat(lineLengthMax / 2);
  expect(linesOf([half, half, 'y']).map(({ length }) => length)).toEqual([lineLengthMax, 1]);
});

it('keeps the lines after one that ends the process', () => {
  const lines: string[] = [];
  const splitter = new LineSplitter((line) => {
    if (lines.push(line) === 1) throw new Error('ended');
  });
  expect(() => splitter.write('one\ntwo\nrest')).toThrow('ended');
  splitter.flush();
  expect(lines).toEqual(['one', 'two', 'rest']);
});
