import type { RequestOp } from '../../core/api/kv.ts';
import { bytes, prefixRange, text } from '../../core/client/keys.ts';
import { Mirror, type MirrorEnds } from '../../core/client/recipes/mirror.ts';
import { nsPerMs } from '../../core/limits.ts';
import { checkFollowers } from '../../sim/services/etcd/checkers/recipes/followers.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { checkOf, recipeNemesis, faultsDescription } from '../workloads/recipes.ts';
import { msg, verbatim } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { atEnd } from '../workloads/goals.ts';
import { typedLogs } from '../workloads/client_logs.ts';

const source = bytes('source/');
const copy = bytes('copy/');
const positionKey = bytes('position');
const keyNames = ['a', 'b', 'c', 'd', 'e', 'f'];
/**
 * The mirrored keys must equal the source keys `settleMs` after the last fault. The clients that copy the
 * keys keep running until `copyOnMs` after the last fault.
 */
const settleMs = 8000;
const copyOnMs = 10_000;

/** The parts of the workload that tests replace with broken versions. */
const mirrorParts = {
  mirror: (ends: MirrorEnds): Pick<Mirror, 'next' | 'snapshots'> => new Mirror(ends),
};

const { log, logged } = typedLogs<{
  'mirror-view': {
    readonly follower: 'source' | 'copy';
    readonly revision: number;
    readonly content: string;
  };
  'mirror-end': { readonly source: string; readonly copy: string };
  'mirror-resumed': { readonly why: 'crash' | 'lost' };
  'mirror-read-again': undefined;
}>();

/**
 * The first client writes and compacts, and the second compares the copy with the source. The others copy,
 * crash and compete with each other.
 */
export function mirrorWorkload(parts: typeof mirrorParts = mirrorParts): Workload {
  return (client) => {
    if (client.number === 1) return writer(client);
    return client.number === 2 ? comparer(client) : copier(client, parts);
  };
}

function* writer(client: WorkloadClient): Script {
  const { etcd, random } = client;
  for (let number = 1; !client.over; number++) {
    yield* client.sleep(random.below(250));
    const chosen = random.shuffle(keyNames).slice(0, random.between(1, 3));
    const success = chosen.map((name): RequestOp => {
      const key = bytes(`source/${name}`);
      if (random.chance(1, 4)) return { kind: 'delete_range', delete_range: { key } };
      return { kind: 'put', put: { key, value: bytes(String(number)) } };
    });
    const written = yield* etcd.txn({ compare: [], success, failure: [] });
    if (written.status === 'ok' && random.chance(1, 3)) yield* etcd.compact(written.response.header.revision);
  }
}

function* copier(client: WorkloadClient, parts: typeof mirrorParts): Script {
  const { etcd, random } = client;
  let overNs = Infinity;
  for (;;) {
    const mirror = parts.mirror({
      source: etcd,
      sourcePrefix: source,
      destination: etcd,
      destinationPrefix: copy,
      positionKey,
    });
    let why: 'crash' | 'lost' = 'crash';
    let snapshots = 1;
    for (let steps = random.between(5, 60); steps > 0; steps--) {
      const now = yield* etcd.now();
      if (client.over && overNs === Infinity) overNs = now;
      if (now > overNs + copyOnMs * nsPerMs) return;
      if (random.chance(1, 10)) yield* client.sleep(random.between(500, 3000));
      const copied = yield* mirror.next(1000);
      if (mirror.snapshots > snapshots) log(client, 'mirror-read-again');
      snapshots = Math.max(snapshots, mirror.snapshots);
      if (copied.status !== 'lost') continue;
      why = 'lost';
      break;
    }
    // If another client has taken over the copying, back off for a while.
    if (why === 'lost') yield* client.sleep(random.below(2000));
    log(client, 'mirror-resumed', { why });
  }
}

/**
 * Repeatedly records the copy and the source for comparison. It atomically reads the copy and the source
 * revision that it mirrors, and then reads the source at that revision.
 */
function* comparer(client: WorkloadClient): Script {
  const { etcd } = client;
  let overNs = Infinity;
  for (;;) {
    const now = yield* etcd.now();
    if (client.over && overNs === Infinity) overNs = now;
    yield* client.sleep(client.random.below(300));
    const result = yield* etcd.txn({
      compare: [],
      success: [
        { kind: 'range', range: { key: positionKey } },
        { kind: 'range', range: prefixRange(copy) },
        { kind: 'range', range: prefixRange(source) },
      ],
      failure: [],
    });
    if (result.status !== 'ok') continue;
    const [position, copied, present] = result.response.responses.map((each) =>
      each.kind === 'range' ? each.range.kvs : [],
    );
    const copyContent = contentOf(copied ?? [], copy.length);
    if (now > overNs + settleMs * nsPerMs) {
      log(client, 'mirror-end', { source: contentOf(present ?? [], source.length), copy: copyContent });
      return;
    }
    const at = position?.[0];
    if (at === undefined) continue;
    const revision = Number(text(at.value));
    log(client, 'mirror-view', { follower: 'copy', revision, content: copyContent });
    const then = yield* etcd.range({ ...prefixRange(source), revision });
    // The read fails if that revision has been compacted. Skip this comparison then.
    if (then.status !== 'ok') continue;
    log(client, 'mirror-view', {
      follower: 'source',
      revision,
      content: contentOf(then.response.kvs, source.length),
    });
  }
}

function contentOf(
  pairs: readonly { readonly key: ReturnType<typeof bytes>; readonly value: ReturnType<typeof bytes> }[],
  prefixLength: number,
): string {
  return pairs.map(({ key, value }) => `${text(key).slice(prefixLength)}=${text(value)}`).join(' ');
}

function mirrorFacts(observed: WorkloadRecord): { readonly lost: number; readonly reloads: number } {
  const lost = logged(observed, 'mirror-resumed').filter(({ data }) => data.why === 'lost').length;
  return { lost, reloads: logged(observed, 'mirror-read-again').length };
}

function checkMirrorRecipe(observed: WorkloadRecord): PropertyReport[] {
  const lines = logged(observed, 'mirror-view');
  const views = lines.map(({ data }) => data);
  const compared = views.filter(({ follower }) => follower === 'source').length;
  const ends = logged(observed, 'mirror-end');
  return [
    checkOf(
      {
        id: 'mirror/consistent-copy',
        guarantee:
          'the copy and its position change together, never go back, and match the source at that position (etcd: make-mirror)',
      },
      msg('mirror/checked', '{views} reads, {compared} compared', {
        views: views.length - compared,
        compared,
      }),
      checkFollowers(views, null),
      (position) => lines[position]?.ns ?? 0,
    ),
    {
      id: 'mirror/convergence',
      kind: 'liveness',
      guarantee: 'once writes stop, the copy converges to the source',
      detail:
        ends.length === 0 ? msg('mirror/not-checked', 'not checked') : verbatim(ends[0]?.data.copy ?? ''),
      violations: ends
        .filter(({ data }) => data.source !== data.copy)
        .map(({ ns, data }) => ({
          ...msg('mirror/copy-differs', 'the copy ended with {copy}, the source with {source}', {
            copy: data.copy,
            source: data.source,
          }),
          atNs: ns,
        })),
    },
  ];
}

export const recipeMirror: EtcdScenario = {
  name: 'recipe-mirror',
  subject: subjects.recipes,
  description: `Two clients mirror the same keys, crash and overtake each other, and a third writes and compacts, ${faultsDescription}. The copy must always match a past state of the source.`,
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 20_000,
  workload: mirrorWorkload(),
  nemesis: recipeNemesis,
  sometimes: {
    'a copier was overtaken and stopped': atEnd((observed) => mirrorFacts(observed).lost > 0),
    'a copier’s revision was compacted, and it reloaded everything': atEnd(
      (observed) => mirrorFacts(observed).reloads > 0,
    ),
    'all clients ran to completion': atEnd((observed) => observed.woundDown),
  },
  windDownMs: 40_000,
  check: checkMirrorRecipe,
};
