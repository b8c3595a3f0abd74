#include "proxy/control/workload/fleet_workload.h"

#include <algorithm>

#include "consensus/base/fields.h"
#include "consensus/base/limits.h"

namespace quorate::control {

namespace {

struct WorkloadFormat {
  static void fields(auto& io, base::Is<relay::KeyPattern> auto& m) {
    io(m.prefix);
    io.choice(m.suffix, relay::Suffix::kNoKey);
    io.require(m.prefix.size() <=
               (m.suffix == relay::Suffix::kNoKey ? 0 : relay::kMaxPatternBytes));
    io.require(std::ranges::all_of(m.prefix, [](char c) { return c >= ' ' && c <= '~'; }));
  }
  static void fields(auto& io, base::Is<relay::Workload::Row> auto& m) {
    io(m.keys, m.others, m.count, m.first_ms, m.last_ms);
  }
  static void fields(auto& io, base::Is<link::RefusalReason> auto& m) {
    io.choice(m, link::RefusalReason::kUnsupported);
  }
  static void fields(auto& io, base::Is<relay::CommandKind> auto& m) {
    io(m.command, m.needs, m.refusal);
  }
  template <class Format>
  static void fields(base::FieldWriter<Format>& io, const relay::Workloads& m) {
    io(static_cast<uint32_t>(m.size()));
    for (const auto& [name, pool] : m) {
      io(name, pool.commands, pool.watched_ms, static_cast<uint32_t>(pool.kinds().size()));
      for (const auto& [kind, rows] : pool.kinds()) io(kind, rows);
    }
  }
  template <class Format>
  static void fields(base::FieldReader<Format>& io, relay::Workloads& m) {
    for (uint32_t pools = io.count(1); pools > 0 && !io.bad(); --pools) {
      std::string name;
      io(name);
      io.require(m.size() < 2 * limits::kPools);
      relay::Workload& pool = m[name];
      io(pool.commands, pool.watched_ms);
      for (uint32_t kinds = io.count(1); kinds > 0 && !io.bad(); --kinds) {
        relay::CommandKind kind;
        relay::Workload::Rows rows;
        io(kind);
        io.list(rows, 32);
        if (!io.bad()) pool.merge(kind, rows, relay::Workload::Merge::kAdd, base::kMaxFieldNumber);
      }
    }
  }
  static void fields(auto& io, base::Is<FleetWorkload> auto& m) { io(m.pools, m.now_ms, m.gaps); }
};

}  // namespace

const relay::Workload& FleetWorkload::of(std::string_view pool) const {
  static const relay::Workload empty;
  const auto found = pools.find(pool);
  return found != pools.end() ? found->second : empty;
}

std::string encode_workload(const FleetWorkload& workload) {
  return base::encode_fields<WorkloadFormat>(workload);
}

std::optional<FleetWorkload> decode_workload(std::string_view bytes) {
  auto decoded = base::decode_fields<WorkloadFormat, FleetWorkload>(bytes);
  if (!decoded) return std::nullopt;
  return std::move(decoded).value();
}

}  // namespace quorate::control
