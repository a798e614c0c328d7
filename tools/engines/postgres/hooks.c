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

bool __real_stack_is_too_deep(void);
void __real_check_stack_depth(void);

/* PostgreSQL measures only the part of the stack that is in its memory. */
bool __wrap_stack_is_too_deep(void) {
  return posix_is_stack_low() || __real_stack_is_too_deep();
}

/* Raises the server's own error, by pretending that the stack begins far away. */
static pg_noinline void fail_stack_check(void) {
  pg_stack_base_t base = set_stack_base();

  restore_stack_base(base + (1 << 30));
  PG_TRY();
  __real_check_stack_depth();
  PG_FINALLY();
  restore_stack_base(base);
  PG_END_TRY();
}

void __wrap_check_stack_depth(void) {
  if (posix_is_stack_low()) fail_stack_check();
  __real_check_stack_depth();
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
