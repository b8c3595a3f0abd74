// ProxyHeaderParser: reads the header with which a load balancer begins a connection, in version 1
// (text) or 2 (binary) of HAProxy's PROXY protocol. Only the client's address is taken from it.
//
// The bytes are hostile. The parser keeps at most 107 of them, and skips the extensions (TLVs) of
// version 2, which end after at most 64 KiB. Pure. io::ProxyHeaderReader calls it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace quorate::wire {

struct ProxiedClient {
  std::array<uint8_t, 16> ip{};
  uint16_t port = 0;
  uint8_t ip_bytes = 0;  ///< 4 or 16

  bool operator==(const ProxiedClient&) const = default;
};

class ProxyHeaderParser {
 public:
  enum class Status : uint8_t { kIncomplete, kComplete, kMalformed };

  /// Removes the bytes of the header from `bytes`. REQUIRES: earlier calls returned kIncomplete.
  Status feed(std::string_view& bytes);
  /// Returns nullopt if a complete header names no TCP client, as that of a health check.
  const std::optional<ProxiedClient>& client() const { return client_; }

 private:
  static constexpr size_t kLongestLine = 107;

  std::string_view kept() const { return {kept_.data(), size_}; }
  /// These two look at kept(), which has just grown by one byte.
  Status on_text();
  Status on_binary();

  std::array<char, kLongestLine> kept_{};
  size_t size_ = 0;
  size_t to_skip_ = 0;
  std::optional<ProxiedClient> client_;
};

}  // namespace quorate::wire
