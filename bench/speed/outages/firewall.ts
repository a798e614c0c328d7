/**
 * Partitions a native cluster by dropping packets with nftables. A proxy would not do: it accepts every dial
 * during the partition, so a request that should fail and be retried waits for its timeout.
 *
 * All members dial from one address. So each has its peer port as its group id, by which the firewall marks
 * the connections that it dials. Packets are dropped as they arrive, so that the sender notices nothing.
 */
import assert from 'node:assert';
import { execFileSync } from 'node:child_process';
import { networkInterfaces } from 'node:os';
import type { ClusterMember } from '../../../test/core/serve/cluster.ts';

/** Returns a member's peer port, which must also be its group id. */
export const peerPortOf = ({ peerUrl }: ClusterMember): number => Number(new URL(peerUrl).port);

/** Brings up the loopback interface of this process's network namespace, which must be new. */
export function startLoopback(): void {
  assert.deepEqual(Object.keys(networkInterfaces()), [], 'this must run under `unshare --net`');
  execFileSync('ip', ['link', 'set', 'lo', 'up']);
}

let tables = 0;

/** The rules of one cluster. They end with the network namespace. */
export class Firewall {
  private readonly table = `ip cluster${++tables}`;

  constructor(members: readonly ClusterMember[]) {
    const ports = members.map(peerPortOf);
    const marks = ports.map((port) => `meta skgid ${port} tcp dport { ${ports.join()} } ct mark set ${port}`);
    nft(`table ${this.table} {
      chain dialed { type filter hook output priority 0; ${marks.join('; ')}; }
      chain arrived { type filter hook input priority 0; }
    }`);
  }

  /** Partitions one member from its peers. Its clients still reach it. */
  isolate(member: ClusterMember): void {
    const rules = ['ct mark', 'tcp sport', 'tcp dport'].map(
      (field) => `add rule ${this.table} arrived ${field} ${peerPortOf(member)} drop`,
    );
    nft(rules.join('\n'));
  }

  heal(): void {
    nft(`flush chain ${this.table} arrived`);
  }
}

function nft(commands: string): void {
  execFileSync('nft', [commands]);
}
