// Measures memberlist under the outages of `detcd compare detection`, which measures the SWIM model.
import { go, run } from 'detcd';

const count = 5;
const seeds = [1, 2, 3, 4, 5];
const permanentMs = 60_000;
const lengthsMs = [3000, 3000, 3000, 3000, 6000, 6000, 6000, 6000, permanentMs];

/** Returns each outage with the times that the other members took to declare the member dead. */
function measure(seed) {
  const outages = [];
  let deaths = [];
  run(
    {
      machines: { peer: go('.', { count, args: ({ names }) => ['-rejoin', ...names] }) },
      durationMs: lengthsMs.reduce((sum, lengthMs) => sum + 30_000 + lengthMs, 0),
      recoveryMs: 0,
      *nemesis(nemesis) {
        let atMs = 0;
        for (const [i, lengthMs] of lengthsMs.entries()) {
          const calmMs = 25_000 + nemesis.random.below(5000);
          const member = `peer-${1 + (i % count)}`;
          yield* nemesis.sleep(calmMs);
          outages.push({ member, atMs: atMs + calmMs, lengthMs });
          nemesis.isolate(member);
          yield* nemesis.sleep(lengthMs);
          nemesis.heal();
          atMs += calmMs + lengthMs;
        }
      },
      check: ({ logs }) => void (deaths = logs('dead')),
    },
    { seed },
  );
  return outages.map(({ member, atMs, lengthMs }) => ({
    lengthMs,
    delaysMs: deaths
      .filter((death) => death.member === member)
      .map((death) => death.atMs - atMs)
      .filter((delayMs) => delayMs >= 0 && delayMs < lengthMs + 25_000),
  }));
}

const outages = seeds.flatMap(measure);
const lasting = (lengthMs) => outages.filter((outage) => outage.lengthMs === lengthMs);
const medianSeconds = (pick) => {
  const times = lasting(permanentMs).map(({ delaysMs }) => pick(...delaysMs));
  return (times.sort((a, b) => a - b)[times.length >> 1] / 1000).toFixed(1);
};
console.log(`first detection ${medianSeconds(Math.min)} s, last detection ${medianSeconds(Math.max)} s`);
for (const lengthMs of [3000, 6000]) {
  const reported = lasting(lengthMs).filter(({ delaysMs }) => delaysMs.length > 0);
  console.log(
    `false positives, ${lengthMs / 1000} s outage: ${reported.length} of ${lasting(lengthMs).length}`,
  );
}
