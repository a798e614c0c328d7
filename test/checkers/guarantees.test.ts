/** No checker promises anything without a test that breaks it on purpose. */
import { expect, it } from 'vitest';
import { sources } from '../tidy/sources.ts';

/** Where each list of guarantees, and each checker of a recipe, has its mutants: one for each guarantee in it. */
const mutants: Readonly<Record<string, string>> = {
  invariantGuarantees: 'checkers/invariant_mutants',
  conductGuarantees: 'checkers/invariant_mutants',
  answerGuarantees: 'checkers/invariant_mutants',
  auditGuarantees: 'checkers/invariant_mutants',
  quorumGuarantees: 'checkers/invariant_mutants',
  standingGuarantees: 'checkers/invariant_mutants',
  upkeepGuarantees: 'checkers/invariant_mutants',
  programGuarantees: 'programs/programs',
  endGuarantees: 'cluster/agreement',
  storeGuarantee: 'checkers/store/agreement.long',
  linearizabilityGuarantee: 'checkers/linearizability/real_histories.long',
  revisionGuarantee: 'checkers/linearizability/revisions',
  sequentialGuarantee: 'checkers/linearizability/without_time',
  sessionGuarantees: 'checkers/sensitivity',
  leaseGuarantees: 'checkers/sensitivity',
  isolationGuarantee: 'checkers/transactions/anomalies',
  watchGuarantees: 'checkers/watch/watch_mutants',
  v2Guarantee: 'checkers/v2/v2',
  v2WatchGuarantees: 'checkers/v2/watch_mutants.long',
  membershipGuarantee: 'checkers/membership/membership',
  checkMembership: 'checkers/membership/membership',
  authGuarantee: 'checkers/auth',
  checkAuthWindows: 'checkers/recipes/permission_mutants',
  checkBalances: 'checkers/recipes/view_mutants',
  checkBarrier: 'checkers/recipes/owner_mutants',
  checkExclusion: 'checkers/recipes/owner_mutants',
  checkFollowers: 'checkers/recipes/view_mutants',
  checkGate: 'checkers/recipes/owner_mutants',
  checkObservers: 'checkers/recipes/view_mutants',
  checkPriorities: 'checkers/recipes/owner_mutants',
  checkQueue: 'checkers/recipes/owner_mutants',
  checkRegistrations: 'checkers/recipes/view_mutants',
  checkSoleOwner: 'checkers/recipes/owner_mutants',
  checkTransactions: 'checkers/recipes/view_mutants',
};

const inOrder = (names: Iterable<string>): string[] =>
  [...new Set(names)].toSorted((a, b) => (a < b ? -1 : 1));

it('every guarantee has its mutants, made by fast-check', () => {
  const all = sources(/^(?:sim|test\/(?:checkers|cluster|programs))\/.*\.ts$/);
  const promised = all
    .filter(({ path }) => path.startsWith('sim/'))
    .flatMap(({ path, code }) => [
      ...code.matchAll(/^(?:export )?const (\w*[gG]uarantees?) = \{/gm),
      ...(path.startsWith('sim/checkers/recipes/') ? code.matchAll(/^export function (check\w+)/gm) : []),
    ])
    .map(([, name = '']) => name);
  expect(inOrder(promised)).toEqual(inOrder(Object.keys(mutants)));
  const made = all.filter(({ text }) => /from '(?:fast-check|[./]+mutants\.ts)'/.test(text));
  const files = new Set(made.map(({ path }) => path));
  expect(Object.values(mutants).filter((name) => !files.has(`test/${name}.test.ts`))).toEqual([]);
});
