#include "proxy/control/io/state_file.h"

#include <filesystem>
#include <system_error>

#include "consensus/base/limits.h"
#include "proxy/common/atomic_file.h"
#include "proxy/common/background.h"
#include "proxy/common/log.h"
#include "proxy/config/substitution.h"

namespace quorate::control {

std::optional<std::string> StateFile::read(const std::string& data_dir, const std::string& name) {
  if (data_dir.empty()) return std::nullopt;
  path_ = data_dir + "/" + name;
  std::error_code error;
  if (!std::filesystem::exists(path_, error)) return std::nullopt;
  auto bytes = config::read_file(path_, 64 * limits::kMiB);
  if (!bytes) return path_ + ": " + bytes.error();
  saved_ = std::move(bytes).value();
  return std::nullopt;
}

void StateFile::on_tick(const Tick&) {
  has_started_ = true;
  save();
}

void StateFile::close() {
  if (!has_started_) return;
  was_owner_at_close_ = owns_data_dir_();
  save();
}

void StateFile::save() {
  if (!may_differ_ || is_writing_ || !(was_owner_at_close_ || owns_data_dir_())) return;
  may_differ_ = false;
  const std::string bytes = encode_();
  if (bytes == saved_) return;
  is_writing_ = true;
  common::run_in_background<std::string>(
      loop_,
      [path = path_, bytes] {
        return common::write_atomically(path, bytes, 0600, common::Durability::kName).value_or("");
      },
      [this, bytes](const std::string& problem) {
        is_writing_ = false;
        if (std::exchange(logged_problem_, problem) != problem && !problem.empty())
          common::log_warn("cannot save a file of the data_dir",
                           {{"file", path_}, {"why", problem}});
        if (!problem.empty()) {
          may_differ_ = true;  // the next tick tries again
          return;
        }
        saved_ = bytes;
        save();
      });
}

}  // namespace quorate::control
