/** The watchdog must not take the work between two runs for a program that spins. */
import { expect, it } from 'vitest';
import { retireWorker } from '../../../sim/runtimes/node/session.ts';
import { pollerOf, sharedCallTable } from '../../../sim/watchdog/watchdog_table.ts';
import { simulated } from '../runtimes/node/project.ts';

it("leaves no call of a Node program's thread open after a run", { tags: 'slow' }, () => {
  retireWorker();
  const { violations } = simulated(
    { 'app.cjs': 'setInterval(() => {}, 1000);' },
    { durationMs: 100, nemesis: { faults: [] } },
  );
  expect(violations).toEqual([]);
  const poll = pollerOf(sharedCallTable(), { taskCpuMs: () => 0, processCpuMs: () => 0, wallMs: () => 0 });
  // A call is listed once it has been open at two polls.
  poll();
  expect(poll()).toEqual([]);
});
