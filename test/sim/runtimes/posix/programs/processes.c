#include "show.h"

static int global = 1;

static void say_goodbye(void) {
  puts("goodbye");
}

/* Each process must keep its own data, heap and stack while the two take turns. */
static void private_memory(void) {
  int *heap = malloc(sizeof *heap), local = 1;
  volatile int *on_stack = &local;
  *heap = 1;
  pid_t child = fork();
  int step = child == 0 ? 10 : 1;
  for (int i = 0; i < 5; i++) {
    char *more = malloc(100000 * (i + 1));
    memset(more, step, 100000 * (i + 1));
    usleep(1000);
    global += step, *heap += more[777], *on_stack += step;
  }
  if (child == 0) exit(global + *heap + local);
  SHOW(exit_code(child));
  SHOW(global + *heap + local);
}

static void shared_memory(void) {
  struct { sem_t lock; int count; } *shared = mmap(NULL, 4096, 3, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  sem_init(&shared->lock, 1, 1);
  for (int i = 0; i < 3; i++)
    CHILD(for (int j = 0; j < 10; j++) {
      sem_wait(&shared->lock);
      int seen = shared->count;
      usleep(100);
      shared->count = seen + 1;
      sem_post(&shared->lock);
    });
  while (wait(NULL) > 0) continue;
  SHOW(shared->count);
  SHOW(munmap(shared, 4096));

  struct shmid_ds status;
  int id = shmget(IPC_PRIVATE, 1000, IPC_CREAT | 0600);
  char *segment = shmat(id, NULL, 0);
  SHOW(exit_code(CHILD(strcpy(segment, "from the child"))));
  SHOW_TEXT(segment);
  SHOW(shmctl(id, IPC_STAT, &status) == 0 ? status.shm_nattch * 10000 + status.shm_segsz : -1);
  SHOW(shmctl(id, IPC_RMID, NULL));
  SHOW(shmdt(segment));
  SHOW(shmctl(id, IPC_STAT, &status));
  SHOW(shmget(0x5eed5eed, 1, 0));
}

static jmp_buf target;

static void wait_and_jump(int value) {
  usleep(100);
  longjmp(target, value);
}

static void commands(const char *self) {
  char command[600], line[64];
  sprintf(command, "\"%s\" 'a b' c\\ d \"e\\\"f\"", self);
  FILE *stream = popen(command, "r");
  while (fgets(line, sizeof line, stream)) printf("read %s", line);
  SHOW(WEXITSTATUS(pclose(stream)));
  sprintf(command, "exec '%s' x <\"/dev/null\" > out 2>&1", self);
  SHOW(WEXITSTATUS(system(command)));
  SHOW_TEXT(fgets(line, sizeof line, fopen("out", "r")));
  SHOW(WEXITSTATUS(system("no-such-program 2>/dev/null")));
  SHOW(execl("/no/such/program", "x", (char *)NULL));
  int kept = dup(1), closed = fcntl(1, F_DUPFD_CLOEXEC, 50);
  dup2(kept, 51);
  SHOW(exit_code(CHILD(execle(self, "name", "y", (char *)NULL, (char *[]){"WORD=exec", NULL}))));
  close(closed), close(51);
}

int main(int count, char **arguments) {
  if (count > 1) {
    for (int i = 1; i < count; i++) printf("[%s]", arguments[i]);
    printf(" %s %d %d %d\n", getenv("WORD"), global, fcntl(50, F_GETFD), fcntl(51, F_GETFD));
    return count;
  }
  setenv("WORD", "inherited", 1);
  private_memory();
  shared_memory();
  int jumped = setjmp(target);
  if (jumped < 2) wait_and_jump(jumped + 1);
  SHOW(exit_code(CHILD(if (setjmp(target) == 0) wait_and_jump(1); exit(7))));
  pid_t parent = getpid(), child = CHILD(usleep(200000); exit(getppid() == parent));
  SHOW(waitpid(child, NULL, WNOHANG));
  SHOW(exit_code(child));
  SHOW(wait(NULL));
  SHOW(exit_code(CHILD(atexit(say_goodbye))));
  SHOW(exit_code(CHILD(exit(setsid() == getpid() && getpgid(0) == getpid()))));
  SHOW(setrlimit(RLIMIT_NOFILE, &(struct rlimit){60, 60}));
  SHOW(fcntl(1, F_DUPFD, 59));
  SHOW(fcntl(1, F_DUPFD, 59));
  commands(arguments[0]);
}
