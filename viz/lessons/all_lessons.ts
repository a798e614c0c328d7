import { leaseExpiry, quotaAlarm, readIndex } from './clients.ts';
import { figure8, logConflict } from './conflicts.ts';
import { election, preVote, splitVote } from './elections.ts';
import { fromZero } from './from_zero.ts';
import type { Lesson } from './lesson.ts';
import { fsyncLoss, replication } from './log.ts';
import { membershipChange, snapshotInstall } from './members.ts';
import { otherSystems } from './other_systems.ts';
import { isolation, mvcc, writeAheadLog } from './storage.ts';
import { v2Watch, watchResume } from './watches.ts';

/** The main course, in the recommended order. */
export const course: readonly Lesson[] = [
  ...fromZero,
  election,
  splitVote,
  preVote,
  replication,
  logConflict,
  figure8,
  writeAheadLog,
  fsyncLoss,
  snapshotInstall,
  membershipChange,
  readIndex,
  mvcc,
  isolation,
  watchResume,
  leaseExpiry,
  ...otherSystems,
];

/** The lessons on details of etcd, which are outside the course. */
export const extraLessons: readonly Lesson[] = [v2Watch, quotaAlarm];

export const lessons: readonly Lesson[] = [...course, ...extraLessons];

export function findLesson(id: string): Lesson | undefined {
  return lessons.find((lesson) => lesson.id === id);
}
