/** Decides whether a run on upstream etcd has left out what its scenario is about (`EtcdOptions.needs`). */
import { messageOf, msg } from '../../../base/message.ts';
import type { World } from '../../../run/world/world.ts';
import type { KnownFailure } from '../../../trace/known_failure.ts';
import type { Violation } from '../../../trace/violation.ts';

/** Sets apart the violations that `Subject.setAside` has marked. Their run is inconclusive. */
export const afterOmission: KnownFailure = {
  id: '*',
  cause: { leftOut: '*' },
  reason: 'it may follow from what the run left out to avoid a known issue',
};

/** The requests with which a client can end a NOSPACE alarm. */
const remedies: readonly string[] = ['defragment', 'compact', 'alarm'];

/** The settings, and the kinds of faults and requests, that one run's scenario has asked for itself. */
export class Subject {
  private readonly world: Pick<World, 'warn'>;
  private readonly needs: readonly string[] | undefined;
  private readonly sent = new Set<string>();
  private readonly leftOut = new Set<string>();
  /** By name: the time at which it was first left out for a known issue. */
  private readonly avoidedNs = new Map<string, number>();

  constructor(world: Pick<World, 'warn'>, needs: readonly string[] | undefined) {
    this.world = world;
    this.needs = needs;
  }

  /** Records that something was left out: for a known issue at the time `avoidedNs`, or as not applicable. */
  leaveOut(name: string, avoidedNs?: number): void {
    this.leftOut.add(name);
    if (avoidedNs !== undefined && !this.avoidedNs.has(name)) this.avoidedNs.set(name, avoidedNs);
  }

  /** Records a request of the workload. A random workload keeps its subject without a few of its txns. */
  onRequest(kind: string, isAvoided: boolean, nowNs: number): void {
    if (isAvoided) this.leaveOut(kind, nowNs);
    else this.sent.add(kind);
  }

  /** Reports a lost subject. Call it at the end of the run. */
  conclude(): void {
    for (const name of this.leftOut)
      if (this.needs?.includes(name) ?? !this.sent.has(name))
        this.world.warn(
          msg('upstream/lost-subject', 'it needs `{name}`, which is left out on this release', { name }),
          { kind: 'lostSubject' },
        );
  }

  /**
   * Marks a violation that avoiding a known issue may have caused. Among etcd's own properties, that is only
   * the progress of a database that `isFull`. The scenario's own may assume anything, unless it has `needs`.
   */
  setAside(violation: Violation, { isOfEtcd, isFull }: Record<'isOfEtcd' | 'isFull', boolean>): Violation {
    const { id, atNs } = violation;
    const mayCause = (name: string): boolean =>
      isOfEtcd ? id === 'etcd/progress' && isFull && remedies.includes(name) : this.needs === undefined;
    const [name] = [...this.avoidedNs].find(([each, ns]) => ns <= atNs && mayCause(each)) ?? [];
    if (name === undefined) return violation;
    this.world.warn(
      msg('upstream/set-aside', '{id} cannot be decided without `{name}`: {violation}', {
        id,
        name,
        violation: messageOf(violation),
      }),
      { kind: 'lostSubject' },
    );
    return { ...violation, cause: { leftOut: name } };
  }
}
