/* malloc, anonymous mappings and System V shared memory. */
#include <sys/mman.h>
#include <sys/shm.h>

#include "kernel.h"

/* Forked processes share one address space, so a process's heap is not contiguous. */
static void *grow_heap(size_t size) {
  static char *end;
  if (size == 0) return end;
  int address = checked(kernel_grow_heap(size));
  if (address < 0) return (void *)-1;
  end = (char *)address + size;
  return (void *)address;
}

#define MORECORE grow_heap
#define MORECORE_CONTIGUOUS 0
#define DEFAULT_GRANULARITY 65536
/* From Emscripten's system/lib. */
#include <dlmalloc.c>

void *mmap(void *address, size_t size, int protection, int flags, int fd, off_t offset) {
  return (void *)checked(kernel_mmap(size, flags));
}

int munmap(void *address, size_t size) {
  return checked(kernel_munmap(address, size));
}

int shmget(key_t key, size_t size, int flags) {
  return checked(kernel_shmget(key, size, flags));
}

void *shmat(int id, const void *address, int flags) {
  return (void *)checked(kernel_shmat(id, address));
}

int shmdt(const void *address) {
  return checked(kernel_shmdt(address));
}

int shmctl(int id, int command, struct shmid_ds *status) {
  struct kernel_segment segment;
  if (checked(kernel_shmctl(id, command & ~0x100, &segment)) < 0) return -1;
  if (command == IPC_STAT)
    *status = (struct shmid_ds){
        .shm_perm = {.__ipc_perm_key = segment.key, .uid = getuid(), .gid = getgid(), .mode = 0600},
        .shm_segsz = segment.size,
        .shm_nattch = segment.attached,
        .shm_cpid = segment.creator,
    };
  return 0;
}
