import { expect, it } from 'vitest';
import { findLesson } from '../../../viz/lessons/all_lessons.ts';
import type { Lesson } from '../../../viz/lessons/lesson.ts';
import { readPlace } from '../../../viz/lessons/lesson_address.ts';
import { AddressValues } from '../../../viz/model/address_values.ts';

it.each([
  ['lease', 'step=2&experiment&pause=0.50&ttl=2', 1, { pause: 0.5, ttl: 2 }, []],
  ['lease', 'experiment=on&ttl=60&pause=2,5', 0, { pause: 2, ttl: 4 }, ['pause', 'ttl']],
  ['lease', 'experiment&pause=3.4&ttl=', 0, { pause: 2, ttl: 4 }, ['pause', 'ttl']],
  ['lease', 'experiment=off&ttl=3', 0, null, ['experiment', 'ttl']],
  [
    'read-index',
    'experiment&read=Serializable',
    0,
    { read: 'linearizable', network: 'partitioned' },
    ['read'],
  ],
  ['agree', 'experiment&step=0', 0, null, ['step', 'experiment']],
  ['election', 'step=2&sel=5&from=0', 1, null, ['from', 'sel']],
  ['election', 'step=5&sel=5&from=0', 4, null, []],
  ['lease', 'step=4&experiment&sel=5', 3, { pause: 2, ttl: 4 }, ['sel']],
  ['agree', 'step=99', 0, null, ['step']],
  ['agree', 'step=1.5', 0, null, ['step']],
])('#lesson=%s&%s is used as typed, or refused', (id, params, step, settings, expected) => {
  const refused: string[] = [];
  const values = new AddressValues(new URLSearchParams(params), (name) => refused.push(name));
  expect(readPlace(findLesson(id) as Lesson, values)).toEqual({ step, settings });
  expect(refused).toEqual(expected);
});

it('names the range of a slider instead of its values', () => {
  const messages: string[] = [];
  const params = new URLSearchParams('experiment&cut=-5');
  readPlace(findLesson('wal') as Lesson, new AddressValues(params, (_, message) => messages.push(message)));
  expect(messages).toEqual(['cut=-5: expected a number from 0 to 200, in steps of 4']);
});
