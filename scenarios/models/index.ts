/**
 * The scenarios of the systems that etcd is compared with. They run in the same simulator (see
 * docs/tutorials/write-a-protocol.md).
 */
import { subjects } from '../listing/subjects.ts';
import type { ModelScenario } from './model_scenario.ts';
import { multiraftScenarios } from './multiraft_scenarios.ts';
import { redisScenarios } from './redis_scenarios.ts';
import { swimScenarios } from './swim_scenarios.ts';
import { zookeeperScenarios } from './zookeeper_scenarios.ts';

const about = (subject: string, scenarios: readonly ModelScenario[]): ModelScenario[] =>
  scenarios.map((scenario) => ({ ...scenario, subject }));

export const modelScenarios: readonly ModelScenario[] = [
  ...about(subjects.multiraft, multiraftScenarios),
  ...about(subjects.redis, redisScenarios),
  ...about(subjects.swim, swimScenarios),
  ...about(subjects.zookeeper, zookeeperScenarios),
];
