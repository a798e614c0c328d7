/* Each child fails in another way. Only the simulator runs this program. */
#include "show.h"

int missing_function(void);

__attribute__((noinline)) int recurse(int depth) {
  static volatile int seen;
  return depth < 0 ? 0 : recurse(depth + 1) + seen;
}

__attribute__((noinline)) void corrupt(void) {
  *(volatile int *)0x7ffffff0 = 1;
}

int main(void) {
  SHOW(exit_code(CHILD(corrupt())));
  SHOW(exit_code(CHILD(recurse(0))));
  SHOW(exit_code(CHILD(missing_function())));
  void *volatile huge = malloc(2000u << 20);
  SHOW(huge == NULL && errno == ENOMEM);
}
