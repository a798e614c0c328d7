/**
 * The entry point of a mutated build for `detcd fleet`. It provides `detcd swarm` and its worker thread,
 * which is all that a fleet needs, with the mutant switch loaded.
 */
import './switch.ts';
import { isMainThread } from 'node:worker_threads';

if (isMainThread) {
  const { defineSwarm } = await import('../../cli/commands/swarm.ts');
  const { CliCommand } = await import('../../cli/shared/command.ts');
  const command = new CliCommand('swarm');
  defineSwarm(command);
  process.exitCode = await command.execute(process.argv.slice(3));
} else await import('../../sim/api/pool_thread.ts');
