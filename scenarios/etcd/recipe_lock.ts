import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { recipeTroubles, troubleWords, withoutGaps } from '../workloads/recipes.ts';
import { exclusionOf, judgeLock, lockWorkload } from '../workloads/recipes_lock.ts';

export const recipeLock: EtcdScenario = withoutGaps({
  name: 'recipe-lock',
  description: `Clients take turns with a lock and write to what it protects, ${troubleWords}; some sleep through their lease and write all the same.`,
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 30_000,
  workload: lockWorkload(),
  nemesis: recipeTroubles,
  sometimes: [
    {
      goal: 'two believed to hold the lock at the same time',
      when: (observed) => exclusionOf(observed).overlaps > 0,
    },
    { goal: 'the fence refused a stale holder', when: (observed) => exclusionOf(observed).refused > 0 },
  ],
  check: judgeLock,
});
