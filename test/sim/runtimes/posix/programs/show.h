/* The programs in this directory print what their calls return. They must print the same on Linux. */
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* The numbers of errors differ between the two systems, and so do their messages. */
static const char *errno_name(int code) {
#define NAME(name) if (code == name) return #name;
  NAME(EACCES) NAME(EADDRINUSE) NAME(EAGAIN) NAME(EBADF) NAME(ECHILD) NAME(ECONNREFUSED) NAME(ECONNRESET)
  NAME(EEXIST) NAME(EINPROGRESS) NAME(EINTR) NAME(EINVAL) NAME(EISCONN) NAME(EISDIR) NAME(EMFILE) NAME(ENOENT)
  NAME(ENOTCONN) NAME(ENOTDIR) NAME(ENOTEMPTY) NAME(ENOTSOCK) NAME(ENOTTY) NAME(EPIPE) NAME(ERANGE)
  NAME(ESPIPE) NAME(ESRCH) NAME(ETIMEDOUT)
  return code == 0 ? "no error" : "another error";
}

static void show(const char *call, long result) {
  if (result == -1) printf("%s: %s\n", call, errno_name(errno));
  else printf("%s = %ld\n", call, result);
  fflush(stdout);
}

#define SHOW(call) show(#call, (long)(call))
#define SHOW_TEXT(text) (printf("%s = %s\n", #text, text), fflush(stdout))

/* Waits for a child, and returns its exit code as a shell does. */
static int exit_code(pid_t child) {
  int status;
  while (waitpid(child, &status, 0) < 0)
    if (errno != EINTR) return -1;
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

/* Runs statements in a child process, and returns its pid. */
#define CHILD(...) ({ pid_t forked = fork(); if (forked == 0) { __VA_ARGS__; exit(0); } forked; })

static void handle(int signal, void (*handler)(int), int flags) {
  sigaction(signal, &(struct sigaction){.sa_handler = handler, .sa_flags = flags}, NULL);
}

/* Returns the events of a descriptor, after waiting for up to `ms`. */
static int events_of(int fd, short events, int ms) {
  struct pollfd entry = {fd, events};
  poll(&entry, 1, ms);
  return entry.revents;
}
