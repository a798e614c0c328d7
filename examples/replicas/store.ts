// A key-value store on three replicas, with quorum reads and writes (Attiya, Bar-Noy and Dolev, 1995).
// Any replica serves GET /KEY and PUT /KEY. With READS=local, a GET skips the quorum and can be stale.
import { randomUUID } from 'node:crypto';
import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';

/** `version` orders the writes of a key, and `id` breaks ties between concurrent ones. */
interface Entry {
  version: number;
  id: string;
  value: unknown;
}

const replicas = ['store-1', 'store-2', 'store-3'];
const absent: Entry = { version: 0, id: '', value: null };
const newer = (a: Entry, b: Entry) =>
  b.version > a.version || (b.version === a.version && b.id > a.id) ? b : a;

let entries: Record<string, Entry> = existsSync('/data/entries')
  ? JSON.parse(readFileSync('/data/entries', 'utf8'))
  : {};

/** Keeps the newer of this replica's entry and the given one, durably, and returns it. */
function merge(key: string, entry: Entry): Entry {
  const held = entries[key] ?? absent;
  if (newer(held, entry) === held) return held;
  const next = { ...entries, [key]: entry };
  writeFileSync('/data/entries.new', JSON.stringify(next), { flush: true });
  renameSync('/data/entries.new', '/data/entries');
  syncDirectory();
  entries = next;
  return entry;
}

function syncDirectory(): void {
  const directory = openSync('/data', 'r');
  fsyncSync(directory);
  closeSync(directory);
}

/** Merges an entry into a majority of the replicas. Returns the newest entry that they hold. */
async function mergeIntoQuorum(key: string, entry: Entry): Promise<Entry> {
  const peers = replicas.filter((name) => name !== process.env.HOSTNAME);
  const remote = await Promise.any(
    peers.map(async (peer) => {
      const signal = AbortSignal.timeout(500);
      const response = await fetch(`http://${peer}${key}`, {
        method: 'PATCH',
        body: JSON.stringify(entry),
        signal,
      });
      if (!response.ok) throw new Error(`${peer} responded with ${response.status}`);
      return (await response.json()) as Entry;
    }),
  );
  return newer(merge(key, entry), remote);
}

async function handle(request: IncomingMessage): Promise<unknown> {
  const { method, url: key = '/' } = request;
  if (method === 'PATCH') return merge(key, (await json(request)) as Entry);
  if (method === 'GET' && process.env.READS === 'local') return (entries[key] ?? absent).value;
  const latest = await mergeIntoQuorum(key, absent);
  // A read writes its value back, so that no later read can return an older one.
  const entry =
    method === 'PUT' ? { version: latest.version + 1, id: randomUUID(), value: await json(request) } : latest;
  await mergeIntoQuorum(key, entry);
  return entry.value;
}

// The previous process may have been killed between its rename and its sync.
syncDirectory();
createServer((request, response) => {
  handle(request).then(
    (body) => response.end(JSON.stringify(body)),
    () => response.writeHead(503).end(),
  );
}).listen(80);
