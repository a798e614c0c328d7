/** The default nemesis' attacks on roles. The lab's mutants (test/scenarios/lab) show that they find bugs. */
import { describe, expect, it } from 'vitest';
import { callback, type Machine, type Scenario } from '../../../sim/api/browser.ts';
import { defaultNemesis } from '../../../sim/faults/strategies/default_nemesis.ts';
import { attackNames } from '../../../sim/faults/strategies/role_faults.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../sim/run/run.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { scenarioOf as nodeScenarioOf } from '../runtimes/node/project.ts';
import { runs } from '../../support/runs.ts';

/** Raft's election, without a log or a disk. It publishes only a role and an epoch. */
function elector({ number, members, random, after, send, show }: Machine) {
  const peers = members.filter((each) => each !== number);
  let [epoch, vote, votes] = [0, 0, new Set<number>()];
  let timer = after(random.between(400, 800), campaign);
  const isLeader = (): boolean => 2 * votes.size > members.length;
  function broadcast(type: string, waitMs: number, then: () => void): void {
    for (const peer of peers) send(peer, { type, epoch });
    timer.cancel();
    timer = after(waitMs, then);
  }
  const beat = (): void => broadcast('beat', 200, beat);
  function campaign(): void {
    [epoch, vote, votes] = [epoch + 1, number, new Set([number])];
    broadcast('request', random.between(400, 800), campaign);
  }
  show(() => ({ role: isLeader() ? 'leader' : 'follower', epoch }));
  return {
    onMessage(message: { type: string; epoch: number }, from: number) {
      if (message.epoch < epoch) return;
      if (message.epoch > epoch) [epoch, vote, votes] = [message.epoch, 0, new Set()];
      if (message.type === 'vote') return void (!isLeader() && votes.add(from) && isLeader() && beat());
      if (message.type === 'request' && (vote ||= from) !== from) return;
      if (message.type === 'request') send(from, { type: 'vote', epoch });
      timer.cancel();
      timer = after(random.between(400, 800), campaign);
    },
  };
}

const seeds = Array.from({ length: runs(12, 60) }, (_, at) => String(at + 1));
const scenarioOf = (more: Scenario) =>
  completeScenario(
    { machines: { raft: callback(elector) }, durationMs: 10_000, recoveryMs: 0, ...more },
    'a.ts',
  );
const runAll = (more: Scenario = {}): RunInfo[] =>
  seeds.map((seed) => runScenario({ scenario: scenarioOf(more), seed }).info);
const faultsOf = (infos: readonly RunInfo[]) => infos.flatMap(({ faultSchedule }) => faultSchedule);
const isAttacked = ({ strategies = [] }: RunInfo): boolean =>
  strategies.some((name) => attackNames.includes(name));

describe('a group without roles', () => {
  const nemesis = { strategies: ['pause-leader', 'depose-after-response'] };

  it('has its leader attacked, and the faults replay', { tags: 'slow' }, () => {
    const statuses = new Map<number, () => { role: string }>();
    const secretive = callback((machine) =>
      elector({
        ...machine,
        show: (status) => void statuses.set(machine.number, status as () => { role: string }),
      }),
    );
    const victims: (string | undefined)[] = [];
    const scenario = scenarioOf({
      machines: { secretive },
      durationMs: 40_000,
      *nemesis(own) {
        // Reads the victim's true role at each step that has paused one.
        const script = defaultNemesis(nemesis)(own);
        for (let step = script.next(); step.done !== true; step = script.next(yield step.value))
          for (const member of own.members)
            if (own.isPaused(member)) victims.push(statuses.get(member)?.().role);
      },
    });
    for (const seed of seeds) {
      const { faultSchedule, digest } = runScenario({ scenario, seed }).info;
      expect(runScenario({ scenario, seed, faultSchedule }).info.digest).toBe(digest);
    }
    expect(victims.filter((role) => role === 'leader').length).toBeGreaterThan(0.9 * victims.length);
  });

  it('is left alone if its members are equals', { tags: 'slow' }, () => {
    const mesh = callback(({ members, send, after }) => {
      const gossip = (): unknown => (members.forEach((each) => send(each, 'news')), after(200, gossip));
      gossip();
      return { onMessage: () => undefined };
    });
    expect(faultsOf(runAll({ machines: { mesh }, nemesis }))).toEqual([]);
  });
});

describe('the default nemesis', () => {
  it(
    'isolates new leaders at once, leaves time for other faults, and its faults replay',
    { tags: 'slow' },
    () => {
      const infos = runAll();
      const attacked = infos.filter(isAttacked);
      const isolations = faultsOf(attacked).filter(
        (each) =>
          each.kind === 'partition' && each.trigger?.kind === 'lead' && each.from[0] === each.trigger.machine,
      );
      const withOthers = infos.filter(({ strategies }) =>
        strategies?.some((name) => ['outage', 'degrade'].includes(name)),
      );
      expect([isolations.length > 2, withOthers.length > 0]).toEqual([true, true]);
      for (const { seed, faultSchedule, digest } of attacked)
        expect(runScenario({ scenario: scenarioOf({}), seed, faultSchedule }).info.digest).toBe(digest);
    },
  );

  it('uses only the families that it is given', { tags: 'slow' }, () => {
    const kindsWith = (...faults: ('partition' | 'crash')[]) =>
      [...new Set(faultsOf(runAll({ nemesis: { faults } })).map(({ kind }) => kind))]
        .filter((each) => each !== 'extendFaults' && each !== 'checkMajority')
        .sort();
    expect([kindsWith('partition'), kindsWith('crash')]).toEqual([
      ['heal', 'partition', 'release'],
      ['crash', 'restart'],
    ]);
  });

  it('does not wait in vain for half of an even group to elect a leader', { tags: 'slow' }, () => {
    const infos = runAll({
      machines: { raft: callback(elector, { count: 4 }) },
      // `duplicate-votes` connects a minority on purpose.
      nemesis: { faults: ['partition', 'network', 'crash'], strategies: ['!duplicate-votes'] },
    });
    const sizes = faultsOf(infos).flatMap((each) =>
      each.kind === 'release' && each.from.join() === each.to.join() ? each.from.length : [],
    );
    expect([sizes.includes(3), sizes.includes(2)]).toEqual([true, false]);
  });

  it('leaves a group alone that has an exempt member', { tags: 'slow' }, () => {
    expect(runAll({ nemesis: { exempt: ['raft-3'] } }).some(isAttacked)).toBe(false);
  });
});

it("stalls the disks of a program's followers, and then cuts their power", { tags: 'slow' }, () => {
  const files = {
    'member.js': `require('fs').writeFileSync('/data/log', 'a');
      const role = require('os').hostname().endsWith('1') ? 'leader' : 'follower';
      console.log('consensus-state', JSON.stringify({ role, term: 1 }));
      setInterval(() => {}, 900);`,
  };
  const scenario = nodeScenarioOf(files, (program) => ({
    machines: { member: program('member.js', { count: 3 }) },
    durationMs: 10_000,
    nemesis: { strategies: ['starve-leader'] },
  }));
  const { faultSchedule } = runScenario({ scenario, seed: '1' }).info;
  const kindsOf = (member: number): string[] =>
    faultSchedule.filter((each) => 'member' in each && each.member === member).map(({ kind }) => kind);
  const attack = ['diskStall', 'crash', 'diskRelease', 'restart'];
  expect([1, 2, 3].map(kindsOf)).toEqual([[], attack, attack]);
});

it('replays a run of an attack that no longer exists', () => {
  const { faultSchedule, digest } = runScenario({ scenario: scenarioOf({}), seed: '1' }).info;
  const scenario = scenarioOf({ nemesis: { strategies: ['promote-laggard'] } });
  expect(faultSchedule).not.toEqual([]);
  expect(runScenario({ scenario, seed: '1', faultSchedule }).info.digest).toBe(digest);
  expect(() => runScenario({ scenario, seed: '1' })).toThrow('there is no strategy "promote-laggard"');
});
