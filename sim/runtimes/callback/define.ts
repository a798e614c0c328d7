/** `system({...})`: a scenario of your own system from as little as a name, a program and what its clients do. */
import type { Story } from '../../faults/story.ts';
import type { Script } from '../../world/script.ts';
import type { SystemScenario } from './port.ts';

type Needed = 'name' | 'program' | 'workload';

const defaults = {
  sentence: 'Machines crash, pause and lose each other, disks and links are slow, clocks drift.',
  members: 3,
  clients: 3,
  durationMs: 20_000,
  nemesis: anyFaults,
  sometimes: [],
} as const satisfies Omit<SystemScenario, Needed>;

/** What is left out is usual: 3 machines, 3 clients, 20 s, and faults of all kinds, drawn from the seed. */
export function system(scenario: Pick<SystemScenario, Needed> & Partial<SystemScenario>): SystemScenario {
  return { ...defaults, ...scenario };
}

/** One trouble after the other, each undone before the next, but for clocks, which drift on. Each seed has its own choice of kinds, so that some runs have few of them. */
export function* anyFaults(story: Story): Script {
  const kinds = story.random.shuffle(troubles).slice(0, story.random.between(1, troubles.length));
  for (;;) {
    yield* story.sleepBetween(200, 2000);
    yield* story.random.pick(kinds)(story);
  }
}

/** Half of the time whoever leads, for that is where it hurts. */
function victim(story: Story): number {
  const leader = story.leader();
  return leader !== 0 && story.random.chance(1, 2) ? leader : story.random.pick(story.members);
}

/** Each client is on one side, and reaches nobody on the other. */
function cutInTwo(story: Story, one: readonly number[], two: readonly number[]): void {
  const sides = [[...one], [...two]];
  for (let client = 1; client <= story.clientCount; client++)
    story.random.pick(sides).push(story.endpointOfClient(client));
  story.partition(...sides);
}

const troubles: readonly ((story: Story) => Script)[] = [
  function* crash(story) {
    yield* story.bounce(victim(story), story.random.between(10, 3000));
  },
  function* powerFailure(story) {
    for (const member of story.members) story.crash(member);
    yield* story.sleepBetween(10, 500);
    for (const member of story.members) story.restart(member);
  },
  function* isolation(story) {
    const alone = victim(story);
    cutInTwo(story, [alone], story.others(alone));
    yield* story.sleepBetween(100, 4000);
    story.heal();
  },
  function* split(story) {
    const [one = [], two = []] = story.split();
    cutInTwo(story, one, two);
    yield* story.sleepBetween(100, 4000);
    story.heal();
  },
  function* pause(story) {
    const member = victim(story);
    story.pause(member);
    yield* story.sleepBetween(100, 4000);
    story.resume(member);
  },
  function* lossyLinks(story) {
    story.links({ lossPer10k: 1000, duplicatePer10k: 1000, reorderPer10k: 5000 });
    yield* story.sleepBetween(500, 4000);
    story.links({});
  },
  function* slowDisk(story) {
    const member = victim(story);
    story.slowDisk(member, { syncMinMs: 50, syncMeanMs: 200 });
    yield* story.sleepBetween(500, 4000);
    story.slowDisk(member, { syncMinMs: 0.3, syncMeanMs: 1.7 });
  },
  function* drift(story) {
    story.driftClocks(50_000);
    yield* story.sleep(0);
  },
];
