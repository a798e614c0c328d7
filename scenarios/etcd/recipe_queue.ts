import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { recipeTroubles, troubleWords, withoutGaps } from '../workloads/recipes.ts';
import { fifoQueue, judgeQueue, queueFacts, queueWorkload } from '../workloads/recipes_queue.ts';

export const recipeQueue: EtcdScenario = withoutGaps({
  name: 'recipe-queue',
  description: `Two clients fill a queue and two empty it, ${troubleWords}; consumers crash with an item in their hands and come back.`,
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 25_000,
  workload: queueWorkload(fifoQueue),
  nemesis: recipeTroubles,
  sometimes: [
    {
      goal: 'a consumer came back and was given what it had taken',
      when: (observed) => queueFacts(observed).toldAgain > 0,
    },
    { goal: 'the queue was emptied in the end', when: (observed) => observed.woundDown },
  ],
  windDownMs: 60_000,
  check: judgeQueue,
});
