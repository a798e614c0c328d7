/** Helpers shared by the scenarios of the protocol models. */
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import type { Finding } from '../../sim/run/scenario/service.ts';
import type { CompleteScenario } from '../../sim/run/scenario/scenario.ts';
import {
  callback,
  type CallbackOptions,
  type CallbackService,
  type Machine,
  type NodeState,
  type Program,
} from '../../sim/runtimes/callback/callback.ts';
import type { Script } from '../../sim/world/script.ts';

/** A scenario whose machines all run one protocol model. */
export type ModelScenario = CompleteScenario<{ readonly nodes: CallbackService }>;

/** A model's scenario before its defaults are filled in. */
export interface ModelDefinition extends Partial<ModelScenario> {
  readonly name: string;
  readonly machines: ModelScenario['machines'];
  /** An additional check that the nodes agree at the end of the run. */
  readonly agreement?: (nodes: readonly NodeState[]) => Finding;
}

/**
 * Defines the machines that run a model. They are named n1, n2, ... like etcd's members, so that the viewer's
 * lessons can show both side by side.
 */
export function nodes(
  program: (machine: Machine) => Program,
  options: CallbackOptions = {},
): ModelScenario['machines'] {
  return { nodes: callback(program, { namePrefix: 'n', ...options }) };
}

/** Completes a model's scenario with the defaults: 3 clients, 20 s, and `serialFaults` as the nemesis. */
export function modelScenario({ agreement, check, ...given }: ModelDefinition): ModelScenario {
  return {
    description: 'Machines crash, pause and are partitioned, disks and links are slow, and clocks drift.',
    clients: 3,
    durationMs: 20_000,
    nemesis: serialFaults,
    ...given,
    check: (state) => [check?.(state), agreement?.(state.services.nodes)].flat(),
  };
}

/**
 * The default nemesis of the protocol models. It injects one fault at a time, and only kinds that the models
 * can handle. For example, it never fills a disk.
 */
export function* serialFaults(nemesis: Nemesis): Script {
  const kinds = nemesis.random.shuffle(faultScripts).slice(0, nemesis.random.between(1, faultScripts.length));
  for (;;) {
    yield* nemesis.sleepBetween(200, 2000);
    yield* nemesis.random.pick(kinds)(nemesis);
  }
}

/** Picks the target of a fault: the leader half of the time, and otherwise a random member. */
function victim(nemesis: Nemesis): number {
  const leader = nemesis.leader();
  return leader !== 0 && nemesis.random.chance(1, 2) ? leader : nemesis.random.pick(nemesis.members);
}

/** Partitions the nodes into two groups, and puts each client on a random side. */
function partitionInTwo(nemesis: Nemesis, one: readonly number[], two: readonly number[]): void {
  const sides = [[...one], [...two]];
  for (let client = 1; client <= nemesis.clientCount; client++)
    nemesis.random.pick(sides).push(nemesis.endpointOfClient(client));
  nemesis.partition(...sides);
}

const faultScripts: readonly ((nemesis: Nemesis) => Script)[] = [
  function* crash(nemesis) {
    yield* nemesis.bounce(victim(nemesis), nemesis.random.between(10, 3000));
  },
  function* powerFailure(nemesis) {
    for (const member of nemesis.members) nemesis.crash(member);
    yield* nemesis.sleepBetween(10, 500);
    for (const member of nemesis.members) nemesis.restart(member);
  },
  function* isolation(nemesis) {
    const alone = victim(nemesis);
    partitionInTwo(nemesis, [alone], nemesis.others(alone));
    yield* nemesis.sleepBetween(100, 4000);
    nemesis.heal();
  },
  function* split(nemesis) {
    const [one = [], two = []] = nemesis.split();
    partitionInTwo(nemesis, one, two);
    yield* nemesis.sleepBetween(100, 4000);
    nemesis.heal();
  },
  function* pause(nemesis) {
    const member = victim(nemesis);
    nemesis.pause(member);
    yield* nemesis.sleepBetween(100, 4000);
    nemesis.resume(member);
  },
  function* lossyLinks(nemesis) {
    nemesis.links({ lossPer10k: 1000, duplicatePer10k: 1000, reorderPer10k: 5000 });
    yield* nemesis.sleepBetween(500, 4000);
    nemesis.links({ reorderPer10k: 500 });
  },
  function* slowDisk(nemesis) {
    const member = victim(nemesis);
    nemesis.slowDisk(member, { syncMinMs: 50, syncMeanMs: 200 });
    yield* nemesis.sleepBetween(500, 4000);
    nemesis.slowDisk(member, { syncMinMs: 0.3, syncMeanMs: 1.7 });
  },
  function* drift(nemesis) {
    nemesis.driftClocks(50_000);
    yield* nemesis.sleep(0);
  },
];
