#include "proxy/common/atomic_file.h"

#include <doctest/doctest.h>
#include <unistd.h>

#include <filesystem>
#include <string>

namespace quorate::common {

TEST_CASE("a file keeps its old content until the new one is complete, and follows no link") {
  namespace fs = std::filesystem;
  const fs::path folder = fs::temp_directory_path() / ("quorate-file-" + std::to_string(getpid()));
  const std::string path = folder / "file";
  CHECK(write_atomically(path, "", 0600, Durability::kNone) == "No such file or directory");
  fs::create_directory(folder);
  fs::create_symlink(folder / "other", path + ".new");
  CHECK(!write_atomically(path, "old", 0600, Durability::kName));
  CHECK_FALSE(fs::exists(folder / "other"));
  CHECK(fs::status(path).permissions() == (fs::perms::owner_read | fs::perms::owner_write));

  AtomicFile(path + ".new", 0600).append("given up");
  CHECK_FALSE(fs::exists(path + ".new"));
  CHECK(fs::file_size(path) == 3);
  fs::remove_all(folder);
}

}  // namespace quorate::common
