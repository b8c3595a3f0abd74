#include "consensus/cluster/data_mark.h"

#include <algorithm>
#include <charconv>

#include "consensus/base/siphash.h"
#include "consensus/base/text.h"
#include "consensus/cluster/cluster_map.h"

namespace quorate::cluster {
namespace {

constexpr size_t kDigitsOfHalf = 16;
constexpr int kMacBits = 32;

std::string hexadecimal(uint64_t half) {
  std::string digits;
  base::append_number(digits, half, 16);
  return std::string(kDigitsOfHalf - digits.size(), '0') + digits;
}

std::optional<Nonce> parse_cluster(std::string_view text) {
  if (text.size() != 2 * kDigitsOfHalf) return std::nullopt;
  Nonce cluster;
  const char* begin = text.data();
  for (uint64_t* half : {&cluster.high, &cluster.low}) {
    const char* end = begin + kDigitsOfHalf;
    if (std::from_chars(begin, end, *half, 16).ptr != end) return std::nullopt;
    begin = end;
  }
  return cluster;
}

/// Returns true if the servers that should have the data of `origin` have it.
bool is_accounted_for(const ClusterMap& map, const Origin& origin) {
  return std::ranges::all_of(backends_of(map, origin), [&](const Backend* backend) {
    if (backend->state != BackendState::kUp || !backend->join_refusal.text.empty()) return false;
    const Shard* shard = shard_of(map, *backend);
    if (shard == nullptr) return false;
    const ShardReplica* replica = shard->find_replica(backend->serial);
    return replica != nullptr ? replica->stage == ReplicaStage::kInSync
                              : shard->primary == ShardServer{backend->serial, backend->run_id};
  });
}

}  // namespace

std::string to_text(const DataMark& mark) {
  const Origin& origin = mark.origin;
  return std::to_string(mark.view) + ' ' + std::to_string(mark.fence) + ' ' +
         std::to_string(mark.layout) + ' ' + hexadecimal(origin.cluster.high) +
         hexadecimal(origin.cluster.low) + ' ' + std::to_string(number(origin.serial)) + ' ' +
         origin.pool + ' ' + origin.part;
}

std::optional<DataMark> parse_mark(std::string_view text) {
  const std::string_view whole = text;
  const auto view = base::parse_integer<uint32_t>(base::cut_at(text, ' '));
  const auto fence = base::parse_integer<uint32_t>(base::cut_at(text, ' '));
  const auto layout = base::parse_integer<uint64_t>(base::cut_at(text, ' '));
  const auto cluster = parse_cluster(base::cut_at(text, ' '));
  const auto serial = base::parse_integer<uint32_t>(base::cut_at(text, ' '));
  const std::string_view pool = base::cut_at(text, ' ');
  const auto is_name = [](std::string_view name) {
    return !name.empty() && name.size() <= kMaxNameBytes;
  };
  if (!view || !fence || !layout || !cluster || serial.value_or(0) == 0 || !is_name(pool) ||
      !is_name(text) || !std::ranges::all_of(pool, base::is_name_character)) {
    return std::nullopt;
  }
  DataMark mark{*view,
                *fence,
                {*cluster, PoolSerial{*serial}, std::string(pool), std::string(text)},
                *layout};
  // With leading zeros, the first bytes of a huge value could look like a true mark.
  if (to_text(mark) != whole) return std::nullopt;
  return mark;
}

uint64_t data_id_in(std::string_view value, const Nonce& cluster) {
  const std::string name = ' ' + hexadecimal(cluster.high) + '=';
  const size_t at = has_data_ids(value) ? value.rfind(name) : std::string_view::npos;
  if (at == std::string_view::npos) return 0;
  value.remove_prefix(at + name.size());
  return base::parse_integer<uint64_t>(base::cut_at(value, ' ')).value_or(0);
}

std::string with_data_id(std::string_view value, const Nonce& cluster, uint64_t id) {
  const std::string name = hexadecimal(cluster.high) + '=';
  const std::string own = name + std::to_string(id);
  if (base::cut_at(value, ' ') != "ids") value = {};
  std::string others;
  while (!value.empty()) {
    const std::string_view one = base::cut_at(value, ' ');
    if (!one.starts_with(name)) others.append(one).push_back(' ');
  }
  std::string_view kept = others;
  while (kept.size() + own.size() + 4 > kMaxMarkBytes) base::cut_at(kept, ' ');
  return "ids " + std::string(kept) + own;
}

DataMark with_mac(DataMark mark, uint32_t generation, const Nonce& key) {
  mark.layout = key ? uint64_t{generation} << kMacBits : 0;
  if (key) mark.layout |= base::siphash(key.low, key.high, to_text(mark)) >> (64 - kMacBits);
  return mark;
}

bool is_authentic(const DataMark& mark, const Nonce& key) {
  return key && mark == with_mac(mark, generation_of(mark), key);
}

uint32_t generation_of(const DataMark& mark) {
  return mark.view == 0 ? 0 : static_cast<uint32_t>(mark.layout >> kMacBits);
}

std::string to_text(const Claim& claim) {
  if (!claim) return {};
  return "q-" + hexadecimal(claim.cluster) + '-' + std::to_string(claim.generation) + '-' +
         std::to_string(claim.view);
}

Claim parse_claim(std::string_view text) {
  if (base::cut_at(text, '-') != "q") return {};
  const auto cluster = parse_cluster(std::string(base::cut_at(text, '-')) + hexadecimal(0));
  const auto generation = base::parse_integer<uint32_t>(base::cut_at(text, '-'));
  const auto view = base::parse_integer<uint32_t>(text);
  return cluster && generation && view ? Claim{cluster->high, *generation, *view} : Claim();
}

Claim claim_of(const ClusterMap& map, uint32_t view) {
  return map.cluster_version >= 4 ? Claim{map.cluster.high, map.generation, view} : Claim();
}

bool is_of_newer_generation(const ClusterMap& map, const Claim& claim) {
  return claim.cluster == map.cluster.high && claim.generation > map.generation;
}

bool is_of_others(const ClusterMap& map, const Claim& claim) {
  return claim && (claim.cluster != map.cluster.high || is_of_newer_generation(map, claim));
}

Origin origin_of(const ClusterMap& map, const Backend& backend) {
  return {map.cluster, backend.pool, map.pools.at(backend.pool).spec.name,
          shard_name_of(backend.spec)};
}

std::vector<const Backend*> backends_of(const ClusterMap& map, const Origin& origin) {
  if (origin.cluster != map.cluster) return {};
  return servers_of(map, origin.serial, origin.part);
}

bool is_foreign(const ClusterMap& map, const Backend& backend, const Origin& found, uint64_t keys) {
  if (!found || found == origin_of(map, backend) || found == backend.adopted) return false;
  // The mark of a shard or pool that this cluster has removed protects only the keys beside it.
  return keys != 0 || found.cluster != map.cluster || !backends_of(map, found).empty();
}

std::string to_string(const Origin& origin, const Nonce& own) {
  std::string text = origin.part + " of pool " + origin.pool;
  if (origin.cluster == own) return text;
  return text + " of another cluster (" + hexadecimal(origin.cluster.high).substr(0, 8) + ")";
}

std::string refusal_of_foreign(const ClusterMap& map, const Backend& backend, const DataMark& mark,
                               uint64_t keys, std::string_view run_id) {
  const Origin& found = mark.origin;
  for (const Backend* owner : backends_of(map, found)) {
    if (run_id.empty() || !owner->run_id.starts_with(run_id) ||
        owner->join_refusal.foreign.origin || owner->state == BackendState::kEjected) {
      continue;
    }
    return "is the same server as " + map.pools.at(owner->pool).spec.name + '/' + owner->spec.name +
           ": remove one of the two backends";
  }
  const PoolSpec& spec = map.pools.at(backend.pool).spec;
  const std::string whose = "has the data of " + to_string(found, map.cluster);
  const std::string adopt = "quorate pool adopt -p " + spec.name;
  const Shard* shard = shard_of(map, backend);
  const bool has_begun = spec.protocol == Protocol::kRedis && shard != nullptr &&
                         shard->is_open() && !shard->is_provisional;
  if (!trusts_servers(spec.consistency) &&
      (found.cluster != map.cluster || !map.pools.contains(found.serial))) {
    return whose + ", which a byzantine pool cannot use: use another server";
  }
  if (found.cluster != map.cluster) {
    if (has_begun) return whose + ", and its shard serves other data: use another server";
    return whose + ": use another server; or, if that cluster is lost for good, run " + adopt;
  }
  if (!map.pools.contains(found.serial)) {
    return whose + ", which was removed: " +
           (has_begun ? "use another server" : "keep the data with " + adopt) + "; or " +
           advice_to_flush(keys, spec.protocol);
  }
  if (is_accounted_for(map, found)) {
    const Shard* owner = map.pools.at(found.serial).find_shard(found.part);
    const bool is_lost =
        owner != nullptr && std::ranges::any_of(owner->rollbacks, [&](const Rollback& one) {
          return mark.view > one.to_view && mark.view <= one.from_view;
        });
    return whose +
           (is_lost ? ", which has lost these keys in a restart and has gone on without them"
                    : ", which has other servers now") +
           ": use another server, or " + advice_to_flush(keys, spec.protocol);
  }
  return whose + ": give each server its own address again" +
         (found.serial == backend.pool ? ", or keep the new addresses with " + adopt : "");
}

std::string advice_to_flush(uint64_t keys, Protocol protocol) {
  return std::string("save what you need and empty it (") +
         (protocol == Protocol::kRedis ? "FLUSHALL" : "flush_all") + " deletes " +
         std::to_string(keys) + (keys == 1 ? " key)" : " keys)");
}

}  // namespace quorate::cluster
