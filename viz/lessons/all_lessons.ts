import { leaseExpiry, quotaAlarm, readIndex } from './clients.ts';
import { election, preVote, splitVote } from './elections.ts';
import { fromZero } from './from_zero.ts';
import type { Lesson } from './lesson.ts';
import { figure8, fsyncLoss, replication } from './log.ts';
import { membershipChange, snapshotInstall } from './members.ts';
import { otherSystems } from './other_systems.ts';
import { mvcc, writeAheadLog } from './storage.ts';
import { v2Watch, watchResume } from './watches.ts';

/** All lessons, in the recommended order. */
export const lessons: readonly Lesson[] = [
  ...fromZero,
  election,
  splitVote,
  preVote,
  replication,
  writeAheadLog,
  fsyncLoss,
  snapshotInstall,
  membershipChange,
  readIndex,
  mvcc,
  watchResume,
  leaseExpiry,
  v2Watch,
  quotaAlarm,
  figure8,
  ...otherSystems,
];

export function findLesson(id: string): Lesson | undefined {
  return lessons.find((lesson) => lesson.id === id);
}
