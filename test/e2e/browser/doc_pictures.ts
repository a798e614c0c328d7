/**
 * The table of the pictures in docs/pictures. `npm run pictures` takes them (generated_pictures.test.ts), and
 * test/tidy/pictures.test.ts compares the table with the docs.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../tidy/sources.ts';

/** A page of the viewer, by its URL fragment. */
interface LinkSource {
  readonly link: string;
}

/** The picture of a lesson, at the first answer at which it has everything that `shows` lists. */
interface LessonSource {
  readonly lesson: string;
}

/** A report that commands write in a new project that has detcd. */
export interface ProjectSource {
  readonly files?: Readonly<Record<string, string>>;
  /** Shell commands, in which `detcd` is the command under test. They may fail. */
  readonly commands: readonly string[];
  /** The HTML file. Default: the one whose URL the last command prints. */
  readonly report?: string;
}

export interface DocPicture {
  readonly source: LinkSource | LessonSource | ProjectSource;
  /**
   * The texts on which the docs' description of the picture relies. The picture is taken once it has them
   * all, and not at all otherwise.
   */
  readonly shows: readonly RegExp[];
  /** The picture ends below the last element that matches this selector. Default: with the window. */
  readonly endsWith?: string;
  /** The picture has only the element that matches this selector, in a narrow window. */
  readonly only?: string;
}

const read = (path: string): string => readFileSync(join(root, path), 'utf8');

/** Returns the first version of each named file of a tutorial. Its tests run under node:test. */
function filesOf(tutorial: string, ...names: string[]): Record<string, string> {
  const blocks = read(`docs/tutorials/${tutorial}.md`).matchAll(/^```\w+\n((?:\/\/|--) (\S+)\n[^]*?)^```$/gm);
  const files = new Map([...blocks].toReversed().map(([, text = '', name]) => [name, text]));
  return Object.fromEntries(
    names.map((name) => [name, (files.get(name) ?? '').replace('detcd/vitest', 'detcd')]),
  );
}

/** The tutorial's billing test, with a script for one of the faults that break it. */
export const billingProject = {
  ...filesOf('test-your-service', 'worker.ts'),
  'billing.test.js': `import { etcd, node, simTest, unique } from 'detcd';
simTest('an invoice is charged once', {
  seeds: 1,
  shrinkAttempts: 0,
  machines: {
    etcd: etcd({ members: 3 }),
    worker: node('./worker.ts', { count: 3, env: { ETCD: 'etcd:2379' } }),
  },
  durationMs: 6000,
  recoveryMs: 500,
  *nemesis(nemesis) {
    const charge = yield* nemesis.untilLog('invoice: 2');
    nemesis.isolate(charge.machine);
  },
  check: ({ logs }) => unique(logs('charged'), 'invoice'),
});
`,
};

/** Returns the plots of an experiment of docs/how-to/operate-etcd.md, from that page's command. */
function experiment(name: string, only: string): DocPicture {
  const command = new RegExp(`detcd compare \\./${name}\\.mjs .*\\d`).exec(
    read('docs/how-to/operate-etcd.md'),
  );
  return {
    source: {
      files: { [`${name}.mjs`]: read(`examples/operations/${name}.mjs`) },
      commands: [`${command?.[0]} --jobs 1`],
      report: 'runs/compare/results.html',
    },
    shows: [/higher|lower/],
    only,
  };
}

/** The scenario with which README.md opens. */
const readmeScenario = /^\/\/ chaos\.mjs\n[^]*?(?=^```)/m.exec(read('README.md'))?.[0] ?? '';

const outagePlot = 'figure:has-text("longest outage")';

/** The pictures, by the name of their file. */
export const docPictures: Readonly<Record<string, DocPicture>> = {
  'double-charge': {
    source: {
      files: filesOf('test-your-service', 'worker.ts', 'billing.test.ts'),
      commands: ['npm install etcd3', 'mv billing.test.ts billing.test.js', 'node billing.test.js'],
    },
    shows: [/occurred twice/, /crash worker/, /expires/],
    endsWith: '.step',
  },
  results: {
    source: {
      commands: ['detcd swarm everything-at-once --seeds 8 --jobs 1'],
      report: 'runs/swarm/results.html',
    },
    shows: [/operations were served/, /Faults and machines/],
    endsWith: 'section:has(.fault-grid)',
  },
  'lost-entry': {
    source: {
      commands: [
        'detcd shrink power-failure --seed 1 --duration 3s --bug respond-before-fsync --out runs/shrunk',
      ],
    },
    shows: [/before its disk has it/, /restarts without entry/],
    endsWith: '.step',
  },
  'lost-update': {
    source: {
      files: filesOf('test-a-postgres-service', 'schema.sql', 'server.mjs', 'tickets.test.mjs'),
      commands: ['npm install express pg', 'node tickets.test.mjs'],
    },
    shows: [/occurred twice/, /T1: select n/, /T2: select n/, /T1: update/, /T2: update/],
    endsWith: '.step',
  },
  'stale-primary': {
    source: {
      files: filesOf('write-a-protocol', 'my-store.ts'),
      commands: ['detcd shrink ./my-store.ts --seed 1'],
    },
    shows: [/crash store-1/, /never arrives/, /becomes the leader/],
    endsWith: '.step',
  },
  'undone-rename': {
    source: {
      files: {
        'app.cjs': read('bench/bugs/programs/libraries/atomic-rename/app.cjs'),
        'ids.test.mjs': `import { node, simTest, unique } from 'detcd';
          simTest('an id is issued once', {
            machines: { app: node('./app.cjs') },
            seeds: 50,
            check: ({ logs }) => unique(logs('issued'), 'n'),
          });`,
      },
      commands: ['npm install write-file-atomic@6.0.0', 'node ids.test.mjs'],
    },
    shows: [/occurred twice/, /directory \S+ not synced/, /the failure needs/i],
    endsWith: '.step',
  },
  counterexample: {
    source: {
      files: { 'stale-read.edn': read('examples/stale-read.edn') },
      commands: ['detcd check stale-read.edn --explain --html history.html'],
      report: 'history.1.html',
    },
    shows: [/linearizab/, /process 1/],
    endsWith: '.lane-label',
  },
  'fault-injection': {
    source: { link: 'scenario=leader-failover&seed=1' },
    shows: [/passed/, /partition/, /crash/, /is elected/],
  },
  timeline: {
    source: { files: { 'chaos.mjs': readmeScenario }, commands: ['detcd run ./chaos.mjs'] },
    shows: [/passed/, /isolate n\d/, /fsync lies/, /crash n\d/, /is elected/],
  },
  'inside-a-member': { source: { lesson: 'mvcc' }, shows: [/key index/i, /root/, /x = cat/] },
  'zone-loss': experiment('zone-loss', outagePlot),
  'slow-disk': experiment('slow-disk', outagePlot),
  rollout: experiment('rollout', outagePlot),
  defragmentation: experiment('defragmentation', 'section > .plots'),
  'full-quota': experiment('full-quota', 'section > .plots'),
  'lost-quorum': experiment('lost-quorum', 'section > .plots'),
  'known-bugs': { source: { link: 'gallery' }, shows: [/random search/] },
  'redis-failover': { source: { lesson: 'redis' }, shows: [/x = 1/, /primary/, /stale/, /waiting/] },
  'zookeeper-stale-read': {
    source: { lesson: 'zookeeper' },
    shows: [/no \/x · stale/, /not found/],
  },
  'multiraft-ranges': { source: { lesson: 'multiraft' }, shows: [/ranges/, /locked keys/] },
  'gossip-suspicion': { source: { lesson: 'gossip' }, shows: [/n1 suspect/, /down/] },
};
