import { expect, it } from 'vitest';
import { runScenario } from '../../sim/run/run.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { decodeRunFile, encodeRunFile } from '../../sim/trace/codec.ts';
import type { Script } from '../../sim/world/script.ts';
import { expectSameAgain, kindsOf, leftAfterShrinking, passed, troubled } from './one_trouble.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';

/** One of everything that links, clocks, clients and processes can suffer. */
function* everything(story: EtcdNemesis): Script {
  const leader = story.leader();
  const others = story.others(leader);
  const [one = 0, two = 0] = others;
  const client = story.endpointOfClient(1);
  story.hold([leader], others, ['MsgHeartbeat']);
  story.cutOneWay([one], [two], ['MsgApp', 'MsgVote']);
  story.slowClient(1, true);
  story.version(one, ['partial-txn']);
  story.driftClocks(50_000);
  story.clockStep(two, -60_000);
  yield* story.sleep(150);
  story.letThrough([leader], [one], { how: 'reversed' });
  story.letThrough([leader], [two], { how: 'lost', first: 1, only: ['MsgHeartbeat'] });
  story.repeat([one], [leader], 'MsgAppResp', 2);
  story.link([leader], [one], { bytesPerSecond: 20_000, queueBytes: 400, delayMinMs: 3 });
  story.link([client], story.members, { corruptPer10k: 500 });
  story.link(story.members, story.members, { corruptPer10k: 200, duplicatePer10k: 300 });
  story.clog([two], [leader], 120);
  yield* story.sleep(200);
  story.heal();
  story.freezeClock(one);
  story.armFailpoints([two]);
  yield* story.sleep(200);
  story.thawClock(one);
  story.disarmFailpoints();
  story.restart(two);
  yield* story.restartGracefully(one, 50);
  story.kill(two);
  story.restart(two);
  story.suspend(leader);
  yield* story.sleep(100);
  story.unsuspend(leader);
  story.slowClient(1, false);
  yield* story.swizzle([two], 50);
  story.ring();
  story.bridge(leader);
  story.split(2);
  story.cutOffClients([leader]);
  story.heal();
}

/** What is left: disks, the cluster's members, what a client is asked for, and the story's own words. */
function* theRest(story: EtcdNemesis): Script {
  const leader = story.leader();
  const [one = 0, two = 0] = story.others(leader);
  story.links({ lossPer10k: 50 });
  story.slowDisk(one, { syncMinMs: 1, syncMeanMs: 2 });
  story.diskFaults(one, { bytesPerSecond: 1_000_000 });
  story.stallDisk(two);
  story.ask('moveLeader', one, leader);
  story.call(1, { kind: 'put', key: 'asked', value: 'for' });
  yield* story.sleep(100);
  story.releaseDisk(two);
  story.diskFaults(one, {});
  story.note('the worst comes last');
  story.unrestricted();
  for (const member of [one, two]) story.crash(member, 'tear');
  story.rotDisk(one, { bits: 1 });
  story.swapDisks(one, two);
  story.swapDisks(one, two);
  story.wipeDisk(two);
  story.restart(one);
  story.reached('all was done');
}

/** What bad clients do, and somebody who repeats members' messages. */
function* badUsers(story: EtcdNemesis): Script {
  const leader = story.leader();
  const [one = 0, two = 0] = story.others(leader);
  story.sendHostile(1, 20);
  story.flood(leader, 20);
  story.deafClient(1);
  story.forge(leader, one, 'MsgApp', { last: 2, reaches: two });
  story.forge(one, leader, 'MsgAppResp', { percent: 50 });
  yield* story.until(() => story.vanish(2), 1000);
  yield* story.sleep(500);
  story.deafClient(1, false);
  story.comeBack(2);
}

const stories = [
  { what: 'bad users', trouble: badUsers, members: 3 },
  { what: 'links, clocks, clients and processes', trouble: everything, members: 3 },
  { what: 'disks and members', trouble: theRest, members: 5 },
];
const run = ({ trouble, members }: (typeof stories)[number]): EtcdScenario =>
  troubled(trouble, { durationMs: 2800, machines: { etcd: etcd({ members }) } });

it.each(stories)('faults of $what in one run: recorded, replayed event for event, told in words', (story) => {
  const scenario = run(story);
  const file = passed(scenario);
  expectSameAgain(scenario, decodeRunFile(encodeRunFile(file)));
  const list = JSON.parse(JSON.stringify(file.info.faultSchedule)) as readonly unknown[];
  expect(builtInFaults.parseSchedule(list, file.info.lanes)).toEqual(file.info.faultSchedule);
  for (const action of file.info.faultSchedule) {
    expect(builtInFaults.describe(action, file.info).message).toMatch(/^(?!.*undefined)\S+ .*\S/);
  }
});

it('these are all kinds that there are', () => {
  const found = new Set(
    stories.flatMap((story) => kindsOf(runScenario({ scenario: run(story), seed: '1' }))),
  );
  expect(builtInFaults.all.map(({ kind }) => kind).filter((kind) => !found.has(kind))).toEqual([]);
});

it.each(stories)('the shrinker takes all faults of $what away when none is needed', ({ trouble }) => {
  expect(leftAfterShrinking(trouble)).toEqual([]);
});

it('what a story does at the very beginning replays, also when clients call at once', () => {
  const atOnce = troubled(function* () {}, {
    durationMs: 300,
    *workload(client) {
      for (;;) {
        yield* client.put('a', 'b');
        yield* client.sleep(50);
      }
    },
    *nemesis(story) {
      story.driftClocks(1000);
      yield* story.sleep(0);
      story.clockStep(1, 5);
    },
  });
  const file = passed(atOnce);
  expect(file.info.faultSchedule.map(({ atNs }) => atNs)).toEqual([0, 0, 0, 0]);
  expectSameAgain(atOnce, file);
});
