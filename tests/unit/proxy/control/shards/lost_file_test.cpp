// The files of lost writes are whole or absent, and their folder is bounded.
#include "proxy/control/shards/io/lost_file.h"

#include <doctest/doctest.h>
#include <unistd.h>

#include <chrono>
#include <fstream>

namespace quorate::control {
namespace {

TEST_CASE("a file of lost writes is cut to its whole commands, and old files make room for it") {
  namespace fs = std::filesystem;
  const fs::path folder = fs::temp_directory_path() / ("quorate-lost-" + std::to_string(getpid()));
  LostFile(folder / "given-up.resp").append("half");
  CHECK(fs::is_empty(folder));

  int age = 0;
  for (const char* name : {"newer.resp", "older.resp", "notes.txt"}) {
    std::ofstream(folder / name).close();
    fs::resize_file(folder / name, kMaxLostFolderBytes / 2);  // a hole, which needs no disk
    fs::last_write_time(folder / name,
                        fs::file_time_type::clock::now() - std::chrono::hours(++age));
  }
  LostFile file(folder / "p-1.resp");
  file.append("whole, half");
  CHECK(!file.keep(5));
  CHECK(fs::file_size(folder / "p-1.resp") == 5);
  CHECK(fs::exists(folder / "newer.resp"));
  CHECK_FALSE(fs::exists(folder / "older.resp"));
  CHECK(fs::exists(folder / "notes.txt"));
  fs::remove_all(folder);
}

}  // namespace
}  // namespace quorate::control
