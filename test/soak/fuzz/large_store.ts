/** The data that the fuzzer's `large` inputs read. */
import type { ClusterMember } from '../../core/serve/cluster.ts';

export const largeStore = {
  /** The prefix of one key that has four revisions of 1.4 MB each. */
  largeValues: 'large/',
  /** Prefix of 5,000 small keys. */
  smallValues: 'small/',
  /** The URL path of a v2 directory that holds four values of 1 MB each. */
  v2Directory: '/v2/keys/large',
};

/** Writes `largeStore`. Rejects if a write fails. */
export async function fillLargeStore(member: ClusterMember): Promise<void> {
  for (let i = 0; i < 4; i++) {
    await member.call('kv/put', { key: btoa(largeStore.largeValues), value: btoa(`${i}`.repeat(1_400_000)) });
    const body = new URLSearchParams({ value: 'x'.repeat(1_000_000), noValueOnSuccess: 'true' });
    const response = await fetch(`${member.url}${largeStore.v2Directory}/${i}`, { method: 'PUT', body });
    const text = await response.text();
    if (!response.ok) throw new Error(text);
  }
  for (let batch = 0; batch < 40; batch++) {
    const success = Array.from({ length: 125 }, (_, i) => ({
      request_put: { key: btoa(`${largeStore.smallValues}${batch}/${i}`), value: btoa('value') },
    }));
    await member.call('kv/txn', { success });
  }
}
