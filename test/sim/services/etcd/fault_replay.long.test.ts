import { describe, expect, it } from 'vitest';
import { openRun, type RunRequest, runScenario } from '../../../../sim/run/run.ts';
import { versions } from '../../../../sim/run/scenario/deployment.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { decodeRunFile, encodeRunFile, type RunFile } from '../../../../sim/trace/codec.ts';
import type { Script } from '../../../../sim/world/script.ts';
import { expectExactReplay, kindsOf, leftAfterShrinking, passed, scenarioWith } from './fault_scenario.ts';
import { builtInFaults } from '../../../../sim/services/etcd/faults/index.ts';
import { examples } from '../../faults/examples.ts';
import { hasGo, hostProbe } from '../../runtimes/go/support.ts';
import { scenarioOf } from '../../runtimes/node/project.ts';

/** Injects one of every link, clock, client and process fault. */
function* everything(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  const others = nemesis.others(leader);
  const [one = 0, two = 0] = others;
  const client = nemesis.endpointOfClient(1);
  nemesis.hold([leader], others, ['MsgHeartbeat']);
  nemesis.partitionOneWay([one], [two], ['MsgApp', 'MsgVote']);
  nemesis.slowClient(1, true);
  nemesis.version(one, ['partial-txn']);
  nemesis.driftClocks(50_000);
  nemesis.clockStep(two, -60_000);
  yield* nemesis.sleep(150);
  nemesis.letThrough([leader], [one], { how: 'reversed' });
  nemesis.letThrough([leader], [two], { how: 'lost', first: 1, only: ['MsgHeartbeat'] });
  nemesis.repeat([one], [leader], 'MsgAppResp', 2);
  nemesis.link([leader], [one], { bytesPerSecond: 20_000, queueBytes: 400, delayMinMs: 3 });
  nemesis.link([client], nemesis.members, { corruptPer10k: 500 });
  nemesis.link(nemesis.members, nemesis.members, { corruptPer10k: 200, duplicatePer10k: 300 });
  nemesis.clog([two], [leader], 120);
  yield* nemesis.sleep(200);
  nemesis.heal();
  nemesis.freezeClock(one);
  nemesis.armFailpoints([two]);
  yield* nemesis.sleep(200);
  nemesis.thawClock(one);
  nemesis.disarmFailpoints();
  nemesis.restart(two);
  // The run must pass, so the member must not start with the bug.
  nemesis.version(one, []);
  yield* nemesis.restartGracefully(one, 50);
  nemesis.kill(two);
  nemesis.restart(two);
  nemesis.suspend(leader);
  yield* nemesis.sleep(100);
  nemesis.unsuspend(leader);
  nemesis.slowClient(1, false);
  yield* nemesis.swizzle([two], 50);
  nemesis.ring();
  nemesis.bridge(leader);
  nemesis.split(2);
  nemesis.partitionClients([leader]);
  nemesis.heal();
}

/** Injects the remaining kinds: disk faults, administrative requests, calls and annotations. */
function* theRest(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  const [one = 0, two = 0] = nemesis.others(leader);
  nemesis.links({ lossPer10k: 50 });
  nemesis.slowDisk(one, { syncMinMs: 1, syncMeanMs: 2 });
  nemesis.diskFaults(one, { bytesPerSecond: 1_000_000 });
  nemesis.stallDisk(two);
  nemesis.sendAdmin('moveLeader', one, leader);
  nemesis.call(1, { kind: 'put', key: 'asked', value: 'for' });
  yield* nemesis.sleep(100);
  nemesis.releaseDisk(two);
  nemesis.diskFaults(one, {});
  nemesis.note('the worst comes last');
  for (const member of [one, two]) nemesis.crash(member, 'tear');
  nemesis.rotDisk(one, { bits: 1 });
  nemesis.swapDisks(one, two);
  nemesis.swapDisks(one, two);
  nemesis.wipeDisk(two);
  nemesis.restart(one);
  nemesis.reached('all was done');
}

/** Injects misbehaving clients and forged messages. */
function* badUsers(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  const [one = 0, two = 0] = nemesis.others(leader);
  nemesis.sendHostile(1, 20);
  nemesis.flood(leader, 20);
  nemesis.deafClient(1);
  nemesis.forge(leader, one, 'MsgApp', { last: 2, reaches: two });
  nemesis.forge(one, leader, 'MsgAppResp', { percent: 50 });
  yield* nemesis.until(() => nemesis.vanish(2), 1000);
  yield* nemesis.sleep(500);
  nemesis.deafClient(1, false);
  nemesis.comeBack(2);
}

function* runbook(nemesis: EtcdNemesis): Script {
  yield* nemesis.saveSnapshot();
  nemesis.inject({ kind: 'restoreSnapshot', bumpRevision: 100 });
  yield* nemesis.sleep(100);
  yield* nemesis.forceNewCluster(1);
}

const mixtures = [
  { what: 'an operator', script: runbook, members: 3 },
  { what: 'bad users', script: badUsers, members: 3 },
  { what: 'links, clocks, clients and processes', script: everything, members: 3 },
  { what: 'disks and members', script: theRest, members: 5 },
];
const run = ({ script, members }: (typeof mixtures)[number]): EtcdScenario =>
  scenarioWith(script, { durationMs: 3800, machines: { etcd: etcd({ members }) } });

function expectParsedAndDescribed(file: RunFile): void {
  const list = JSON.parse(JSON.stringify(file.info.faultSchedule)) as readonly unknown[];
  expect(builtInFaults.parseSchedule(list, file.info.lanes)).toEqual(file.info.faultSchedule);
  for (const action of file.info.faultSchedule) {
    expect(builtInFaults.describe(action, file.info).message).toMatch(/^(?!.*undefined)\S+ .*\S/);
  }
}

it.each(mixtures)('faults of $what are recorded, replayed exactly and described', (example) => {
  const scenario = run(example);
  const file = passed(scenario);
  expectExactReplay(scenario, decodeRunFile(encodeRunFile(file)));
  expectParsedAndDescribed(file);
});

const programs = {
  'server.cjs': `require('net').createServer((socket) =>
    socket.on('error', () => {}).on('data', () => socket.write('version ' + process.argv[2]))).listen(7);`,
  'app.cjs': `let socket;
    if (process.argv[2]) console.log('consensus-state', { role: 'leader', term: Number(require('os').hostname().at(-1)) });
    setInterval(() => {
      require('dns').lookup('server', () => console.log('resolved'));
      socket ??= require('net').connect(7, 'server').on('data', (text) => console.log(String(text)))
        .on('error', ({ code }) => console.log(code)).on('close', () => (socket = undefined));
      socket.write('which?');
    }, 100);`,
};

const kinds = Object.entries(examples);

describe.each(kinds.filter(([, { onProgram }]) => onProgram))('%s', (kind, { onProgram }) => {
  const needsGo = kind === 'preempt';

  it.runIf(hasGo || !needsGo)('affects a program, and is recorded, replayed exactly and described', () => {
    const scenario = scenarioOf(programs, (program) => ({
      machines: needsGo
        ? { app: hostProbe('ticker app-1 app-2', { count: 2 }) }
        : {
            server: versions(
              { v1: program('server.cjs', { args: ['1'] }), v2: program('server.cjs', { args: ['2'] }) },
              { rollout: 'script' },
            ),
            app: program('app.cjs', kind === 'checkMajority' ? { count: 3, args: ['leads'] } : {}),
          },
      durationMs: 1800,
      recoveryMs: 500,
      *nemesis(nemesis) {
        yield* nemesis.sleep(450);
        onProgram?.(nemesis);
      },
    }));
    const simulate = (request: Partial<RunRequest>) => {
      const opened = openRun({ scenario, seed: '1', ...request });
      const file = opened.close();
      return { file, logs: opened.state.logs().map(({ atMs, text }) => `${atMs} ${text}`) };
    };
    const { file, logs } = simulate({});
    expect([kindsOf(file), file.info.verdict.violations]).toEqual([[kind], []]);
    // A fault without any effect would replay trivially.
    expect(simulate({ faultSchedule: [] }).logs).not.toEqual(logs);
    const { digest, faultSchedule } = decodeRunFile(encodeRunFile(file)).info;
    expect(simulate({ faultSchedule })).toMatchObject({ logs, file: { info: { digest, faultSchedule } } });
    expectParsedAndDescribed(file);
  });
});

it.each(kinds.filter(([, { onProgram }]) => !onProgram))(
  '%s is recorded, replayed exactly and described',
  (kind, { before, inject, after }) => {
    const scenario = scenarioWith(
      function* (nemesis) {
        yield* nemesis.moveLeader(1);
        yield* nemesis.sleep(200);
        before?.(nemesis);
        yield* nemesis.sleep(200);
        inject(nemesis);
        after?.(nemesis);
      },
      { durationMs: 4000, sometimes: { 'the goal': 'reported' } },
    );
    const file = runScenario({ scenario, seed: '1' });
    expect(kindsOf(file)).toContain(kind);
    expectExactReplay(scenario, decodeRunFile(encodeRunFile(file)));
    expectParsedAndDescribed(file);
  },
);

it.each(mixtures)('the shrinker removes all faults of $what if none is needed', ({ script }) => {
  expect(leftAfterShrinking(script)).toEqual([]);
});

it('faults at time 0 replay exactly, even if clients also call at time 0', () => {
  const atOnce = scenarioWith(function* () {}, {
    durationMs: 300,
    *workload(client) {
      for (;;) {
        yield* client.put('a', 'b');
        yield* client.sleep(50);
      }
    },
    *nemesis(nemesis) {
      nemesis.driftClocks(1000);
      yield* nemesis.sleep(0);
      nemesis.clockStep(1, 5);
    },
  });
  const file = passed(atOnce);
  expect(file.info.faultSchedule.map(({ atNs }) => atNs)).toEqual([0, 0, 0, 0]);
  expectExactReplay(atOnce, file);
});
