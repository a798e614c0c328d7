#include "show.h"

static volatile int count, sender, code;
static jmp_buf target;
static int ends[2];

static void on_signal(int signal) {
  count++;
}

static void with_info(int signal, siginfo_t *info, void *context) {
  sender = info->si_pid;
}

static void write_byte(int signal) {
  write(ends[1], "x", 1);
}

static void fork_and_wait(int signal) {
  code = exit_code(CHILD(usleep(1000); exit(5)));
}

static void jump(int signal) {
  longjmp(target, 1);
}

static void alarm_in(int ms, int interval_ms) {
  setitimer(ITIMER_REAL, &(struct itimerval){{0, interval_ms * 1000}, {0, ms * 1000}}, NULL);
}

static void masks(void) {
  sigset_t set, none, pending;
  sigemptyset(&none), sigemptyset(&set), sigaddset(&set, SIGUSR1);
  handle(SIGUSR1, on_signal, 0);
  raise(SIGUSR1);
  SHOW(count);
  sigprocmask(SIG_BLOCK, &set, NULL);
  raise(SIGUSR1), raise(SIGUSR1);
  SHOW(count);
  SHOW(sigpending(&pending) == 0 && sigismember(&pending, SIGUSR1));
  SHOW(sigsuspend(&none));
  SHOW(count);
  raise(SIGUSR1);
  SHOW(sigwaitinfo(&set, NULL));
  SHOW(sigtimedwait(&set, NULL, &(struct timespec){0, 1000}));
  raise(SIGUSR1);
  sigprocmask(SIG_UNBLOCK, &set, NULL);
  SHOW(count);
  SHOW(sigaction(SIGKILL, &(struct sigaction){.sa_handler = on_signal}, NULL));
  sigaction(SIGUSR2, &(struct sigaction){.sa_sigaction = with_info, .sa_flags = SA_SIGINFO}, NULL);
  pid_t child = CHILD(kill(getppid(), SIGUSR2));
  SHOW(exit_code(child) == 0 && sender == child);
  SHOW(kill(child, 0));
}

static void interruptions(void) {
  char byte;
  struct timespec left;
  pipe(ends);
  handle(SIGALRM, on_signal, 0);
  alarm_in(100, 0);
  SHOW(read(ends[0], &byte, 1));
  handle(SIGALRM, write_byte, SA_RESTART);
  alarm_in(100, 0);
  SHOW(read(ends[0], &byte, 1));
  handle(SIGALRM, on_signal, SA_RESTART);
  alarm_in(100, 100);
  SHOW(poll(NULL, 0, -1));
  SHOW(nanosleep(&(struct timespec){100, 0}, &left));
  SHOW(left.tv_sec > 90 && left.tv_sec < 100);
  SHOW(pause());
  alarm(30);
  SHOW(alarm(0) > 20);
  handle(SIGUSR1, fork_and_wait, 0);
  raise(SIGUSR1);
  SHOW(code);
  handle(SIGALRM, jump, SA_NODEFER);
  for (volatile int i = 0; i < 2; i++)
    if (setjmp(target) == 0) alarm_in(10, 0), sleep(100);
    else puts("jumped out of the handler");
}

static void default_actions(void) {
  fflush(stdout);
  SHOW(exit_code(CHILD(raise(SIGTERM))));
  SHOW(exit_code(CHILD(raise(SIGCHLD), raise(SIGURG))));
  SHOW(exit_code(CHILD(signal(SIGTERM, SIG_IGN), raise(SIGTERM))));
  SHOW(exit_code(CHILD(handle(SIGTERM, on_signal, SA_RESETHAND), raise(SIGTERM), raise(SIGTERM))));
  SHOW(exit_code(CHILD(setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0}), abort())));
  close(ends[0]);
  SHOW(exit_code(CHILD(write(ends[1], "x", 1))));
  signal(SIGPIPE, SIG_IGN);
  SHOW(write(ends[1], "x", 1));
  pid_t child = CHILD(sleep(100));
  kill(child, SIGKILL);
  SHOW(exit_code(child));
  count = 0;
  handle(SIGCHLD, on_signal, 0);
  SHOW(exit_code(CHILD(sleep(0))) == 0 ? count : -1);
}

int main(void) {
  masks();
  interruptions();
  default_actions();
}
