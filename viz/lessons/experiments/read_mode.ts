/** The experiment on reads: linearizable against serializable, from each member. */
import { h } from '../../drawing/dom.ts';
import type { MemberRead } from '../../model/experiment_protocol.ts';
import { t, translatable } from '../../model/text.ts';
import { defineExperiment } from './experiment.ts';
import { figure } from './time_chart.ts';

/** The value of the last acknowledged put. */
const newest = '2';
/** The duration that fills a read's bar. */
const barMs = 100;

const formatMs = (ms: number): string => `${Math.round(ms)} ms`;

function resultOf({ value }: MemberRead): readonly [tone: string, text: string] {
  if (value === null) return ['is-pending', t`no value`];
  return value === newest ? ['is-good', `x = ${value}`] : ['is-bad', t`x = ${value}, stale`];
}

function readColumn(read: MemberRead, isPartitioned: boolean): HTMLElement {
  const { member, isLeader, copy, durationMs } = read;
  const [tone, text] = resultOf(read);
  return h(
    'div',
    { class: isPartitioned ? 'read-column is-partitioned' : 'read-column' },
    h(
      'p',
      { class: isLeader ? 'machine is-current' : 'machine' },
      h('b', {}, `n${member}`),
      isLeader ? t`leader` : t`follower`,
    ),
    h('p', { class: copy === newest ? 'read-copy' : 'read-copy is-old' }, t`its copy: x = ${copy}`),
    h('p', { class: `outcome-card ${tone}` }, t`c2 receives`, h('b', {}, text)),
    h(
      'div',
      { class: 'read-duration' },
      h('i', { style: `width: ${Math.min(100, (100 * durationMs) / barMs)}%` }),
    ),
    h('p', {}, t`after ${formatMs(durationMs)}`),
  );
}

export const readMode = defineExperiment('readMode', {
  title: 'Choose how to read',
  text: 'All three members had x = 1, and then put x = 2 was acknowledged. One follower may have been partitioned from the other members just before that put. Now c2 reads x from each member. Every message takes 10 ms.',
  tasks: [
    translatable('Get a stale value. Which two settings does that take?'),
    translatable('What does a linearizable read cost when the network is healthy?'),
  ],
  controls: {
    read: {
      label: translatable('Read mode'),
      values: ['linearizable', 'serializable'],
      initial: 'linearizable',
      format: (value) => (value === 'linearizable' ? t`linearizable` : t`serializable`),
    },
    network: {
      label: translatable('The network'),
      values: ['partitioned', 'healthy'],
      initial: 'partitioned',
      format: (value) => (value === 'partitioned' ? t`is partitioned` : t`is healthy`),
    },
  },

  describe(reads) {
    const [leader, follower] = reads as readonly [MemberRead, MemberRead];
    const odd = reads.find(({ value }) => value !== newest);
    const sentences = [
      t`The read takes ${formatMs(leader.durationMs)} from the leader, and ${formatMs(follower.durationMs)} from the follower n${follower.member}.`,
    ];
    if (odd === undefined)
      return { isAdverse: false, headline: t`Every member returns the newest value`, sentences };
    return odd.value === null
      ? {
          isAdverse: false,
          headline: t`n${odd.member} returns no value rather than a stale one`,
          sentences: [
            t`n${odd.member} cannot reach the leader to confirm its copy, so c2 gives up.`,
            ...sentences,
          ],
        }
      : {
          isAdverse: true,
          headline: t`n${odd.member} returns a stale value`,
          sentences: [
            t`n${odd.member} has missed the put, and reads its own copy without asking the leader.`,
            ...sentences,
          ],
        };
  },

  draw: (reads, { network }) =>
    figure(
      t`The copy of each member, and what a read from it returns`,
      h(
        'div',
        { class: 'read-columns' },
        ...reads.map((read, at) => readColumn(read, network === 'partitioned' && at === reads.length - 1)),
      ),
    ),
});
