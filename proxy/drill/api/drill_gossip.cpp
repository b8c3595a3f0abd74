#include "proxy/drill/api/drill_gossip.h"

#include <utility>

#include "consensus/base/fields.h"

namespace quorate::drill {

namespace {

struct GossipFormat {
  static void fields(auto& io, base::Is<cluster::LeaseKind> auto& m) {
    io.choice(m, cluster::LeaseKind::kFault);
  }
  static void fields(auto& io, base::Is<cluster::Nonce> auto& m) { io.unbounded(m.high, m.low); }
  static void fields(auto& io, base::Is<cluster::Lease> auto& m) {
    io(m.id, m.nonce, m.kind, m.ttl_ms, m.what, m.drill);
  }
  static void fields(auto& io, base::Is<DrillGossip> auto& m) {
    io(m.generation, m.number, m.lifted, m.ending, m.is_alive);
    io.table(m.leases, &cluster::Lease::id);
  }
};

bool is_sound(const DrillGossip& gossip) {
  size_t drills = 0;
  for (const auto& [id, lease] : gossip.leases) {
    if (lease.drill != gossip.number || lease.what.size() > cluster::kMaxTextBytes) return false;
    drills += lease.kind == cluster::LeaseKind::kDrill ? 1 : 0;
  }
  return gossip.number != 0 && gossip.leases.size() <= cluster::kMaxLeases &&
         gossip.ending.size() <= cluster::kMaxNameBytes &&
         (gossip.ending.empty() ? drills == 1 : gossip.leases.empty());
}

}  // namespace

std::string encode(const DrillGossip& gossip) {
  std::string bytes;
  base::FieldWriter<GossipFormat>{bytes}(gossip);
  return bytes;
}

std::optional<DrillGossip> decode_gossip(std::string_view bytes) {
  auto gossip = base::decode_fields<GossipFormat, DrillGossip>(bytes);
  if (!gossip || !is_sound(gossip.value())) return std::nullopt;
  return std::move(gossip).value();
}

}  // namespace quorate::drill
