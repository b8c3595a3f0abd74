#include "proxy/common/atomic_file.h"

#include <doctest/doctest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <sstream>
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

TEST_CASE("a file without durability is written whole, and nothing is left beside it") {
  const auto folder =
      std::filesystem::temp_directory_path() / ("quorate-ready-" + std::to_string(::getpid()));
  std::filesystem::create_directory(folder);
  const auto path = folder / "ready.json";
  for (const char* text : {"first, and the longer one\n", "second\n"}) {
    CHECK(!write_atomically(path, text, 0666, Durability::kNone));
    std::stringstream written;
    written << std::ifstream(path).rdbuf();
    CHECK(written.str() == text);
  }
  CHECK(!std::filesystem::exists(path.string() + ".new"));
  std::filesystem::remove_all(folder);
}

TEST_CASE("a file without durability that cannot be written says why") {
  CHECK(write_atomically("/no/such/folder/ready.json", "{}", 0666, Durability::kNone) ==
        "No such file or directory");
  const auto folder =
      std::filesystem::temp_directory_path() / ("quorate-ready-" + std::to_string(::getpid()));
  std::filesystem::create_directories(folder / "ready.json" / "in the way");
  CHECK(write_atomically(folder / "ready.json", "{}", 0666, Durability::kNone).has_value());
  std::filesystem::remove_all(folder);
}

}  // namespace quorate::common
