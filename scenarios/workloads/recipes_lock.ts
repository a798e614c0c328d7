/**
 * Clients take a lock and write to the resource that it protects. Sometimes one pauses until its lease
 * expires, so two clients both assume that they hold the lock. A write with the older fencing token must be
 * rejected.
 */
import type { EtcdClient } from '../../core/client/api.ts';
import { bytes } from '../../core/client/keys.ts';
import { FencedRegister, Mutex, type Ownership } from '../../core/client/recipes/lock.ts';
import { openSession, type Session } from '../../core/client/recipes/session.ts';
import {
  checkExclusion,
  checkSoleOwner,
  type ExclusionReport,
  type Hold,
  type Use,
} from '../../sim/services/etcd/checkers/recipes/exclusion.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { checkOf, sureHoldsOf } from './recipes.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { counted } from '../../sim/checkers/history/messages.ts';
import { typedLogs } from './client_logs.ts';

const ttlSeconds = 2;
export const lockName = bytes('lock');

/** The parts of the workload that tests replace with broken versions. */
export const lockParts = {
  lock: (session: Session) => new Mutex(session, lockName).lock(6000),
  write: (etcd: EtcdClient, token: number, value: string) =>
    new FencedRegister(etcd, bytes('protected')).write(token, bytes(value)),
};

interface OwnerFields {
  readonly token: number;
  readonly requestedNs: number;
  /**
   * The time until which the lock holder's session is certain to be alive, based on its last acknowledged
   * lease renewal.
   */
  readonly sureUntilNs: number;
}

const { log, logged } = typedLogs<{
  'lock-held': OwnerFields;
  'lock-sure': { readonly token: number; readonly sureUntilNs: number };
  'lock-releasing': { readonly token: number };
  'lock-used': { readonly token: number; readonly accepted: boolean; readonly revision: number };
}>();

/**
 * Each client repeatedly takes the lock and writes to the protected register. Sometimes it pauses until its
 * lease expires.
 */
export function lockWorkload(parts: typeof lockParts = lockParts): Workload {
  return (client) => lockClient(client, parts);
}

function* lockClient(client: WorkloadClient, parts: typeof lockParts): Script {
  const { etcd, random } = client;
  while (!client.over) {
    yield* client.sleep(random.below(400));
    const opened = yield* openSession(etcd, ttlSeconds, 3000);
    if (opened.status !== 'ok') continue;
    const session = opened.value;
    for (let turn = random.between(1, 4); turn > 0 && !client.over; turn--) {
      const requestedNs = yield* etcd.now();
      const owned = yield* parts.lock(session);
      if (owned.status === 'timeout') continue;
      if (owned.status !== 'ok') break;
      yield* useLock(client, session, owned.value, requestedNs, parts);
      const released = yield* new Mutex(session, lockName).unlock(owned.value, 3000);
      // After a failed release, this session would find its old key, which that request may yet delete.
      if (released.status !== 'ok' || !(yield* session.isAlive())) break;
    }
    yield* session.close(3000);
  }
}

function* useLock(
  client: WorkloadClient,
  session: Session,
  ownership: Ownership,
  requestedNs: number,
  parts: typeof lockParts,
): Script {
  const { random, etcd } = client;
  const { token } = ownership;
  log(client, 'lock-held', { token, requestedNs, sureUntilNs: yield* session.aliveUntilNs() });
  const pauses = random.chance(1, 5);
  for (let write = random.between(1, 4); write > 0; write--) {
    yield* client.sleep(random.below(150));
    log(client, 'lock-sure', { token, sureUntilNs: yield* session.aliveUntilNs() });
    if (pauses) {
      // Simulate a process pause: stop renewing, then continue as if nothing had happened.
      yield* session.abandon();
      yield* client.sleep(random.between(1000, 7000));
    }
    const written = yield* parts.write(etcd, token, `c${client.number}`);
    if (written.status === 'ok') log(client, 'lock-used', { token, ...written.value });
  }
  log(client, 'lock-releasing', { token });
}

function holdsOf(observed: WorkloadRecord): (Hold & { readonly sureUntilNs: number })[] {
  const given = new Map(logged(observed, 'lock-releasing').map(({ ns, data }) => [data.token, ns]));
  const sures = new Map(logged(observed, 'lock-sure').map(({ data }) => [data.token, data.sureUntilNs]));
  return logged(observed, 'lock-held').map(({ client, ns, data: { token, requestedNs, sureUntilNs } }) => {
    const releasedNs = given.get(token) ?? null;
    const untilNs = Math.max(sureUntilNs, sures.get(token) ?? 0);
    return {
      resource: 'the lock',
      owner: `c${client}`,
      token,
      callNs: requestedNs,
      returnNs: ns,
      releasedNs,
      sureUntilNs: Math.min(untilNs, releasedNs ?? Infinity),
    };
  });
}

function usesOf(observed: WorkloadRecord): Use[] {
  // Use each write's revision as its time, so that the checker sees the writes in the order in which the
  // store applied them.
  return logged(observed, 'lock-used').map(({ data }) => ({
    resource: 'the register',
    token: data.token,
    ns: data.revision,
    accepted: data.accepted,
  }));
}

export function exclusionOf(observed: WorkloadRecord): ExclusionReport & { readonly refused: number } {
  const uses = usesOf(observed);
  const refused = uses.filter(({ accepted }) => !accepted).length;
  return { ...checkExclusion(holdsOf(observed), uses), refused };
}

export function checkLockRecipe(observed: WorkloadRecord): PropertyReport[] {
  const holds = holdsOf(observed);
  const uses = logged(observed, 'lock-used');
  const { violations, overlaps, refused } = exclusionOf(observed);
  const fencing = violations.filter(({ rule }) => rule === 'fencing');
  const tokens = violations.filter(({ rule }) => rule !== 'fencing');
  const sole = checkSoleOwner(sureHoldsOf(holds, observed));
  return [
    checkOf(
      {
        id: 'lock/single-holder',
        guarantee:
          'tokens are unique and increase from holder to holder, and no other client gets the lock while a holder’s session is known to be alive (etcd: concurrency.Mutex)',
      },
      msg('workload/lock-holds', '{holds}, {overlaps} of them overlapping after a lease expired', {
        holds: counted(holds.length, 'hold'),
        overlaps,
      }),
      [...tokens, ...sole],
      (position) => holds[position]?.returnNs ?? 0,
    ),
    checkOf(
      {
        id: 'lock/fencing',
        guarantee:
          'the protected resource rejects any token lower than one that it has accepted (Kleppmann 2016: fencing tokens)',
      },
      msg('workload/fenced-writes', '{writes}, {refused} rejected', {
        writes: counted(uses.length, 'write'),
        refused,
      }),
      fencing,
      (position) => uses[position]?.ns ?? 0,
    ),
  ];
}
