/* The entry points that the kernel calls, and the end of a process. This file must be linked first. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "kernel.h"
#include "posix.h"

/* The first initialized variable of the first file, so the writable data begins here. */
int posix_budget = 1;

extern char __stack_high, __heap_base, __start_posix_tls, __stop_posix_tls;

/* The order is that of `Layout` in sim/runtimes/posix/kernel/program.ts. */
static const void *const layout[] = {
    &__stack_high, &posix_budget, &__heap_base, &__start_posix_tls, &__stop_posix_tls,
};

EXPORT(posix_layout) const void *const *posix_layout(void) {
  return layout;
}

static THREAD_LOCAL int thread_errno;

int *__errno_location(void) {
  return &thread_errno;
}
ALIAS(___errno_location, __errno_location);

extern char **environ;
void __wasm_call_ctors(void);
void __funcs_on_exit(void);
/* Clang gives `main` one of these names, according to its parameters. */
__attribute__((weak)) int __main_argc_argv(int count, char **arguments);
__attribute__((weak)) int __main_void(void);

/* The library's constructor asks for the environment. `posix_start` sets it afterwards. */
__wasi_errno_t __wasi_environ_sizes_get(size_t *count, size_t *bytes) {
  *count = *bytes = 0;
  return 0;
}

__wasi_errno_t __wasi_environ_get(uint8_t **variables, uint8_t *bytes) {
  return 0;
}

EXPORT(posix_start) void posix_start(char **arguments, char **environment) {
  int count = 0;
  while (arguments[count]) count++;
  __wasm_call_ctors();
  environ = environment;
  exit(__main_argc_argv ? __main_argc_argv(count, arguments) : __main_void());
}

void __wasi_proc_exit(__wasi_exitcode_t code) {
  for (;;) kernel_exit(code);
}

void exit(int code) {
  __funcs_on_exit();
  fflush(NULL);
  _exit(code);
}

void __assert_fail(const char *condition, const char *file, int line, const char *function) {
  fprintf(stderr, "Assertion failed: %s (%s: %s: %d)\n", condition, file, function, line);
  abort();
}

void posix_preempt(void) {
  kernel_preempt();
}

int posix_measure_stack(void) {
  return kernel_is_stack_low();
}
