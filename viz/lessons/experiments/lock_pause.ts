/** The experiment on leases: a lock's TTL against a pause of its holder, with and without fencing. */
import { h } from '../../drawing/dom.ts';
import type { LockPauseOutcome } from '../../model/experiment_protocol.ts';
import { t, translatable } from '../../model/text.ts';
import { defineExperiment, formatSeconds, valuesFrom } from './experiment.ts';
import { figure, TimeChart } from './time_chart.ts';

const endMs = 12_000;
const ttlSecondsMax = 8;
const formatSetting = (seconds: number): string => formatSeconds(seconds * 1000);

/** Draws the time that is left of the lease: it jumps up at each renewal, and then runs down. */
function leaseCurve(chart: TimeChart, { renewals, finishedMs }: LockPauseOutcome): HTMLElement {
  const before = renewals.filter(({ atMs }) => atMs < finishedMs);
  const points = before.flatMap(({ atMs, expiryMs }, at) =>
    [atMs, Math.min(expiryMs, before[at + 1]?.atMs ?? finishedMs)].map((ms) => [ms, expiryMs - ms] as const),
  );
  const [firstMs, lastMs] = [points[0]?.[0] ?? 0, points.at(-1)?.[0] ?? 0];
  const outline = [[firstMs, 0] as const, ...points, [lastMs, 0] as const].map(
    ([ms, leftMs]) => `${(100 * ms) / lastMs}% ${100 - leftMs / (10 * ttlSecondsMax)}%`,
  );
  const style = `width: ${chart.position(lastMs)}; clip-path: polygon(${outline.join(', ')})`;
  return h('div', { class: 'chart-curve', style });
}

export const lockPause = defineExperiment('lockPause', {
  title: 'Pause the holder of a lock',
  text: 'c1 takes a lock with a transaction and a lease, and c2 waits for it. Then c1 is paused, as by a long garbage collection, so it renews nothing. When it resumes, it writes without checking its lock. Each client writes twice: to a plain key, and to one that rejects an old fencing token.',
  tasks: [
    translatable('Make both clients act as the holder at once.'),
    translatable('Why can a pause that is shorter than the TTL be enough?'),
    translatable('Raise the TTL. How long would c2 wait if c1 never came back?'),
  ],
  controls: {
    pause: {
      label: translatable('Pause of c1'),
      values: valuesFrom(0, 8, 0.5),
      initial: 2,
      format: formatSetting,
    },
    ttl: {
      label: translatable('TTL of the lease'),
      values: valuesFrom(2, ttlSecondsMax),
      initial: 4,
      format: formatSetting,
    },
  },

  describe({ first, second, resumedMs, finishedMs, renewals, isLost }) {
    if (!isLost) {
      const leftMs = (renewals.findLast(({ atMs }) => atMs <= resumedMs)?.expiryMs ?? 0) - resumedMs;
      return {
        isAdverse: false,
        headline: t`c1 keeps the lock`,
        sentences: [
          t`Its lease has ${formatSeconds(leftMs)} left when the pause ends.`,
          t`c2 gets the lock only after c1 has finished.`,
        ],
      };
    }
    return {
      isAdverse: true,
      headline: t`Both clients believe that they hold the lock for ${formatSeconds(finishedMs - second.lockedMs)}`,
      sentences: [
        t`The lease expires during the pause, and c2 gets the lock.`,
        ...(first.isFencedOut
          ? [
              t`Without fencing, c1 overwrites what c2 has written.`,
              t`With fencing, its write is rejected, because token ${first.token} is older than token ${second.token}.`,
            ]
          : []),
      ],
    };
  },

  draw(outcome) {
    const { first, second, pausedMs, resumedMs, finishedMs, renewals, isLost } = outcome;
    const chart = new TimeChart(endMs);
    const isLate = first.plainWriteMs > second.plainWriteMs;
    return figure(
      t`The lease, the two clients and their writes on one time axis`,
      chart.draw(
        2000,
        formatSeconds,
        isLost ? chart.span('chart-range is-bad', second.lockedMs, finishedMs) : null,
        chart.lane(
          t`Time left on the lease of c1`,
          leaseCurve(chart, outcome),
          isLost ? chart.mark('bad', renewals.at(-1)?.expiryMs ?? 0, [0, 1], t`expires`) : null,
        ),
        chart.lane(
          'c1',
          chart.bar('active', first.lockedMs, pausedMs, t`holds`),
          chart.bar('pending', pausedMs, resumedMs, t`paused`),
          chart.bar(isLost ? 'bad' : 'active', resumedMs, finishedMs, t`works`),
        ),
        chart.lane(
          'c2',
          chart.bar('idle', 0, second.lockedMs, t`waits`),
          chart.bar('active', second.lockedMs, endMs, t`holds`),
        ),
        chart.lane(
          t`Writes without fencing`,
          chart.mark(
            isLate ? 'bad' : 'good',
            first.plainWriteMs,
            [0, 2],
            isLate ? t`c1 overwrites c2` : t`c1 writes`,
          ),
          chart.mark('good', second.plainWriteMs, [1, 2], t`c2 writes`),
        ),
        chart.lane(
          t`Writes with fencing`,
          first.isFencedOut
            ? chart.mark('idle', first.fencedWriteMs, [0, 2], t`c1, token ${first.token}: rejected`)
            : chart.mark('good', first.fencedWriteMs, [0, 2], t`c1, token ${first.token}`),
          chart.mark('good', second.fencedWriteMs, [1, 2], t`c2, token ${second.token}`),
        ),
      ),
    );
  },
});
