/**
 * Joins a member to a running cluster. The operator has run `member add` and started the member with
 * --initial-cluster-state existing. The member knows all peer URLs, but not the id that the cluster assigned
 * to it:
 *
 * 1. GET /members from all other URLs in parallel. The first response gives the cluster id and the members.
 * 2. Check that the members and their URLs match --initial-cluster. Find this member's id by its URLs.
 * 3. GET /version from the other members. At least one must respond, and all responses must be compatible.
 *
 * A member that bootstraps a new cluster also queries its peers. If they already know its client URLs, it has
 * run before and lost its data. It could then vote twice in one term, so it refuses to start.
 */
import type { ConnectionOptions } from 'node:tls';
import { compareStrings } from '../../base/bytes.ts';
import type { Disk } from '../../ports.ts';
import { walDirectory } from '../../server/boot.ts';
import { walExists } from '../../storage/wal/wal.ts';
import { peerVersion, minClusterVersion } from '../../version.ts';
import { ConfigError } from '../../server/flag_values.ts';
import { firstMemberId, type JoinedCluster } from '../config/member_config.ts';
import type { ServeConfig } from '../config/serve_config.ts';
import { type ListedMember, parseMemberList } from './calls.ts';
import { compareReleases, headerText, parseHexId, PeerDialer } from './dialer.ts';

/**
 * Returns the ids assigned by the cluster being joined. Returns null if the member has a WAL or is
 * bootstrapping a new cluster. Throws ConfigError.
 */
export async function joinedCluster(
  config: ServeConfig,
  disk: Disk,
  tls: ConnectionOptions | null,
): Promise<JoinedCluster | null> {
  const isAlone = config.initialCluster.length === 1 && !config.joinsExisting;
  if (isAlone || walExists(disk, walDirectory)) return null;
  const dialer = new PeerDialer(tls);
  try {
    if (config.joinsExisting) return await joinCluster(dialer, config);
    await refuseBootstrapped(dialer, config);
    return null;
  } finally {
    dialer.close();
  }
}

/**
 * How long to wait for a peer's response. It matches etcd's peer dial timeout for an election timeout of one
 * second.
 */
const replyMsMax = 3000;

interface RunningCluster {
  readonly clusterId: bigint;
  readonly members: readonly ListedMember[];
}

type JoinConfig = Pick<ServeConfig, 'name' | 'initialCluster' | 'clusterToken'>;

/**
 * Fetches the ids from the cluster that added this member. Throws ConfigError with etcd's message if no peer
 * responds or the cluster does not match --initial-cluster.
 */
export async function joinCluster(dialer: PeerDialer, config: JoinConfig): Promise<JoinedCluster> {
  const { name, initialCluster } = config;
  const urls = otherUrls(config);
  const running = await firstResponse(urls, (url) => fetchCluster(dialer, url));
  if (running === null) {
    throw new ConfigError(
      `cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs [${urls.join(' ')}]`,
    );
  }
  const { members, clusterId } = running;
  if (members.length !== initialCluster.length) {
    throw new ConfigError('error validating peerURLs: member count is unequal');
  }
  const sorted = initialCluster.map((member) => ({ ...member, urls: sortedUrls(member.peerUrls) }));
  const known = new Map(members.map((member) => [sortedUrls(member.peerUrls), member]));
  const unmatched = sorted.find((member) => !known.has(member.urls));
  if (unmatched !== undefined) {
    throw new ConfigError(
      `error validating peerURLs: unmatched member while checking PeerURLs (${unmatched.name}=${unmatched.urls})`,
    );
  }
  const own = sorted.find((member) => member.name === name);
  const memberId = known.get(own?.urls ?? '')?.id ?? 0n;
  await checkVersions(
    dialer,
    members.filter(({ id }) => id !== memberId),
  );
  return { clusterId, memberId, members };
}

/**
 * Throws ConfigError if the peers report that this member has run before, which means it has lost its data.
 */
export async function refuseBootstrapped(dialer: PeerDialer, config: JoinConfig): Promise<void> {
  const { name, initialCluster, clusterToken } = config;
  const running = await firstResponse(otherUrls(config), (url) => fetchCluster(dialer, url));
  const own = initialCluster.find((member) => member.name === name);
  const id = firstMemberId(own?.peerUrls ?? [], clusterToken);
  const known = running?.members.find((member) => member.id === id);
  if (known !== undefined && known.clientUrls.length > 0) {
    throw new ConfigError(`member ${id.toString(16)} has already been bootstrapped`);
  }
}

function otherUrls({ initialCluster, name }: JoinConfig): readonly string[] {
  const urls = initialCluster.flatMap((member) => (member.name === name ? [] : member.peerUrls));
  return urls.toSorted(compareStrings);
}

function sortedUrls(urls: readonly string[]): string {
  return urls.toSorted(compareStrings).join(',');
}

/**
 * Queries all URLs in parallel, so that unreachable peers add no delay. Returns the first non-null result.
 */
async function firstResponse<Result>(
  urls: readonly string[],
  fetchFrom: (url: string) => Promise<Result | null>,
): Promise<Result | null> {
  const responses = urls.map(async (url) => (await fetchFrom(url)) ?? Promise.reject(new Error(url)));
  return Promise.any(responses).catch(() => null);
}

async function fetchCluster(dialer: PeerDialer, url: string): Promise<RunningCluster | null> {
  const reply = await dialer.request(url, {
    method: 'GET',
    path: '/members',
    headers: {},
    timeoutMs: replyMsMax,
  });
  if (reply?.status !== 200) return null;
  const clusterId = parseHexId(headerText(reply.headers, 'X-Etcd-Cluster-ID'));
  const members = parseMemberList(reply.body.toString());
  // A member that is still starting may return an empty list.
  return clusterId === null || members === null || members.length === 0 ? null : { clusterId, members };
}

/** Throws unless at least one member reports a version and all reported versions are compatible. */
async function checkVersions(dialer: PeerDialer, members: readonly ListedMember[]): Promise<void> {
  const responses = await Promise.all(
    members.map(({ peerUrls }) => firstResponse(peerUrls, (url) => fetchVersion(dialer, url))),
  );
  const known = responses.filter((cluster) => cluster !== null);
  const fits = (cluster: string): boolean =>
    cluster === 'not_decided' ||
    (compareReleases(cluster, minClusterVersion) >= 0 && compareReleases(cluster, peerVersion) <= 0);
  if (known.length === 0 || !known.every(fits)) {
    throw new ConfigError('incompatible with current running cluster');
  }
}

/** Fetches the cluster version from a peer. */
async function fetchVersion(dialer: PeerDialer, url: string): Promise<string | null> {
  const reply = await dialer.request(url, {
    method: 'GET',
    path: '/version',
    headers: {},
    timeoutMs: replyMsMax,
  });
  const [, version] = /"etcdcluster"\s*:\s*"([^"]*)"/.exec(reply?.body.toString() ?? '') ?? [];
  return version ?? null;
}
