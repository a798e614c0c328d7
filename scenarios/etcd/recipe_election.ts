import type { EtcdClient } from '../../core/client/api.ts';
import { bytes, text } from '../../core/client/keys.ts';
import { Election, LeaderObserver } from '../../core/client/recipes/election.ts';
import type { Ownership } from '../../core/client/recipes/lock.ts';
import { openSession, type Session } from '../../core/client/recipes/session.ts';
import {
  checkExclusion,
  checkObservers,
  checkSoleOwner,
  type Hold,
} from '../../sim/services/etcd/checkers/recipes/exclusion.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import {
  checkOf,
  nameOf,
  recipeNemesis,
  faultsDescription,
  withoutGaps,
  sureHoldsOf,
} from '../workloads/recipes.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { atEnd } from '../workloads/goals.ts';
import { typedLogs } from '../workloads/client_logs.ts';

const ttlSeconds = 2;
const electionName = bytes('election');

/** The parts of the workload that tests replace with broken versions. */
export const electionParts = {
  campaign: (session: Session, value: string) =>
    new Election(session, electionName).campaign(bytes(value), 6000),
  observer: (etcd: EtcdClient): Pick<LeaderObserver, 'next'> => new LeaderObserver(etcd, electionName),
};

const { log, logged } = typedLogs<{
  'election-saying': { readonly value: string };
  'election-won': { readonly token: number; readonly requestedNs: number };
  'election-sure': { readonly token: number; readonly sureUntilNs: number };
  'election-resigning': { readonly token: number };
  'election-refused': { readonly token: number };
  'election-seen': { readonly token: number; readonly value: string; readonly modRevision: number };
}>();

/**
 * The first client observes the election. The others campaign for leadership and, once elected, publish a
 * value (proclaim). They then either resign or pause until their lease expires.
 */
export function electionWorkload(parts: typeof electionParts = electionParts): Workload {
  return (client) => (client.number === 1 ? observe(client, parts) : candidate(client, parts));
}

function* observe(client: WorkloadClient, parts: typeof electionParts): Script {
  const observer = parts.observer(client.etcd);
  while (!client.over) {
    const leader = yield* observer.next(500);
    if (leader === null) continue;
    const { token, value, modRevision } = leader;
    log(client, 'election-seen', { token, value: text(value), modRevision });
  }
}

function* candidate(client: WorkloadClient, parts: typeof electionParts): Script {
  const { etcd, random } = client;
  for (let sequence = 1; !client.over; sequence += 10) {
    yield* client.sleep(random.below(400));
    const opened = yield* openSession(etcd, ttlSeconds, 3000);
    if (opened.status !== 'ok') continue;
    const session = opened.value;
    const requestedNs = yield* etcd.now();
    const value = `c${client.number}.${sequence}`;
    log(client, 'election-saying', { value });
    const won = yield* parts.campaign(session, value);
    if (won.status === 'ok') {
      log(client, 'election-won', { token: won.value.token, requestedNs });
      yield* lead(client, session, won.value, sequence + 1);
    }
    yield* session.close(3000);
  }
}

function* lead(client: WorkloadClient, session: Session, leadership: Ownership, first: number): Script {
  const { random } = client;
  const { token } = leadership;
  const election = new Election(session, electionName);
  const pauses = random.chance(1, 4);
  for (let sequence = first; sequence < first + random.between(1, 5); sequence++) {
    log(client, 'election-sure', { token, sureUntilNs: yield* session.aliveUntilNs() });
    yield* client.sleep(random.below(300));
    if (pauses) {
      yield* session.abandon();
      yield* client.sleep(random.between(1000, 7000));
    }
    const value = `c${client.number}.${sequence}`;
    log(client, 'election-saying', { value });
    const proclaimed = yield* election.proclaim(leadership, bytes(value));
    if (proclaimed.status === 'lost') log(client, 'election-refused', { token });
    if (proclaimed.status !== 'ok') break;
  }
  log(client, 'election-resigning', { token });
  yield* election.resign(leadership, 3000);
}

function holdsOf(observed: WorkloadRecord): (Hold & { readonly sureUntilNs: number })[] {
  const given = new Map(logged(observed, 'election-resigning').map(({ ns, data }) => [data.token, ns]));
  const sures = new Map(logged(observed, 'election-sure').map(({ data }) => [data.token, data.sureUntilNs]));
  return logged(observed, 'election-won').map((line) => {
    const { token, requestedNs } = line.data;
    const releasedNs = given.get(token) ?? null;
    return {
      resource: 'the election',
      owner: nameOf(line),
      token,
      callNs: requestedNs,
      returnNs: line.ns,
      releasedNs,
      sureUntilNs: Math.min(sures.get(token) ?? 0, releasedNs ?? Infinity),
    };
  });
}

function electionFacts(observed: WorkloadRecord): { readonly overlaps: number; readonly refused: number } {
  return {
    overlaps: checkExclusion(holdsOf(observed), []).overlaps,
    refused: logged(observed, 'election-refused').length,
  };
}

function checkElectionRecipe(observed: WorkloadRecord): PropertyReport[] {
  const holds = holdsOf(observed);
  const sightings = logged(observed, 'election-seen');
  const proclamations = logged(observed, 'election-saying').map(({ data }) => ({
    election: 'the election',
    ...data,
  }));
  const tokens = checkExclusion(holds, []).violations;
  const sole = checkSoleOwner(sureHoldsOf(holds, observed));
  const views = sightings.map((line) => ({ election: 'the election', observer: nameOf(line), ...line.data }));
  return [
    checkOf(
      {
        id: 'election/single-leader',
        guarantee:
          'leader tokens are unique and increasing, and no other client is elected while a leader’s session is known to be alive (etcd: concurrency.Election)',
      },
      msg('check/leaderships', '{count} leaderships', { count: holds.length }),
      [...tokens, ...sole],
      (position) => holds[position]?.returnNs ?? 0,
    ),
    checkOf(
      {
        id: 'election/observer-order',
        guarantee: 'an observer sees leaders in token order, and each leader’s proclamations in order',
      },
      msg('check/sightings', '{count} observations', { count: sightings.length }),
      checkObservers(proclamations, views),
      (position) => sightings[position]?.ns ?? 0,
    ),
  ];
}

export const recipeElection: EtcdScenario = withoutGaps({
  name: 'recipe-election',
  subject: subjects.recipes,
  description: `Clients campaign, proclaim and resign, and one observes the election, ${faultsDescription}. Some leaders pause past their lease and still try to proclaim.`,
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 30_000,
  workload: electionWorkload(),
  nemesis: recipeNemesis,
  sometimes: {
    'two clients considered themselves the leader at the same time': atEnd(
      (observed) => electionFacts(observed).overlaps > 0,
    ),
    'a stale leader’s proclamation was rejected': atEnd((observed) => electionFacts(observed).refused > 0),
  },
  check: checkElectionRecipe,
});
