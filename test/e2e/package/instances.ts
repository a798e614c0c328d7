/**
 * Runnable versions of the docs' inline commands that have placeholders (`detcd export TRACE --out FILE`) or
 * take too long. The syntax is that of an `sh` block. `# either` accepts a pass or a failure.
 * `# until PATTERN` stops the command once it has printed PATTERN.
 */

const peer = 'http://127.0.0.1:22480';

/**
 * The extra commands for each document, by its path. They run in that document's working folder, after its
 * code blocks.
 */
export const instances: Readonly<Record<string, string>> = {
  'CONTRIBUTING.md': `
DETCD_UPDATE=1 npm test -- test/sim/services/etcd/corpus.test.ts
DETCD_UPDATE=1 npx vitest run test/core/serve/proto.test.ts`,
  'docs/concepts/bug-finding.md': `
npx detcd etcd bugs hunt respond-before-fsync --seeds 3`,
  'docs/how-to/fleet.md': `
npx detcd fleet submit --forever --db team
npx detcd fleet status --db team`,
  'docs/tutorials/test-your-service.md': `
npx detcd replay --inspect  # until ws://
echo '{ "name": "billing", "version": "1.0.0", "type": "module" }' > package.json
npx detcd fleet submit ./billing.test.ts --forever`,
  'docs/reference/init.md': `
mkdir -p packages/api && echo {} > packages/api/package.json
npx detcd init packages/api`,
  'docs/reference/trace.md': `
npx detcd run power-failure --duration 3s --out mine
npx detcd export mine/trace.detcd --out mine.jsonl`,
  'docs/how-to/lab.md': `
cd raft-lab && npx detcd lab test elections  # fails`,
  'docs/reference/scenarios.md': `
npx detcd run power-failure --seed 1 --members 3 --clients 2 --duration 5s --bug respond-before-fsync --history h.jsonl  # either
npx detcd check h.jsonl  # either
npx detcd run ./failover.ts --verbose`,
  'docs/how-to/serve.md': `
npx detcd etcd serve --help
npx detcd etcd ctl endpoint hashkv --cluster
etcdctl member add m4 --peer-urls=${peer}
npx detcd etcd serve --name m4 --initial-cluster-state existing --initial-cluster default=http://localhost:2380,m4=${peer} \\
  --listen-peer-urls ${peer} --initial-advertise-peer-urls ${peer} \\
  --listen-client-urls http://127.0.0.1:22479 --advertise-client-urls http://127.0.0.1:22479 &
timeout 30 sh -c 'until npx detcd etcd ctl member remove $(etcdctl member list | grep m4 | cut -d, -f1); do sleep 1; done'
kill %1
npx detcd etcd ctl snapshot restore data/member/snap/db --skip-hash-check --data-dir data.restored
mv data/member/snap data/member/snap.damaged
npx detcd etcd serve --data-dir data &`,
  'docs/how-to/debug-a-failure.md': `
npx detcd run bug-respond-before-fsync --bug respond-before-fsync --out runs/failed  # fails
npx detcd show runs/failed cause
npx detcd shrink runs/failed/trace.detcd
npx detcd export --out failure.md`,
  'docs/how-to/swarm.md': `
npx detcd swarm --help
npx detcd view parts --html swarm.html
cp cluster.ts my-scenario.ts
npx detcd run ./my-scenario.ts --duration 5s --out mine
npx detcd check --determinism ./my-scenario.ts --duration 5s
npx detcd replay mine/trace.detcd --scenario my-scenario.ts
npx detcd etcd export mine/trace.detcd --member n1 --at 1s --out n1.etcd --scenario my-scenario.ts
npx detcd export mine/trace.detcd --out mine.jsonl`,
  'docs/how-to/data-directories.md': `
npx detcd etcd import s1.etcd --duration 3s --out imported
npx detcd replay imported/trace.detcd --import s1.etcd
npx detcd etcd export imported/trace.detcd --member n1 --at 1s --out again.etcd --import s1.etcd
npx detcd etcd serve --data-dir s2.etcd --listen-client-urls http://127.0.0.1:22579 --advertise-client-urls http://127.0.0.1:22579 \\
  --listen-peer-urls http://127.0.0.1:22580 &
etcdctl --endpoints 127.0.0.1:22579 snapshot save saved.db
etcdctl --endpoints 127.0.0.1:22579 endpoint hashkv`,
};

/** The commands of docs/concepts/real-bugs.md. */
const realBugCommands = ['etcd-watch', 'qos2'].map((name) => [
  `node bench/bugs/programs/libraries/${name}/real.mjs`,
  'test/external/oracle/real_bugs.oracle.test.ts runs it',
]);

/** The inline commands that are not run, each with the reason. */
export const notRunHere: Readonly<Record<string, string>> = {
  ...Object.fromEntries(realBugCommands),
  'npm run engines -- valkey': 'takes minutes, like `npm run engines`',
  'detcd swarm --etcd ../etcd --against v3.6.18': 'needs a checkout of etcd',
  'detcd swarm ./tests/integration --seeds 200 -- -run TestLease': 'needs a checkout of etcd',
  'detcd view --host': 'test/cli/view.test.ts runs it',
  'npm run test:full': 'test/tidy/suites.test.ts runs it',
  'npm run test:full -- --no-cache': 'test/tidy/suites.test.ts runs it',
  'npm run test:full -- --plan --since origin/main': 'test/tidy/suites.test.ts runs it',
  'npm run renew': 'rewrites the sources, and test/tools/renew.test.ts has its tests',
  'npm run renew -- seeds': 'rewrites the sources, and test/tools/renew.test.ts has its tests',
  'npm run suite -- soak': 'is a search, and test/soak has its tests',
  'detcd swarm . --seeds 200 -- -run 3A': "needs a course's lab",
  'npm run pictures': 'rewrites the committed pictures, and the browser tier runs the same file',
  'npm run reference -- --release': 'rewrites the list of released names',
  'npm run example': 'test/sim/report/readme_example.long.test.ts runs it',
  'npm run site': 'site.test.ts runs it',
  'npm run engines -- postgres --pack .': '`npm run suite -- release` packs both engines',
  'npm run engines -- valkey --pack .': '`npm run suite -- release` packs both engines',
  'npm install --save-dev git+URL': 'git_install.test.ts runs it',
  'npm install --save-dev vitest etcd3': 'installed.ts installs both, with others',
  'npm pack': 'installed.ts runs it',
  'npm pack --workspace fleet': 'installed.ts packs all workspaces',
  'npm install @vitest/coverage-v8': 'installed.ts installs it, with others',
  'npm run format': 'takes a minute, and `npm run lint` runs it with --check',

  'docker compose -f fleet/deploy/compose.yaml up -d': 'needs Docker',
  'kubectl create secret generic detcd-fleet --from-literal=DETCD_DB=...': 'needs Kubernetes',
};
