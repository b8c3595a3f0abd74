#include "proxy/relay/shared/forward.h"

#include <algorithm>
#include <utility>

#include "consensus/base/fields.h"

namespace quorate::relay {

namespace {

/// Bits in the encoded slot, which say what follows the header.
constexpr uint16_t kHasIdentity = 1U << 15;
constexpr uint16_t kHasOwnerVersion = 1U << 14;

struct ForwardFormat {
  static void fields(auto& io, base::Is<base::Version> auto& m) {
    io(m.term.number, m.term.session, m.counter);
  }
  static void fields(auto& io, base::Is<quorum::WriteIdentity> auto& m) {
    io(m.request_id, m.after, m.is_query);
    if (m.is_query) io(m.version);
  }
  static void fields(auto& io, base::Is<quorum::OwnerVersion> auto& m) { io(m.version, m.worker); }
  static void fields(auto& io, base::Is<ForwardHeader> auto& m) {
    io.unbounded(m.from, m.worker, m.to, m.pool, m.slot, m.id, m.seen.number, m.seen.session);
  }
};

}  // namespace

OwnerWorkers::OwnerWorkers(cluster::PoolSerial pool, uint32_t workers)
    : workers_(workers),
      count_(std::max(workers / 4, std::min(workers, 2U))),
      first_(cluster::number(pool) % workers * count_ % workers) {}

void cut(Forward& forward, size_t piece) {
  if (forward.bytes.size() <= piece) return;
  const std::string whole = std::exchange(forward.bytes, forward.bytes.substr(0, piece));
  for (size_t at = piece; at < whole.size(); at += piece) {
    forward.more.push_back(whole.substr(at, piece));
  }
}

void join(Forward& forward) {
  if (forward.more.empty()) return;
  size_t size = forward.bytes.size();
  for (const std::string& piece : forward.more) size += piece.size();
  forward.bytes.reserve(size);
  for (std::string& piece : std::exchange(forward.more, {})) {
    forward.bytes += std::exchange(piece, {});
  }
}

void encode(const Forward& forward, std::string& out) {
  base::FieldWriter<ForwardFormat> writer{out};
  ForwardHeader header = forward.header;
  if (forward.identity.is_set()) header.slot |= kHasIdentity;
  if (!forward.owner.version.is_zero()) header.slot |= kHasOwnerVersion;
  writer(header);
  if ((header.slot & kHasIdentity) != 0) writer(forward.identity);
  if ((header.slot & kHasOwnerVersion) != 0) writer(forward.owner);
  out.append(forward.bytes);
}

std::optional<Forward> decode_forward(std::string_view bytes) {
  base::FieldReader<ForwardFormat> reader(bytes);
  Forward forward;
  reader(forward.header);
  uint16_t& slot = forward.header.slot;
  if ((slot & kHasIdentity) != 0) reader(forward.identity);
  if ((slot & kHasOwnerVersion) != 0) reader(forward.owner);
  slot = static_cast<uint16_t>(slot & ~(kHasIdentity | kHasOwnerVersion));
  if (reader.bad() || slot >= cluster::kSlots) return std::nullopt;
  forward.bytes = reader.rest();
  return forward;
}

}  // namespace quorate::relay
