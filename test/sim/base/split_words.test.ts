import { expect, it } from 'vitest';
import { splitWords } from '../../../sim/base/split_words.ts';

it.each([
  [`SET a "b c"`, ['SET', 'a', 'b c']],
  [`put '' "a \\"b\\""`, ['put', '', 'a "b"']],
  [`--name='b c'\r\n\tETCD_NAME="é f"`, ['--name=b c', 'ETCD_NAME=é f']],
  [`SET it's {"t":"YQ==","n":1}`, ['SET', "it's", '{"t":"YQ==","n":1}']],
])('splits %s', (command, words) => expect(splitWords(command)).toEqual(words));
