#include "proxy/control/plan/agreed_settings.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <type_traits>

#include "consensus/base/text.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/schema.h"
#include "proxy/config/text_of.h"

namespace quorate::control {

namespace {

using PrefixValues = std::vector<std::string>;

std::optional<PrefixValues> prefixes_in(std::string_view text) {
  PrefixValues prefixes;
  if (text.starts_with('[')) {
    auto read = common::read_json<PrefixValues>(text);
    if (!read.ok()) return std::nullopt;
    prefixes = std::move(read).value();
  } else {
    do prefixes.emplace_back(base::cut_at(text, ','));
    while (!text.empty());
  }
  // One comma too many must not shard all keys.
  if (prefixes.size() > 1 && std::ranges::contains(prefixes, "")) return std::nullopt;
  return ring::shortest_prefixes(std::move(prefixes));
}

/// Returns the member of `spec`, which may lie one level deeper.
template <class T, class Holder>
auto& member_in_spec(auto& spec, T Holder::* member) {
  if constexpr (std::is_same_v<Holder, cluster::DetectionSpec>) {
    return spec.detection.*member;
  } else if constexpr (std::is_same_v<Holder, ring::PlacementSpec>) {
    return spec.placement.*member;
  } else {
    return spec.*member;
  }
}

template <class T>
AgreedSetting::Type type_of_setting() {
  using enum AgreedSetting::Type;
  if (std::is_same_v<T, uint32_t>) return kNumber;
  if (std::is_same_v<T, base::Duration>) return kMilliseconds;
  if (std::is_same_v<T, bool>) return kBool;
  if (std::is_same_v<T, PrefixValues>) return kPrefixes;
  if (std::is_same_v<T, ring::HashKind> || std::is_same_v<T, ring::Distribution>) return kRingName;
  return std::is_enum_v<T> ? kWord : kText;
}

template <class T>
AgreedSetting::Value setting_value(const T& member) {
  if constexpr (std::is_same_v<T, base::Duration>) {
    return static_cast<uint32_t>(std::chrono::ceil<std::chrono::milliseconds>(member).count());
  } else if constexpr (std::is_same_v<T, bool> || std::is_enum_v<T> ||
                       std::is_same_v<T, PrefixValues>) {
    return config::text_of(member);
  } else {
    return member;
  }
}

/// Returns all values of a bool or an enumeration.
template <class T>
std::vector<T> possible_values() {
  if constexpr (std::is_enum_v<T>) {
    std::vector<T> all;
    for (const auto& choice : config::choices<T>()) all.push_back(choice.value);
    return all;
  } else {
    return {true, false};
  }
}

template <class InFile, class InMap, class Holder>
AgreedSetting::Members members_of(InFile config::PoolSettings::* in_file, InMap Holder::* in_map) {
  static_assert(
      std::is_same_v<InMap,
                     std::conditional_t<std::is_same_v<InFile, base::Duration>, uint32_t, InFile>>,
      "both members have one type, except that the map keeps a duration as milliseconds");
  AgreedSetting::Members members{.type = type_of_setting<InFile>()};
  if constexpr (std::is_same_v<InMap, bool> || std::is_enum_v<InMap>) {
    for (const InMap one : possible_values<InMap>()) members.words.push_back(config::text_of(one));
  }
  members.in_file = [in_file](const config::PoolSettings& pool) {
    return setting_value(pool.*in_file);
  };
  members.get = [in_map](const cluster::PoolSpec& spec) {
    return setting_value(member_in_spec(spec, in_map));
  };
  members.set = [in_map](cluster::PoolSpec& spec, const AgreedSetting::Value& value) {
    if constexpr (std::is_same_v<InMap, bool> || std::is_enum_v<InMap>) {
      const std::vector<InMap> all = possible_values<InMap>();
      const auto is_meant = [&value](InMap one) { return setting_value(one) == value; };
      const auto found = std::find_if(all.begin(), all.end(), is_meant);
      if (found == all.end()) return false;
      member_in_spec(spec, in_map) = *found;
    } else if constexpr (std::is_same_v<InMap, PrefixValues>) {
      const auto prefixes = prefixes_in(std::get<std::string>(value));
      if (!prefixes) return false;
      member_in_spec(spec, in_map) = *prefixes;
    } else {
      member_in_spec(spec, in_map) = std::get<InMap>(value);
    }
    return true;
  };
  return members;
}

}  // namespace

std::span<const AgreedSetting> agreed_settings() {
  using cluster::DetectionSpec;
  using cluster::PoolSpec;
  using config::PoolSettings;
  using ring::PlacementSpec;
  using enum AgreedSetting::Step;
  // clang-format off
  static const std::vector<AgreedSetting> kRows = {
    {"bounded_loss", members_of(&PoolSettings::bounded_loss, &PoolSpec::bounded_loss),
     kConsistency, 1, "async: a primary refuses writes while its replica\nis silent"},
    {"hash", members_of(&PoolSettings::hash, &PlacementSpec::hash),
     kRing, 8, "the hash function of the ring"},
    {"distribution", members_of(&PoolSettings::distribution, &PlacementSpec::distribution),
     kRing, 9, "the kind of the ring"},
    {"hash_tag", members_of(&PoolSettings::hash_tag, &PlacementSpec::hash_tag),
     kRing, 10, "the two characters around a hash tag"},
    {"points", members_of(&PoolSettings::points, &PlacementSpec::points),
     kRing, 11, "points on the ring for each unit of weight"},
    {"sharded_prefixes",
     members_of(&PoolSettings::sharded_prefixes, &PlacementSpec::sharded_prefixes),
     kRing, 13, "spread only these keys over the ring, such as\n"
                "cache:,session: ('': all keys; '[]': none)"},
    {"default_shard", members_of(&PoolSettings::default_shard, &PlacementSpec::default_shard),
     kRing, 14, "the shard or the server that has all other keys"},
    {"on_eject", members_of(&PoolSettings::on_eject, &PoolSpec::on_eject),
     kPlain, 7, "the keys of an ejected backend get errors (keep), move along\n"
                "the ring (rehash), or move to a spare backend (spare)"},
    {"min_up", members_of(&PoolSettings::min_up, &PoolSpec::min_up),
     kPlain, 6, "never eject if fewer backends than this would be left"},
    {"min_copies", members_of(&PoolSettings::min_copies, &PoolSpec::min_copies),
     kPlain, 12, "all: a shard refuses writes while fewer of its servers\n"
                 "are in sync (0: 2 of three or more, and 1 of a pair)"},
    {"readmit_after", members_of(&PoolSettings::readmit_after, &DetectionSpec::readmit_count),
     kPlain, 5, "readmit a backend after this many passed checks in a row"},
    {"probe_interval", members_of(&PoolSettings::probe_interval, &DetectionSpec::interval_ms),
     kPlain, 2, "time between two health checks of each voter, such as 200ms"},
    {"probe_timeout", members_of(&PoolSettings::probe_timeout, &DetectionSpec::deadline_ms),
     kPlain, 3, "connect timeout of a health check, such as 250ms"},
    {"probe_failures", members_of(&PoolSettings::probe_failures, &DetectionSpec::count),
     kPlain, 4, "eject a backend when a majority of voters sees\n"
                "this many failed checks in a row (0: never)"},
  };
  // clang-format on
  return kRows;
}

std::span<const AgreedSetting> agreed_settings_by_position() {
  static const std::vector<AgreedSetting> kRows = [] {
    std::vector<AgreedSetting> rows(agreed_settings().begin(), agreed_settings().end());
    std::ranges::sort(rows, {}, &AgreedSetting::position);
    return rows;
  }();
  return kRows;
}

void copy_agreed_settings(const config::PoolSettings& pool, cluster::PoolSpec& spec) {
  for (const AgreedSetting& setting : agreed_settings())
    setting.members.set(spec, setting.members.in_file(pool));
  spec.placement = pool.placement_spec();  // has the default shard by its name on the ring
}

std::string plain_text(const AgreedSetting::Value& value) {
  const auto* number = std::get_if<uint32_t>(&value);
  return number != nullptr ? std::to_string(*number) : std::get<std::string>(value);
}

bool AgreedSetting::is_of_probes() const { return config::is_probe_key(key); }

std::string AgreedSetting::flag() const {
  std::string text = "--" + key;
  std::ranges::replace(text, '_', '-');
  return text;
}

std::string AgreedSetting::api_name() const {
  return members.type == Type::kMilliseconds ? key + "_ms" : key;
}

std::string AgreedSetting::message_text(const cluster::PoolSpec& spec) const {
  const Value value = members.get(spec);
  if (members.type == Type::kMilliseconds)
    return config::duration_text(std::chrono::milliseconds(std::get<uint32_t>(value)));
  const bool is_quoted = members.type == Type::kWord || members.type == Type::kText;
  return is_quoted ? config::toml_string(plain_text(value)) : plain_text(value);
}

std::string AgreedSetting::toml_text(const cluster::PoolSpec& spec) const {
  std::string text = plain_text(members.get(spec));
  if (members.type == Type::kPrefixes)
    return config::toml_of(prefixes_in(text).value_or(PrefixValues()));
  if (members.type == Type::kNumber || members.type == Type::kBool) return text;
  return config::literal(members.type == Type::kMilliseconds ? text + "ms" : text);
}

std::string AgreedSetting::json_text(const cluster::PoolSpec& spec) const {
  const std::string text = plain_text(members.get(spec));
  const bool is_json =
      is_number() || members.type == Type::kBool || members.type == Type::kPrefixes;
  return is_json ? text : common::write_json(text);
}

}  // namespace quorate::control
