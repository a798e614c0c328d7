#!/bin/bash
# `write.sh CHECKOUT [FUNCTION...]`: has a built checkout of detcd write a fixture of each stored format, into
# the folder that is named after its commit. Each function below writes one kind, and all run by default.
# A file called `*.expected.*` is that checkout's own account of the contents.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
checkout=$(cd "$1" && pwd)
out=$here/$(git -C "$checkout" rev-parse --short=8 HEAD)
work=$(mktemp -d)
trap 'kill -9 $(jobs -p) 2>/dev/null || true; rm -rf "$work"' EXIT
mkdir -p "$out" "$work/node_modules"
cd "$work"
ln -s "$checkout" node_modules/detcd
cp "$here"/project/* .
detcd() { node "$checkout/cli/detcd.mjs" "$@"; }
fails() { if "$@"; then echo "expected to fail: $*" >&2 && exit 1; fi; }
bug=(majority-crash --bug self-counted-at-append --duration 4s --clients 2 --members 3)
power=(power-failure --seed 7 --duration 2s --clients 1 --members 3)

# Stored failures, in each of their forms.
failures() {
  SEEDS=40 fails node --test stored.test.mjs >/dev/null
  cp testdata/stored.seeds.json "$out"
}

# Stored failures that need the partition with which 0.1.0 started the recovery phase. Later releases find none.
quorum() {
  SEEDS=20 fails node --test quorum.test.mjs >/dev/null
  cp testdata/quorum.seeds.json "$out"
}

# Exported tests, of a program and of etcd.
exported() {
  fails node --test single.test.mjs >/dev/null
  detcd export single.test.mjs --out counter.exported.test.js
  detcd export "${bug[@]}" --out etcd.exported.test.js
  for test in *.exported.test.js; do cp "$test" "$out/$test.txt"; done
}

# Traces in both forms.
traces() {
  detcd run "${power[@]}" --out passed
  fails detcd run ./counter.mjs --seed 3 --out program
  detcd shrink "${bug[@]}" --attempts 60 --jobs 1 --out shrunk
  for run in passed program shrunk; do
    cp $run/trace.detcd "$out/$run.detcd"
    detcd export $run --out "$out/$run.jsonl.gz"
  done
}

histories() {
  detcd run "${power[@]}" --no-out --history passed.history.jsonl
  detcd etcd bugs run partial-txn --no-out --history failed.history.jsonl
  detcd run whole-api --seed 2 --duration 2s --clients 3 --members 1 --no-out --history api.history.jsonl
  detcd run lease-holders --duration 6s --clients 2 --members 1 --no-out --history leases.history.jsonl
  for run in passed failed api leases; do
    gzip -9n <$run.history.jsonl >"$out/$run.history.jsonl.gz"
    detcd check $run.history.jsonl --json >"$out/$run.history.expected.json" || [ $? = 1 ]
  done
}

results() {
  fails detcd swarm ./counter.mjs --seeds 8 --jobs 1 --out swarm
  cp swarm/results.jsonl "$out/results.jsonl"
  detcd show swarm --json >"$out/results.expected.json" || [ $? = 1 ]
}

# Share links, each with the run that it was made from. Needs `traces`.
links() {
  cat >links.mjs <<EOF
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { runParams } from '$checkout/viz/model/run_link.ts';
const links = [];
for (const run of ['passed', 'shrunk']) {
  const { info } = JSON.parse(String(gunzipSync(readFileSync('$out/' + run + '.jsonl.gz'))).split('\n')[0]);
  const { scenario, seed, options, faultSchedule } = info;
  const spec = { scenario, seed, options, faultSchedule };
  links.push({ fragment: '#' + (await runParams(spec, info)), spec });
}
console.log(JSON.stringify(links, null, 2));
EOF
  "$checkout/node_modules/.bin/rolldown" links.mjs --platform node --file links.bundle.mjs
  sed -i 's/import.meta.glob(/Object(/' links.bundle.mjs # Only Vite has this function.
  node links.bundle.mjs >"$out/links.json"
}

# A data directory with a snapshot, a compaction, a lease and a user. The server is killed, so the last
# writes may be only in the WAL.
data() {
  url=http://127.0.0.1:${PORT:-23791}
  peer=http://127.0.0.1:$((${PORT:-23791} + 1))
  node "$checkout/cli/detcd.mjs" etcd serve --data-dir data --snapshot-count 8 --listen-client-urls $url \
    --advertise-client-urls $url --listen-peer-urls $peer --initial-advertise-peer-urls $peer 2>serve.log &
  server=$!
  until grep -q 'ready to serve' serve.log; do kill -0 $server && sleep 0.2; done
  ctl() { detcd etcd ctl --endpoints $url "$@"; }
  ctl put a 1 && ctl put a 2 && ctl put b 1 && ctl compaction 3 && ctl del b
  lease=$(ctl lease grant 86400 | cut -d' ' -f2)
  ctl put leased 1 --lease "$lease" && ctl role add reader && ctl user add alice --no-password
  ctl put schlüssel größe && ctl put a 3
  {
    ctl get '' --prefix -w json
    ctl get '' --prefix --rev 4 -w json
    ctl user list -w json
    ctl role list -w json
    ctl lease list -w json
  } >"$out/data.expected.jsonl"
  kill -9 $server
  wait $server || true
  tar --sparse --owner=0 --group=0 --numeric-owner --exclude='*.tmp' -C data -cf - member | gzip -9n >"$out/data.tar.gz"
}

# A fleet with a finished campaign, a shrunk failure and a waiting job. FLEET_DB is an empty Postgres database.
fleet() {
  mkdir mine && cp counter.cjs counter.mjs mine
  echo '{"name":"mine","version":"1.0.0"}' >mine/package.json
  on_fleet() { (cd "$work/mine" && detcd fleet "$@" --db "$FLEET_DB"); }
  on_fleet submit counter.mjs --seeds 8
  on_fleet work --until-done --jobs 1 --name worker --shrink-attempts 20 || [ $? = 1 ]
  on_fleet submit counter.mjs --seeds 4 --from 100
  on_fleet report --json >"$out/fleet.expected.json" || [ $? = 1 ]
  pg_dump --no-owner --no-privileges --column-inserts "$FLEET_DB" | grep -v '^\\' | gzip -9n >"$out/fleet.sql.gz"
}

shift
[ $# -gt 0 ] || set -- failures exported traces histories results links data fleet
for each in "$@"; do "$each"; done
