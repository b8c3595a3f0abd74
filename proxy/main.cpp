#include <fcntl.h>
#include <unistd.h>

#include <cstdlib>

#include "proxy/cli/command_line.h"
#include "proxy/commit.h"

int main(int argc, char** argv) {
  // A socket must not get the number of a standard stream that the parent has closed. A write to a
  // closed standard output still fails, or a backup would vanish.
  for (int stream = STDIN_FILENO; stream <= STDERR_FILENO; ++stream) {
    if (::fcntl(stream, F_GETFD) < 0)
      ::open("/dev/null", stream == STDOUT_FILENO ? O_RDONLY : O_RDWR);
  }
  // libuv lets half of these threads wait for DNS, so that a few silent names delay no others.
  ::setenv("UV_THREADPOOL_SIZE", "32", 0);
  return quorate::cli::run_command_line(argc, argv, quorate::kCommit);
}
