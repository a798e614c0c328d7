import type { ByteString } from '../../core/base/bytes.ts';
import type { EtcdClient } from '../../core/client/api.ts';
import { bytes, text } from '../../core/client/keys.ts';
import { publish, SelfMetadata } from '../../core/client/recipes/follow.ts';
import { nsPerMs } from '../../core/limits.ts';
import { checkFollowers } from '../../sim/services/etcd/checkers/recipes/followers.ts';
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

const prefix = bytes('metadata/');
const addresses = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const nodes = ['n1', 'n2', 'n3', 'n4'];
const settleMs = 6000;

type AnyMetadata = Pick<SelfMetadata, 'next' | 'self' | 'revision' | 'snapshots'>;

/** The parts of the workload that tests replace with broken versions. */
const metadataParts = {
  serve: (etcd: EtcdClient): AnyMetadata => new SelfMetadata(etcd, prefix),
};

const { log, logged } = typedLogs<{
  'metadata-view': { readonly revision: number; readonly content: string };
  'metadata-wrong': { readonly address: string; readonly owner: string };
  'metadata-read-again': undefined;
}>();

/**
 * A workload modelled on a metadata service, in which each machine's address maps to one node of a data tree.
 * The first client keeps reassigning addresses to nodes, and updates the mapping and the data in one txn. The
 * other clients look up each address and check that the metadata belongs to it.
 */
export function metadataWorkload(parts: typeof metadataParts = metadataParts): Workload {
  return (client) => (client.number === 1 ? administrator(client) : server(client, parts));
}

function* administrator(client: WorkloadClient): Script {
  const { etcd, random } = client;
  while (!client.over) {
    yield* client.sleep(random.below(300));
    const published = yield* publish(etcd, prefix, drawAssignment(client));
    if (published.status !== 'ok' || published.value === null) continue;
    if (random.chance(1, 4)) yield* etcd.compact(published.value);
  }
}

/**
 * Assigns each machine address to a different random node of the metadata tree, and returns the keys to
 * write. The node's `owner` key names the address, and the address's mapping names the node. An unused node
 * has no owner.
 */
function drawAssignment({ random }: WorkloadClient): Map<ByteString, ByteString | null> {
  const places = random.shuffle(nodes);
  const values = new Map<ByteString, ByteString | null>();
  for (const [position, node] of places.entries()) {
    const address = addresses[position];
    values.set(bytes(`data/nodes/${node}/owner`), address === undefined ? null : bytes(address));
    values.set(bytes(`data/nodes/${node}/epoch`), bytes(String(random.below(1000))));
    if (address !== undefined) values.set(bytes(`mapping/${address}/node`), bytes(`nodes/${node}`));
  }
  return values;
}

function* server(client: WorkloadClient, parts: typeof metadataParts): Script {
  const { etcd } = client;
  const metadata = parts.serve(etcd);
  let snapshots = 1;
  let overNs = Infinity;
  for (;;) {
    const now = yield* etcd.now();
    if (client.over && overNs === Infinity) overNs = now;
    if (now > overNs + settleMs * nsPerMs) return;
    if ((yield* metadata.next(500)) === null) continue;
    if (metadata.snapshots > snapshots) log(client, 'metadata-read-again');
    snapshots = Math.max(snapshots, metadata.snapshots);
    const responses = addresses.map((address) => serveMetadata(client, metadata, address));
    log(client, 'metadata-view', { revision: metadata.revision, content: responses.join('; ') });
  }
}

function serveMetadata(client: WorkloadClient, metadata: AnyMetadata, address: string): string {
  const self = [...metadata.self(bytes(address))].map(([name, value]) => [text(name), text(value)] as const);
  const owner = self.find(([name]) => name === 'node/owner')?.[1];
  // The metadata is empty until the first update is published.
  if (self.length > 0 && owner !== address)
    log(client, 'metadata-wrong', { address, owner: owner ?? 'no owner' });
  return self.map(([name, value]) => `${name}=${value}`).join(', ');
}

function metadataFacts(observed: WorkloadRecord): { readonly reloads: number } {
  return { reloads: logged(observed, 'metadata-read-again').length };
}

function checkMetadataRecipe(observed: WorkloadRecord): PropertyReport[] {
  const lines = logged(observed, 'metadata-view');
  const views = lines.map((line) => ({ follower: nameOf(line), ...line.data }));
  const final = views.reduce((a, b) => (b.revision > a.revision ? b : a), { revision: 0, content: '' });
  const followers = [...new Set(views.map(({ follower }) => follower))];
  const found = checkFollowers(views, observed.woundDown ? { content: final.content, followers } : null);
  return [
    checkOf(
      {
        id: 'metadata/agreement',
        guarantee: 'servers never go back in time, agree at each revision, and converge',
      },
      msg('metadata/checked', '{views} views, {reloads} full reloads', {
        views: views.length,
        reloads: metadataFacts(observed).reloads,
      }),
      found,
      (position) => lines[position]?.ns ?? 0,
    ),
    {
      id: 'metadata/correct-owner',
      guarantee:
        'a response combines the mapping and the data from a single revision (etcd API: watch, atomic)',
      detail: msg('check/responses', '{count} responses', { count: views.length * addresses.length }),
      violations: logged(observed, 'metadata-wrong').map((line) => ({
        ...msg('metadata/wrong-owner', '{client} served {address} the metadata of {owner}', {
          client: nameOf(line),
          address: line.data.address,
          owner: line.data.owner,
        }),
        atNs: line.ns,
      })),
    },
  ];
}

export const recipeSelfMetadata: EtcdScenario = {
  name: 'recipe-self-metadata',
  subject: subjects.recipes,
  description: `Machines move between nodes and look up their own metadata by source address, as with metad, ${faultsDescription}. None may receive another machine’s metadata.`,
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 20_000,
  workload: metadataWorkload(),
  nemesis: recipeNemesis,
  sometimes: {
    'a server’s revision was compacted, and it reloaded everything': atEnd(
      (observed) => metadataFacts(observed).reloads > 0,
    ),
    'all servers ran to completion': atEnd((observed) => observed.woundDown),
  },
  windDownMs: 30_000,
  check: checkMetadataRecipe,
};
