/*
 * Lets the runtime preempt PostgreSQL in the middle of a statement, without a change to its source. The build
 * passes `--wrap=NAME` to the linker for each `__wrap_NAME` in this file.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "posix.h"
#include "storage/lwlock.h"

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
