#include "show.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static pthread_key_t key;
static __thread int own = 100;
static int turn;

/* The threads take turns, and add to a variable on the main thread's stack. */
static void *work(void *total) {
  static int count;
  pthread_mutex_lock(&mutex);
  long index = count++;
  pthread_setspecific(key, (void *)index);
  for (int i = 0; i < 10; i++, turn++, own++) {
    errno = index;
    while (turn % 3 != index) pthread_cond_wait(&changed, &mutex);
    int seen = *(int *)total;
    usleep(100);
    *(int *)total = seen + (errno == index && pthread_getspecific(key) == (void *)index);
    pthread_cond_broadcast(&changed);
  }
  pthread_mutex_unlock(&mutex);
  return (void *)(long)own;
}

static void *fork_here(void *unused) {
  return (void *)(long)exit_code(CHILD(usleep(100); _exit(own)));
}

int main(void) {
  pthread_t threads[3];
  pthread_attr_t attributes;
  void *result;
  int total = 0;
  own = 1;
  pthread_key_create(&key, NULL);
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, 4 << 20);
  for (int i = 0; i < 3; i++) pthread_create(&threads[i], &attributes, work, &total);
  SHOW(exit_code(CHILD(usleep(2000); _exit(own))));
  for (int i = 0; i < 3; i++) SHOW(pthread_join(threads[i], &result) == 0 ? (long)result : -1);
  SHOW(total);
  SHOW(own);
  pthread_create(&threads[0], NULL, fork_here, NULL);
  SHOW(pthread_join(threads[0], &result) == 0 ? (long)result : -1);

  struct timespec deadline;
  clock_gettime(CLOCK_REALTIME, &deadline);
  pthread_mutex_lock(&mutex);
  SHOW(pthread_mutex_trylock(&mutex) == EBUSY);
  SHOW_TEXT(errno_name(pthread_cond_timedwait(&changed, &mutex, &deadline)));
}
