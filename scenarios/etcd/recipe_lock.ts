import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { recipeNemesis, faultsDescription, withoutGaps } from '../workloads/recipes.ts';
import { exclusionOf, checkLockRecipe, lockWorkload } from '../workloads/recipes_lock.ts';
import { atEnd } from '../workloads/goals.ts';

export const recipeLock: EtcdScenario = withoutGaps({
  name: 'recipe-lock',
  subject: subjects.recipes,
  description: `Clients take turns holding a lock and write to the resource that it protects, ${faultsDescription}. Some pause past their lease and still try to write.`,
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 30_000,
  workload: lockWorkload(),
  nemesis: recipeNemesis,
  sometimes: {
    'two clients considered themselves the lock holder at the same time': atEnd(
      (observed) => exclusionOf(observed).overlaps > 0,
    ),
    'fencing rejected a stale holder’s write': atEnd((observed) => exclusionOf(observed).refused > 0),
  },
  check: checkLockRecipe,
});
