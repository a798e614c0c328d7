/*
 * Threads, their locks, and semaphores. No other thread or process runs between two calls into the kernel, so
 * plain loads and stores are atomic here.
 */
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>

#include "kernel.h"

/* The memory of a lock is its address for the kernel. `waiters` saves the wake-up call if there are none. */
struct queue {
  int waiters;
};

/* Waits for a wake-up or the timeout. Returns 0, ETIMEDOUT or EINTR. It may return early. */
static int wait_in(struct queue *queue, double timeout) {
  queue->waiters++;
  int error = -kernel_futex_wait(queue, timeout);
  queue->waiters--;
  return error;
}

static void wake_all(struct queue *queue) {
  if (queue->waiters > 0) kernel_futex_wake(queue);
}

/* --- Threads */

struct thread {
  void *(*routine)(void *);
  /* The argument, and later the result. */
  void *value;
  int has_ended, is_detached;
  struct queue joiners;
};

static struct thread main_thread;
static THREAD_LOCAL struct thread *self = &main_thread;

enum { keys_max = 32 };
static int key_count;
static void (*destructors[keys_max])(void *);
static THREAD_LOCAL void *specifics[keys_max];

pthread_t pthread_self(void) {
  return (pthread_t)self;
}

EXPORT(posix_thread) void posix_thread(struct thread *thread) {
  self = thread;
  pthread_exit(thread->routine(thread->value));
}

int pthread_create(pthread_t *id, const pthread_attr_t *attributes, void *(*routine)(void *), void *argument) {
  struct thread *thread = malloc(sizeof *thread);
  size_t stack_bytes = 0;
  if (!thread) return EAGAIN;
  if (attributes) pthread_attr_getstacksize(attributes, &stack_bytes);
  *thread = (struct thread){.routine = routine, .value = argument};
  *id = (pthread_t)thread;
  int error = -kernel_thread_create(thread, stack_bytes);
  if (error) free(thread);
  return error;
}

void pthread_exit(void *result) {
  for (int key = 0; key < key_count; key++)
    if (destructors[key] && specifics[key]) destructors[key](specifics[key]);
  self->value = result;
  self->has_ended = 1;
  if (self->is_detached && self != &main_thread) free(self);
  else wake_all(&self->joiners);
  for (;;) kernel_thread_exit();
}

int pthread_join(pthread_t id, void **result) {
  struct thread *thread = (struct thread *)id;
  if (thread == self) return EDEADLK;
  while (!thread->has_ended) wait_in(&thread->joiners, -1);
  if (result) *result = thread->value;
  if (thread != &main_thread) free(thread);
  return 0;
}

int pthread_detach(pthread_t id) {
  struct thread *thread = (struct thread *)id;
  if (thread->has_ended) return pthread_join(id, NULL);
  thread->is_detached = 1;
  return 0;
}

int pthread_key_create(pthread_key_t *key, void (*destructor)(void *)) {
  if (key_count == keys_max) return EAGAIN;
  destructors[key_count] = destructor;
  *key = key_count++;
  return 0;
}

int pthread_key_delete(pthread_key_t key) {
  destructors[key] = NULL;
  return 0;
}

void *pthread_getspecific(pthread_key_t key) {
  return specifics[key];
}

int pthread_setspecific(pthread_key_t key, const void *value) {
  specifics[key] = (void *)value;
  return 0;
}

/* --- Mutexes. A read-write lock is a recursive mutex: readers exclude each other too. */

struct mutex {
  int is_recursive, depth;
  struct thread *owner;
  struct queue queue;
};

static int try_lock(struct mutex *mutex, int is_recursive) {
  if (mutex->depth > 0 && !(is_recursive && mutex->owner == self)) return EBUSY;
  mutex->owner = self;
  mutex->depth++;
  return 0;
}

static int lock(struct mutex *mutex, int is_recursive) {
  while (try_lock(mutex, is_recursive)) wait_in(&mutex->queue, -1);
  return 0;
}

static int unlock(struct mutex *mutex) {
  if (mutex->depth == 0) return EPERM;
  if (--mutex->depth == 0) wake_all(&mutex->queue);
  return 0;
}

int pthread_mutexattr_init(pthread_mutexattr_t *attributes) {
  return pthread_mutexattr_settype(attributes, PTHREAD_MUTEX_DEFAULT);
}

int pthread_mutexattr_settype(pthread_mutexattr_t *attributes, int type) {
  attributes->__attr = type;
  return 0;
}

int pthread_mutex_init(pthread_mutex_t *mutex, const pthread_mutexattr_t *attributes) {
  int is_recursive = attributes && attributes->__attr == PTHREAD_MUTEX_RECURSIVE;
  *(struct mutex *)mutex = (struct mutex){.is_recursive = is_recursive};
  return 0;
}

int pthread_mutex_lock(pthread_mutex_t *mutex) {
  return lock((struct mutex *)mutex, ((struct mutex *)mutex)->is_recursive);
}

int pthread_mutex_trylock(pthread_mutex_t *mutex) {
  return try_lock((struct mutex *)mutex, ((struct mutex *)mutex)->is_recursive);
}

int pthread_mutex_unlock(pthread_mutex_t *mutex) {
  return unlock((struct mutex *)mutex);
}

int pthread_rwlock_init(pthread_rwlock_t *rwlock, const pthread_rwlockattr_t *attributes) {
  *(struct mutex *)rwlock = (struct mutex){0};
  return 0;
}

int pthread_rwlock_rdlock(pthread_rwlock_t *rwlock) {
  return lock((struct mutex *)rwlock, 1);
}
ALIAS(pthread_rwlock_wrlock, pthread_rwlock_rdlock);

int pthread_rwlock_tryrdlock(pthread_rwlock_t *rwlock) {
  return try_lock((struct mutex *)rwlock, 1);
}
ALIAS(pthread_rwlock_trywrlock, pthread_rwlock_tryrdlock);

int pthread_rwlock_unlock(pthread_rwlock_t *rwlock) {
  return unlock((struct mutex *)rwlock);
}

/* --- Condition variables. Signalling wakes every waiter, which POSIX allows. */

struct condition {
  clockid_t clock;
  unsigned signals;
  struct queue queue;
};

int pthread_condattr_init(pthread_condattr_t *attributes) {
  return pthread_condattr_setclock(attributes, CLOCK_REALTIME);
}

int pthread_condattr_setclock(pthread_condattr_t *attributes, clockid_t clock) {
  attributes->__attr = clock;
  return 0;
}

int pthread_cond_init(pthread_cond_t *variable, const pthread_condattr_t *attributes) {
  *(struct condition *)variable = (struct condition){.clock = attributes ? attributes->__attr : CLOCK_REALTIME};
  return 0;
}

int pthread_cond_timedwait(pthread_cond_t *variable, pthread_mutex_t *mutex, const struct timespec *deadline) {
  struct condition *condition = (struct condition *)variable;
  double timeout = deadline ? posix_ns_until(condition->clock, deadline) : -1;
  /* Unlocking may let another thread run and signal. */
  unsigned signals = condition->signals;
  pthread_mutex_unlock(mutex);
  int error = condition->signals == signals ? wait_in(&condition->queue, timeout) : 0;
  pthread_mutex_lock(mutex);
  return error == ETIMEDOUT ? error : 0;
}

int pthread_cond_wait(pthread_cond_t *variable, pthread_mutex_t *mutex) {
  return pthread_cond_timedwait(variable, mutex, NULL);
}

int pthread_cond_broadcast(pthread_cond_t *variable) {
  struct condition *condition = (struct condition *)variable;
  condition->signals++;
  wake_all(&condition->queue);
  return 0;
}
ALIAS(pthread_cond_signal, pthread_cond_broadcast);

/* --- Semaphores. In shared memory they work between processes. */

struct semaphore {
  int value;
  struct queue queue;
};

int sem_init(sem_t *semaphore, int is_shared, unsigned value) {
  *(struct semaphore *)semaphore = (struct semaphore){.value = value};
  return 0;
}

int sem_getvalue(sem_t *semaphore, int *value) {
  *value = ((struct semaphore *)semaphore)->value;
  return 0;
}

int sem_trywait(sem_t *semaphore) {
  int *value = &((struct semaphore *)semaphore)->value;
  if (*value == 0) return checked(-EAGAIN);
  --*value;
  return 0;
}

int sem_wait(sem_t *semaphore) {
  struct semaphore *state = (struct semaphore *)semaphore;
  while (state->value == 0)
    if (wait_in(&state->queue, -1) == EINTR) return checked(-EINTR);
  return sem_trywait(semaphore);
}

int sem_post(sem_t *semaphore) {
  struct semaphore *state = (struct semaphore *)semaphore;
  state->value++;
  wake_all(&state->queue);
  return 0;
}
