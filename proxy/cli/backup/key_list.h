// KeyList: the names of keys, in a scratch file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "backends/wire/resp_write.h"
#include "proxy/cli/backup/file.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/value_limit.h"

namespace quorate::backup {

class KeyList {
 public:
  explicit KeyList(const std::string& path) : file_(path, File::Mode::kScratch) {}

  uint64_t size() const { return size_; }

  void add(const std::string& key) {
    wire::append_bulk(unwritten_, key);
    ++size_;
    if (unwritten_.size() >= kPieceBytes) flush();
  }

  void clear() {
    file_.truncate();
    unwritten_.clear();
    size_ = 0;
  }

  /// Passes the keys to `visit`, at most `page_size` at a time.
  void visit_pages(size_t page_size, const std::function<void(Words&)>& visit) {
    flush();
    uint64_t offset = 0;
    const auto read = [&](std::string& bytes) {
      const std::string piece = file_.read(offset, kPieceBytes);
      offset += piece.size();
      bytes += piece;
      return !piece.empty();
    };
    for (Input input(read, max_value_bytes()); !input.at_end();) {
      Words page;
      while (page.size() < page_size && !input.at_end()) page.push_back(input.reply().text);
      visit(page);
    }
  }

 private:
  static constexpr size_t kPieceBytes = size_t{64} << 10;

  void flush() { file_.append(std::exchange(unwritten_, {})); }

  File file_;
  std::string unwritten_;
  uint64_t size_ = 0;
};

}  // namespace quorate::backup
