// Bug: when etcd3 1.1.2 recreates a watch, it moves its start revision to the server's current one before
// the missed events have arrived. If the connection breaks again in between, those events are lost.
// Fix: resume after the last event that was received.
const { Etcd3 } = require('etcd3');

// Without pings, the twin's watcher could wait forever on a half-open connection, and check nothing.
const pings = { 'grpc.keepalive_time_ms': 5000, 'grpc.keepalive_timeout_ms': 2000 };
const etcd = new Etcd3({ hosts: 'etcd:2379', grpcOptions: process.env.FIXED === '1' ? pings : {} });

function follow(watcher) {
  let last = null;
  for (const event of ['connected', 'disconnected', 'error']) watcher.on(event, () => console.log(event));
  watcher.on('put', ({ version, mod_revision: revision }) => {
    const step = last === null ? 1 : version - last.version;
    console.log(step === 1 ? 'ok' : 'wrong: the watcher skipped or repeated a version', { version, step });
    last = { version, revision };
  });
  if (process.env.FIXED !== '1') return;
  // A compaction can cancel the watch. The supervisor then starts a new watcher.
  watcher.on('error', (error) => (console.log(error.message), process.exit(1)));
  watcher.on('disconnected', () => {
    if (last !== null) watcher.request.start_revision = Number(last.revision) + 1;
  });
}

if (process.argv[2] === 'writer')
  setInterval(
    () =>
      etcd
        .put('k')
        .value('v')
        .exec()
        .catch(() => {}),
    700,
  );
else
  etcd
    .watch()
    .key('k')
    .create()
    .then(follow, () => process.exit(1));
