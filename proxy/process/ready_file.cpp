#include "proxy/process/ready_file.h"

#include "proxy/common/atomic_file.h"

namespace quorate::process {

std::optional<std::string> write_ready_file(const std::string& path, std::string_view text) {
  return common::write_atomically(path, text, 0666, common::Durability::kNone);
}

}  // namespace quorate::process
