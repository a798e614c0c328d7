/** Narrowing a `preempt` fault with as many lines as a large program has. */
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import type { Runtime } from '../../../../sim/run/machines/process.ts';
import type { Service } from '../../../../sim/run/scenario/service.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';

const lines = Array.from({ length: 400 }, (_, i) => `server.go:${i + 1}`);

/** Shrinks the run of a program that fails if it is preempted at all of the `needed` lines. */
function shrinkNeeding(needed: readonly string[]) {
  const runtime: Runtime = {
    name: 'stalled',
    start(host) {
      host.setTimer(1e8, () => {
        const stalled = new Set(host.machine.preemption?.settings.lines);
        if (needed.every((line) => stalled.has(line))) throw new Error('the race');
      });
      return {};
    },
  };
  const app: Service = { kind: 'stalled', members: 1, create: ({ spawn }) => ({ state: spawn(runtime) }) };
  const fields = { name: 'lines', machines: { app }, durationMs: 500, recoveryMs: 0 };
  const faultSchedule = [
    { atNs: 0, kind: 'preempt', member: 1, seed: 1, oneIn: 30, stallNs: 1e6, forNs: 1e6, lines } as const,
  ];
  const scenario = completeScenario(fields, fileURLToPath(import.meta.url));
  return shrink({ scenario, seed: '1', faultSchedule }, { attempts: 500 });
}

it('finds the few lines that matter', { tags: 'slow' }, () => {
  const needed = ['server.go:7', 'server.go:190', 'server.go:333'];
  expect(shrinkNeeding(needed).after.faultSchedule).toMatchObject([{ lines: needed }]);
});

it('leaves attempts for the other passes if no line can be removed', { tags: 'slow' }, () => {
  expect(shrinkNeeding(lines).exhausted).toBe(true);
});
