/** The order of the default swarm: by what a scenario can find for its CPU time. */
import { swarmWeights } from './swarm_weights.ts';

const [alone, three] = ['whole-api-alone', 'whole-api'];

/** Each of these stresses another part of the server, with triggered faults that `whole-api` lacks. */
const deepest = [
  'snapshot-storm',
  'cleaning-up',
  'slow-readers',
  'membership-churn',
  'all-alone',
  'lease-handovers',
  'auth-trespass',
  'hostile-requests',
  'defrag-storm',
  'quota',
  'kubernetes',
  'power-failure',
  'auto-compaction',
  'multi-key-txns',
  'late-messages',
];

/** Returns one round over the catalogue's scenarios `names`. It lists a scenario once for each run. */
export function swarmRound(names: readonly string[], isUpstream: boolean, isCompared = false): string[] {
  return isUpstream ? upstreamRound(names, isCompared) : weightedRound(names);
}

/**
 * The round starts with each scenario that has several runs, and spreads their other runs evenly. Those with
 * one run come within its first three quarters, so that a shorter swarm reaches them too.
 */
function weightedRound(names: readonly string[]): string[] {
  const ordered = [...new Set([...swarmWeights.keys(), ...names])].filter((name) => names.includes(name));
  const single = ordered.filter((name) => (swarmWeights.get(name) ?? 1) === 1);
  const runs = ordered.flatMap((name) => {
    const weight = swarmWeights.get(name) ?? 1;
    const start = (single.indexOf(name) + 1) / (2 * single.length || 1);
    return Array.from({ length: weight }, (_, run) => ({ name, position: start + run / weight }));
  });
  return runs.sort((a, b) => a.position - b.position).map(({ name }) => name);
}

/**
 * Upstream etcd is slow, and is checked mostly through its API. So the whole API gets the first runs, and
 * every second one after them. In a comparison those have a single member, which stays in step for longer.
 */
function upstreamRound(names: readonly string[], isCompared: boolean): string[] {
  const others = [...new Set([...deepest, ...names])].filter((name) => name !== alone && name !== three);
  const opening = [alone, alone, alone, alone, alone, three, three];
  return [...opening, ...others.flatMap((name, at) => [isCompared || at % 2 === 0 ? alone : three, name])];
}
