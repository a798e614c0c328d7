/**
 * Injects the same fault into the built-in etcd and into upstream's, and compares what clients see. The
 * differences that it allows are those under "Under faults" in docs/reference/etcd-differences.md.
 */
import { describe, expect, it } from 'vitest';
import { errors } from '../../../../../core/api/errors.ts';
import { nodeId } from '../../../../../core/base/ids.ts';
import { bytes } from '../../../../../core/client/keys.ts';
import { nsPerMs, requestTimeoutMs } from '../../../../../core/limits.ts';
import { etcd } from '../../../../../sim/api/library.ts';
import { runScenario } from '../../../../../sim/run/run.ts';
import { timingOf } from '../../../../../sim/services/etcd/invariants/timing.ts';
import type { EtcdNemesis, EtcdScenario } from '../../../../../sim/services/etcd/service.ts';
import { hasGo } from '../../../runtimes/go/support.ts';

const release = 'v3.6.18';
const { electionMs } = timingOf();
/** Every sync takes this long, so that a write that is sent half of it before the fault is in flight. */
const syncMs = 20;
const slowSyncMs = 0.3 * electionMs;
/** Clients wait longer than members do, so that they see the members' errors. */
const timeoutMs = requestTimeoutMs + electionMs;
const noResponse = `no response within ${timeoutMs} ms`;

const faults = {
  stop: (nemesis, member) => nemesis.stop(member),
  kill: (nemesis, member) => nemesis.kill(member),
  pause: (nemesis, member) => nemesis.pause(member),
  partition: (nemesis, member) => nemesis.partition([member], nemesis.others(member)),
  slowDisk: (nemesis, member) => nemesis.slowDisk(member, { syncMinMs: slowSyncMs, syncMeanMs: 0 }),
  stallDisk: (nemesis, member) => nemesis.stallDisk(member),
} satisfies Record<string, (nemesis: EtcdNemesis, member: number) => unknown>;
type Fault = keyof typeof faults;
type Role = 'leader' | 'follower';

/** When a call is sent, relative to the fault: just before it, before any election, and after it. */
const offsetsMs = { open: -syncMs / 2, early: electionMs / 2, late: 3 * electionMs };
/** Each member gets a client for each of these. `pulse` keeps writing, to measure the outage. */
const probes = [
  ['open', 'pulse'],
  ['open', 'put'],
  ...(['early', 'late'] as const).flatMap((when) =>
    (['put', 'get', 'renewal'] as const).map((call) => [when, call] as const),
  ),
] as const;

function simulate(
  parts: Pick<EtcdScenario, 'clients' | 'workload' | 'nemesis'>,
  version: string | null,
  seed = 1,
): void {
  const machines = {
    etcd: etcd({ triggeredFaults: false, knobs: {}, ...(version !== null && { version }) }),
  };
  const scenario = { name: 'one-fault', description: 'One fault.', machines, durationMs: 17_000, ...parts };
  expect(runScenario({ scenario, seed: String(seed) }).info.verdict.violations).toEqual([]);
}

interface Observed {
  /** By call, such as `late put via target`: `ok` or the error. The other members go by their final role. */
  readonly outcomes: Readonly<Record<string, string>>;
  readonly leaderChanges: number;
  /** The longest time without an acknowledged write. */
  readonly outageMs: number;
}

function observe(fault: Fault, role: Role, version: string | null, seed = 1): Observed {
  let [faultMs, endMs, target, leader] = [Infinity, Infinity, 0, 0];
  const calls: (readonly [name: string, via: number, outcome: string])[] = [];
  const writesMs: number[] = [];
  const terms = new Set<number>();
  simulate(
    {
      clients: 3 * probes.length,
      *workload({ etcd: client, number }) {
        const [when, call] = probes[Math.floor((number - 1) / 3)] ?? probes[0];
        const [key, endpoint] = [bytes(`k${number}`), nodeId((number % 3) + 1)];
        const options = { endpoint, timeoutMs };
        while (!Number.isFinite(faultMs)) yield* client.sleep(100);
        // This also opens the connection.
        const ID = BigInt(number);
        yield* client.call({ kind: 'lease_grant', lease_grant: { ID, TTL: 60 } }, options);
        if (call === 'pulse') {
          options.timeoutMs = 8 * (fault === 'slowDisk' ? slowSyncMs : syncMs);
          if (endpoint === target) return;
          for (let i = 0; ; i++) {
            const put = yield* client.put(key, bytes(`${i}`), options);
            const nowMs = (yield* client.now()) / nsPerMs;
            if (nowMs > endMs) return;
            if (put.status === 'ok') {
              writesMs.push(nowMs);
              terms.add(put.response.header.raft_term);
            }
            yield* client.sleep(syncMs);
          }
        }
        // Whether a write that another member has just forwarded survives is a race.
        if (when === 'open' && endpoint !== target) return;
        yield* client.sleep(faultMs + offsetsMs[when] - (yield* client.now()) / nsPerMs);
        const requests = {
          put: { kind: 'put', put: { key, value: key } },
          get: { kind: 'range', range: { key } },
          renewal: { kind: 'lease_keep_alive', lease_keep_alive: { ID } },
        } as const;
        const outcome = yield* client.call(requests[call], options);
        calls.push([`${when} ${call}`, endpoint, outcome.status === 'ok' ? 'ok' : outcome.message]);
      },
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        yield* nemesis.sleep(electionMs);
        for (const member of nemesis.members) nemesis.slowDisk(member, { syncMinMs: syncMs, syncMeanMs: 0 });
        target = role === 'leader' ? nemesis.leader() : (nemesis.followers()[0] ?? 0);
        faultMs = nemesis.nowNs / nsPerMs + electionMs;
        endMs = faultMs + requestTimeoutMs;
        yield* nemesis.sleep(electionMs);
        faults[fault](nemesis, target);
        yield* nemesis.sleep(requestTimeoutMs);
        leader = nemesis.leader();
      },
    },
    version,
    seed,
  );
  // A term without a write was a split vote, which adds an election timeout by chance.
  if (Math.max(...terms) - Math.min(...terms) >= terms.size && seed < 4)
    return observe(fault, role, version, seed + 1);
  expect(calls).toHaveLength(3 * (probes.length - 2) + 1);
  const outcomes: Record<string, string> = {};
  for (const [call, via, outcome] of calls) {
    const name = `${call} via ${via === target ? 'target' : via === leader ? 'leader' : 'follower'}`;
    expect(outcome, name).toBe((outcomes[name] ??= outcome));
  }
  const outageMs = Math.max(...writesMs.map((atMs, i) => (writesMs[i + 1] ?? endMs) - atMs));
  return { outcomes, leaderChanges: terms.size - 1, outageMs };
}

type Differences = Readonly<Record<string, readonly [builtIn: string, upstream: string]>>;
const timedOut = errors.timeout.message;
const withoutLeader: Differences = {
  'late put via target': [timedOut, 'context deadline exceeded'],
  'late get via target': [timedOut, noResponse],
  'late renewal via target': [timedOut, errors.noLeader.message],
};
const forwardedRenewals = (builtIn: string, upstream: string): Differences => ({
  'early renewal via leader': [builtIn, upstream],
  'early renewal via follower': [builtIn, upstream],
});
const stalled = (earlyRenewal: string): Differences => ({
  'early renewal via target': [earlyRenewal, noResponse],
  'late renewal via target': ['ok', noResponse],
  'late get via target': [timedOut, noResponse],
});

/** The bounds of an outage. An election begins one to two timeouts after the last message of the leader. */
const outages = {
  none: [0, 0.2 * electionMs],
  transfer: [0, 0.5 * electionMs],
  syncs: [slowSyncMs, 3 * slowSyncMs],
  election: [0.9 * electionMs, 2.3 * electionMs],
} as const;

describe.runIf(hasGo)(`the built-in etcd and ${release}`, () => {
  it.each<[Fault, Role, leaderChanges: number, keyof typeof outages, Differences]>([
    ['stop', 'leader', 1, 'transfer', {}],
    ['stop', 'follower', 0, 'none', {}],
    ['kill', 'leader', 1, 'election', {}],
    ['kill', 'follower', 0, 'none', {}],
    ['pause', 'leader', 1, 'election', {}],
    ['pause', 'follower', 0, 'none', {}],
    ['partition', 'leader', 1, 'election', { ...withoutLeader, ...forwardedRenewals('ok', timedOut) }],
    ['partition', 'follower', 0, 'none', withoutLeader],
    ['slowDisk', 'leader', 0, 'syncs', {}],
    ['slowDisk', 'follower', 0, 'none', {}],
    ['stallDisk', 'leader', 1, 'election', { ...stalled(timedOut), ...forwardedRenewals(timedOut, 'ok') }],
    ['stallDisk', 'follower', 0, 'none', stalled('ok')],
  ])('agree on %s of a %s', (fault, role, leaderChanges, outage, differences) => {
    const [ours, theirs] = [observe(fault, role, null), observe(fault, role, release)];
    for (const side of [ours, theirs]) {
      expect(side.leaderChanges).toBe(leaderChanges);
      expect(side.outageMs).toBeGreaterThan(outages[outage][0]);
      expect(side.outageMs).toBeLessThan(outages[outage][1]);
    }
    const different = Object.entries(ours.outcomes)
      .filter(([call, outcome]) => outcome !== theirs.outcomes[call])
      .map(([call, outcome]) => [call, [outcome, theirs.outcomes[call]]]);
    expect(Object.fromEntries(different)).toEqual(differences);
  });

  /** Returns the time from SIGTERM to the exit of a leader. */
  function exitMs(obstacle: 'watch' | 'stalled disk', version: string | null): number {
    let tookMs = Infinity;
    simulate(
      {
        clients: 3,
        *workload(client) {
          yield* client.sleep(3 * electionMs);
          if (obstacle === 'watch') yield* client.etcd.watch({ key: bytes('k') });
          for (let i = 0; ; i++) {
            yield* client.put('k', `${client.number}.${i}`);
            yield* client.sleep(electionMs / 4);
          }
        },
        *nemesis(nemesis) {
          yield* nemesis.sleep(4 * electionMs);
          const leader = nemesis.leader();
          if (obstacle === 'stalled disk') nemesis.stallDisk(leader);
          const fromMs = nemesis.nowNs / nsPerMs;
          nemesis.stop(leader);
          if (yield* nemesis.untilDown(leader, 12_000)) tookMs = nemesis.nowNs / nsPerMs - fromMs;
        },
      },
      version,
    );
    return tookMs;
  }

  it('do not wait for an idle client when they stop', () => {
    for (const version of [{}, { version: release }]) {
      let hasExited = false;
      const scenario: EtcdScenario = {
        name: 'idle-client',
        description: 'A member without peers stops while a client is connected.',
        machines: { etcd: etcd({ members: 1, ...version }) },
        clients: 1,
        durationMs: 5 * electionMs,
        *workload(client) {
          yield* client.sleep(2 * electionMs);
          yield* client.put('k', `${client.number}`);
        },
        *nemesis(nemesis) {
          yield* nemesis.sleep(3 * electionMs);
          nemesis.stop(1);
          hasExited = yield* nemesis.untilDown(1, electionMs / 2);
        },
      };
      expect(runScenario({ scenario, seed: '1' }).info.verdict.violations).toEqual([]);
      expect(hasExited).toBe(true);
    }
  });

  it('differ in whether a stop waits for a watch', () => {
    // Closing the connections to its peers takes one second.
    expect(exitMs('watch', null)).toBeLessThan(1000 + electionMs / 2);
    expect(exitMs('watch', release)).toBeGreaterThan(requestTimeoutMs);
  });

  it('differ in whether SIGKILL ends a stop on a stalled disk', () => {
    expect(exitMs('stalled disk', null)).toBe(Infinity);
    expect(exitMs('stalled disk', release)).toBeCloseTo(10_000, -2);
  });
});
