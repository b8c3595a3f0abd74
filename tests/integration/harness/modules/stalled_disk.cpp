// A library for LD_PRELOAD that stalls a disk: while a file FOLDER.stalled exists, fdatasync() does
// not return for the files in FOLDER.
#include <dlfcn.h>
#include <unistd.h>

#include <filesystem>
#include <string>
#include <system_error>

extern "C" int fdatasync(int descriptor) {
  std::error_code ignored;
  const auto file =
      std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(descriptor), ignored);
  while (std::filesystem::exists(file.parent_path() += ".stalled", ignored)) ::usleep(10'000);
  return reinterpret_cast<decltype(&fdatasync)>(dlsym(RTLD_NEXT, "fdatasync"))(descriptor);
}
