/** The experiment on majorities: how many machines may die. It uses only the words of the first lessons. */
import { h } from '../../drawing/dom.ts';
import type { PutAfterCrashes } from '../../model/experiment_protocol.ts';
import { t, translatable } from '../../model/text.ts';
import { defineExperiment, valuesFrom } from './experiment.ts';
import { chartKey, figure } from './time_chart.ts';

function putRow({ value, isAcknowledged, copies }: PutAfterCrashes): HTMLElement {
  const machines = copies.map((copy) =>
    copy === null
      ? h('i', { class: 'machine is-dead' }, '\u2715')
      : h('i', { class: copy === value ? 'machine is-current' : 'machine' }, copy),
  );
  return h(
    'div',
    { class: 'put-row' },
    h('code', {}, `put x = ${value}`),
    h('div', {}, ...machines),
    isAcknowledged
      ? h('b', { class: 'is-good' }, t`\u2713 done`)
      : h('b', { class: 'is-bad' }, t`\u2717 gives up`),
  );
}

export const clusterSize = defineExperiment('clusterSize', {
  title: 'Change the number of machines',
  text: 'The machines die one after another, and c1 sends a put after each death. Each row shows the copies of x after that put, and whether c1 received “done”.',
  tasks: [
    translatable('Go from three machines to four. May more of them die?'),
    translatable('How many machines do you need, so that three may die?'),
  ],
  controls: {
    machines: { label: translatable('Machines'), values: valuesFrom(1, 7), initial: 3, format: String },
  },

  describe(puts, { machines }) {
    const spare = puts.findLastIndex(({ isAcknowledged }) => isAcknowledged);
    return {
      isAdverse: spare === 0,
      headline: spare === 0 ? t`No machine may die` : t`${spare} of ${machines} machines may die`,
      sentences: [
        spare === 0
          ? t`c1 receives “done” only while every machine is alive.`
          : t`c1 receives “done” as long as at least ${machines - spare} of ${machines} machines are alive.`,
      ],
    };
  },

  draw: (puts) =>
    figure(
      t`The copies of x after each put`,
      chartKey(
        ['machine is-current', t`has the new value`],
        ['machine', t`has an old value`],
        ['machine is-dead', t`dead`],
      ),
      h('div', { class: 'put-rows' }, ...puts.map(putRow)),
    ),
});
