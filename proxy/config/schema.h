// The schema: every key of the file, with its type, range, default and reload behaviour. The
// reader, "did you mean", the printer, the diff and the test of conf/quorate.toml all walk these
// tables, so they cannot disagree.
//
// A key has the type and the default of the member that it fills. checks/ has the cross-checks. The
// members are in settings.h, and the limits of a pool in backends/link/pool_limits.h.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "proxy/config/settings.h"

namespace quorate::config {

/// The moment at which a changed value takes effect.
enum class Reload : uint8_t {
  kLive,     ///< at once
  kDrain,    ///< for new connections; old connections finish their requests and are replaced
  kAgreed,   ///< when the cluster creates the pool; after that, only a command changes the value
  kRestart,  ///< in the next process: after `quorate upgrade` or a restart
};

/// An inclusive range: nanoseconds for durations, bytes for sizes. `zero` also allows 0.
struct Range {
  uint64_t least = 0;
  uint64_t max = std::numeric_limits<uint64_t>::max();
  bool zero = false;

  bool holds(uint64_t value) const {
    return (value >= least && value <= max) || (zero && value == 0);
  }
};

/// Validates a string. Returns the error message, or nullopt.
using TextValidator = std::optional<std::string> (*)(std::string_view text);

/// The word that stands in place of a profile's name for a connection without TLS.
inline constexpr std::string_view kNoTls = "none";
inline constexpr std::string_view kTableOfTlsKeys = "[tls.NAME]";

/// An entry of a pool's `listen` that is written as a table. Settings keep it as one Address.
struct ListenerTable {
  Address address{};
  tls::Choice tls{};
  SecretKeys secrets{};
};

/// A pointer to the member that a key fills; each kind of table lists the types it has.
template <class Owner, class... Types>
using MemberOf = std::variant<Types Owner::*...>;

template <class Owner>
struct FieldTypes;
template <>
struct FieldTypes<Settings> {
  using Type = MemberOf<Settings, bool, uint32_t, uint64_t, Duration>;
};
template <>
struct FieldTypes<LogSettings> {
  using Type = MemberOf<LogSettings, LogLevel, LogFormat, std::string>;
};
template <>
struct FieldTypes<AdminSettings> {
  using Type = MemberOf<AdminSettings, std::optional<Address>, std::vector<std::string>,
                        std::vector<OperatorSettings>, tls::Choice>;
};
template <>
struct FieldTypes<OperatorSettings> {
  using Type = MemberOf<OperatorSettings, std::string, OperatorRole>;
};
template <>
struct FieldTypes<ClusterSettings> {
  using Type = MemberOf<ClusterSettings, bool, uint32_t, Duration, std::string, MemberRole,
                        std::optional<Address>, std::vector<BootstrapMember>, std::vector<Address>,
                        tls::Choice>;
};
template <>
struct FieldTypes<CredentialSettings> {
  using Type = MemberOf<CredentialSettings, std::string, std::vector<std::string>>;
};
template <>
struct FieldTypes<TlsSettings> {
  using Type =
      MemberOf<TlsSettings, std::string, tls::Clients, tls::UserFrom, tls::Version, tls::Verify>;
};
template <>
struct FieldTypes<ListenerTable> {
  using Type = MemberOf<ListenerTable, Address, tls::Choice>;
};
template <>
struct FieldTypes<PoolSettings> {
  template <class... Types>
  using LimitOrMember =
      std::variant<bool PoolLimits::*, uint32_t PoolLimits::*, uint64_t PoolLimits::*,
                   Duration PoolLimits::*, Types PoolSettings::*...>;
  using Type = LimitOrMember<bool, std::optional<bool>, uint32_t, Duration, FileMode, std::string,
                             Protocol, Consistency, HashKind, Distribution, OnEject, Discovery,
                             Reads, Resolve, Compress, RolloutStage, std::vector<Address>,
                             std::optional<Address>, std::vector<BackendSettings>,
                             std::vector<RuleSettings>, std::vector<std::string>, tls::Choice>;
};
template <>
struct FieldTypes<RuleSettings> {
  using Type = MemberOf<RuleSettings, std::string, Consistency>;
};
template <>
struct FieldTypes<BackendSettings> {
  using Type = MemberOf<BackendSettings, bool, uint32_t, std::optional<uint32_t>, std::string,
                        Address, std::optional<Address>>;
};

/// Returns the field of `owner` that `member` points to. A pool's limits lie one level deeper.
template <class Owner, class T, class Holder>
auto& field_of(Owner& owner, T Holder::* member) {
  if constexpr (std::is_same_v<Holder, PoolLimits>) {
    return owner.limits.*member;
  } else {
    return owner.*member;
  }
}

/// The properties of a key that do not depend on its table.
struct KeyTraits {
  Reload reload = Reload::kLive;
  std::string_view fixed_because{};   ///< the reason for Reload::kRestart
  Range range{};                      ///< for numbers, durations and sizes
  std::string_view range_note{};      ///< appended to an out-of-range message
  TextValidator validator = nullptr;  ///< for strings
  bool required = false;
  bool may_be_empty = false;       ///< for lists
  bool takes_listeners = false;    ///< an address of the list may be a ListenerTable
  bool secret = false;             ///< the value is never shown
  bool moves_keys = false;         ///< a change sends some keys of the pool to other backends
  std::optional<Protocol> only{};  ///< the protocol that has this key
};

template <class Owner>
struct Key {
  std::string_view name;
  FieldTypes<Owner>::Type member;  ///< determines the type of the value
  KeyTraits traits{};
  /// The key's name in the previous release. The reader still accepts it, and nothing prints it.
  std::string_view former_name{};
};

/// Returns the keys of one kind of table, in the order of conf/quorate.toml.
template <class Owner>
std::span<const Key<Owner>> keys_of();

template <class Owner>
std::vector<std::string_view> names_of_keys() {
  std::vector<std::string_view> names;
  for (const Key<Owner>& key : keys_of<Owner>()) names.push_back(key.name);
  return names;
}

/// Returns true for a pool's probe_interval, probe_timeout and probe_failures.
inline bool is_probe_key(std::string_view name) {
  return name == "probe_interval" || name == "probe_timeout" || name == "probe_failures";
}

/// Returns quorate's key for another program's key ("backends" for "servers"), or an empty view.
std::string_view foreign_key(std::string_view name);

/// Returns the table that has this key, such as "[log]", or an empty string.
std::string table_of_key(std::string_view name);

/// Returns the range for a message: "0 to 1024", "1ms to 1h, or 0s".
std::string range_text(const Range& range, std::string (*text_of)(uint64_t));

}  // namespace quorate::config
