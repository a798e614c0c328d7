import { bytes } from '../../core/client/keys.ts';
import { Barrier, DoubleBarrier } from '../../core/client/recipes/barrier.ts';
import { openSession, type Session } from '../../core/client/recipes/session.ts';
import {
  checkBarrier,
  checkGate,
  type Closure,
  type Crossing,
  type Passage,
} from '../../sim/services/etcd/checkers/recipes/barriers.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { checkOf, nameOf, recipeNemesis, faultsDescription, withoutGaps } from '../workloads/recipes.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { atEnd } from '../workloads/goals.ts';
import { typedLogs } from '../workloads/client_logs.ts';

const ttlSeconds = 2;
/**
 * The number of clients that repeatedly enter and leave a double barrier together (one round). They are
 * clients 1 to 3. Client 4 opens and closes a simple barrier, the gate, that they must pass before each
 * round.
 */
export const participants = 3;
const gate = bytes('gate');

/** The parts of the workload that tests replace with broken versions. */
export const barrierParts = {
  barrier: (session: Session, round: string, name: string): Pick<DoubleBarrier, 'enter' | 'leave'> =>
    new DoubleBarrier(session, bytes(round), participants, bytes(name)),
};

interface Round {
  readonly round: string;
}

const { log, logged } = typedLogs<{
  'gate-crossed': { readonly fromNs: number };
  'gate-closed': { readonly fromNs: number };
  'gate-opening': undefined;
  'barrier-came': Round;
  'barrier-passed': Round;
  'barrier-leaving': Round;
  'barrier-left': Round;
  /** Recorded when a participant loses its session after entering the barrier. */
  'barrier-dropped': Round;
  'barrier-came-again': Round;
}>();

export function barrierWorkload(parts: typeof barrierParts = barrierParts): Workload {
  return (client) => {
    if (client.number <= participants) return participant(client, parts);
    return client.number === participants + 1 ? keeper(client) : idle();
  };
}

function* idle(): Script {
  // Clients beyond the fourth do nothing, because the barrier has a fixed number of participants.
}

function* keeper(client: WorkloadClient): Script {
  const barrier = new Barrier(client.etcd, gate);
  while (!client.over) {
    yield* client.sleep(client.random.below(1500));
    const fromNs = yield* client.etcd.now();
    const held = yield* barrier.hold();
    if (held.status === 'ok' && held.value) log(client, 'gate-closed', { fromNs });
    yield* client.sleep(client.random.between(100, 1500));
    yield* open(client, barrier);
  }
  yield* open(client, barrier);
}

function* open(client: WorkloadClient, barrier: Barrier): Script {
  log(client, 'gate-opening');
  yield* barrier.release(5000);
}

function* participant(client: WorkloadClient, parts: typeof barrierParts): Script {
  const { etcd } = client;
  for (let number = 1; !client.over; number++) {
    const round = `round${number}`;
    const fromNs = yield* etcd.now();
    const crossed = yield* new Barrier(etcd, gate).wait(6000);
    if (crossed.status === 'ok') log(client, 'gate-crossed', { fromNs });
    log(client, 'barrier-came', { round });
    while (!client.over && !(yield* takePart(client, round, parts)))
      log(client, 'barrier-came-again', { round });
  }
}

/**
 * Enters and leaves the double barrier named `round`. Returns false if the participant did not enter, because
 * of a timeout or a lost session. The caller may then retry.
 */
function* takePart(client: WorkloadClient, round: string, parts: typeof barrierParts): Script<boolean> {
  const { etcd, random } = client;
  const opened = yield* openSession(etcd, ttlSeconds, 3000);
  if (opened.status !== 'ok') return false;
  const session = opened.value;
  const barrier = parts.barrier(session, round, `c${client.number}`);
  const crashes = random.chance(1, 4);
  const entered = yield* barrier.enter(crashes ? random.below(300) : 5000);
  if (entered.status !== 'ok') {
    // A simulated crash abandons the session, so the participant's key remains until its lease expires. After
    // a mere timeout, closing the session removes the key.
    if (crashes) yield* session.abandon();
    else yield* session.close(3000);
    return false;
  }
  log(client, 'barrier-passed', { round });
  yield* client.sleep(random.below(200));
  log(client, 'barrier-leaving', { round });
  const out = yield* barrier.leave(8000);
  if (!(yield* session.isAlive())) log(client, 'barrier-dropped', { round });
  if (out.status === 'ok') log(client, 'barrier-left', { round });
  yield* session.close(3000);
  return true;
}

function passagesOf(
  observed: WorkloadRecord,
  from: 'barrier-came' | 'barrier-leaving',
  to: 'barrier-passed' | 'barrier-left',
): Passage[] {
  const ends = logged(observed, to);
  return logged(observed, from).map((line) => {
    const { round } = line.data;
    const end = ends.find(({ client, data }) => client === line.client && data.round === round);
    return { round, participant: nameOf(line), callNs: line.ns, returnNs: end?.ns ?? null };
  });
}

function closuresOf(observed: WorkloadRecord): Closure[] {
  const openings = logged(observed, 'gate-opening');
  return logged(observed, 'gate-closed').map(({ ns, data: { fromNs } }) => {
    const releasedNs = openings.find((each) => each.ns >= ns)?.ns ?? null;
    return { gate: 'the gate', callNs: fromNs, returnNs: ns, releasedNs };
  });
}

function barrierFacts(observed: WorkloadRecord): { readonly rounds: number; readonly cameAgain: number } {
  const rounds = new Set(logged(observed, 'barrier-left').map(({ data }) => data.round));
  const again = logged(observed, 'barrier-came-again').filter(({ data }) => rounds.has(data.round));
  return { rounds: rounds.size, cameAgain: again.length };
}

function checkBarrierProperties(observed: WorkloadRecord): PropertyReport[] {
  const entries = passagesOf(observed, 'barrier-came', 'barrier-passed');
  // Exclude rounds in which a participant lost its session or had to enter again, because the others must
  // treat it as having left. Also exclude rounds in which a participant was still waiting when the run ended.
  const broken = new Set(
    [...logged(observed, 'barrier-dropped'), ...logged(observed, 'barrier-came-again')].map(
      ({ data }) => data.round,
    ),
  );
  for (const { round, returnNs } of entries) if (returnNs === null) broken.add(round);
  const exits = passagesOf(observed, 'barrier-leaving', 'barrier-left').filter(
    ({ round }) => !broken.has(round),
  );
  const crossings = logged(observed, 'gate-crossed').map((line): Crossing => ({
    gate: 'the gate',
    participant: nameOf(line),
    callNs: line.data.fromNs,
    returnNs: line.ns,
  }));
  return [
    checkOf(
      {
        id: 'barrier/enter-together',
        guarantee:
          'no participant passes a double barrier before all have arrived (etcd: recipe.DoubleBarrier)',
      },
      msg('check/arrivals', '{count} arrivals', { count: entries.length }),
      checkBarrier(entries, participants),
      (position) => entries[position]?.returnNs ?? 0,
    ),
    checkOf(
      {
        id: 'barrier/leave-together',
        guarantee:
          'no participant finishes leaving a double barrier before all have left or lost their sessions',
      },
      msg('check/departures', '{count} departures', { count: exits.length }),
      checkBarrier(exits, participants),
      (position) => exits[position]?.returnNs ?? 0,
    ),
    checkOf(
      {
        id: 'barrier/blocks-while-held',
        guarantee: 'no client passes a barrier while it is held (etcd: recipe.Barrier)',
      },
      msg('check/crossings', '{count} crossings', { count: crossings.length }),
      checkGate(closuresOf(observed), crossings),
      (position) => crossings[position]?.returnNs ?? 0,
    ),
  ];
}

export const recipeBarrier: EtcdScenario = withoutGaps({
  name: 'recipe-barrier',
  subject: subjects.recipes,
  description: `Three clients enter and leave rounds together, behind a gate that a fourth opens and closes, ${faultsDescription}. Some crash while waiting, and retry.`,
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 30_000,
  workload: barrierWorkload(),
  nemesis: recipeNemesis,
  sometimes: {
    'five rounds were finished': atEnd((observed) => barrierFacts(observed).rounds >= 5),
    'a participant crashed while waiting, retried, and finished its round': atEnd(
      (observed) => barrierFacts(observed).cameAgain > 0,
    ),
  },
  check: checkBarrierProperties,
});
