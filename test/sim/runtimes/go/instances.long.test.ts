/** The reuse of a Go module's instances, which must never show in a run. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { buildGo } from '../../../../sim/runtimes/go/build.ts';
import { Instance } from '../../../../sim/runtimes/go/instances.ts';
import { wasm } from '../../../../sim/runtimes/go/wasm.ts';
import { hasGo, probe, probeFolder, simulated } from './support.ts';

/** Returns a function that counts the instances that were created since. */
function countInstances(): () => number {
  const Original = wasm.Instance;
  const spy = vi.spyOn(wasm, 'Instance').mockImplementation(function (module, imports) {
    return new Original(module, imports);
  });
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.length;
}

const acquire = (): Instance => Instance.acquire(buildGo(probeFolder), () => () => 0);

describe.runIf(hasGo)('an instance of a Go module', () => {
  it('serves the restarts of a process and later runs, which have the same digest', () => {
    const created = countInstances();
    const digest = (): string =>
      simulated({
        machines: { app: probe('tick') },
        *nemesis(nemesis) {
          yield* nemesis.sleep(300);
          nemesis.crash('app');
          nemesis.restart('app');
        },
      }).info.digest;
    expect(digest()).toBe(digest());
    expect(created()).toBeLessThanOrEqual(1);
  });

  it.each(['mapped', 'order', 'tick'])('has the bytes of a new one after the experiment %s', (command) => {
    simulated({ machines: { app: probe(command) } });
    const created = countInstances();
    const reused = acquire();
    expect(created()).toBe(0);
    let fresh = acquire();
    while (created() === 0) fresh = acquire();
    expect(Buffer.from(reused.memory.buffer).equals(Buffer.from(fresh.memory.buffer))).toBe(true);
  });
});
