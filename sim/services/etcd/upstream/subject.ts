/** Decides whether a run on upstream etcd has left out what its scenario is about (`EtcdOptions.needs`). */
import { messageOf, msg } from '../../../base/message.ts';
import type { World } from '../../../run/world/world.ts';
import type { KnownFailure } from '../../../trace/known_failure.ts';
import type { Violation } from '../../../trace/violation.ts';

/** Sets apart the violations that `Subject` has set aside. Their run is inconclusive. */
export const afterOmission: KnownFailure = {
  id: '*',
  cause: { leftOut: '*' },
  reason: 'it may follow from a known issue, or from what the run left out to avoid one',
};

/** The settings, and the kinds of faults and requests, that one run's scenario has asked for itself. */
export class Subject {
  private readonly world: Pick<World, 'warn'>;
  private readonly needs: readonly string[] | undefined;
  private readonly sent = new Set<string>();
  private readonly leftOut = new Set<string>();
  /** By kind of request: the time at which one was first left out for a known issue. */
  private readonly avoidedNs = new Map<string, number>();

  constructor(world: Pick<World, 'warn'>, needs: readonly string[] | undefined) {
    this.world = world;
    this.needs = needs;
  }

  /** Records that a setting, a fault or a request was left out. */
  leaveOut(name: string): void {
    this.leftOut.add(name);
  }

  /** Records a request of the workload. A random workload keeps its subject without a few of its txns. */
  onRequest(kind: string, isAvoided: boolean, nowNs: number): void {
    (isAvoided ? this.leftOut : this.sent).add(kind);
    if (isAvoided && !this.avoidedNs.has(kind)) this.avoidedNs.set(kind, nowNs);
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

  /** Marks a violation of a scenario's own property. Without `needs`, that may rely on any request. */
  setAside(violation: Violation): Violation {
    const { id, atNs } = violation;
    const [name] = [...this.avoidedNs].find(([, ns]) => ns <= atNs) ?? [];
    if (name === undefined || this.needs !== undefined) return violation;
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

  /** Makes the run inconclusive, because a tolerated issue has lost data, and may hide any other bug. */
  reportLostData(issue: string, atNs: number): void {
    this.world.warn(
      msg(
        'upstream/lost-data',
        'nothing can be decided after {atNs}, when the known issue {issue} lost data',
        {
          issue,
          atNs,
        },
      ),
      { kind: 'lostSubject' },
    );
  }
}
