#include "proxy/control/inspection/stored_data.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "backends/codec/value_codec.h"
#include "consensus/base/format.h"

namespace quorate::control {

namespace {

std::string quoted_name(std::string_view bytes) {
  constexpr size_t kShownBytes = 100;
  return '"' + base::printable(bytes, kShownBytes) + '"';
}

constexpr const char* kKeepTogether =
    "Searches need all of it on one server: set sharded_prefixes to other keys only, or drop the "
    "index";

std::string advice_for_encoded(const KeyLayout& layout, std::string_view key) {
  return fmt::format(
      "The server would index stored bytes, and searches would find nothing: name its hashes in "
      "{}_except, or drop the index",
      layout.spec.policies.of(key).encrypt ? "encrypt" : "compress");
}

}  // namespace

bool KeyLayout::keeps_together(std::string_view prefix) const {
  return has_one_node || !spec.placement.may_shard(prefix);
}

bool KeyLayout::keeps(std::string_view key) const {
  return has_one_node || !spec.placement.is_sharded(key);
}

bool KeyLayout::encodes_hash(std::string_view key) const {
  const cluster::KeyPolicy policy = spec.policies.of(key);
  return policy.encrypt || (policy.compress && compresses_hashes);
}

KeyLayout layout_of(const cluster::ClusterMap& map, const cluster::Pool& pool) {
  KeyLayout layout{.spec = pool.spec, .can_encrypt_hashes = map.cluster_version >= 4};
  if (pool.spec.is_quorum()) return layout;
  const std::vector<cluster::MigrationNode> nodes = cluster::ring_of(map, pool).nodes;
  layout.has_one_node = nodes.size() == 1;
  const std::string node = layout.has_one_node ? nodes[0].name : pool.spec.placement.default_shard;
  if (const cluster::Backend* server = cluster::server_of_node(map, pool, node))
    layout.search_server = server->spec.address;
  return layout;
}

SearchIndex read_index(std::string name, const wire::RespTree& info) {
  SearchIndex index{std::move(name)};
  if (const wire::RespTree* definition = info.find("index_definition")) {
    index.is_of_hashes = definition->text_of("key_type") != "JSON";
    if (const wire::RespTree* prefixes = definition->find("prefixes")) {
      for (const wire::RespTree& one : prefixes->elements) index.prefixes.push_back(one.text);
    }
  }
  if (index.prefixes.empty()) index.prefixes.emplace_back();
  return index;
}

std::optional<SearchIndex> index_in_key(std::string_view key, std::string_view type) {
  if (type != "ft_index0") return std::nullopt;
  SearchIndex index{.name = std::string(key.substr(key.find(':') + 1)),
                    .prefixes = {std::string(key)},
                    .is_in_keys = true};
  for (const char* part : {"ft:", "nm:", "tag:", "geo:"})
    index.prefixes.push_back(part + index.name + "/");
  return index;
}

bool is_module_type(std::string_view type) {
  constexpr size_t kLength = 9;  // Redis demands it of a module, and its own names are shorter
  return type.size() == kLength;
}

std::string named_index(const SearchIndex& index) {
  return "the search index " + quoted_name(index.name);
}

std::optional<std::string> LayoutChange::start_of_listed_keys() const {
  const cluster::KeyPolicies& was = before.spec.policies;
  const cluster::KeyPolicies& is = after.spec.policies;
  std::optional<std::string> start;
  std::set<std::string> prefixes = cluster::boundaries(was, is);
  prefixes.insert(is.lease_prefixes.begin(), is.lease_prefixes.end());
  prefixes.insert(was.lease_except.begin(), was.lease_except.end());
  for (const std::string& prefix : prefixes) {
    const bool matters = (rewrites && (was.of(prefix) || is.of(prefix))) ||
                         (after.encodes_hash(prefix) && !before.encodes_hash(prefix)) ||
                         refusal_for_key(prefix, "list");
    if (!matters) continue;
    if (!start) start = prefix;
    start->erase(std::ranges::mismatch(*start, prefix).in1, start->end());
  }
  return start;
}

bool LayoutChange::spreads_keys() const {
  const auto was_kept = [this](const std::string& prefix) { return before.keeps(prefix); };
  return !after.has_one_node &&
         std::ranges::any_of(after.spec.placement.sharded_prefixes, was_kept);
}

bool LayoutChange::encrypts(std::string_view key) const {
  const cluster::KeyPolicy was = before.spec.policies.of(key);
  const cluster::KeyPolicy is = after.spec.policies.of(key);
  return (is.encrypt && !was.encrypt) || (rewrites && is.encrypts() && !was.is_strict());
}

bool LayoutChange::decompresses(std::string_view key) const {
  return rewrites && before.spec.policies.of(key).compress &&
         !after.spec.policies.of(key).compresses();
}

uint64_t LayoutChange::growth_of_string(std::string_view key, uint64_t size,
                                        std::string_view start) const {
  constexpr uint64_t kOverhead = 64;  // codec::kMaxOverhead, as an allocator rounds it
  const uint64_t plain = decompresses(key) ? codec::decompression_work(start) : 0;
  return plain - std::min(plain, size) +
         (encrypts(key) && !codec::key_id_of(start) ? kOverhead : 0);
}

uint64_t LayoutChange::growth_of_hash(std::string_view key, uint64_t fields) const {
  constexpr uint64_t kOverhead = 128;  // a longer value also ends the compact encoding of its hash
  return encrypts(key) ? std::min<uint64_t>(fields, UINT32_MAX) * kOverhead : 0;
}

std::optional<std::string> LayoutChange::refusal_for_size(const std::string& key, uint64_t size,
                                                          std::string_view start,
                                                          const link::PoolLimits& bounds) const {
  const uint64_t max =
      std::min(bounds.max_value, bounds.max_hooked_reply() - limits::kReplyFraming);
  if (!encrypts(key) || codec::key_id_of(start) || size + codec::kMaxOverhead <= max)
    return std::nullopt;
  return fmt::format(
      "the key {} with {} bytes, and an encrypted value may have at most {}. Name it in "
      "encrypt_except, or see max_value, max_split and max_client_output",
      quoted_name(key), size, max - std::min(max, codec::kMaxOverhead));
}

std::optional<std::string> LayoutChange::refusal_for_key(const std::string& key,
                                                         std::string_view type) const {
  if (type == "string" || type == "none") return std::nullopt;
  const auto refusal = [&](const char* feature, const char* served) {
    return fmt::format(
        "the key {0} of type {1}, and {2}_prefixes serves only {3}. Delete such keys, or name "
        "them in {2}_except",
        quoted_name(key), quoted_name(type), feature, served);
  };
  const cluster::KeyPolicies& was = before.spec.policies;
  const cluster::KeyPolicies& is = after.spec.policies;
  if (is.lease_prefix_number(key) != 0 && was.lease_prefix_number(key) == 0)
    return refusal("lease", "strings");
  if (type == "hash" && after.can_encrypt_hashes) return std::nullopt;
  if (encrypts(key) || (rewrites && is.of(key).encrypts()))
    return refusal("encrypt", after.can_encrypt_hashes ? "strings and hashes" : "strings");
  return std::nullopt;
}

std::optional<std::string> LayoutChange::refusal_for_index(const SearchIndex& index) const {
  for (const std::string& prefix : index.prefixes) {
    const std::string subject = fmt::format(
        "{} {} {}. ", named_index(index), index.is_in_keys ? "in" : "over",
        prefix.empty() ? "all keys" : "the keys that begin with " + quoted_name(prefix));
    if (before.keeps_together(prefix) && !after.keeps_together(prefix))
      return subject + kKeepTogether;
    if (index.is_of_hashes && after.encodes_hash(prefix) && !before.encodes_hash(prefix))
      return subject + advice_for_encoded(after, prefix);
  }
  return std::nullopt;
}

bool LayoutChange::takes_from_index(std::string_view hash) const {
  return (before.keeps(hash) && !after.keeps(hash)) ||
         (after.encodes_hash(hash) && !before.encodes_hash(hash));
}

std::optional<std::string> LayoutChange::refusal_for_document(const SearchIndex& index,
                                                              const std::string& hash) const {
  const auto covers = [&](const std::string& prefix) { return hash.starts_with(prefix); };
  if (!index.is_in_keys && (!index.is_of_hashes || std::ranges::none_of(index.prefixes, covers)))
    return std::nullopt;
  return fmt::format("{}, which {} the hash {}. {}", named_index(index),
                     index.is_in_keys ? "may cover" : "covers", quoted_name(hash),
                     after.encodes_hash(hash) ? advice_for_encoded(after, hash) : kKeepTogether);
}

}  // namespace quorate::control
