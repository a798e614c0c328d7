/**
 * Runnable versions of the docs' inline commands that have placeholders (`detcd convert TRACE FILE`) or take
 * too long. The syntax is that of an `sh` block. `# either` accepts a pass or a failure. `# until PATTERN`
 * stops the command once it has printed PATTERN.
 */

const peer = 'http://127.0.0.1:22480';

/**
 * The extra commands for each document, by its path. They run in that document's working folder, after its
 * code blocks.
 */
export const instances: Readonly<Record<string, string>> = {
  'CONTRIBUTING.md': `
DETCD_UPDATE=1 npm test -- test/etcd/corpus.test.ts
DETCD_UPDATE=1 npx vitest run test/serve/server/proto.test.ts test/bugs/document.test.ts test/faults/records.test.ts`,
  'docs/reference/known-bugs.md': `
npx detcd bugs hunt respond-before-fsync --seeds 3`,
  'docs/reference/ctl.md': `
npx detcd ctl help
npx detcd ctl put --help`,
  'docs/how-to/fleet.md': `
npx detcd fleet submit --forever --db team
npx detcd fleet status --db team`,
  'docs/tutorials/test-your-service.md': `
npx detcd replay runs/billing-1/trace.detcd --scenario billing.ts --inspect  # until ws://
echo '{ "name": "billing", "version": "1.0.0", "type": "module" }' > package.json
npx detcd fleet submit ./billing.ts --forever`,
  'docs/reference/init.md': `
mkdir shop && echo {} > shop/package.json && echo "require('http').createServer((_, it) => it.end()).listen(80)" > shop/server.js
npx detcd init shop`,
  'docs/how-to/lab.md': `
cd raft-lab && npx detcd lab test elections  # fails`,
  'docs/reference/recipes.md': `
npx detcd run recipe-lock --seed 1`,
  'docs/reference/scenarios.md': `
npx detcd run power-failure --seed 1 --members 3 --clients 2 --duration 5s --bug respond-before-fsync --history h.jsonl  # either
npx detcd check h.jsonl  # either
npx detcd run ./failover.ts --verbose`,
  'docs/how-to/serve.md': `
npx detcd serve --help
npx detcd ctl endpoint hashkv --cluster
etcdctl member add m4 --peer-urls=${peer}
npx detcd serve --name m4 --initial-cluster-state existing --initial-cluster default=http://localhost:2380,m4=${peer} \\
  --listen-peer-urls ${peer} --initial-advertise-peer-urls ${peer} \\
  --listen-client-urls http://127.0.0.1:22479 --advertise-client-urls http://127.0.0.1:22479 &
timeout 30 sh -c 'until npx detcd ctl member remove $(etcdctl member list | grep m4 | cut -d, -f1); do sleep 1; done'
kill %1
npx detcd ctl snapshot restore data/member/snap/db --skip-hash-check --data-dir data.restored
mv data/member/snap data/member/snap.damaged
npx detcd serve --data-dir data &`,
  'docs/how-to/shrink.md': `
npx detcd run bug-respond-before-fsync --bug respond-before-fsync --out runs/failed  # fails
npx detcd shrink runs/failed/trace.detcd`,
  'docs/how-to/swarm.md': `
npx detcd swarm --help
cp two-crashes.ts my-scenario.ts
npx detcd run ./my-scenario.ts --duration 5s --out mine
npx detcd check --determinism ./my-scenario.ts --duration 5s
npx detcd replay mine/trace.detcd --scenario my-scenario.ts
npx detcd export mine/trace.detcd --member n1 --at 1s n1.etcd --scenario my-scenario.ts
npx detcd convert mine/trace.detcd mine.jsonl`,
  'docs/how-to/data-directories.md': `
npx detcd import s1.etcd --duration 3s --out imported
npx detcd replay imported/trace.detcd --import s1.etcd
npx detcd export imported/trace.detcd --member n1 --at 1s again.etcd --import s1.etcd
npx detcd serve --data-dir s2.etcd --listen-client-urls http://127.0.0.1:22579 --advertise-client-urls http://127.0.0.1:22579 \\
  --listen-peer-urls http://127.0.0.1:22580 &
etcdctl --endpoints 127.0.0.1:22579 snapshot save saved.db
etcdctl --endpoints 127.0.0.1:22579 endpoint hashkv`,
};

/** The npm scripts that the docs mention. They run in this checkout, where the tests are already compiled. */
export const scripts = `
npm run bench -- checkers  # until linearizability: .* ms
npm run bench -- porcupine  # until Porcupine
npm run bench -- elle  # until transactions: .* ms
npm run bench -- --help
npm run bench -- real  # until s a run
npm run bench -- page 1000  # until before the first round
node tools/run.mjs test/serve/server/blocking.ts  # until 100,000 puts`;

/** A script that spends most of its time waiting, so it runs concurrently with the other scripts. */
export const waitingScript = 'npm run bench -- fleet 2';

/** The commands of docs/concepts/real-bugs.md. */
const realBugCommands = Object.entries({
  'etcd-watch': ' --seeds 200',
  qos2: ' --seeds 200',
  'split-utf8': '',
  'lost-ack': '',
  'atomic-rename': '',
}).flatMap(([name, options]): [string, string][] => [
  [`npm run bench -- bugs ${name}${options}`, 'installs the library, and takes up to minutes'],
  [`node tools/bugs/libraries/${name}/real.mjs`, 'test/oracle/real_bugs.oracle.test.ts runs it'],
]);

/** The inline commands that are not run, each with the reason. */
export const notRunHere: Readonly<Record<string, string>> = {
  'npm run translations': 'the long suite runs the same file',
  ...Object.fromEntries(realBugCommands),
  'node tools/bugs/empty_retry.mjs': 'test/oracle/real_bugs.oracle.test.ts runs it',
  'npm run bench -- bugs': 'takes long, and test/bugs/programs.long.test.ts runs its cases',
  'npm run bench -- work --update REASON': 'rewrites the committed record',
  'npm run bench -- work --calibrate': 'takes minutes',
  'npm run bench -- bugs lab': 'takes minutes, and test/lab/solutions.long.test.ts runs its cases',
  'npm run bench -- page experiments':
    'takes a minute, and test/browser/experiments.test.ts uses the controls',
  'npm run bench -- verdict --against REF':
    'takes minutes, and test/bench/verdict.test.ts tests how it measures',
  'npm run bench -- bugs stored': 'takes long, and test/bench/bugs/sets.long.test.ts runs a case',
  'npm run bench -- bugs mutants': 'takes hours, and test/bench/bugs/sets.long.test.ts runs a case',
  'npm run bench -- bugs random-mutants': 'takes long, and test/bench/bugs/sets.long.test.ts runs a case',
  'npm run bench -- bugs SET --against REF': 'takes long, and test/bench/bugs/sets.long.test.ts runs a case',
  'npm run record -- NAME': 'rewrites a committed record',
  'npm run record -- all': 'rewrites the committed records, and takes hours',
  'npm run engines': 'takes minutes, and tools/test_full.mjs runs it',
  'npm run engines -- valkey': 'takes minutes, like `npm run engines`',
  'detcd swarm --etcd ../etcd --stop-on-failure': 'needs a checkout of etcd',
  'detcd swarm snapshot-storm --seeds 40 --etcd ../etcd': 'needs a checkout of etcd',
  'npm run bench -- bugs upstream':
    'builds twenty releases of etcd, and test/upstream/etcd.long.test.ts has some of its rows',
  'detcd view --host': 'test/cli/view.test.ts runs it',
  'npm run compatibility': 'tools/test_full.mjs runs it',
  'npm run compatibility:go': 'tools/test_full.mjs runs it',
  'npm run node-suite': 'tools/test_full.mjs runs it',
  'npm run test:full -- --help': 'test/tidy/tiers.test.ts runs the script',
  'npm run test:full -- --resume': 'test/tidy/tiers.test.ts runs it',
  'npm run pictures': 'rewrites the committed pictures, and the browser tier runs the same file',
  'npm run site': 'site.test.ts runs it',
  'npm run engines -- postgres --pack .': '`npm run release` packs both engines',
  'npm run engines -- valkey --pack .': '`npm run release` packs both engines',
  'npm pack': 'installed.ts runs it',
  'npm pack --workspace fleet': 'installed.ts packs all workspaces',
  'npm run fuzz -- large': 'the fuzz tier runs every target',
  'node tools/run.mjs test/mutants/pack.ts DIR': 'test/fleet/fleet.long.test.ts runs it',
  'npm install @vitest/coverage-v8@4': 'installed.ts installs it, with others',
  'npm run format': 'takes a minute, and `npm run lint` runs it with --check',
  'node --cpu-prof dist/bench/main.js sim': 'takes minutes before it prints anything',
  'node --trace-migration': 'only names a flag of Node',
  'npm audit': "needs the registry's advisories, so the release workflow runs it",
  'npm install --ignore-scripts': 'only names a way in which users install their own packages',
  'docker compose -f fleet/deploy/compose.yaml up -d': 'needs Docker',
  'kubectl create secret generic detcd-fleet --from-literal=DETCD_DB=...': 'needs Kubernetes',
};
