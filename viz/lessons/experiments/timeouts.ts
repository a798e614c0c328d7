/** The experiment on split votes: the same elections, with a range of timeouts that the learner chooses. */
import { h } from '../../drawing/dom.ts';
import type { Election } from '../../model/experiment_protocol.ts';
import { t, translatable } from '../../model/text.ts';
import { defineExperiment, formatSeconds, valuesFrom } from './experiment.ts';
import { chartKey, figure, TimeChart } from './time_chart.ts';

const liveMembers = 3;
/** The number of elections that are drawn one by one. */
const exampleCount = 5;
/** The width of a column of the histogram. */
const binMs = 250;

/** A candidate needs the votes of all three live members, so any rival splits the vote. */
const isSplit = (candidacies: Election['terms'][number]): boolean => candidacies.length > 1;

const formatRange = (timeoutMs: number): string => t`${timeoutMs / 1000} to ${timeoutMs / 500} s`;

const hasSplit = ({ terms }: Election): boolean => terms.some(isSplit);

/**
 * Returns the 95 % confidence interval of a probability, after `hits` in `trials`. It is Wilson's score
 * interval, which unlike the normal approximation also holds for few trials and near 0 and 1.
 */
export function confidenceInterval(hits: number, trials: number): readonly [low: number, high: number] {
  const z = 1.96;
  const middle = hits + (z * z) / 2;
  const margin = z * Math.sqrt((hits * (trials - hits)) / trials + (z * z) / 4);
  return [Math.max(0, middle - margin) / (trials + z * z), Math.min(1, (middle + margin) / (trials + z * z))];
}

const formatPercent = (share: number): string => `${Math.round(100 * share)}%`;

/** Draws when the elections ended. A column has those with a split vote on top of the others. */
function histogram(chart: TimeChart, elections: readonly Election[], endMs: number): HTMLElement {
  const bins = valuesFrom(0, endMs - binMs, binMs).map((fromMs) => ({
    fromMs,
    ended: elections.filter(({ winner }) => winner && winner.atMs >= fromMs && winner.atMs < fromMs + binMs),
  }));
  const most = Math.max(1, ...bins.map(({ ended }) => ended.length));
  const columns = bins.map(({ fromMs, ended }) => {
    const column = chart.span('chart-column', fromMs, fromMs + binMs);
    const part = (tone: string, count: number): HTMLElement =>
      h('i', { class: tone, style: `height: ${(100 * count) / most}%` });
    const split = ended.filter(hasSplit).length;
    column.append(part('is-pending', split), part('is-active', ended.length - split));
    return column;
  });
  const lane = chart.lane(t`When each of the ${elections.length} elections has a leader`, ...columns);
  lane.classList.add('chart-histogram');
  return lane;
}

/** Draws the share of split votes on an axis from 0 to 100 %, with its confidence interval. */
function shareMeter(elections: readonly Election[]): HTMLElement {
  const split = elections.filter(hasSplit).length;
  const [low, high] = confidenceInterval(split, elections.length);
  const axis = new TimeChart(1);
  const lane = axis.lane(
    t`Split votes, with the 95% confidence interval`,
    axis.bar('pending', low, high),
    axis.mark('pending', split / elections.length, [0, 1]),
  );
  const meter = axis.draw(0.25, formatPercent, lane);
  meter.classList.add('chart-meter');
  return meter;
}

function electionLane(chart: TimeChart, { terms, winner, limitMs: endMs }: Election): HTMLElement {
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
  text: 'One of four members is down, and the other three start without a leader. Every message takes 0.2 s. The election is repeated 200 times, each with random timeouts of its own, and the rows show the first five. In etcd, the longest timeout is always about twice the shortest.',
  tasks: [
    translatable('Narrow the range. How many elections need a second attempt?'),
    translatable('Widen it. How many votes still split, and what does the gain cost?'),
  ],
  controls: {
    timeout: {
      label: translatable('Election timeouts'),
      // A smaller step would change the share of split votes by less than the seeds can measure.
      values: valuesFrom(500, 2500, 500),
      initial: 1000,
      format: formatRange,
    },
  },
  seeds: 200,

  describe(elections) {
    const split = elections.filter(hasSplit).length;
    const [low, high] = confidenceInterval(split, elections.length).map(formatPercent);
    const timesMs = elections.map(({ winner }) => winner?.atMs ?? Infinity).toSorted((a, b) => a - b);
    const [fastMs = 0, slowMs = 0] = [0.1, 0.9].map(
      (share) => timesMs[Math.ceil(share * timesMs.length) - 1],
    );
    return {
      isAdverse: 2 * split >= elections.length,
      headline: t`The vote splits in ${split} of ${elections.length} elections`,
      sentences: [
        t`The probability of a split is between ${low} and ${high}.`,
        t`The fastest tenth of the elections have a leader within ${formatSeconds(fastMs)}.`,
        t`The slowest tenth take longer than ${formatSeconds(Math.min(slowMs, elections[0]?.limitMs ?? 0))}.`,
      ],
    };
  },

  draw(elections, { timeout }) {
    const endMs = elections[0]?.limitMs ?? 0;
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
        ...elections.slice(0, exampleCount).map((election) => electionLane(chart, election)),
        histogram(chart, elections, endMs),
      ),
      shareMeter(elections),
    );
  },
});
