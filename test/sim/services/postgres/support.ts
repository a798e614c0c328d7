import { join } from 'node:path';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import type { CompleteScenario, Machines, Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { node, type NodeOptions, type NodeService } from '../../../../sim/runtimes/node/node.ts';
import { root } from '../../../tidy/sources.ts';
import { project } from '../../runtimes/node/project.ts';

export const second = 1_000_000_000;

/** A program in testdata. */
export function testProgram(name: string, options: NodeOptions = {}): NodeService {
  return node(join(root, 'test/sim/services/postgres/testdata', name), options);
}

/** A program that has `pg` and `sleep`, and `open(options)`, which returns a connected client. */
export function inlineProgram(body: string, options: NodeOptions = {}): NodeService {
  const source = `import { setTimeout as sleep } from 'node:timers/promises'; import pg from ${JSON.stringify(join(root, 'node_modules/pg/lib/index.js'))};
    const open = async (more) => { const client = new pg.Client({ host: 'db', user: 'postgres', ...more }); await client.on('error', () => {}).connect(); return client; };
    ${body}`;
  return node(join(project({ 'main.mjs': source }), 'main.mjs'), { restart: 'never', ...options });
}

/** Completes a scenario. By default it is short and has no faults. */
export function complete<Of extends Machines>(given: Scenario<Of>): CompleteScenario {
  return completeScenario(
    { nemesis: { faults: [] }, durationMs: 3000, recoveryMs: 0, ...given },
    'postgres.ts',
  );
}

/** Returns the numbers from 1 as seeds. */
export const seeds = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i + 1));
