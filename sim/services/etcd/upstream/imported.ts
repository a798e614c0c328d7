/**
 * Prepares real data directories for upstream members, which take each other's addresses from their data.
 * Every list of a member's peer URLs becomes the URL of its machine, padded to the same length:
 *
 *     {"id":7,"peerURLs":["https://10.0.0.1:2380"],"name":"a"}
 *     {"id":7,"peerURLs":["http://n1:2380"       ],"name":"a"}
 *
 * Nothing moves, so only the checksums of the WAL and the snapshot files change. bbolt has none for its data.
 */
import { type ByteString, fromBytes, writeByteString } from '../../../../core/base/bytes.ts';
import { NodeIdTable } from '../../../../core/base/ids.ts';
import { decodeSnapFile, encodeSnapFile, SnapError } from '../../../../core/storage/snap/snapshotter.ts';
import { FrameWriter, RecordType, SegmentReader } from '../../../../core/storage/wal/record.ts';
import { UsageError } from '../../../base/usage_error.ts';
import type { ImportedDirectory } from '../state/cluster_state.ts';
import { peerUrlOf } from './flags.ts';

/** A member as JSON, in the backend or in a membership change. */
const memberPattern = /\{"id":(\d+),"peerURLs":\[([^\]]*)\]/g;
/** A snapshot's v2 store has the JSON inside a string, so its quotes are escaped. */
const urlsPattern = /peerURLs(\\?"):\[([^\]]*)\]/g;

/**
 * Returns copies of the directories for the machines 1, 2 and so on. Throws UsageError if a URL is too short.
 */
export function withSimulatedPeerUrls(directories: readonly ImportedDirectory[]): ImportedDirectory[] {
  const machineByUrls = new Map<string, number>();
  for (const { bytes } of directories.flatMap(({ files }) => files))
    for (const [, id = '', urls = ''] of fromBytes(bytes).matchAll(memberPattern)) {
      const machine = directories.findIndex(({ node }) => node === BigInt(id)) + 1;
      if (machine > 0) machineByUrls.set(urls, machine);
    }
  const rewrite = (bytes: Uint8Array): Uint8Array => {
    const copy = new Uint8Array(bytes);
    for (const { 0: whole, 1: quote = '', 2: urls = '', index } of fromBytes(bytes).matchAll(urlsPattern)) {
      const machine = machineByUrls.get(urls.replaceAll('\\"', '"'));
      if (machine === undefined) continue;
      const own = `${quote}${peerUrlOf(machine)}${quote}`;
      if (own.length > urls.length)
        throw new UsageError(
          `the peer URL ${urls} is too short to be replaced by ${own}: give the member a longer one with \`etcdctl member update\`.`,
        );
      writeByteString(own.padEnd(urls.length) as ByteString, copy, index + whole.length - 1 - urls.length);
    }
    return copy;
  };
  return directories.map((directory) => ({ ...directory, files: rewriteFiles(directory.files, rewrite) }));
}

type Files = ImportedDirectory['files'];
type Rewrite = (bytes: Uint8Array) => Uint8Array;

/** The files are sorted, so the WAL's segments continue one chain of checksums. */
function rewriteFiles(files: Files, rewrite: Rewrite): Files {
  let frames: FrameWriter | null = null;
  return files.map(({ path, bytes }) => {
    if (path.endsWith('.snap')) return { path, bytes: rewriteSnapshot(path, bytes, rewrite) };
    if (!path.endsWith('.wal')) return { path, bytes: rewrite(bytes) };
    const reader = new SegmentReader(bytes, 0);
    frames?.clear();
    while (reader.next()) {
      frames ??= new FrameWriter(reader.crc);
      const { type, data, hasData } = reader;
      frames.append(type, !hasData ? null : type === RecordType.entry ? rewrite(data) : data);
    }
    // This drops a torn tail, as the member itself would.
    return { path, bytes: frames?.view().slice() ?? bytes };
  });
}

function rewriteSnapshot(path: string, bytes: Uint8Array, rewrite: Rewrite): Uint8Array {
  const ids = new NodeIdTable();
  try {
    const snapshot = decodeSnapFile(bytes, path, ids);
    return encodeSnapFile({ ...snapshot, data: rewrite(snapshot.data) }, ids);
  } catch (error) {
    // The member skips a damaged file.
    if (error instanceof SnapError) return bytes;
    throw error;
  }
}
