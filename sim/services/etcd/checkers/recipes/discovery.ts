/**
 * Lists of services that live by leases: nobody is taken off before the time to live since the last renewal has passed, and who crashed is
 * off the list soon after.
 *
 *     service a   renews its lease of 5 s at 10 s
 *     a watcher   sees a go at 12 s                    <- broken: it was to stay until 15 s
 */
import {
  foundIn,
  judged,
  maybeNs,
  ofType,
  onlyTypes,
  type RecipeForm,
  type RecipeViolation,
} from '../../../../checkers/objects/recipe_form.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';

const discoveryForm: RecipeForm = {
  recipe: 'discovery',
  id: 'recipe/discovery',
  guarantee:
    'Nobody is taken off the list before its time to live has passed, and who crashed is off it soon after.',
  head: ['calm', 'slack'],
  read: (head, lines) => {
    const limits = { calmNs: maybeNs(head, 'calm'), slackNs: maybeNs(head, 'slack') ?? 0 };
    onlyTypes(lines, ['registration', 'sighting']);
    const registrations = ofType(lines, 'registration', (fields): Registration => {
      fields.refuseOthers(['type', 'instance', 'ttl', 'renewed', 'crashed', 'left']);
      return {
        instance: fields.text('instance'),
        ttlNs: fields.integer('ttl'),
        renewedNs: fields.integer('renewed'),
        crashedNs: maybeNs(fields, 'crashed'),
        leftNs: maybeNs(fields, 'left'),
      };
    });
    const sightings = ofType(lines, 'sighting', (fields): Sighting => {
      fields.refuseOthers(['type', 'watcher', 'instance', 'listed', 'at']);
      return {
        watcher: fields.text('watcher'),
        instance: fields.text('instance'),
        listed: fields.flag('listed'),
        ns: fields.integer('at'),
      };
    });
    return {
      operations: lines.length,
      judge: () =>
        judged(foundIn(checkRegistrations(registrations.items, sightings.items, limits), sightings)),
    };
  },
};

export const discoveryRecipes: readonly RecipeForm[] = [discoveryForm];

/** The life of one registration of a service, as its owner knows it. */
export interface Registration {
  readonly instance: string;
  readonly ttlNs: number;
  /** When the last keep-alive (or the grant) that was answered had been sent. */
  readonly renewedNs: number;
  /** When its owner crashed: nobody renews it any more. Null: it lives, or took itself off. */
  readonly crashedNs: number | null;
  /** When the owner began to take it off itself. Null: never. */
  readonly leftNs: number | null;
}

/** A watcher's view changed. */
export interface Sighting {
  readonly watcher: string;
  readonly instance: string;
  readonly listed: boolean;
  readonly ns: number;
}

type RegistrationRule = 'not before its time' | 'gone in time';

/**
 * Health by lease: nobody is taken off before the time to live since its last renewal has passed, and who crashed is off every
 * list at `calmNs`, or at its time to live and `slackNs` after the crash if that is later. `calmNs` is when the cluster had been
 * well for long enough; null: it never was.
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
  /** Of several with one name that which was not over when it was seen. */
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
      '{watcher} saw {instance} go {duration} before its time to live had passed',
      { watcher, instance, duration: milliseconds(early) },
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
    const summary = msg(
      'recipe/stale-registration',
      '{watcher} had {instance} on its list {duration}, although it had crashed',
      { watcher: sighting.watcher, instance: sighting.instance, duration: still },
    );
    violations.push({ rule: 'gone in time', ...summary, involved: gone < 0 ? [at] : [at, gone] });
  }
}

function milliseconds(ns: number): StructuredMessage {
  return msg('time/milliseconds', '{ms} ms', { ms: Math.round(ns / 1_000_000) });
}
