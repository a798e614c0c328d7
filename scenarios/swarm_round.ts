/** The order of the default swarm: by what a scenario can find for its CPU time. */

const [alone, three] = ['whole-api-alone', 'whole-api'];

/**
 * Each of these stresses another part of the server, with failpoints and preemptions that `whole-api` lacks.
 */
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

/**
 * Returns one round over the catalogue's scenarios `names`. Upstream etcd is slow, and is checked mostly
 * through its API. So there the whole API gets the first runs, and every second one after them.
 */
export function swarmRound(names: readonly string[], isUpstream: boolean): string[] {
  const others = [...new Set([...deepest, ...names])].filter((name) => name !== alone && name !== three);
  if (!isUpstream) return [alone, three, ...others];
  const opening = [alone, alone, alone, alone, alone, three, three];
  return [...opening, ...others.flatMap((name, at) => [at % 2 === 0 ? alone : three, name])];
}
