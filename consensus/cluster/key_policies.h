// Key policies: the prefixes of a pool whose values are compressed or encrypted, have leases or are
// in the near cache, and the state of their rollout. docs/internals/rollout.md says why a prefix
// to compress or encrypt passes its stages one at a time.
//
// Unlike a prefix rule, every matching prefix applies to a key, not only the longest. An exception
// cancels the prefixes of its list that are shorter than itself. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::cluster {

inline constexpr size_t kMaxListedPrefixes = 64;  ///< in one list of a file
inline constexpr size_t kMaxEncryptionKeys = 8;   ///< in one pool
/// Of PoolKeys::asked in all pools of one session. See ListedPrefix::asked_bytes().
inline constexpr size_t kMaxAskedBytes = 16384;

/// Names an encryption key without revealing it (backends/codec/keyring.h).
enum class KeyId : uint32_t {};

enum class Feature : uint8_t { kCompress, kEncrypt };

/// Every stage decodes stored values.
enum class RolloutStage : uint8_t {
  kRead,    ///< new values are stored unchanged
  kWrite,   ///< new values are compressed or encrypted
  kStrict,  ///< only for kEncrypt: a stored value that is not encrypted is an error
};

struct ListedPrefix {
  Feature feature{};
  std::string prefix{};  ///< empty for all keys
  RolloutStage stage{};

  size_t asked_bytes() const { return prefix.size() + 8; }
  bool operator==(const ListedPrefix&) const = default;
};

/// The features that apply to one key, each with the highest stage of the matching prefixes.
struct KeyPolicy {
  std::optional<RolloutStage> compress{};
  std::optional<RolloutStage> encrypt{};

  explicit operator bool() const { return compress || encrypt; }
  std::optional<RolloutStage> stage(Feature feature) const {
    return feature == Feature::kEncrypt ? encrypt : compress;
  }
  bool encrypts() const { return encrypt >= RolloutStage::kWrite; }
  bool compresses() const { return compress >= RolloutStage::kWrite && !encrypts(); }
  bool is_strict() const { return encrypt == RolloutStage::kStrict; }
  /// Returns the key of the file that an error names.
  std::string_view setting() const { return encrypt ? "encrypt_prefixes" : "compress_prefixes"; }
  bool operator==(const KeyPolicy&) const = default;
};

struct KeyPolicies {
  std::vector<ListedPrefix> prefixes{};  ///< ascending by feature, then by prefix
  std::vector<KeyId> key_ids{};          ///< the first key encrypts, and all keys decrypt
  // These lists have no stages. Each is ascending.
  std::vector<std::string> lease_prefixes{};
  std::vector<std::string> near_cache_prefixes{};
  std::vector<std::string> compress_except{};
  std::vector<std::string> encrypt_except{};
  std::vector<std::string> lease_except{};

  /// Returns 1 plus the index of the longest of `lease_prefixes` that applies, or else 0.
  size_t lease_prefix_number(std::string_view key) const;
  bool is_in_near_cache_list(std::string_view key) const;
  bool has(Feature feature) const;
  const std::vector<std::string>& exceptions(Feature feature) const {
    return feature == Feature::kEncrypt ? encrypt_except : compress_except;
  }
  bool has_same_exceptions(const KeyPolicies& other) const;
  /// Returns no policy for a reserved key.
  KeyPolicy of(std::string_view key) const;
  /// Returns the features that apply to any key that begins with `start`.
  KeyPolicy of_any_key(std::string_view start) const;
  /// Returns true if both give each stored value the same form.
  bool has_same_codec(const KeyPolicies& other) const {
    return prefixes == other.prefixes && key_ids == other.key_ids &&
           compress_except == other.compress_except && encrypt_except == other.encrypt_except;
  }
  void sort();

  bool operator==(const KeyPolicies&) const = default;
};

struct ExceptionList {
  const char* key;       ///< in the file, and in the request of `pool rollout`
  const char* list_key;  ///< the list from which it exempts keys
  std::vector<std::string> KeyPolicies::* prefixes;
  std::optional<Feature> feature;  ///< nullopt for leases

  const std::vector<std::string>& in(const KeyPolicies& policies) const {
    return policies.*prefixes;
  }
};

inline constexpr ExceptionList kCompressExceptions{
    "compress_except", "compress_prefixes", &KeyPolicies::compress_except, Feature::kCompress};
inline constexpr ExceptionList kEncryptExceptions{"encrypt_except", "encrypt_prefixes",
                                                  &KeyPolicies::encrypt_except, Feature::kEncrypt};
inline constexpr ExceptionList kLeaseExceptions{"lease_except", "lease_prefixes",
                                                &KeyPolicies::lease_except, std::nullopt};
inline constexpr std::array kExceptionLists{kCompressExceptions, kEncryptExceptions,
                                            kLeaseExceptions};

/// Returns each prefix at which compression or encryption may change, in either of the policies.
/// A key has the policy of its longest such prefix. So what holds for these holds for all keys.
std::set<std::string> boundaries(const KeyPolicies& one, const KeyPolicies& other = {});

/// How far the last change of a pool's KeyPolicies has come.
enum class RolloutState : uint8_t {
  kAdopting,   ///< some sessions may still use the former policies
  kFencing,    ///< the servers are made to refuse the proxies that lack the change
  kComplete,   ///< no proxy can use the former policies
  kRewritten,  ///< since then, `pool reencrypt` has rewritten every value
};

struct Rollout {
  uint64_t epoch = 0;  ///< of the last change; 0 if the pool has the policies of its creation
  RolloutState state = RolloutState::kComplete;
  uint64_t fence = 0;  ///< the epoch of the last change that has reached kFencing
  /// The epoch at which it has reached kFencing. Pool::migration_fence is at least this.
  uint64_t fencing_epoch = 0;
  KeyPolicies former{};      ///< until kComplete: the policies before the change
  std::string problem{};     ///< in kFencing: why a server does not have the fence
  uint64_t codec_epoch = 0;  ///< like `epoch`, for the changes that are not has_same_codec()
  /// Until kComplete: the change has begun in kRewritten, has the same codec, and so ends there.
  bool was_rewritten = false;

  bool is_complete() const { return state >= RolloutState::kComplete; }
  /// Returns the Session::policies_epoch that each session needs before the next state.
  uint64_t awaited_epoch() const {
    return is_complete() ? 0 : state == RolloutState::kAdopting ? epoch : fencing_epoch;
  }
  bool operator==(const Rollout&) const = default;
};

/// Returns eight hexadecimal digits.
std::string to_string(KeyId id);
const char* to_string(RolloutStage stage);

}  // namespace quorate::cluster
