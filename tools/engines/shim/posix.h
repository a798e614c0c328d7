/* What an engine's glue code can use from detcd's posix runtime. */
#ifndef DETCD_POSIX_H
#define DETCD_POSIX_H

/* The preemption points that the running thread may still pass. The kernel sets it. */
extern int posix_budget;

void posix_preempt(void);

/*
 * Counts as a unit of computation. When the thread's budget is used up, the virtual time for all those units
 * passes, other threads and processes run, and signal handlers are called.
 */
static inline void posix_preemption_point(void) {
  if (--posix_budget <= 0) posix_preempt();
}

int posix_measure_stack(void);

/*
 * Returns whether a recursion should give up, because the call stack may soon overflow. Most of that stack is
 * V8's, and addresses of local variables tell nothing about it. Measuring is slow, so only some calls do.
 */
static inline int posix_is_stack_low(void) {
  static unsigned calls;
  return ++calls % 128 == 0 && posix_measure_stack();
}

#endif
