/*
 * dlopen(3) for modules that are linked into the program. The build generates modules.h, which defines
 * SYMBOLS(X) as a list of X(module, name, function). The program itself is the module "".
 */
#include <dlfcn.h>
#include <string.h>

#include "modules.h"

/* The linker accepts any signature for a function that this file does not call. */
#define DECLARE(module, name, function) void function(void);
SYMBOLS(DECLARE)

static const struct symbol {
  const char *module, *name;
  void (*function)(void);
} symbols[] = {
#define ENTRY(module, name, function) {module, name, function},
    SYMBOLS(ENTRY){NULL},
};

static char *last_error;

/* A handle is the module's name. */
void *dlopen(const char *path, int flags) {
  const char *file = !path ? "" : strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
  size_t length = strcspn(file, ".");
  for (const struct symbol *each = symbols; each->module; each++)
    if (strlen(each->module) == length && strncmp(each->module, file, length) == 0)
      return (void *)each->module;
  last_error = "the module is not part of this engine";
  return NULL;
}

void *dlsym(void *handle, const char *name) {
  for (const struct symbol *each = symbols; handle && each->module; each++)
    if (strcmp(each->module, handle) == 0 && strcmp(each->name, name) == 0) return each->function;
  last_error = "undefined symbol";
  return NULL;
}

int dlclose(void *handle) {
  return 0;
}

char *dlerror(void) {
  char *error = last_error;
  last_error = NULL;
  return error;
}
