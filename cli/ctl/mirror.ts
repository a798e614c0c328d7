/** `make-mirror` copies all keys at one revision, then streams every later change. */
import { errors } from '../../core/api/errors.ts';
import type { RequestOp } from '../../core/api/kv.ts';
import { type ByteString, fromText } from '../../core/base/bytes.ts';
import { prefixRange } from '../../core/client/keys.ts';
import { txnOperationsMax } from '../../core/limits.ts';
import type { CtlClient } from './client.ts';
import type { Ctl, CtlCommand } from './command.ts';
import { badArgs, ctlExit, CtlFailure } from './failure.ts';
import { boolFlag, textFlag } from './flags.ts';

/** Keys per range request (clientv3/mirror). */
const pageKeys = 1000;
/** How often the number of copied pairs is printed. */
const reportEveryMs = 30_000;
/** The timeout of each wait for watch events. */
const watchWaitMs = 60 * 60 * 1000;

type Rename = (key: ByteString) => ByteString;

/** Returns the mapping from source keys to destination keys. */
function renameOf({ flags }: Ctl): Rename {
  const prefix = fromText(flags.text('prefix'));
  const given = fromText(flags.text('dest-prefix'));
  const isRoot = flags.isSet('no-dest-prefix');
  if (isRoot && given !== '')
    throw badArgs('`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one');
  const destination = given === '' && !isRoot ? prefix : given;
  return (key) => (destination + key.slice(prefix.length)) as ByteString;
}

/** Copies the existing keys and returns the revision at which they were read. */
async function copyAll(
  source: CtlClient,
  prefix: ByteString,
  write: (operations: readonly RequestOp[]) => Promise<void>,
  rename: Rename,
): Promise<number> {
  const range = prefixRange(prefix);
  let revision = 0;
  for (let key: ByteString = range.key; ;) {
    const { header, kvs, more } = await source.call('range', { ...range, key, revision, limit: pageKeys });
    if (revision === 0) revision = header.revision;
    await write(kvs.map(({ key: from, value }) => ({ kind: 'put', put: { key: rename(from), value } })));
    const last = kvs.at(-1);
    if (!more || last === undefined) return revision;
    key = `${last.key}\0` as ByteString;
  }
}

/**
 * Copies changes until the watch fails. Each revision is written as one transaction, unless it exceeds the
 * operation limit.
 */
async function copyChanges(
  source: CtlClient,
  prefix: ByteString,
  from: number,
  write: (operations: readonly RequestOp[]) => Promise<void>,
  rename: Rename,
): Promise<never> {
  const watch = await source.run(source.api.watch({ ...prefixRange(prefix), start_revision: from }));
  for (;;) {
    const update = await source.run(watch.next(watchWaitMs));
    if (update?.kind === 'compacted') throw new CtlFailure(ctlExit.error, errors.compacted.message);
    if (update?.kind === 'canceled') throw new CtlFailure(ctlExit.error, update.reason);
    if (update?.kind !== 'events') continue;
    const revisions = new Map<number, RequestOp[]>();
    for (const { type, kv } of update.events) {
      const key = rename(kv.key);
      const operations = revisions.get(kv.mod_revision) ?? [];
      revisions.set(kv.mod_revision, operations);
      if (type === 'DELETE') operations.push({ kind: 'delete_range', delete_range: { key } });
      else operations.push({ kind: 'put', put: { key, value: kv.value } });
    }
    for (const operations of revisions.values()) await write(operations);
  }
}

export const makeMirror: CtlCommand = {
  name: 'make-mirror',
  usage: '[flags] DESTINATION',
  summary: 'mirrors all keys, or a prefix, to the cluster at DESTINATION until interrupted',
  flags: [
    textFlag('dest-cacert', 'CA bundle for verifying the destination (PEM)'),
    textFlag('dest-cert', 'client certificate for the destination (PEM)'),
    boolFlag('dest-insecure-transport', 'disable TLS for a destination without a scheme', 'true'),
    textFlag('dest-key', 'private key for --dest-cert (PEM)'),
    textFlag('dest-prefix', 'replaces --prefix at the destination (default: unchanged)'),
    boolFlag('no-dest-prefix', 'strip --prefix at the destination'),
    textFlag('prefix', 'copy only keys with this prefix'),
  ],
  async run(ctl, { words: [destination, ...more] }) {
    if (destination === undefined || more.length > 0)
      throw badArgs('make-mirror takes one destination argument');
    const rename = renameOf(ctl);
    const { flags } = ctl;
    const prefix = fromText(flags.text('prefix'));
    const target = await ctl.connect({
      endpoints: [destination],
      isAnonymous: true,
      tls: {
        caFile: flags.text('dest-cacert'),
        certFile: flags.text('dest-cert'),
        keyFile: flags.text('dest-key'),
        skipsVerification: false,
        insecureTransport: flags.isSet('dest-insecure-transport'),
      },
    });
    const source = await ctl.connect();
    let copied = 0;
    const write = async (operations: readonly RequestOp[]): Promise<void> => {
      for (let at = 0; at < operations.length; at += txnOperationsMax) {
        const success = operations.slice(at, at + txnOperationsMax);
        await target.call('txn', { compare: [], success, failure: [] });
        copied += success.length;
      }
    };
    const reporter = setInterval(() => ctl.println(String(copied)), reportEveryMs);
    try {
      const revision = await copyAll(source, prefix, write, rename);
      await copyChanges(source, prefix, revision + 1, write, rename);
    } finally {
      clearInterval(reporter);
    }
  },
};
