import { describe, expect, it } from 'vitest';
import { drawQuorum, measureBacklog, Recovery } from '../../../sim/services/etcd/cluster/recovery.ts';
import { RecoveryGoals } from '../../../sim/run/recovery/goals.ts';
import { explainNoProgress } from '../../../sim/services/etcd/builtin/no_progress.ts';
import { openRun, runScenario, type Run } from '../../../sim/run/run.ts';
import { clusterOf, etcd, type EtcdScenario } from '../../../sim/services/etcd/service.ts';
import { eventsOfKind } from '../../../sim/trace/trace.ts';
import type { Workload } from '../../../sim/services/etcd/workload/scenario.ts';
import { defaultLinks } from '../../../sim/world/network.ts';
import { timingOf } from '../../../sim/services/etcd/invariants/timing.ts';

const calm: EtcdScenario = {
  name: 'calm',
  description: 'Nothing goes wrong.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 1,
  durationMs: 60_000,
  *workload(client) {
    for (let i = 0; ; i++) {
      yield* client.put('key', `${i}`);
      yield* client.sleep(20);
    }
  },
  *nemesis() {},
};

const seconds = 1_000_000_000;

interface StableCluster {
  readonly run: Run;
  readonly leader: number;
  readonly others: readonly [number, number];
}

/** Returns a cluster with a stable leader. */
function withLeader(): StableCluster {
  const run = openRun({ scenario: calm, seed: '1' });
  run.runUntil(2 * seconds);
  const leader = clusterOf(run).leader();
  const [one = 0, other = 0] = clusterOf(run).members.filter((member) => member !== leader);
  return { run, leader, others: [one, other] };
}

/**
 * Advances the run by `afterS` seconds, and returns detcd's explanation of why this member is making no
 * progress.
 */
function explanationOf({ run }: StableCluster, member: number, afterS: number): string {
  run.runUntil(run.nowNs + afterS * seconds);
  return (
    explainNoProgress(clusterOf(run))
      .map(({ message }) => message)
      .find((line) => line.startsWith(`n${member} `)) ?? ''
  );
}

describe('explainNoProgress', () => {
  it('names no obstacle in a healthy cluster', () => {
    const stable = withLeader();
    const lines = explainNoProgress(clusterOf(stable.run)).map(({ message }) => message);
    expect(lines).toHaveLength(3);
    for (const line of lines) expect(line).not.toMatch(/needs|partitioned|down|paused/);
    expect(explanationOf(stable, stable.leader, 0)).toMatch(/^n\d leads term \d+, /);
  });

  it('explains a leader that is partitioned from its followers', () => {
    const stable = withLeader();
    const { leader, others, run } = stable;
    run.injector.apply({ kind: 'partition', from: [leader], to: others });
    expect(explanationOf(stable, leader, 0.2)).toMatch(
      new RegExp(
        `entry \\d+ needs 2 of 3 and is in the log of n${leader}: .*the link from n${leader} to n${others[0]} is partitioned`,
      ),
    );
    expect(explanationOf(stable, others[0], 0)).toContain(
      `waits for n${leader}: the link from n${leader} to n${others[0]} is partitioned`,
    );
  });

  it('distinguishes a holding link from a partitioned one', () => {
    const stable = withLeader();
    const { leader, others, run } = stable;
    run.injector.apply({ kind: 'hold', from: others, to: [leader] });
    expect(explanationOf(stable, leader, 0.2)).toContain(
      `the link from n${others[1]} to n${leader} is holding messages`,
    );
  });

  it('explains members that are paused or down', () => {
    const stable = withLeader();
    const { leader, others, run } = stable;
    run.injector.apply({ kind: 'pause', member: others[0] });
    run.injector.apply({ kind: 'crash', member: others[1], mode: 'drop' });
    const line = explanationOf(stable, leader, 0.2);
    expect(line).toContain(`n${others[0]} is paused`);
    expect(line).toContain(`n${others[1]} is down: it lost power`);
    expect(explanationOf(stable, others[0], 0)).toContain('is paused: it follows in term');
    expect(explanationOf(stable, others[1], 0)).toBe(`n${others[1]} is down: it lost power`);
  });

  it('explains stalled disks', () => {
    const stable = withLeader();
    const { leader, others, run } = stable;
    for (const member of others) run.injector.apply({ kind: 'diskStall', member }, 'named');
    expect(explanationOf(stable, leader, 0.2)).toContain(`n${others[0]} cannot respond: its disk is stalled`);
    expect(explanationOf(stable, others[0], 0)).toContain('; its disk is stalled');
    run.injector.apply({ kind: 'crash', member: others[0], mode: 'drop' });
    run.injector.apply({ kind: 'restart', member: others[0] });
    expect(explanationOf(stable, others[0], 0.2)).toBe(
      `n${others[0]} cannot start, because its disk is stalled`,
    );
  });

  it('explains a pre-candidate without a quorum', () => {
    const stable = withLeader();
    const { leader, others, run } = stable;
    const [alone, gone] = others;
    run.injector.apply({ kind: 'crash', member: gone, mode: 'drop' });
    run.injector.apply({ kind: 'partition', from: [leader], to: [alone] });
    run.injector.apply({ kind: 'partition', from: [alone], to: [leader] });
    const line = explanationOf(stable, alone, 6);
    expect(line).toMatch(
      /is a pre-candidate in term \d+, needs the pre-votes of 2 of 3, including its own: /,
    );
    expect(line).toContain(`n${leader} cannot respond: the link from n${alone} to n${leader} is partitioned`);
    expect(line).toContain(`n${gone} is down: it lost power`);
  });

  it('explains the votes that a candidate lacks', () => {
    const stable = withLeader();
    const { leader, others, run } = stable;
    const [candidate, voter] = others;
    run.injector.apply({ kind: 'crash', member: leader, mode: 'drop' });
    const isCandidate = (): boolean => clusterOf(run).processes[candidate - 1]?.member?.role === 'candidate';
    // Advance in small steps, because a vote response follows its request within a millisecond.
    while (!isCandidate() && run.nowNs < 50 * seconds) {
      run.runUntil(run.nowNs + 100_000);
      if (clusterOf(run).leader() !== 0) run.injector.apply({ kind: 'crash', member: voter, mode: 'drop' });
      if (clusterOf(run).leader() === voter) run.injector.apply({ kind: 'restart', member: voter });
    }
    expect(isCandidate()).toBe(true);
    run.injector.apply({ kind: 'partition', from: [voter], to: [candidate] });
    expect(explanationOf(stable, candidate, 0)).toMatch(
      new RegExp(
        `^n${candidate} is a candidate in term \\d+, needs the votes of 2 of 3 and has n${candidate}: `,
      ),
    );
    expect(explanationOf(stable, candidate, 0)).toContain(
      `the link from n${voter} to n${candidate} is partitioned`,
    );
  });

  it('explains a follower whose leader is paused, and a partitioned client', () => {
    const stable = withLeader();
    const { leader, others, run } = stable;
    run.injector.apply({ kind: 'pause', member: leader });
    run.injector.apply({ kind: 'partition', from: [4], to: others });
    expect(explanationOf(stable, others[0], 0.05)).toContain(`waits for n${leader}, which is paused`);
    expect(
      explainNoProgress(clusterOf(run))
        .map(({ message }) => message)
        .at(-1),
    ).toBe(`c1 cannot reach n${others.join(', n')}`);
  });
});

describe('the recovery phase', () => {
  /** Two followers crash and stay down until the recovery phase. */
  const halfDown: EtcdScenario = {
    ...calm,
    machines: { etcd: etcd({ members: 5 }) },
    durationMs: 5000,
    *nemesis(nemesis) {
      const leader = yield* nemesis.untilLeader();
      for (const member of nemesis.some(2, nemesis.others(leader))) nemesis.crash(member);
      nemesis.checkMajority('etcd', 'partitioned');
    },
  };

  /** Auth is enabled, and no client authenticates. */
  const locked: EtcdScenario = {
    ...calm,
    durationMs: 4000,
    *workload(client) {
      const name = 'root';
      for (const request of [
        { kind: 'user_add', user_add: { name, password: 'secret' } },
        { kind: 'role_add', role_add: { name } },
        { kind: 'user_grant_role', user_grant_role: { user: name, role: name } },
        { kind: 'auth_enable', auth_enable: {} },
      ] as const) {
        while ((yield* client.etcd.call(request as never)).status !== 'ok') yield* client.sleep(100);
      }
    },
  };

  /** Expects the seeds to pass, and one to have a recovery phase that no fixed timeout would have allowed. */
  function expectSlowRecovery(scenario: EtcdScenario, ...seeds: string[]): void {
    const runs = (seeds.length > 0 ? seeds : ['1']).map((seed) => runScenario({ scenario, seed }).info);
    expect(runs.flatMap(({ verdict }) => verdict.violations)).toEqual([]);
    const longestMs = Math.max(...runs.map(({ summary }) => summary.virtualNs / 1e6));
    expect(longestMs - scenario.durationMs).toBeGreaterThan(
      timingOf({}, { ...defaultLinks, ...scenario.links }).progressMs,
    );
  }

  it('reads every key, even if that takes longer than the timeout', () => {
    const scenario: EtcdScenario = {
      ...calm,
      links: { delayMinNs: 40e6, delayMeanNs: 1e6 },
      *workload(client) {
        for (let i = 0; i < 200; i++) yield* client.put(`key${i}`, 'value');
      },
    };
    expectSlowRecovery(scenario);
  });

  describe('with one entry per round trip', () => {
    const slow: EtcdScenario = {
      ...calm,
      machines: { etcd: etcd({ members: 3, messageBytesMax: 1, inflightMessagesMax: 1 }) },
      links: { delayMinNs: 60e6, delayMeanNs: 1e6 },
      durationMs: 5000,
    };

    it('waits for a backlog that is only on the disks of crashed members', () => {
      const scenario: EtcdScenario = {
        ...slow,
        *workload() {},
        *nemesis(nemesis) {
          yield* nemesis.sleep(4000);
          nemesis.flood(nemesis.leader(), 400);
          yield* nemesis.sleep(800);
          for (const member of [1, 2, 3]) nemesis.crash(member);
        },
      };
      // The backlog survives only if its member is elected again.
      expectSlowRecovery(scenario, '1', '2', '3', '4', '5', '6', '7', '8');
    });

    it('waits for proposals that are still on their way to the leader', () => {
      const scenario: EtcdScenario = {
        ...slow,
        *workload() {},
        *nemesis(nemesis) {
          yield* nemesis.sleep(4990);
          nemesis.flood(nemesis.random.pick(nemesis.others(nemesis.leader())), 400);
        },
      };
      expectSlowRecovery(scenario);
    });

    // Depending on the quorum that the seed draws, the follower delays the probe or the convergence.
    it.each([0, 1000])('waits for a follower to catch up, with windDownMs %i', (windDownMs) => {
      const scenario: EtcdScenario = {
        ...slow,
        durationMs: 45_000,
        windDownMs,
        *workload() {},
        *nemesis(nemesis) {
          yield* nemesis.sleep(4000);
          const leader = nemesis.leader();
          nemesis.crash(nemesis.random.pick(nemesis.others(leader)));
          nemesis.flood(leader, 320);
          yield* nemesis.sleep(40_000);
          nemesis.crash(leader);
        },
      };
      for (const seed of ['1', '2', '3', '4']) expectSlowRecovery(scenario, seed);
    });

    function missDeadline(run: Run): void {
      const backlog = measureBacklog(clusterOf(run));
      new RecoveryGoals(run.world, slow).reach([
        { defaultMs: 10_000, isMet: () => false, backlog, onMissed: () => undefined },
      ]);
    }

    it('does not wait for entries that are appended after the first round', () => {
      const run = openRun({ scenario: { ...slow, durationMs: 60_000 }, seed: '1' });
      run.runUntil(5 * seconds);
      const cluster = clusterOf(run);
      const before = cluster.commitIndex(cluster.leader());
      missDeadline(run);
      expect(cluster.commitIndex(cluster.leader())).toBeGreaterThan(before + 10);
      expect(cluster.clusterState.scheduler.nowNs / seconds).toBeLessThan(17.5);
    });

    it('does not wait forever for a member that keeps restarting', () => {
      const run = openRun({ scenario: { ...slow, durationMs: 60_000 }, seed: '1' });
      run.runUntil(5 * seconds);
      for (let s = 1; s < 50; s++)
        run.world.after(s * seconds, () =>
          run.injector.apply(
            s % 2 ? { kind: 'crash', member: 1, mode: 'drop' } : { kind: 'restart', member: 1 },
          ),
        );
      missDeadline(run);
      expect(run.nowNs / seconds).toBeLessThan(30);
    });

    it('does not wait for a backlog that does not shrink', () => {
      const run = openRun({ scenario: { ...slow, durationMs: 60_000 }, seed: '1' });
      run.runUntil(5 * seconds);
      const cluster = clusterOf(run);
      run.injector.apply({ kind: 'flood', member: cluster.leader(), count: 400 });
      run.runUntil(6 * seconds);
      for (const member of [1, 2]) run.injector.apply({ kind: 'pause', member });
      missDeadline(run);
      expect(cluster.clusterState.scheduler.nowNs / seconds).toBeCloseTo(16, 0);
    });
  });

  it('stops probing with reads if no member can start', () => {
    const scenario: EtcdScenario = {
      ...calm,
      clients: 0,
      durationMs: 3000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(2000);
        for (const member of [1, 2, 3]) nemesis.crash(member);
      },
    };
    const run = openRun({ scenario, seed: '1' });
    run.runUntil(Infinity);
    const checks = {
      *converge() {
        yield* [];
        return null;
      },
      explainNoProgress: () => [],
    };
    const recovery = new Recovery(clusterOf(run), checks);
    new RecoveryGoals(run.world, scenario).reach(recovery.goals('final', false));
    expect(recovery.result?.stalled).toMatchObject({ messageId: 'progress/no-read' });
  });

  it('first heals only a random quorum, which differs between seeds', () => {
    const quorums = new Set<string>();
    for (const seed of ['1', '2', '3', '4', '5', '6']) {
      const { info, trace } = runScenario({ scenario: halfDown, seed });
      expect(info.verdict.violations).toEqual([]);
      const partitions = eventsOfKind(trace, 'fault')
        .map((row) => JSON.parse(trace.text(row, 0)) as { readonly kind: string; readonly from: number[] })
        .filter(({ kind }) => kind === 'partition');
      // Three members and the client are on one side, and two members on the other.
      expect(partitions.map(({ from }) => from.length)).toEqual([4, 2]);
      quorums.add(String(partitions[1]?.from));
    }
    expect(quorums.size).toBeGreaterThan(2);
  });

  it('probes the quorum with reads while the workload is still running', () => {
    const scenario = { ...halfDown, windDownMs: 1000 };
    const { info, trace } = runScenario({ scenario, seed: '1' });
    expect(info.verdict.violations.filter(({ id }) => id === 'etcd/progress')).toEqual([]);
    const rows = eventsOfKind(trace, 'fault')
      .concat(eventsOfKind(trace, 'note'))
      .sort((a, b) => a - b);
    const texts = rows.map((row) => trace.text(row, 0));
    const partitioned = texts.findLastIndex((text) => text.includes('"kind":"partition"'));
    const healed = texts.findLastIndex((text) => text.includes('"kind":"heal"'));
    const between = texts.slice(partitioned + 1, healed).join('\n');
    expect(between).toMatch(/n\d receives a linearizable read(.*\n)+n\d responds: ok/);
    expect(texts.slice(0, partitioned).join()).not.toContain('receives a linearizable read');
  });

  it('probes the quorum as root if auth is enabled', () => {
    const scenario = { ...halfDown, workload: locked.workload as Workload, windDownMs: 1000 };
    const { info, trace } = runScenario({ scenario, seed: '1' });
    const notes = eventsOfKind(trace, 'note').map((row) => trace.text(row, 0));
    expect(notes.join('\n')).toMatch(/n\d responds: ok/);
    expect(info.verdict.violations).toEqual([]);
  });

  it('skips the quorum probe if the membership has changed', () => {
    const { run, others } = withLeader();
    run.injector.apply({ kind: 'pause', member: others[0] });
    expect(drawQuorum(clusterOf(run))).toHaveLength(2);
    run.injector.apply({ kind: 'admin', via: others[1], request: 'removeMember', member: others[0] });
    expect(drawQuorum(clusterOf(run))).toBeNull();
  });

  it('picks no member with a damaged copy', () => {
    const { run, leader, others } = withLeader();
    run.injector.apply({ kind: 'diskFaults', member: others[0], faults: { syncError: true } });
    run.injector.apply({ kind: 'pause', member: leader });
    expect(drawQuorum(clusterOf(run))).toEqual([leader, others[1]].sort((a, b) => a - b));
  });

  it('explains what each member waits for if no client is served', () => {
    const run = openRun({ scenario: { ...calm, durationMs: 4000 }, seed: '3' });
    run.runUntil(Infinity);
    for (const client of clusterOf(run).clients) client.response = () => undefined;
    const violation = run.close().info.verdict.violations.find(({ id }) => id === 'etcd/progress');
    expect(violation).toMatchObject({ messageId: 'progress/no-write' });
    expect(violation?.details.map(({ message }) => message)).toHaveLength(3);
    expect(violation?.details.map(({ message }) => message).join('\n')).toMatch(
      /n\d leads term \d+, all \d+ entries are committed/,
    );
  });
});
