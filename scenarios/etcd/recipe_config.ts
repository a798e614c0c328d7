import type { EtcdClient } from '../../core/client/api.ts';
import { bytes, prefixRange, text } from '../../core/client/keys.ts';
import { ConfigFollower, publish } from '../../core/client/recipes/follow.ts';
import { nsPerMs } from '../../core/limits.ts';
import { checkFollowers, type View } from '../../sim/services/etcd/checkers/recipes/followers.ts';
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

const prefix = bytes('config/');
/** These two keys always change together. */
const pair = ['limits', 'routes'].map(bytes);
/**
 * A key that changes rarely. If a client misses a change to it, the next update is unlikely to overwrite the
 * stale value and hide the bug.
 */
const theme = bytes('theme');
/**
 * After the last fault, the publishing client makes one more update, waits `settleMs`, and reads the final
 * configuration. The clients that follow the configuration keep running for `followOnMs`.
 */
const settleMs = 5000;
const followOnMs = 12_000;

type AnyFollower = Pick<ConfigFollower, 'next' | 'snapshots'>;

/** The parts of the workload that tests replace with broken versions. */
const configParts = {
  follow: (etcd: EtcdClient): AnyFollower => new ConfigFollower(etcd, prefix),
};

const { log, logged } = typedLogs<{
  'config-view': { readonly follower: string; readonly revision: number; readonly content: string };
  'config-read-again': undefined;
  'config-last': { readonly content: string };
  'config-mixed': { readonly content: string };
}>();

/**
 * The first client updates several values at a time and compacts the history. The others follow the
 * configuration and restart occasionally.
 */
export function configWorkload(parts: typeof configParts = configParts): Workload {
  return (client) => (client.number === 1 ? publisher(client) : follower(client, parts));
}

function* publisher(client: WorkloadClient): Script {
  const { etcd, random } = client;
  for (let epoch = 1; !client.over; epoch++) {
    yield* client.sleep(random.below(400));
    const published = yield* publishEpoch(client, epoch, random.chance(1, 3));
    if (published.status !== 'ok' || published.value === null) continue;
    // Sometimes compact the history, so that a briefly partitioned client cannot resume its watch and must
    // reload the whole configuration.
    if (random.chance(1, 4)) yield* etcd.compact(published.value);
  }
  for (let epoch = 1_000_000; ; epoch++) {
    if ((yield* publishEpoch(client, epoch, false)).status === 'ok') break;
    yield* client.sleep(100);
  }
  yield* client.sleep(settleMs);
  for (;;) {
    const got = yield* etcd.range(prefixRange(prefix));
    if (got.status !== 'ok') continue;
    const values = got.response.kvs.map(
      ({ key, value }) => [text(key).slice(prefix.length), text(value)] as const,
    );
    log(client, 'config-last', { content: contentOf(values) });
    return;
  }
}

function publishEpoch(client: WorkloadClient, epoch: number, withTheme: boolean) {
  const value = bytes(`epoch ${epoch}`);
  const names = withTheme ? [...pair, theme] : pair;
  return publish(client.etcd, prefix, new Map(names.map((name) => [name, value])));
}

function contentOf(values: Iterable<readonly [string, string]>): string {
  return [...values].map(([name, value]) => `${name}=${value}`).join(', ');
}

function* follower(client: WorkloadClient, parts: typeof configParts): Script {
  const { etcd, random } = client;
  let overNs = Infinity;
  for (let start = 1; ; start++) {
    const following = parts.follow(etcd);
    const name = `c${client.number}.${start}`;
    let snapshots = following.snapshots;
    for (let steps = random.between(10, 40); steps > 0; steps--) {
      const now = yield* etcd.now();
      if (client.over && overNs === Infinity) overNs = now;
      if (now > overNs + followOnMs * nsPerMs) return;
      const configuration = yield* following.next(500);
      if (following.snapshots > Math.max(1, snapshots)) log(client, 'config-read-again');
      ({ snapshots } = following);
      // Once the fault phase is over, do not replace this `ConfigFollower` with a new one, because the check
      // requires it to see the final configuration.
      if (client.over) steps = Math.max(steps, 2);
      if (configuration === null) continue;
      const values = [...configuration.values].map(([key, value]) => [text(key), text(value)] as const);
      const content = contentOf(values);
      log(client, 'config-view', { follower: name, revision: configuration.revision, content });
      const paired = pair.map((each) => configuration.values.get(each));
      if (new Set(paired).size > 1) log(client, 'config-mixed', { content });
    }
  }
}

function configFacts(observed: WorkloadRecord): { readonly views: number; readonly reloads: number } {
  return {
    views: logged(observed, 'config-view').length,
    reloads: logged(observed, 'config-read-again').length,
  };
}

/** Returns the name of the last `ConfigFollower` that each client started. */
function lastFollowers(views: readonly View[], clientOf: (position: number) => string): string[] {
  return [...new Map(views.map(({ follower: name }, at) => [clientOf(at), name])).values()];
}

function checkConfigRecipe(observed: WorkloadRecord): PropertyReport[] {
  const lines = logged(observed, 'config-view');
  const views = lines.map(({ data }) => data);
  const [end] = logged(observed, 'config-last');
  const { reloads } = configFacts(observed);
  const followers = lastFollowers(views, (position) => nameOf(lines[position] ?? { client: 0 }));
  const found = checkFollowers(
    views,
    observed.woundDown && end !== undefined ? { content: end.data.content, followers } : null,
  );
  return [
    checkOf(
      {
        id: 'config/convergence',
        kind: 'liveness',
        guarantee:
          'followers never go back in time, agree at each revision, and end with the latest configuration (etcd API: watch, resumable)',
      },
      msg('config/checked', '{views} views, {reloads} full reloads', {
        views: views.length,
        reloads,
      }),
      found,
      (position) => lines[position]?.ns ?? 0,
    ),
    {
      id: 'config/atomic-updates',
      guarantee: 'values that were changed in one txn are seen together (etcd API: watch, atomic)',
      detail: msg('check/views', '{count} views', { count: views.length }),
      violations: logged(observed, 'config-mixed').map((line) => ({
        ...msg('config/mixed', '{client} saw the configuration {content}, which was never published', {
          client: nameOf(line),
          content: line.data.content,
        }),
        atNs: line.ns,
      })),
    },
  ];
}

export const recipeConfig: EtcdScenario = {
  name: 'recipe-config',
  subject: subjects.recipes,
  description: `Clients follow a configuration, as confd does. It changes constantly and its history is compacted, ${faultsDescription}. Every follower must end with the latest version.`,
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 20_000,
  workload: configWorkload(),
  nemesis: recipeNemesis,
  sometimes: {
    'a follower’s revision was compacted, and it reloaded everything': atEnd(
      (observed) => configFacts(observed).reloads > 0,
    ),
    'all followers ran to completion': atEnd((observed) => observed.woundDown),
  },
  windDownMs: 40_000,
  check: checkConfigRecipe,
};
