/** The experiment on split votes: the same elections, with a range of timeouts that the learner chooses. */
import type { Election } from '../../model/experiment_protocol.ts';
import { t, translatable } from '../../model/text.ts';
import { defineExperiment, formatSeconds, valuesFrom } from './experiment.ts';
import { chartKey, figure, TimeChart } from './time_chart.ts';

const liveMembers = 3;

/** A candidate needs the votes of all three live members, so any rival splits the vote. */
const isSplit = (candidacies: Election['terms'][number]): boolean => candidacies.length > 1;

const formatRange = (timeoutMs: number): string => t`${timeoutMs / 1000} to ${timeoutMs / 500} s`;

function electionLane(chart: TimeChart, { terms, winner }: Election, endMs: number): HTMLElement {
  const startsMs = [...terms.map(([first]) => first?.atMs ?? 0), winner?.atMs ?? endMs];
  return chart.lane(
    null,
    ...terms.map((term, at) =>
      chart.bar(isSplit(term) ? 'pending' : 'idle', startsMs[at] ?? 0, startsMs[at + 1] ?? 0),
    ),
    winner && chart.bar('active', winner.atMs, endMs, t`n${winner.member} leads`),
    ...terms.flat().map(({ member, atMs }) => chart.mark('idle', atMs, [member - 1, liveMembers])),
  );
}

export const timeouts = defineExperiment('timeouts', {
  title: 'Change the range of timeouts',
  text: 'One of four members is down, and the other three start without a leader. Every message takes 0.2 s. Each row is one election, with random timeouts of its own. In etcd, the longest timeout is always about twice the shortest.',
  tasks: [
    translatable('Narrow the range. How many elections need a second attempt?'),
    translatable('Widen it until split votes are rare. What does that cost?'),
  ],
  controls: {
    timeout: {
      label: translatable('Election timeouts'),
      values: valuesFrom(500, 2500, 100),
      initial: 1000,
      format: formatRange,
    },
  },

  describe({ elections, endMs }) {
    const split = elections.filter(({ terms }) => terms.some(isSplit)).length;
    const timesMs = elections.map(({ winner }) => winner?.atMs ?? Infinity);
    const slowestMs = Math.max(...timesMs);
    return {
      isAdverse: 2 * split >= elections.length,
      headline: t`The vote splits in ${split} of ${elections.length} elections`,
      sentences: [
        t`The fastest election has a leader after ${formatSeconds(Math.min(...timesMs))}.`,
        slowestMs === Infinity
          ? t`The slowest still has none after ${formatSeconds(endMs)}.`
          : t`The slowest takes ${formatSeconds(slowestMs)}.`,
      ],
    };
  },

  draw({ elections, endMs }, { timeout }) {
    const chart = new TimeChart(endMs);
    return figure(
      t`The elections on one time axis`,
      chartKey(
        ['chart-range', t`range of timeouts`],
        ['chart-mark is-idle', t`a member times out`],
        ['chart-bar is-pending', t`split vote`],
      ),
      chart.draw(
        2000,
        formatSeconds,
        chart.span('chart-range', timeout, 2 * timeout),
        ...elections.map((election) => electionLane(chart, election, endMs)),
      ),
    );
  },
});
