#include "proxy/relay/shared/forward.h"

#include <utility>

#include "consensus/base/fields.h"

namespace quorate::relay {

namespace {

struct ForwardFormat {
  static void fields(auto& io, base::Is<ForwardHeader> auto& m) {
    io.unbounded(m.from, m.worker, m.to, m.pool, m.slot, m.id, m.seen.number, m.seen.session);
    io.require(m.slot < cluster::kSlots);
  }
};

}  // namespace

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
  base::FieldWriter<ForwardFormat>{out}(forward.header);
  out.append(forward.bytes);
}

std::optional<Forward> decode_forward(std::string_view bytes) {
  base::FieldReader<ForwardFormat> reader(bytes);
  Forward forward;
  reader(forward.header);
  if (reader.bad()) return std::nullopt;
  forward.bytes = reader.rest();
  return forward;
}

}  // namespace quorate::relay
