#include "proxy/drill/api/bulletin.h"

#include <utility>

#include "consensus/base/fields.h"

namespace quorate::drill {

namespace {

struct BulletinFormat {
  static void fields(auto& io, base::Is<cluster::LeaseKind> auto& m) {
    io.choice(m, cluster::LeaseKind::kFault);
  }
  static void fields(auto& io, base::Is<cluster::Nonce> auto& m) { io.unbounded(m.high, m.low); }
  static void fields(auto& io, base::Is<cluster::Lease> auto& m) {
    io(m.id, m.nonce, m.kind, m.ttl_ms, m.what, m.drill);
  }
  static void fields(auto& io, base::Is<Bulletin> auto& m) {
    io(m.generation, m.number, m.lifted, m.ending, m.is_alive);
    io.table(m.leases, &cluster::Lease::id);
  }
};

bool is_sound(const Bulletin& bulletin) {
  size_t drills = 0;
  for (const auto& [id, lease] : bulletin.leases) {
    if (lease.drill != bulletin.number || lease.what.size() > cluster::kMaxTextBytes) return false;
    drills += lease.kind == cluster::LeaseKind::kDrill ? 1 : 0;
  }
  return bulletin.number != 0 && bulletin.leases.size() <= cluster::kMaxLeases &&
         bulletin.ending.size() <= cluster::kMaxNameBytes &&
         (bulletin.ending.empty() ? drills == 1 : bulletin.leases.empty());
}

}  // namespace

std::string encode(const Bulletin& bulletin) {
  std::string bytes;
  base::FieldWriter<BulletinFormat>{bytes}(bulletin);
  return bytes;
}

std::optional<Bulletin> decode_bulletin(std::string_view bytes) {
  auto bulletin = base::decode_fields<BulletinFormat, Bulletin>(bytes);
  if (!bulletin || !is_sound(bulletin.value())) return std::nullopt;
  return std::move(bulletin).value();
}

}  // namespace quorate::drill
