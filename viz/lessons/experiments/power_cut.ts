/** The experiment on the WAL: a power loss at any instant of a put. */
import { h } from '../../drawing/dom.ts';
import type { PowerCutOutcome } from '../../model/experiment_protocol.ts';
import { t, translatable } from '../../model/text.ts';
import { defineExperiment, valuesFrom } from './experiment.ts';
import { chartKey, figure, TimeChart } from './time_chart.ts';

const endMs = 200;
const formatMs = (ms: number): string => `${ms} ms`;

function headlineOf({ isAcknowledged, value }: PowerCutOutcome): string {
  if (isAcknowledged)
    return value === '2' ? t`The put is acknowledged, and survives` : t`An acknowledged put is lost`;
  return value === '2'
    ? t`c1 gets no response, but the put survives`
    : t`c1 gets no response, and the put is lost`;
}

function filesOf({ isInWal, isInBackend }: PowerCutOutcome): string {
  if (isInBackend) return t`Both the WAL and the backend have the put.`;
  return isInWal
    ? t`Only the WAL has the put, so n1 applies it after the restart.`
    : t`Neither file has the put.`;
}

function fact(name: string, isGood: boolean, text: string): HTMLElement {
  return h('p', { class: `outcome-card ${isGood ? 'is-good' : 'is-bad'}` }, name, h('b', {}, text));
}

export const powerCut = defineExperiment('powerCut', {
  title: 'Cut the power at any instant',
  text: 'n1 stores x = 1, and c1 sends put x = 2. A message takes 15 ms, and an fsync takes 20 ms. The backend syncs its pages, and then the meta page that points to them. After the power loss, n1 restarts and c1 reads x. A real power loss may spare some unsynced writes, so you can choose that too.',
  tasks: [
    translatable('Find the first instant at which the put is safe.'),
    translatable('Can you lose a put that was acknowledged?'),
    translatable('Can a put survive although c1 gets no response?'),
  ],
  controls: {
    cut: {
      label: translatable('The power fails after'),
      values: valuesFrom(0, endMs, 4),
      initial: 24,
      format: formatMs,
    },
    unsynced: {
      label: translatable('Unsynced writes'),
      values: ['lost', 'kept'],
      initial: 'lost',
      format: (value) => (value === 'lost' ? t`are lost` : t`survive`),
    },
  },

  describe: (outcome) => ({
    isAdverse: !outcome.isAcknowledged,
    headline: headlineOf(outcome),
    sentences: [filesOf(outcome), t`A get then returns x = ${outcome.value}.`],
  }),

  draw({ stagesMs, isAcknowledged, isInWal, isInBackend, value }, { cut }) {
    const { walWrite, walSynced, response, backendWrite, pagesSynced, backendSynced } = stagesMs;
    const chart = new TimeChart(endMs);
    const held = (isThere: boolean): string => (isThere ? t`\u2713 has the put` : t`\u2717 lacks it`);
    return figure(
      t`The stages of the put, and what is left after the power loss`,
      chartKey(
        ['chart-bar is-active', t`in memory`],
        ['chart-bar is-pending', t`in the page cache`],
        ['chart-bar is-good', t`on disk`],
      ),
      chart.draw(
        50,
        formatMs,
        chart.lane(
          'c1',
          chart.bar('idle', 0, isAcknowledged ? response : endMs, t`waits`),
          isAcknowledged ? chart.bar('idle', response, endMs, t`has its response`) : null,
        ),
        chart.lane(
          t`WAL`,
          chart.bar('pending', walWrite, walSynced, 'fsync'),
          chart.bar('good', walSynced, endMs, t`on disk`),
        ),
        chart.lane(
          t`Backend`,
          chart.bar('active', walSynced, backendWrite, t`in the batch`),
          chart.bar('pending', backendWrite, pagesSynced, t`pages`),
          chart.bar('pending', pagesSynced, backendSynced, t`meta`),
          chart.bar('good', backendSynced, endMs, t`on disk`),
        ),
        chart.span('chart-cut', cut, endMs),
      ),
      h(
        'div',
        { class: 'outcome-cards' },
        fact('c1', isAcknowledged, isAcknowledged ? t`\u2713 done` : t`\u2717 no response`),
        fact(t`WAL`, isInWal, held(isInWal)),
        fact(t`Backend`, isInBackend, held(isInBackend)),
        fact(t`After the restart`, value === '2', `x = ${value}`),
      ),
    );
  },
});
