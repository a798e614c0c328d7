import { expect, it } from 'vitest';
import { clientNote, noteLane } from '../../viz/model/notes.ts';
import { eventSentence, flagsOf, modelOf } from './page_model.ts';
import { headOf, TraceStory } from './story.ts';
import { etcdLanes } from './lanes.ts';

const story = new TraceStory();
const said = story.at(1, 0, 'note', { text: 'c6 [sic] is slow' });
const cleared = story.at(2, 0, 'note', {
  text: 'c1 v2-watch-cleared {"id":7,"waitIndex":36,"key":null,"event":{"key":"/d","dir":true}}',
});
const stranger = story.at(3, 0, 'note', { text: 'c9 ruled {}' });
const { lanes } = headOf();
const model = modelOf({ info: headOf(), trace: story.trace });

it('what a client noted is on its own lane, not among the faults', () => {
  const client = lanes.find(({ name }) => name === 'c1')?.id ?? -1;
  expect(client).toBeGreaterThan(0);
  expect(flagsOf(story.trace, { lanes: etcdLanes() }).map(({ event }) => event)).toEqual([said]);
  expect([...model.notes].map(([lane, { refs }]) => [lane, [...refs]])).toEqual([[client, [cleared]]]);
  expect([said, cleared, stranger].map((event) => noteLane(story.trace, lanes, event))).toEqual([
    -1,
    client,
    -1,
  ]);
});

it('what a client noted is told in words', () => {
  expect(eventSentence(model, cleared)).toBe('c1 notes: v2 watch cleared; wait index 36, key /d, dir');
  expect(eventSentence(model, stranger)).toBe('c9 notes: ruled');
  expect(clientNote('c1 broken {"a":')).toBeNull();
});
