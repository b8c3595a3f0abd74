#include "backends/wire/proxy_header.h"

#include <arpa/inet.h>

#include <algorithm>
#include <cstring>
#include <string>

#include "consensus/base/text.h"

namespace quorate::wire {

namespace {

constexpr std::string_view kTextSignature = "PROXY ";
constexpr std::string_view kBinarySignature("\r\n\r\n\0\r\nQUIT\n", 12);

bool may_begin_with(std::string_view bytes, std::string_view signature) {
  return signature.starts_with(bytes.substr(0, signature.size()));
}

/// Reads "TCP4 SOURCE DESTINATION SOURCE-PORT DESTINATION-PORT".
std::optional<ProxiedClient> client_in_line(std::string_view line) {
  if (std::ranges::count(line, ' ') != 4 || line.find('\0') != line.npos) return std::nullopt;
  const std::string_view protocol = base::cut_at(line, ' ');
  if (protocol != "TCP4" && protocol != "TCP6") return std::nullopt;
  const int family = protocol == "TCP4" ? AF_INET : AF_INET6;
  ProxiedClient source{.ip_bytes = static_cast<uint8_t>(family == AF_INET ? 4 : 16)};
  ProxiedClient destination;
  for (ProxiedClient* end : {&source, &destination}) {
    if (::inet_pton(family, std::string(base::cut_at(line, ' ')).c_str(), end->ip.data()) != 1)
      return std::nullopt;
  }
  for (ProxiedClient* end : {&source, &destination}) {
    const auto port = base::parse_integer<uint16_t>(base::cut_at(line, ' '));
    if (!port) return std::nullopt;
    end->port = *port;
  }
  return source;
}

}  // namespace

ProxyHeaderParser::Status ProxyHeaderParser::feed(std::string_view& bytes) {
  Status status = to_skip_ != 0 ? Status::kComplete : Status::kIncomplete;
  for (; status == Status::kIncomplete && !bytes.empty(); bytes.remove_prefix(1)) {
    kept_.at(size_++) = bytes.front();
    status = kept_.front() == kTextSignature.front() ? on_text() : on_binary();
  }
  if (status != Status::kComplete) return status;
  const size_t skipped = std::min(to_skip_, bytes.size());
  bytes.remove_prefix(skipped);
  to_skip_ -= skipped;
  return to_skip_ == 0 ? Status::kComplete : Status::kIncomplete;
}

ProxyHeaderParser::Status ProxyHeaderParser::on_text() {
  std::string_view line = kept();
  if (!may_begin_with(line, kTextSignature)) return Status::kMalformed;
  if (!line.ends_with('\n')) return size_ < kLongestLine ? Status::kIncomplete : Status::kMalformed;
  if (!line.ends_with("\r\n")) return Status::kMalformed;
  line = line.substr(kTextSignature.size(), size_ - kTextSignature.size() - 2);
  if (line == "UNKNOWN" || line.starts_with("UNKNOWN ")) return Status::kComplete;
  client_ = client_in_line(line);
  return client_ ? Status::kComplete : Status::kMalformed;
}

// signature 12 | version and command 1 | family and transport 1 | length 2 | addresses | TLVs
ProxyHeaderParser::Status ProxyHeaderParser::on_binary() {
  constexpr size_t kFixedBytes = 16;
  constexpr size_t kLocalCommand = 0x20;
  constexpr size_t kProxyCommand = 0x21;
  constexpr size_t kTcp4 = 0x11;
  constexpr size_t kTcp6 = 0x21;
  if (!may_begin_with(kept(), kBinarySignature)) return Status::kMalformed;
  if (size_ < kFixedBytes) return Status::kIncomplete;
  const auto byte = [this](size_t at) -> size_t { return static_cast<uint8_t>(kept_.at(at)); };
  const auto number = [&byte](size_t at) { return byte(at) << 8 | byte(at + 1); };
  const size_t command = byte(12);
  const size_t family = command == kProxyCommand ? byte(13) : 0;
  const size_t length = number(14);
  const size_t ip_bytes = family == kTcp4 ? 4 : family == kTcp6 ? 16 : 0;
  const size_t address_bytes = ip_bytes != 0 ? 2 * (ip_bytes + sizeof(uint16_t)) : 0;
  if ((command != kLocalCommand && command != kProxyCommand) || family >> 4 > 3 ||
      (family & 15) > 2 || length < address_bytes) {
    return Status::kMalformed;
  }
  if (size_ < kFixedBytes + address_bytes) return Status::kIncomplete;
  to_skip_ = length - address_bytes;
  if (ip_bytes != 0) {
    client_ = {.port = static_cast<uint16_t>(number(kFixedBytes + 2 * ip_bytes)),
               .ip_bytes = static_cast<uint8_t>(ip_bytes)};
    std::memcpy(client_->ip.data(), kept_.data() + kFixedBytes, ip_bytes);
  }
  return Status::kComplete;
}

}  // namespace quorate::wire
