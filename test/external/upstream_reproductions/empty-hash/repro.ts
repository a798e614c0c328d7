#!/usr/bin/env node
/**
 * A member reports two hashes for the same revisions, if a delete has left its store without keys. The hash
 * skips the changes that the last compaction has made unreachable only if some key is left.
 */
import { call, main, print, start } from '../cluster.ts';

await main('the hash of a revision changed with its compaction', async (directory) => {
  await using _member = start(1, 1, directory);
  await call(1, 'kv/put', { key: btoa('a') });
  await call(1, 'kv/compaction', { revision: 2, physical: true });
  await call(1, 'kv/deleterange', { key: btoa('a') });
  const before = await call(1, 'maintenance/hashkv', { revision: 3 });
  await call(1, 'kv/compaction', { revision: 3, physical: true });
  const after = await call(1, 'maintenance/hashkv', { revision: 3 });
  for (const { hash, compact_revision } of [before, after])
    print(`revision 3, compacted up to ${String(compact_revision)}: ${String(hash)}`);
  return before['compact_revision'] === after['compact_revision'] && before['hash'] !== after['hash'];
});
