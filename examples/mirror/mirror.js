import { on } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3, Range } from 'etcd3';

/**
 * How often all keys are re-read from a quorum. A watch on a partitioned member stays open but gets no
 * events.
 */
const refreshMs = 10_000;

/**
 * Yields a Map of all keys under a prefix, with the prefix removed: once at the start, and after each change.
 * It retries forever, and never yields an older state than before.
 */
export async function* mirror(hosts, prefix) {
  const { start: key, end: range_end } = Range.prefix(prefix);
  const nameOf = (pair) => pair.key.toString().slice(prefix.length);
  for (;;) {
    const etcd = new Etcd3({ hosts });
    let watch;
    try {
      const { kvs, header } = await etcd.kv.range({ key, range_end }, { deadline: Date.now() + 3000 });
      const copy = new Map(kvs.map((pair) => [nameOf(pair), pair.value.toString()]));
      yield copy;
      watch = (await etcd.watchClient.watch()).on('error', () => undefined);
      watch.write({
        create_request: { key, range_end, start_revision: String(BigInt(header.revision) + 1n) },
      });
      for await (const [{ events, canceled }] of on(watch, 'data', {
        signal: AbortSignal.timeout(refreshMs),
      })) {
        if (canceled) break;
        for (const { type, kv } of events) {
          if (type === 'Delete') copy.delete(nameOf(kv));
          else copy.set(nameOf(kv), kv.value.toString());
        }
        if (events.length > 0) yield copy;
      }
    } catch (error) {
      if (error.name === 'AbortError') continue;
      console.error(`etcd: ${error.message}`);
      await sleep(1000);
    } finally {
      watch?.cancel();
      etcd.close();
    }
  }
}

/** Converts `a/b = 1` to `{ a: { b: '1' } }`. If a key is also a folder, the folder wins. */
export function treeOf(copy) {
  const root = Object.create(null);
  for (const key of [...copy.keys()].sort((a, b) => (a < b ? -1 : 1))) {
    const names = key.split('/').filter(Boolean);
    const last = names.pop();
    let folder = root;
    for (const name of names)
      folder = typeof folder[name] === 'object' ? folder[name] : (folder[name] = Object.create(null));
    if (last !== undefined) folder[last] = copy.get(key);
  }
  return root;
}
