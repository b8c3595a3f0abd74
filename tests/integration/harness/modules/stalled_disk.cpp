// A library for LD_PRELOAD that stalls a disk: while a file FOLDER.stalled exists, fdatasync() does
// not return for the files in FOLDER. While FILE.stalled exists, fsync() does not return for FILE.
#include <dlfcn.h>
#include <unistd.h>

#include <filesystem>
#include <string>
#include <system_error>

namespace {

std::filesystem::path path_of(int descriptor) {
  std::error_code ignored;
  return std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(descriptor), ignored);
}

void wait_while_stalled(std::filesystem::path path) {
  std::error_code ignored;
  path += ".stalled";
  while (std::filesystem::exists(path, ignored)) ::usleep(10'000);
}

}  // namespace

extern "C" int fdatasync(int descriptor) {
  wait_while_stalled(path_of(descriptor).parent_path());
  return reinterpret_cast<decltype(&fdatasync)>(dlsym(RTLD_NEXT, "fdatasync"))(descriptor);
}

extern "C" int fsync(int descriptor) {
  if (const auto file = path_of(descriptor); !std::filesystem::is_directory(file))
    wait_while_stalled(file);
  return reinterpret_cast<decltype(&fsync)>(dlsym(RTLD_NEXT, "fsync"))(descriptor);
}
