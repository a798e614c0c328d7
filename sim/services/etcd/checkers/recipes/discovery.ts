/**
 * Checks lease-based service discovery. An instance stays listed for its TTL after its last renewal, and a
 * crashed instance is removed soon after that.
 *
 *     service a   renews its 5 s lease at 10 s
 *     a watcher   sees a removed at 12 s               <- violation: it must stay until 15 s
 */
import type { RecipeViolation } from '../../../../checkers/objects/recipe.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';
import { about } from '../../../../trace/subject.ts';

/** One registration of a service instance, from its owner's point of view. */
export interface Registration {
  readonly instance: string;
  /** The id of its lease, in decimal. */
  readonly lease: string;
  readonly ttlNs: number;
  /** When the last acknowledged keep-alive (or the grant) was sent. */
  readonly renewedNs: number;
  /** When the owner crashed and stopped renewing. Null if it did not crash. */
  readonly crashedNs: number | null;
  /** When the owner started to deregister. Null if it never did. */
  readonly leftNs: number | null;
}

/** A watcher's observation that an instance was added to (`listed`) or removed from the service list. */
export interface Sighting {
  readonly watcher: string;
  readonly instance: string;
  readonly listed: boolean;
  readonly ns: number;
}

type RegistrationRule = 'not before its time' | 'gone in time';

/**
 * Checks that no instance is removed before its TTL has passed since its last renewal, and that a crashed
 * instance is removed by a deadline. The deadline is crash time + TTL + `slackNs`, but no earlier than
 * `calmNs`.
 *
 * `calmNs` is the time by which the cluster had been healthy long enough to expire leases. If it is null,
 * there is no deadline.
 */
export function checkRegistrations(
  registrations: readonly Registration[],
  sightings: readonly Sighting[],
  limits: { readonly calmNs: number | null; readonly slackNs: number },
): RecipeViolation<RegistrationRule>[] {
  const violations: RecipeViolation<RegistrationRule>[] = [];
  const lives = new Map<string, Registration[]>();
  for (const each of [...registrations].sort((a, b) => a.renewedNs - b.renewedNs))
    lives.set(each.instance, [...(lives.get(each.instance) ?? []), each]);
  /**
   * An instance can register several times. Returns its first registration whose TTL had not run out at
   * `seenNs`, or else its last registration.
   */
  const lifeOf = (instance: string, seenNs: number): Registration | undefined =>
    lives.get(instance)?.find(({ renewedNs, ttlNs }) => renewedNs + ttlNs > seenNs) ??
    lives.get(instance)?.at(-1);
  const listed = new Map<string, number>();
  sightings.forEach((sighting, at) => {
    const { watcher, instance, ns } = sighting;
    const name = JSON.stringify([watcher, instance]);
    if (sighting.listed) {
      listed.set(name, at);
      return;
    }
    const since = listed.get(name);
    lateness(at, since);
    listed.delete(name);
    const life = lifeOf(instance, sightings[since ?? -1]?.ns ?? -Infinity);
    if (life === undefined || (life.leftNs !== null && life.leftNs <= ns)) return;
    const early = life.renewedNs + life.ttlNs - ns;
    if (early <= 0) return;
    const summary = msg(
      'recipe/deregistered-early',
      '{watcher} saw {instance} removed {duration} before its lease {lease} was due',
      { watcher, instance, lease: life.lease, duration: milliseconds(early) },
    );
    violations.push({ rule: 'not before its time', ...summary, involved: [at] });
  });
  for (const at of listed.values()) lateness(-1, at);
  return violations;

  function lateness(gone: number, at: number | undefined): void {
    const sighting = at === undefined ? undefined : sightings[at];
    if (at === undefined || sighting === undefined || limits.calmNs === null) return;
    const life = lifeOf(sighting.instance, sighting.ns);
    if (life === undefined || life.crashedNs === null) return;
    const due = Math.max(limits.calmNs, life.crashedNs + life.ttlNs + limits.slackNs, sighting.ns);
    const until = sightings[gone]?.ns ?? Infinity;
    if (until <= due) return;
    const still =
      until === Infinity
        ? msg('recipe/until-end', 'to the end')
        : msg('recipe/too-long', '{duration} too long', { duration: milliseconds(until - due) });
    const summary = about('etcd:staleRegistration').msg(
      'recipe/stale-registration',
      '{watcher} kept the crashed instance {instance} on its list {duration}',
      { watcher: sighting.watcher, instance: sighting.instance, duration: still },
    );
    violations.push({ rule: 'gone in time', ...summary, involved: gone < 0 ? [at] : [at, gone] });
  }
}

function milliseconds(ns: number): StructuredMessage {
  return msg('time/milliseconds', '{ms} ms', { ms: Math.round(ns / 1_000_000) });
}
