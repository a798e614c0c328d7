/** The buggy programs in bench/bugs/programs. shared.ts there describes their files. */
import { cpSync, existsSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { defaultSingleFaults } from '../../../sim/search/seed_run.ts';
import type { Service } from '../../../sim/run/scenario/service.ts';
import { hasGo } from '../../../sim/runtimes/go/toolchain.ts';
import { hasEngine } from '../../../sim/runtimes/posix/engine.ts';
import { caseNames, deepCaseNames, replicatedCaseNames } from '../programs/cases.ts';
import { pathIn, projectOf } from '../../speed/verdict/checkouts.ts';
import { install, root } from '../../../tools/setup.ts';
import { newPath } from '../../speed/verdict/measure.ts';
import {
  type BugCase,
  type BugSet,
  type CaseContext,
  isViolation,
  MissingToolError,
  shared,
} from '../case.ts';

/** Compiles the services' programs, so that the search finds them in the cache. */
function prepareServices(services: readonly Service[]): void {
  const uses = (kind: string): boolean => services.some((service) => service.kind === kind);
  if (uses('go') && !hasGo()) throw new MissingToolError('needs Go: see docs/reference/go.md');
  if ((uses('postgres') && !hasEngine('postgres')) || (uses('redis') && !hasEngine('valkey')))
    throw new MissingToolError('needs a database engine: run `npm run engines`');
  for (const service of services) service.prepare?.({});
}

/** Returns the checkout's own directory of programs, with their dependencies installed. */
function installPrograms({ checkout }: CaseContext): string {
  const folder = pathIn(checkout, 'bench/bugs/programs');
  install(folder);
  return folder;
}

/** Returns a copy of today's replicated systems for the checkout, which may be older than they are. */
const copyReplicated = shared(({ checkout }) => {
  const folder = projectOf(checkout);
  for (const name of ['replicated', 'shared.ts'])
    cpSync(join(root, 'bench/bugs/programs', name), join(folder, name), { recursive: true });
  return folder;
});

function caseOf(name: string, isScripted: boolean, folderOf = installPrograms): BugCase {
  return {
    name,
    async prepare(context) {
      const { checkout, simulate } = context;
      const url = pathToFileURL(join(folderOf(context), name, 'buggy.mjs')).href;
      const { default: buggy, isExpected, script } = await import(url);
      if (isScripted && script === undefined) throw new Error(`${name}/buggy.mjs exports no \`script\`.`);
      prepareServices(Object.values(buggy.machines));
      const writeScenario = (fields: string): string => {
        const file = `${newPath()}.mjs`;
        const nemesis = isScripted ? 'nemesis: bug.script' : '';
        writeFileSync(file, `import * as bug from "${url}";\nexport default { ${fields}, ${nemesis} };`);
        return file;
      };
      // The name determines the random draws, which a replay must keep.
      const twinFile = writeScenario('...bug.variant(true), name: bug.default.name');
      const hasSingleFaults = existsSync(join(pathIn(checkout, 'sim/faults/strategies'), 'single_faults.ts'));
      return {
        singleFaults: hasSingleFaults && !isScripted ? defaultSingleFaults(buggy) : 0,
        buggy: simulate({ file: writeScenario('...bug.variant(false)'), twinFile }),
        fixed: simulate({ file: writeScenario('...bug.variant(true)') }),
        isExpected: (failure, { result }) => isViolation(failure) && isExpected(failure, result),
      };
    },
  };
}

export const programs: BugSet = {
  description: 'the buggy programs in bench/bugs/programs, under the default faults',
  seeds: 50,
  cases: () => caseNames.map((name) => caseOf(name, false)),
};

export const deep: BugSet = {
  description: 'reported bugs in replicated and transactional systems; needs Go and Postgres',
  seeds: 100,
  cases: () => deepCaseNames.map((name) => ({ ...caseOf(name, false), name: basename(name) })),
};

export const replicated: BugSet = {
  description:
    'small systems that publish no roles: Raft, primary and backup, gossip; from three first seeds',
  seeds: 300,
  from: [1, 1001, 2001],
  cases: () =>
    replicatedCaseNames.map((name) => ({ ...caseOf(name, false, copyReplicated), name: basename(name) })),
};

/** Most other cases fail within a few runs, whatever the search does. These took at least 20 on average. */
const hardCaseNames = [
  'libraries/etcd-watch',
  'reported/grpc-js',
  'reported/ioredis',
  'systems/head-passes-early',
  'deep/livelock',
  'deep/log-cache',
  'deep/transfer',
];

export const hard: BugSet = {
  description: 'the programs and deep bugs that can rank searches, from three first seeds',
  seeds: 200,
  from: [1, 1001, 2001],
  cases: () => hardCaseNames.map((name) => caseOf(name, false)),
};

export const scripted: BugSet = {
  description: 'the reported, unseen and deep programs, under their own fault scripts',
  seeds: 5,
  cases: () =>
    [...caseNames.filter((name) => /^(?:reported|unseen)\//.test(name)), ...deepCaseNames].map((name) =>
      caseOf(name, true),
    ),
};
