// The agreed settings: single values of a file that the cluster keeps for each pool, so that all
// proxies use the same. The seed, `diff`, `apply`, the reload, `pool set`, `pool export` and the
// status all walk this one table. docs/internals/hacking.md tells how to add a row. Pure.
//
// The kind of a pool (protocol, consistency, replicas, mac_key) and its lists (backends, rules, key
// policies) are agreed too. They have no rows, because each of them changes by rules of its own.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"

namespace quorate::control {

struct AgreedSetting {
  /// A number for kNumber and kMilliseconds. All other types have a text, such as "true".
  using Value = std::variant<uint32_t, std::string>;

  enum class Type : uint8_t {
    kNumber,
    kMilliseconds,  ///< a duration in the file and on the command line
    kBool,
    kWord,      ///< an enumeration of config/choices.h; `--help` lists its words
    kRingName,  ///< the name of a hash or a distribution, which only the proxy checks
    kText,
    kPrefixes,  ///< a list as in JSON; `pool set` also takes "a:,b:"
  };

  /// Says which step of `apply` changes the setting.
  enum class Step : uint8_t {
    kPlain,        ///< no key moves; the status shows these settings
    kConsistency,  ///< the setting changes together with the consistency
    kRing,         ///< keys move, so `pool set` changes no other setting at the same time
  };

  /// What follows from the two members that a row names: the file's, and the map's.
  struct Members {
    Type type;
    std::vector<std::string> words{};  ///< the possible values; empty for a number or a free text
    std::function<Value(const config::PoolSettings&)> in_file{};
    std::function<Value(const cluster::PoolSpec&)> get{};
    /// Returns false, and changes nothing, if the value is none of `words`, or no list.
    std::function<bool(cluster::PoolSpec&, const Value&)> set{};
  };

  std::string key;  ///< in the file
  Members members;
  Step step;
  int position;  ///< orders `pool set --help`, the plan of that command, and the status
  std::string help;

  bool is_number() const {
    return members.type == Type::kNumber || members.type == Type::kMilliseconds;
  }
  /// Returns true for a probe_ key. Only voters read these from the map; other proxies use the
  /// file.
  bool is_of_probes() const;
  /// Returns the option of `pool set`: "--probe-interval".
  std::string flag() const;
  /// Returns the name in the admin API: "probe_interval_ms".
  std::string api_name() const;
  /// Returns the value as a message shows it: 2s, xxh3, "{}".
  std::string message_text(const cluster::PoolSpec& spec) const;
  /// Returns the value as a file has it: "2000ms", "xxh3", true.
  std::string toml_text(const cluster::PoolSpec& spec) const;
  /// Returns the value as JSON: 2000, "xxh3", true.
  std::string json_text(const cluster::PoolSpec& spec) const;
  bool differs(const cluster::PoolSpec& one, const cluster::PoolSpec& other) const {
    return members.get(one) != members.get(other);
  }
};

/// Returns the digits of a number, or the text without quotes.
std::string plain_text(const AgreedSetting::Value& value);

/// Returns the table, in the order of `diff` and `pool export`.
std::span<const AgreedSetting> agreed_settings();
std::span<const AgreedSetting> agreed_settings_by_position();

/// Gives each agreed setting of `spec` the value of the file.
void copy_agreed_settings(const config::PoolSettings& pool, cluster::PoolSpec& spec);

}  // namespace quorate::control
