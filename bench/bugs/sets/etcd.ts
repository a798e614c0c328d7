/** The bugs that etcd really had. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { isCaught, scenariosToSearch } from '../../../scenarios/bugs/hunt.ts';
import { injectedBugs } from '../../../scenarios/bugs/registry.ts';
import type * as Library from '../../../sim/api/library.ts';
import { hasGo } from '../../../sim/runtimes/go/toolchain.ts';
import { knownIssues } from '../../../sim/services/etcd/upstream/known_issues.ts';
import { writeCheckout } from '../scoreboard/checkout.ts';
import { rows } from '../scoreboard/rows.ts';
import { newPath } from '../../speed/verdict/measure.ts';
import { type BugCase, type BugSet, roundRobin, isViolation, MissingToolError } from '../case.ts';

export const known: BugSet = {
  description: "the bugs that detcd's etcd can inject, in the scenarios that suit each",
  seeds: 150,
  cases: () =>
    injectedBugs.flatMap(({ script, ...bug }): BugCase | [] => {
      if (script === null) return [];
      return {
        name: bug.id,
        prepare: ({ from, simulate }) => ({
          buggy: simulate({ bugs: [bug.id], runMsMax: 120_000 }),
          fixed: simulate({}),
          isExpected: ({ id }) => isCaught(bug, [id]),
          plan: roundRobin(scenariosToSearch(script), from),
        }),
      };
    }),
};

export const upstream: BugSet = {
  description: "etcd's track record, on its own releases; needs Go",
  seeds: 100,
  cases: () =>
    rows.map(({ name, affected, fixed, scenario, properties, subject, revert }) => ({
      name,
      async prepare({ checkout, from, simulate }) {
        if (!hasGo()) throw new MissingToolError('needs Go: see docs/reference/go.md');
        const issue = `etcd-${Number.parseInt(name, 10)}`;
        const bugs = knownIssues.some(({ id }) => id === issue) ? [issue] : [];
        const version = revert === undefined ? affected : newPath();
        if (revert !== undefined) writeCheckout(affected, revert, version);
        const { etcd }: typeof Library = await import(
          pathToFileURL(join(checkout, 'dist/program/library.js')).href
        );
        for (const each of [version, fixed ?? version]) etcd({ version: each }).prepare?.({});
        return {
          buggy: simulate({ etcd: version, bugs }),
          ...(fixed !== null && { fixed: simulate({ etcd: fixed, bugs }) }),
          isExpected: (failure) =>
            isViolation(failure) &&
            properties.includes(failure.id) &&
            (subject === undefined || failure.subject?.kind === subject),
          plan: roundRobin([scenario], from),
        };
      },
    })),
};
