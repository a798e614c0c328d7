/** Stories of systems that etcd is compared with: their programs run in the same world (docs/tutorials/write-a-protocol.md). */
import type { ModelScenario } from './model_scenario.ts';
import { multiraftStories } from './multiraft_stories.ts';
import { redisStories } from './redis_stories.ts';
import { swimStories } from './swim_stories.ts';
import { zookeeperStories } from './zookeeper_stories.ts';

export const systemStories: readonly ModelScenario[] = [
  // one line for each system
  ...multiraftStories,
  ...redisStories,
  ...swimStories,
  ...zookeeperStories,
];
