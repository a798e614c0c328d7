/** etcd's queries for `detcd show`. They read one member's store, like a serializable `etcdctl get`. */
import { fromText, toText } from '../../../../core/base/bytes.ts';
import type { KeyValue } from '../../../../core/store/mvcc/revision.ts';
import { splitWords } from '../../../base/split_words.ts';
import { UsageError } from '../../../base/usage_error.ts';
import type { BaseCluster } from './base_cluster.ts';

/** Returns the named member, or else the one that is furthest ahead. Throws UsageError if it is down. */
export function memberToQuery({ processes, clusterState }: BaseCluster, name: string | undefined): number {
  const [newest] = processes
    .filter(({ number }) => name === undefined || name === clusterState.world.nameOf(number))
    .flatMap(({ number, member, paused }) => (member?.ready === true ? { number, member, paused } : []))
    .sort((a, b) => b.member.appliedIndex - a.member.appliedIndex || Number(a.paused) - Number(b.paused));
  if (newest !== undefined) return newest.number;
  throw new UsageError(`${name ?? 'every member'} is down or still starting.`);
}

/** Returns a row for each of the keys that `text` selects. Throws UsageError if it is no valid query. */
export function queryKeys(text: string, readAll: () => readonly KeyValue[]): object[] {
  const words = splitWords(text);
  const isPrefix = words.includes('--prefix');
  const [command, name = '', ...rest] = words.filter((word) => word !== '--prefix');
  if (command !== 'get' || rest.length > 0 || (name === '' && !isPrefix))
    throw new UsageError('expected `get KEY`, `get PREFIX --prefix`, or `get --prefix` for all keys.');
  const wanted = fromText(name);
  return readAll()
    .filter(({ key }) => (isPrefix ? key.startsWith(wanted) : key === wanted))
    .map(({ key, value, create_revision, mod_revision, version, lease }) => ({
      key: toText(key),
      value: toText(value),
      create_revision,
      mod_revision,
      version,
      lease: String(lease),
    }));
}
