/** What tests of Node programs need: `import { programs, unique } from 'detcd/programs'` (docs/PROGRAMS.md). */
export {
  anyFaults,
  type Finding,
  type Note,
  type Outcome,
  type ProgramMachine,
  type Programs,
  programs,
  type ProgramStory,
  unique,
} from './scenario.ts';
export type { Script } from '../../world/script.ts';
