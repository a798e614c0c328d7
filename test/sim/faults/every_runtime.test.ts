/** Applies every generic fault to every runtime. Each system ticks, sends and syncs about every 100 ms. */
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../../core/limits.ts';
import { messageTypeNames } from '../../../core/raft/message_names.ts';
import { scenario } from '../../../sim/api/browser.ts';
import { genericFaults } from '../../../sim/faults/schedule.ts';
import { tcpFaults } from '../../../sim/faults/tcp.ts';
import { callback, type Machine } from '../../../sim/runtimes/callback/callback.ts';
import { node } from '../../../sim/runtimes/node/node.ts';
import { etcd } from '../../../sim/services/etcd/service.ts';
import { isThorough, sample } from '../../support/runs.ts';
import { hasGo, hostProbe } from '../runtimes/go/support.ts';
import { examples, type RuntimeKind } from './examples.ts';
import { Probe, type System } from './probe.ts';

function ticker({ number, members, disk, after, send, log, wallMs }: Machine): object {
  const tick = (): void => {
    log('tick', { wallMs: wallMs() });
    for (const peer of members) if (peer !== number) send(peer, 'x');
    disk.append('data', 'x');
    disk.sync('data', () => undefined);
    after(100, tick);
  };
  after(100, tick);
  return {};
}

const loggedTicks: Omit<System, 'scenario'> = {
  ticks: (probe) => probe.count('log'),
  wallOffsetMs({ run, name }) {
    const tick = run.state.logs('tick').findLast(({ machine }) => machine === name);
    return Number(tick?.['wallMs']) - Number(tick?.atMs);
  },
};

const systems: Readonly<Record<string, System>> = {
  callback: { ...loggedTicks, scenario: { machines: { group: callback(ticker) } } },
  node: {
    ...loggedTicks,
    scenario: {
      machines: { group: node(fileURLToPath(new URL('testdata/ticker.cjs', import.meta.url)), { count: 3 }) },
    },
  },
  // Compiling the program takes too long for `npm test`.
  ...(isThorough &&
    hasGo && {
      'go with UDP': {
        hasGoroutines: true,
        ...loggedTicks,
        scenario: { machines: { group: hostProbe('ticker group-1 group-2 group-3', { count: 3 }) } },
      },
      'go with a mapping': {
        hasGoroutines: true,
        ...loggedTicks,
        scenario: { machines: { group: hostProbe('mapper group-1 group-2 group-3', { count: 3 }) } },
      },
    }),
  etcd: {
    scenario: scenario({
      machines: { group: etcd({ members: 5 }) },
      *workload(client) {
        for (;;) {
          yield* client.put('key', 'x');
          yield* client.sleep(100);
        }
      },
    }),
    ticks: (probe) => probe.count('send', { to: probe.peer, type: messageTypeNames.indexOf('MsgHeartbeat') }),
    wallOffsetMs: ({ run, victim }) =>
      (Number(run.injector.machine(victim).clock.wallNs()) - run.nowNs) / nsPerMs,
  },
};

const kinds = genericFaults
  .map(({ kind }) => kind)
  .filter((kind): kind is RuntimeKind => tcpFaults.every((each) => each.kind !== kind));

/** `npm test` injects every fault into callback programs, and only these into the slower runtimes. */
const quickKinds: Readonly<Record<string, readonly RuntimeKind[]>> = {
  node: ['restart', 'resume'],
  etcd: ['restart', 'resume', 'heal', 'clockStep', 'diskRelease'],
};

describe.each(Object.entries(systems))('on %s', (runtime, system) => {
  it.each(sample(kinds, (kind) => quickKinds[runtime]?.includes(kind) ?? true))(
    '%s takes effect',
    { tags: 'slow' },
    (kind) => {
      const probe = new Probe(system);
      try {
        // As a control, check that timers fire, messages arrive and syncs complete before the fault is
        // injected.
        expect([probe.advance().ticks, probe.latenciesMs.length, probe.count('syncDone')]).not.toContain(0);
        examples[kind].onRuntimes(probe, probe.nemesis, probe.name);
        const isPossible = kind !== 'preempt' || system.hasGoroutines === true;
        if (kind !== 'upgrade')
          expect(probe.run.faultSchedule.some((each) => each.kind === kind)).toBe(isPossible);
        expect(probe.run.infoSoFar().verdict.violations).toEqual([]);
      } finally {
        probe.run.dispose();
      }
    },
  );
});
