/** The boot phase, with the services' setups. */
import { type Script, until } from '../../world/script.ts';
import type { RunParts } from './parts.ts';

/** Boots the services in order. Each must be ready and set up before the next one starts. */
export function* bootServices(run: RunParts): Script {
  const { services, world, workloadPhases, readyCheck } = run;
  for (const [index, group] of services.entries()) {
    const { name, members, instance } = group;
    run.awaited = name;
    const machines = run.machines.filter(({ number }) => members.includes(number));
    // A fault schedule may have started one already.
    for (const machine of machines.filter(({ incarnation }) => incarnation === 0)) {
      const delayNs = world.drawBootDelayNs();
      machine.scheduleBoot(delayNs);
      // A service that starts early lets the nemesis disturb its boot, but gets no operation before that is
      // due. One with an `isReady` of its own, such as etcd, decides by itself when it takes operations.
      if (instance.isReady === undefined)
        world.workloadHeldUntilNs = Math.max(world.workloadHeldUntilNs, world.scheduler.nowNs + delayNs);
    }
    // The later services still boot after a failure, so that calls to them are not reported as well.
    if (!readyCheck.hasFailed) yield* readyCheck.awaitBoot(group);
    if (readyCheck.hasFailed) continue;
    const isReady = (): boolean =>
      instance.isReady?.() ?? machines.every(({ booting, incarnation }) => !booting || incarnation > 1);
    const isLast = index === services.length - 1 && !workloadPhases.hasSetup;
    const startsEarly = (): boolean => isLast && instance.startsEarly?.() === true;
    if (!startsEarly()) while (!(yield* until(() => isReady() || startsEarly(), 1000)));
    if (instance.setup !== undefined) yield* instance.setup();
  }
}
