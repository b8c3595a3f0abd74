// Keys without a handshake, and an end of TLS 1.3 that seals any content.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "backends/tls/records.h"

namespace quorate::tls {

inline Keys test_keys(Suite suite, bool is_server) {
  Keys keys{.suite = suite, .is_server = is_server};
  (is_server ? keys.reading : keys.writing).secret[0] = 1;
  return keys;
}

class Forger {
 public:
  explicit Forger(const Keys& keys) : key_(keys.suite, keys.writing, true) {}

  /// `content` ends with the type and the padding.
  std::string record(std::string_view content) {
    const size_t length = content.size() + kTagBytes;
    std::string record{23, 3, 3, static_cast<char>(length >> 8), static_cast<char>(length)};
    record.append(content).append(kTagBytes, '\0');
    auto* const header = reinterpret_cast<uint8_t*>(record.data());
    key_.begin({header, kHeaderBytes}, nullptr);
    key_.apply(header + kHeaderBytes, content.size(), header + kHeaderBytes);
    key_.finish_sealing(header + kHeaderBytes + content.size());
    return record;
  }
  void update() { key_.update(); }

 private:
  TrafficKey key_;
};

}  // namespace quorate::tls
