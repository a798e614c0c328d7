/** `detcd swarm` behind the switch, and its thread: all that a fleet asks of a build of mutants. */
import './switch.ts';
import { isMainThread } from 'node:worker_threads';

if (isMainThread)
  process.exitCode = await (await import('../../cli/swarm.ts')).swarm.run(process.argv.slice(3));
else await import('../../sim/api/swarm_thread.ts');
