// bin/quorate of the tarball. The kernel finds a program's loader only by an absolute path, so this
// static program starts the bundled loader, which loads the real program and the bundled libraries.
// No variable of the environment is set, so the children of quorate load the host's own libraries.
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

static int fail(const char* path) {
  fputs("quorate: ", stderr);
  perror(path);
  return 127;
}

int main(int argc, char** argv) {
  // This path becomes argv[0] with its symbolic links: `quorate upgrade` starts it again.
  char* launcher = (char*)getauxval(AT_EXECFN);
  char* folder = realpath(launcher, NULL);
  if (folder == NULL || argc < 1) return fail(launcher);
  *strrchr(folder, '/') = 0;

  char libraries[PATH_MAX + 32];
  char loader[PATH_MAX + 32];
  char program[PATH_MAX + 32];
  snprintf(libraries, sizeof libraries, "%s/../lib/quorate", folder);
  // The process gets the name of the loader's file, so that file is called quorate.
  snprintf(loader, sizeof loader, "%s/../lib/quorate/quorate", folder);
  snprintf(program, sizeof program, "%s/../libexec/quorate", folder);

  char* front[] = {loader, "--library-path", libraries, "--argv0", launcher, program};
  char** words = malloc(sizeof front + (size_t)argc * sizeof *argv);
  if (words == NULL) return fail(loader);
  memcpy(words, front, sizeof front);
  memcpy(words + sizeof front / sizeof *front, argv + 1, (size_t)argc * sizeof *argv);
  execv(loader, words);
  return fail(loader);
}
