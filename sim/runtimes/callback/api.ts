/** What the author of a system needs: `import { system } from 'detcd/system'`. The port is in `port.ts`, and is all there is to know. */
export { anyFaults, system } from './define.ts';
export {
  type Answer,
  type AskOptions,
  type Client,
  type Data,
  type Files,
  type Look,
  type Machine,
  type Program,
  ProgramError,
  refused,
  type Shown,
  type SystemFacts,
  type SystemModel,
  type SystemScenario,
} from './port.ts';
export { anyOf, impossible, type Model } from '../../checkers/linearizability/model.ts';
export type { Observed, ScenarioCheck } from '../../run/scenario.ts';
export type { Story } from '../../faults/story.ts';
export type { RandomStream } from '../../world/random.ts';
export type { Script } from '../../world/script.ts';
