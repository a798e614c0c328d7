/*
 * Lets the runtime preempt PostgreSQL in the middle of a statement and observe its lock waits, without a change
 * to its source. The build passes `--wrap=NAME` to the linker for each `__wrap_NAME` in this file.
 */
#include "postgres.h"

#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "posix.h"
#include "storage/lmgr.h"
#include "storage/lwlock.h"
#include "storage/proc.h"

/* The other files are compiled to call this wherever they use the variable, as CHECK_FOR_INTERRUPTS() does. */
volatile sig_atomic_t *posix_interrupt_pending(void) {
  posix_preemption_point();
  return &InterruptPending;
}

bool __real_LWLockAcquire(LWLock *lock, LWLockMode mode);

bool __wrap_LWLockAcquire(LWLock *lock, LWLockMode mode) {
  posix_preemption_point();
  return __real_LWLockAcquire(lock, mode);
}

ProcWaitStatus __real_ProcSleep(LOCALLOCK *locallock);

/*
 * Reports every wait for a heavyweight lock on stderr, for the trace. The linker's --wrap=ProcSleep routes the
 * server's call here. `log_lock_waits` would report only waits that outlast `deadlock_timeout`, and lowering
 * that changes which transaction of a deadlock is aborted.
 *
 * No other process runs during this function, so it reads the lock's holders without the partition's lock.
 */
ProcWaitStatus __wrap_ProcSleep(LOCALLOCK *locallock) {
  const LOCKTAG *tag = &locallock->tag.lock;
  LOCKMASK conflicts = GetLocksMethodTable(locallock->lock)->conflictTab[locallock->tag.mode];
  StringInfoData line;
  dlist_iter each;

  initStringInfo(&line);
  appendStringInfo(&line, "[%d] LOCK:  waits for %s on ", MyProcPid,
                   GetLockmodeName(tag->locktag_lockmethodid, locallock->tag.mode));
  DescribeLockTag(&line, tag);
  appendStringInfoString(&line, "; held by");
  dlist_foreach(each, &locallock->lock->procLocks) {
    PROCLOCK *holder = dlist_container(PROCLOCK, lockLink, each.cur);
    if (holder->tag.myProc != MyProc && (holder->holdMask & conflicts) != 0)
      appendStringInfo(&line, " %d", holder->tag.myProc->pid);
  }
  appendStringInfoChar(&line, '\n');
  fputs(line.data, stderr);
  pfree(line.data);
  return __real_ProcSleep(locallock);
}
