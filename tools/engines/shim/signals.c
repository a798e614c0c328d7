/* Signals and interval timers. */
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>

#include "kernel.h"

/* The kernel calls this when a system call returns. */
EXPORT(posix_signal) void posix_signal(void *handler, int signal, int flags, pid_t sender) {
  int saved_errno = errno;
  siginfo_t info = {.si_signo = signal, .si_code = SI_USER, .si_pid = sender};
  if (flags & SA_SIGINFO) ((void (*)(int, siginfo_t *, void *))handler)(signal, &info, NULL);
  else ((void (*)(int))handler)(signal);
  errno = saved_errno;
}

int sigaction(int signal, const struct sigaction *action, struct sigaction *old) {
  return checked(kernel_sigaction(signal, action, old));
}
ALIAS(__sigaction, sigaction);

int pthread_sigmask(int how, const sigset_t *set, sigset_t *old) {
  return -kernel_sigprocmask(how, set, old);
}

int sigpending(sigset_t *set) {
  return checked(kernel_sigpending(set));
}

int sigsuspend(const sigset_t *mask) {
  return checked(kernel_sigsuspend(mask));
}

int sigtimedwait(const sigset_t *set, siginfo_t *info, const struct timespec *timeout) {
  int signal = checked(kernel_sigtimedwait(set, timeout ? timespec_ns(timeout) : -1));
  if (signal > 0 && info) *info = (siginfo_t){.si_signo = signal, .si_code = SI_USER};
  return signal;
}

/* A stack overflow ends the process without a handler, so the alternate stack is never needed. */
int sigaltstack(const stack_t *stack, stack_t *old) {
  if (old) *old = (stack_t){.ss_flags = SS_DISABLE};
  return 0;
}

int kill(pid_t pid, int signal) {
  return checked(kernel_kill(pid, signal));
}

int raise(int signal) {
  return kill(getpid(), signal);
}

void abort(void) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGABRT);
  pthread_sigmask(SIG_UNBLOCK, &set, NULL);
  raise(SIGABRT);
  signal(SIGABRT, SIG_DFL);
  raise(SIGABRT);
  _exit(127);
}

static struct timeval timeval_of(double ns) {
  int64_t us = (ns + 999) / 1000;
  return (struct timeval){us / 1000000, us % 1000000};
}

static int swap_timer(int which, double delay, double interval, struct itimerval *old) {
  double before[2];
  if (checked(kernel_setitimer(which, delay, interval, before)) < 0) return -1;
  if (old) *old = (struct itimerval){.it_value = timeval_of(before[0]), .it_interval = timeval_of(before[1])};
  return 0;
}

int setitimer(int which, const struct itimerval *timer, struct itimerval *old) {
  return swap_timer(which, timeval_ns(&timer->it_value), timeval_ns(&timer->it_interval), old);
}

int getitimer(int which, struct itimerval *old) {
  return swap_timer(which, -1, 0, old);
}
