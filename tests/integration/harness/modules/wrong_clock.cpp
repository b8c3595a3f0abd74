// A library for LD_PRELOAD that moves the wall clock of a process by the seconds in the file
// $WRONG_CLOCK_FILE. The file is read at every call, so that a test can make the clock jump. The
// library allocates nothing and uses only system calls: allocators and sanitizers read the clock
// while they start.
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include <cstdlib>
#include <ctime>

namespace {

long seconds_ahead() {
  const char* path = std::getenv("WRONG_CLOCK_FILE");
  if (path == nullptr) return 0;
  char text[16] = {};
  const long file = syscall(SYS_openat, AT_FDCWD, path, O_RDONLY);
  syscall(SYS_read, file, text, sizeof text - 1);
  syscall(SYS_close, file);
  long seconds = 0;
  for (const char* digit = text + 1; *digit >= '0'; ++digit) seconds = seconds * 10 + *digit - '0';
  return text[0] == '-' ? -seconds : seconds;
}

}  // namespace

extern "C" int clock_gettime(clockid_t clock, timespec* now) noexcept {
  const long status = syscall(SYS_clock_gettime, clock, now);
  if (clock == CLOCK_REALTIME) now->tv_sec += seconds_ahead();
  return static_cast<int>(status);
}

extern "C" int gettimeofday(timeval* now, void* zone) noexcept {
  const long status = syscall(SYS_gettimeofday, now, zone);
  now->tv_sec += seconds_ahead();
  return static_cast<int>(status);
}
