import { bytes, text } from '../../core/client/keys.ts';
import { register, ServiceView, unregister } from '../../core/client/recipes/follow.ts';
import { openSession, type Session } from '../../core/client/recipes/session.ts';
import { nsPerMs } from '../../core/limits.ts';
import {
  checkRegistrations,
  type Registration,
  type Sighting,
} from '../../sim/services/etcd/checkers/recipes/discovery.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { checkOf, nameOf, recipeNemesis, faultsDescription } from '../workloads/recipes.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { atEnd } from '../workloads/goals.ts';
import { typedLogs } from '../workloads/client_logs.ts';

const ttlSeconds = 3;
const service = bytes('services/shop');
/**
 * The longest time from a lease's TTL running out until its key is deleted on every member, in a healthy
 * cluster. The leader scans for expired leases every 500 ms, and retries a lost revocation after 3 s. An
 * election (2 s) may also restart every lease's TTL.
 */
const slackMs = 8000;
/** Watchers keep running for this long after the last fault. */
const watchOnMs = ttlSeconds * 1000 + 2 * slackMs;

/** The parts of the workload that tests replace with broken versions. */
const discoveryParts = {
  register: (session: Session, instance: string) =>
    register(session, service, bytes(instance), bytes(`${instance}:80`), 3000),
};

interface Life {
  readonly instance: string;
  /** When the client sent the last lease renewal that etcd acknowledged. */
  readonly renewedNs: number;
}

const { log, logged } = typedLogs<{
  'service-living': Life & { readonly lease: string };
  'service-crashing': Life;
  'service-leaving': { readonly instance: string };
  'service-listing': { readonly instance: string; readonly listed: boolean };
}>();

/**
 * Odd-numbered clients run instances that live for a while, then unregister or crash. Even-numbered clients
 * watch the list of instances.
 */
export function discoveryWorkload(parts: typeof discoveryParts = discoveryParts): Workload {
  return (client) => (client.number % 2 === 1 ? instances(client, parts) : watcher(client));
}

function* instances(client: WorkloadClient, parts: typeof discoveryParts): Script {
  const { etcd, random } = client;
  for (let life = 1; !client.over; life++) {
    yield* client.sleep(random.below(500));
    const opened = yield* openSession(etcd, ttlSeconds, 3000);
    if (opened.status !== 'ok') continue;
    const session = opened.value;
    const instance = `c${client.number}.${life}`;
    let renewedNs = yield* noteLiving(client, session, instance, 0);
    const registered = yield* parts.register(session, instance);
    const untilNs = (yield* etcd.now()) + random.between(500, 6000) * nsPerMs;
    if (registered.status === 'ok') {
      while (!client.over && (yield* session.isAlive()) && (yield* etcd.now()) < untilNs) {
        yield* client.sleep(250);
        renewedNs = yield* noteLiving(client, session, instance, renewedNs);
      }
    }
    if ((yield* session.isAlive()) && random.chance(1, 3)) {
      log(client, 'service-leaving', { instance });
      yield* unregister(session, service, bytes(instance), 3000);
      yield* session.close(3000);
    } else {
      renewedNs = yield* noteLiving(client, session, instance, renewedNs);
      yield* session.abandon();
      log(client, 'service-crashing', { instance, renewedNs });
    }
  }
}

function* noteLiving(
  client: WorkloadClient,
  session: Session,
  instance: string,
  known: number,
): Script<number> {
  const untilNs = yield* session.aliveUntilNs();
  if (untilNs === 0) return known;
  const renewedNs = untilNs - session.ttlSeconds * 1000 * nsPerMs;
  if (renewedNs > known) log(client, 'service-living', { instance, renewedNs, lease: String(session.lease) });
  return renewedNs;
}

function* watcher(client: WorkloadClient): Script {
  const view = new ServiceView(client.etcd, service);
  const listed = new Set<string>();
  let overNs = Infinity;
  for (;;) {
    const now = yield* client.etcd.now();
    if (client.over && overNs === Infinity) overNs = now;
    if (now > overNs + watchOnMs * nsPerMs) return;
    if ((yield* view.next(500)) === null) continue;
    const present = new Set(view.instances().map(({ name }) => text(name)));
    for (const instance of listed) if (!present.has(instance)) noteListing(client, listed, instance, false);
    for (const instance of present) if (!listed.has(instance)) noteListing(client, listed, instance, true);
  }
}

function noteListing(client: WorkloadClient, all: Set<string>, instance: string, listed: boolean): void {
  log(client, 'service-listing', { instance, listed });
  if (listed) all.add(instance);
  else all.delete(instance);
}

function registrationsOf(observed: WorkloadRecord): Registration[] {
  const crashes = new Map(logged(observed, 'service-crashing').map((line) => [line.data.instance, line]));
  const leaves = new Map(logged(observed, 'service-leaving').map(({ ns, data }) => [data.instance, ns]));
  const renewals = new Map(logged(observed, 'service-living').map(({ data }) => [data.instance, data]));
  return [...renewals].map(([instance, { renewedNs, lease }]) => ({
    instance,
    lease,
    ttlNs: ttlSeconds * 1000 * nsPerMs,
    renewedNs: Math.max(renewedNs, crashes.get(instance)?.data.renewedNs ?? 0),
    crashedNs: crashes.get(instance)?.ns ?? null,
    leftNs: leaves.get(instance) ?? null,
  }));
}

function discoveryFacts(observed: WorkloadRecord): { readonly expired: number } {
  const crashed = new Set(logged(observed, 'service-crashing').map(({ data }) => data.instance));
  const gone = logged(observed, 'service-listing').filter(
    ({ data }) => !data.listed && crashed.has(data.instance),
  );
  return { expired: new Set(gone.map(({ data }) => data.instance)).size };
}

function checkDiscoveryRecipe(observed: WorkloadRecord): PropertyReport[] {
  const registrations = registrationsOf(observed);
  const lines = logged(observed, 'service-listing');
  const sightings = lines.map((line): Sighting => ({ watcher: nameOf(line), ns: line.ns, ...line.data }));
  // The time by which all crashed instances must be unlisted. It is null, which skips that check, if the run
  // ended before the watching clients had finished.
  const calmNs = observed.woundDown ? observed.healedNs + (ttlSeconds * 1000 + slackMs) * nsPerMs : null;
  return [
    checkOf(
      {
        id: 'discovery/timely-removal',
        kind: 'liveness',
        guarantee:
          'a crashed instance stays listed until its lease expires, and in a healthy cluster is removed within its TTL plus a bounded delay',
      },
      msg('discovery/checked', '{instances} instances, {expired} removed after a crash', {
        instances: registrations.length,
        expired: discoveryFacts(observed).expired,
      }),
      checkRegistrations(registrations, sightings, { calmNs, slackNs: slackMs * nsPerMs }),
      (position) => lines[position]?.ns ?? 0,
    ),
  ];
}

export const recipeDiscovery: EtcdScenario = {
  name: 'recipe-discovery',
  subject: subjects.recipes,
  description: `Service instances register, unregister and crash, and other clients watch the list of live instances, ${faultsDescription}.`,
  machines: {
    etcd: etcd({
      members: 3,
      // Fix this knob instead of letting the seed draw it. With a slow setting, a lagging watcher would list
      // dead instances for longer than the check allows.
      watchSyncIntervalMs: 100,
    }),
  },
  clients: 4,
  durationMs: 20_000,
  workload: discoveryWorkload(),
  nemesis: recipeNemesis,
  sometimes: {
    'three crashed instances were removed from the list': atEnd(
      (observed) => discoveryFacts(observed).expired >= 3,
    ),
    'all watchers ran to completion': atEnd((observed) => observed.woundDown),
  },
  windDownMs: 40_000,
  check: checkDiscoveryRecipe,
};
