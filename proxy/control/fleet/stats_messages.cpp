#include "proxy/control/fleet/stats_messages.h"

#include <algorithm>
#include <utility>

#include "consensus/base/fields.h"
#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

namespace {

/// Top shows each of a key's 128 bytes with at most four.
constexpr size_t kMaxTrafficNameBytes = 520;

bool is_one_word(std::string_view name) {
  return name.size() <= cluster::kMaxNameBytes &&
         std::ranges::all_of(name, [](char c) { return c > ' ' && c <= '~'; });
}

struct StatsFormat {
  static void fields(auto& io, base::Is<TrafficLabel> auto& m) {
    io.choice(m.kind, TrafficLabel::Kind::kLargeKey);
    io(m.pool, m.name, m.detail, m.number);
    io.require(!m.pool.empty() && is_one_word(m.pool));
    io.require(std::max(m.name.size(), m.detail.size()) <= kMaxTrafficNameBytes);
    io.require(m.kind != TrafficLabel::Kind::kCommand ||
               m.number < link::kCommandClassNames.size());
    const bool is_of_whole_pool =
        m.kind == TrafficLabel::Kind::kPool || m.kind == TrafficLabel::Kind::kAllKeys;
    io.require(!is_of_whole_pool || (m.name.empty() && m.detail.empty() && m.number == 0));
  }
  static void fields(auto& io, base::Is<TrafficCounts::Bucket> auto& m) {
    io.unbounded(m.index, m.count);
  }
  static void fields(auto& io, base::Is<TrafficCounts> auto& m) {
    io.unbounded(m.proxies, m.clients, m.commands, m.errors, m.client_errors, m.sum_us);
    io(m.latency);
    for (size_t i = 1; i < m.latency.size(); ++i)
      io.require(m.latency[i - 1].index < m.latency[i].index);
  }
  template <class Format>
  static void fields(base::FieldWriter<Format>& io, const Traffic& m) {
    io(static_cast<uint32_t>(m.entries.size()));
    for (const auto& [key, counts] : m.entries) io(key, counts);
  }
  template <class Format>
  static void fields(base::FieldReader<Format>& io, Traffic& m) {
    for (uint32_t left = io.count(1); left > 0 && !io.bad(); --left) {
      TrafficLabel key;
      TrafficCounts counts;
      io(key, counts);
      m.entries.emplace_hint(m.entries.end(), std::move(key), std::move(counts));
    }
  }
  static void fields(auto& io, base::Is<ProxyStats> auto& m) {
    io(m.name, m.is_observer, m.has_ended, m.counts, m.p50_us, m.p99_us, m.slow_pool);
    io.require(is_one_word(m.slow_pool) && m.counts.latency.empty());
  }
  static void fields(auto& io, base::Is<MissingProxy> auto& m) { io(m.name, m.why); }
  static void fields(auto& io, base::Is<FleetStats> auto& m) {
    io(m.proxies, m.missing, m.traffic);
  }
  static void fields(auto& io, base::Is<StatsReport> auto& m) { io(m.proxy, m.pools, m.details); }
  static void fields(auto& io, base::Is<ObserverCount> auto& m) {
    io(m.count);
    io.require(m.count != 0);
  }
  static void fields(auto& io, base::Is<StatsQuestion> auto& m) {
    io.choice(m.topic, StatsQuestion::Topic::kWorkload);
    io(m.pool, m.backend);
    io.require(std::max(m.pool.size(), m.backend.size()) <= kMaxTrafficNameBytes);
  }
  static void fields(auto& io, base::Is<StatsAnswer> auto& m) { io(m.question, m.body); }
  static void fields(auto& io, base::Is<WorkloadReport> auto& m) { io(m.is_sum, m.workload); }
  static void fields(auto& io, base::Is<PoolDifferences::Entry> auto& m) {
    io(m.pool, m.lines, m.unknown);
  }
  static void fields(auto& io, base::Is<PoolDifferences> auto& m) { io(m.pools); }
  static void fields(auto& io, base::Is<CopyProgress::Entry> auto& m) {
    io(m.pool, m.owner, m.share);
    io.require(m.share <= CopyProgress::kWhole);
  }
  static void fields(auto& io, base::Is<CopyProgress> auto& m) { io(m.entries); }
};

template <class Value>
std::optional<Value> decode_in_stats_format(std::string_view bytes) {
  auto decoded = base::decode_fields<StatsFormat, Value>(bytes);
  if (!decoded) return std::nullopt;
  return std::move(decoded).value();
}

}  // namespace

std::string encode_stats(const StatsMessage& message) {
  return base::encode_fields<StatsFormat>(message);
}

std::string encode_traffic(const Traffic& traffic) {
  return base::encode_fields<StatsFormat>(traffic);
}

std::optional<StatsMessage> decode_stats(std::string_view bytes) {
  return decode_in_stats_format<StatsMessage>(bytes);
}

std::optional<Traffic> decode_traffic(std::string_view bytes) {
  return decode_in_stats_format<Traffic>(bytes);
}

std::string encode_for_members(FleetStats stats) {
  std::string whole = encode_stats(stats);
  if (whole.size() <= StatsReport::kMaxBytes) return whole;
  auto& entries = stats.traffic.entries;
  entries.erase(entries.lower_bound({Traffic::Kind::kBackend}), entries.end());
  return encode_stats(std::move(stats));
}

bool restrict_report(StatsReport& report, const cluster::ClusterMap& map,
                     const cluster::ObserverCredential& credential) {
  const auto is_foreign = [&](const std::string& pool) {
    return map.find_pool(pool) == nullptr || !credential.has_pool(pool);
  };
  if (is_foreign(report.proxy.slow_pool)) report.proxy.slow_pool.clear();
  report.proxy.name = cluster::qualified_name(credential.name, report.proxy.name);
  const auto keep_known = [&](std::string& bytes) {
    auto traffic = decode_traffic(bytes);
    if (!traffic) return false;
    const auto is_unknown = [&](const Traffic::Entry& entry) {
      const TrafficLabel& key = entry.first;
      const bool has_more = !key.name.empty() || !key.detail.empty() || key.number != 0;
      return is_foreign(key.pool) || (key.kind == Traffic::Kind::kPool && has_more);
    };
    if (std::erase_if(traffic->entries, is_unknown) != 0) bytes = encode_traffic(*traffic);
    return true;
  };
  const cluster::Member* member = map.find_member(report.proxy.name);
  return (member == nullptr || member->role == cluster::MemberRole::kObserver) &&
         keep_known(report.pools) && (!report.details || keep_known(*report.details));
}

void restrict_answer(FleetStats& fleet, const cluster::ClusterMap& map,
                     const cluster::ObserverCredential& credential) {
  std::erase_if(fleet.traffic.entries, [&](const Traffic::Entry& entry) {
    return entry.first.kind >= Traffic::Kind::kAllKeys || !credential.has_pool(entry.first.pool);
  });
  if (credential.name == cluster::kSharedCredential) return;
  const std::string prefix = cluster::qualified_name(credential.name, "");
  const auto keep_own = [&]<class Proxy>(std::vector<Proxy>& proxies) {
    std::erase_if(proxies, [&](const Proxy& one) {
      return !one.name.starts_with(prefix) && map.find_member(one.name) == nullptr;
    });
    for (Proxy& one : proxies) {
      if (one.name.starts_with(prefix)) one.name.erase(0, prefix.size());
    }
    std::ranges::sort(proxies, {}, &Proxy::name);
  };
  keep_own(fleet.proxies);
  keep_own(fleet.missing);
  for (ProxyStats& proxy : fleet.proxies) {
    if (!credential.has_pool(proxy.slow_pool)) proxy.slow_pool.clear();
  }
}

}  // namespace quorate::control
