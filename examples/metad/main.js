#!/usr/bin/env node
// usage: metad [--etcd HOST:PORT,...] [--prefix /metad/] [--port 8080]
//
//     PREFIXdata/hosts/web-1/zone   = a
//     PREFIXmapping/10.0.0.7/host   = hosts/web-1       10.0.0.7 gets "a" from /self/host/zone
//
// It serves from a local copy, so it keeps working while etcd is unavailable.
import { createServer } from 'node:http';
import { parseArgs } from 'node:util';
import { mirror, treeOf } from 'example-mirror';

const flag = (value) => ({ type: 'string', default: value });
const { values } = parseArgs({
  options: { etcd: flag('localhost:2379'), prefix: flag('/metad/'), port: flag('8080') },
});
let tree = null;

function below(folder, path) {
  const step = (at, name) => (typeof at === 'object' && Object.hasOwn(at, name) ? at[name] : undefined);
  return path.split('/').filter(Boolean).reduce(step, folder);
}

/** Returns the mapping with each path replaced by the data at that path. */
function resolved(mapping) {
  if (typeof mapping === 'string') return below(tree.data, mapping);
  return mapping && Object.fromEntries(Object.entries(mapping).map(([name, each]) => [name, resolved(each)]));
}

createServer((request, response) => {
  const reply = (status, body) =>
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  if (tree === null) return reply(503, { error: 'etcd has not responded yet' });
  const caller = request.socket.remoteAddress?.replace('::ffff:', '');
  const [path] = request.url.split('?');
  const found = below({ self: resolved(tree.mapping?.[caller]) }, path);
  return found === undefined ? reply(404, { error: `nothing at ${path} for ${caller}` }) : reply(200, found);
}).listen(Number(values.port));

for await (const copy of mirror(values.etcd.split(','), values.prefix)) tree = treeOf(copy);
