/**
 * The scenarios of the systems that etcd is compared with. They run in the same simulator (see
 * docs/tutorials/write-a-protocol.md).
 */
import type { ModelScenario } from './model_scenario.ts';
import { multiraftScenarios } from './multiraft_scenarios.ts';
import { redisScenarios } from './redis_scenarios.ts';
import { swimScenarios } from './swim_scenarios.ts';
import { zookeeperScenarios } from './zookeeper_scenarios.ts';

export const modelScenarios: readonly ModelScenario[] = [
  ...multiraftScenarios,
  ...redisScenarios,
  ...swimScenarios,
  ...zookeeperScenarios,
];
