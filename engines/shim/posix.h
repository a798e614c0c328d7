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

/* Passes two strings to the `onEvent` of the service that runs the program. It does not affect the program. */
void posix_event(const char *name, const char *text);

#endif
