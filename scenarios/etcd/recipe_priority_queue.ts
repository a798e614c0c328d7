import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { recipeTroubles, troubleWords, withoutGaps } from '../workloads/recipes.ts';
import { judgePriorityQueue, priorityQueue, queueFacts, queueWorkload } from '../workloads/recipes_queue.ts';

export const recipePriorityQueue: EtcdScenario = withoutGaps({
  name: 'recipe-priority-queue',
  description: `Two clients put more and less urgent items into a queue and two take the most urgent out, ${troubleWords}.`,
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 25_000,
  workload: queueWorkload(priorityQueue),
  nemesis: recipeTroubles,
  sometimes: [
    { goal: 'fifty items were taken', when: (observed) => queueFacts(observed).taken >= 50 },
    { goal: 'the queue was emptied in the end', when: (observed) => observed.woundDown },
  ],
  windDownMs: 60_000,
  check: judgePriorityQueue,
});
