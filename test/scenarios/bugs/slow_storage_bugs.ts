import type { BugId } from '../../../core/bugs.ts';
import type { InjectedBug } from '../../../scenarios/bugs/injected_bug.ts';
import { storageBugs as backendBugs } from '../../../scenarios/bugs/storage.ts';
import { storageDiskBugs } from '../../../scenarios/bugs/storage_disk.ts';

export const storageBugs: readonly InjectedBug[] = [...backendBugs, ...storageDiskBugs];

/** Bugs whose scripts take almost a second each. */
export const slowStorageBugs: ReadonlySet<BugId> = new Set<BugId>([
  'defrag-races-snapshot',
  'index-of-old-backend',
  'promotion-not-saved',
  'quota-refuses-at-apply',
  'snapshot-released-early',
]);
