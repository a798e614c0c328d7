import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { recipeNemesis, faultsDescription, withoutGaps } from '../workloads/recipes.ts';
import { fifoQueue, checkQueueRecipe, queueFacts, queueWorkload } from '../workloads/recipes_queue.ts';
import { atEnd } from '../workloads/goals.ts';

export const recipeQueue: EtcdScenario = withoutGaps({
  name: 'recipe-queue',
  subject: subjects.recipes,
  description: `Two clients fill a queue and two drain it, ${faultsDescription}. Consumers sometimes crash before they acknowledge an item.`,
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 25_000,
  workload: queueWorkload(fifoQueue),
  nemesis: recipeNemesis,
  sometimes: {
    'an item was redelivered to a consumer after a crash': atEnd(
      (observed) => queueFacts(observed).redeliveries > 0,
    ),
    'the queue was drained at the end': atEnd((observed) => observed.woundDown),
  },
  windDownMs: 60_000,
  check: checkQueueRecipe,
});
