import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { recipeNemesis, faultsDescription, withoutGaps } from '../workloads/recipes.ts';
import {
  checkPriorityQueueRecipe,
  priorityQueue,
  queueFacts,
  queueWorkload,
} from '../workloads/recipes_queue.ts';
import { atEnd } from '../workloads/goals.ts';

export const recipePriorityQueue: EtcdScenario = withoutGaps({
  name: 'recipe-priority-queue',
  subject: subjects.recipes,
  description: `Two clients enqueue items with different priorities and two dequeue the most urgent, ${faultsDescription}.`,
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 25_000,
  workload: queueWorkload(priorityQueue),
  nemesis: recipeNemesis,
  sometimes: {
    'fifty items were dequeued': atEnd((observed) => queueFacts(observed).taken >= 50),
    'the queue was drained at the end': atEnd((observed) => observed.woundDown),
  },
  windDownMs: 60_000,
  check: checkPriorityQueueRecipe,
});
