// The header of the PROXY protocol: the result must not depend on how the bytes arrive.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "backends/wire/proxy_header.h"
#include "consensus/base/assert.h"

namespace {

using quorate::wire::ProxiedClient;
using quorate::wire::ProxyHeaderParser;
using Status = ProxyHeaderParser::Status;

struct Parsed {
  Status status = Status::kIncomplete;
  size_t size = 0;
  std::optional<ProxiedClient> client;

  bool operator==(const Parsed&) const = default;
};

Parsed parse_in_pieces(std::string_view bytes, size_t piece_size) {
  ProxyHeaderParser parser;
  Parsed parsed;
  while (parsed.status == Status::kIncomplete && parsed.size < bytes.size()) {
    std::string_view piece = bytes.substr(parsed.size, piece_size);
    parsed.size += piece.size();
    parsed.status = parser.feed(piece);
    parsed.size -= piece.size();
    ASSERT(parsed.status != Status::kIncomplete || piece.empty());
  }
  parsed.client = parser.client();
  return parsed;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  const Parsed whole = parse_in_pieces(bytes, size);
  for (const size_t piece_size : {1U, 5U, 17U}) ASSERT(parse_in_pieces(bytes, piece_size) == whole);
  ASSERT(!whole.client || whole.client->ip_bytes == 4 || whole.client->ip_bytes == 16);
  if (whole.status != Status::kComplete) return 0;
  ASSERT(parse_in_pieces(bytes.substr(0, whole.size), size) == whole);
  ASSERT(parse_in_pieces(bytes.substr(0, whole.size - 1), size).status == Status::kIncomplete);
  return 0;
}
