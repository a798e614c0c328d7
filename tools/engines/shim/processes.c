/* Processes, commands and the one user. */
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "kernel.h"

pid_t fork(void) {
  return checked(kernel_fork());
}
ALIAS(vfork, fork);

int execve(const char *path, char *const arguments[], char *const environment[]) {
  return checked(kernel_execve(path, arguments, environment));
}

pid_t getpid(void) {
  return kernel_getpid();
}

int sched_yield(void) {
  return kernel_preempt();
}

/* The kernel itself plays /bin/sh, for simple commands with redirections. */
static _Noreturn void run_shell(const char *command) {
  execl("/bin/sh", "sh", "-c", command, (char *)NULL);
  _exit(127);
}

static int wait_for(pid_t child) {
  int status;
  while (waitpid(child, &status, 0) < 0)
    if (errno != EINTR) return -1;
  return status;
}

int system(const char *command) {
  if (!command) return 1;
  pid_t child = fork();
  if (child == 0) run_shell(command);
  return child < 0 ? -1 : wait_for(child);
}

/* The streams that popen has opened. */
static struct command {
  FILE *stream;
  pid_t child;
  struct command *next;
} *commands;

FILE *popen(const char *text, const char *mode) {
  int ends[2];
  /* The child's end of the pipe has the index of the descriptor that it replaces. */
  int theirs = mode[0] == 'r' ? STDOUT_FILENO : STDIN_FILENO;
  struct command *command = malloc(sizeof *command);
  if (!command || pipe2(ends, O_CLOEXEC) < 0) {
    free(command);
    return NULL;
  }
  pid_t child = fork();
  if (child == 0) {
    dup2(ends[theirs], theirs);
    fcntl(theirs, F_SETFD, 0);
    run_shell(text);
  }
  close(ends[theirs]);
  if (child < 0) {
    close(ends[!theirs]);
    free(command);
    return NULL;
  }
  *command = (struct command){fdopen(ends[!theirs], mode), child, commands};
  commands = command;
  return command->stream;
}

int pclose(FILE *stream) {
  struct command **link = &commands;
  while (*link && (*link)->stream != stream) link = &(*link)->next;
  if (!*link) return checked(-ECHILD);
  struct command *command = *link;
  pid_t child = command->child;
  *link = command->next;
  free(command);
  fclose(stream);
  return wait_for(child);
}

/* The only user is named by the variable USER. */
struct passwd *getpwuid(uid_t id) {
  static struct passwd user;
  char *name = getenv("USER"), *home = getenv("HOME");
  user = (struct passwd){name ? name : "user", "x", getuid(), getgid(), "", home ? home : "/", "/bin/sh"};
  return id == user.pw_uid ? &user : NULL;
}

struct passwd *getpwnam(const char *name) {
  struct passwd *user = getpwuid(getuid());
  return strcmp(name, user->pw_name) == 0 ? user : NULL;
}

static int copy_user(const struct passwd *found, struct passwd *user, struct passwd **result) {
  if (found) *user = *found;
  *result = found ? user : NULL;
  return 0;
}

int getpwuid_r(uid_t id, struct passwd *user, char *buffer, size_t size, struct passwd **result) {
  return copy_user(getpwuid(id), user, result);
}

int getpwnam_r(const char *name, struct passwd *user, char *buffer, size_t size, struct passwd **result) {
  return copy_user(getpwnam(name), user, result);
}

struct group *getgrnam(const char *name) {
  return NULL;
}
