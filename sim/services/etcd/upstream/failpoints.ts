/** The failpoints of upstream etcd's builds (hooks.ts), and the script that arms them by default. */
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { formatShortDuration } from '../../../faults/fault.ts';
import type { FaultFamily } from '../../../faults/families.ts';
import type { Hook } from '../../../runtimes/go/patch.ts';
import type { Script } from '../../../world/script.ts';
import type { ArmedFailpoint, FailpointEffect } from '../faults/context.ts';
import type { EtcdNemesis } from '../service.ts';

/** Returns the site of a gofail variable. Upstream misspells one, but a script should run on any etcd. */
export function siteOf(name: string): string {
  return name === 'raftBeforeWALSaveSnaphot' ? 'raftBeforeWALSaveSnapshot' : name;
}

/** Describes a failpoint that fires. */
export function describeFiring({ site, sleepNs, error }: ArmedFailpoint, machine: string): StructuredMessage {
  if (sleepNs === undefined && error === true)
    return msg('etcd-step/failpoint-error', '{machine} returns an error at {site}', { machine, site });
  if (sleepNs === undefined)
    return msg('etcd-step/failpoint', 'crash {machine} at {site}', { machine, site });
  const time = formatShortDuration(sleepNs);
  return msg('etcd-step/failpoint-sleep', '{machine} sleeps for {time} at {site}', { machine, time, site });
}

/** Returns the sites of some builds that can have this effect, sorted. */
export function sitesOf(hooks: readonly Hook[], effect: FailpointEffect): string[] {
  const sites = hooks
    .filter(({ kind }) => kind === 'error' || (kind === 'failpoint' && effect !== 'error'))
    .map(({ name }) => siteOf(name));
  return [...new Set(sites)].sort((a, b) => (a < b ? -1 : 1));
}

/** The families of the default nemesis that allow each effect. A member exits after most errors. */
export const familyOf: Readonly<Record<FailpointEffect, FaultFamily>> = {
  crash: 'crash',
  sleep: 'preemption',
  error: 'crash',
};

/**
 * Many short sleeps make one goroutine fall behind the others. A few long ones let an election, a compaction
 * or a second snapshot happen in the middle of its step.
 */
const sleeps = [
  { sleepMs: 5, times: 300 },
  { sleepMs: 50, times: 40 },
  { sleepMs: 400, times: 5 },
  { sleepMs: 2500, times: 1 },
] as const;

/** The sites that a member passes with each write. A fault there waits for a later pass. */
const isFrequent = (site: string): boolean => !/Snap|snap|defrag|[cC]ompact|Lease|Conf|Release/.test(site);

/** The inputs of `armRepeatedly`. */
interface ArmingOptions {
  readonly machines: readonly number[];
  readonly effects: readonly FailpointEffect[];
  /** The sites that the run has passed so far. */
  readonly passedSites: ReadonlySet<string>;
  /** Runs a script alongside. */
  readonly start: (script: Script) => void;
}

/**
 * Keeps arming random failpoints, in three seeds out of four. Each seed sticks to a few, so that one of them
 * is armed often enough to meet a rare state. Most are sites that the workload has already reached.
 */
export function* armRepeatedly(
  nemesis: EtcdNemesis,
  { machines, effects, passedSites, start }: ArmingOptions,
): Script {
  const { random } = nemesis;
  const weighted = (['sleep', 'sleep', 'sleep', 'crash', 'crash', 'error'] as const).filter(
    (effect) => effects.includes(effect) && nemesis.failpointSites(effect).length > 0,
  );
  if (weighted.length === 0 || !random.chance(3, 4)) return;
  const draw = () => {
    const effect = random.pick(weighted);
    const all = nemesis.failpointSites(effect);
    const passed = all.filter((site) => passedSites.has(site));
    return { effect, site: random.pick(passed.length > 0 && random.chance(3, 4) ? passed : all) };
  };
  const [chosen, count] = [[] as ReturnType<typeof draw>[], random.between(2, 8)];
  start(restartAfterFailpoints(nemesis, machines, start));
  for (;;) {
    yield* nemesis.sleepBetween(100, 3000);
    const [member, { effect, site }] = [random.pick(machines), (chosen[random.below(count)] ??= draw())];
    const skip = random.below(isFrequent(site) ? 20 : 2);
    if (!nemesis.members.includes(member)) continue;
    if (effect === 'crash') nemesis.failpoint(member, site, skip, random.pick(['keep', 'drop', 'random']));
    else nemesis.failpoint(member, site, skip, effect === 'sleep' ? random.pick(sleeps) : effect);
  }
}

function* restartAfterFailpoints(
  nemesis: EtcdNemesis,
  machines: readonly number[],
  start: (script: Script) => void,
): Script {
  function* restart(member: number): Script {
    yield* nemesis.sleepBetween(1, 500);
    if (nemesis.members.includes(member) && !nemesis.isUp(member)) nemesis.restart(member);
  }
  for (;;) {
    const boundary = yield* nemesis.untilBoundary({
      machine: machines,
      where: ({ kind }) => kind === 'failpoint',
    });
    if (boundary === null) return;
    start(restart(boundary.machine));
  }
}
