// The words that stand for an enumeration in the file, in messages and in metrics.
#pragma once

#include <array>
#include <span>
#include <string_view>
#include <type_traits>

#include "consensus/base/assert.h"
#include "proxy/config/settings.h"

namespace quorate::config {

template <class Enumeration>
struct Choice {
  std::string_view text;
  Enumeration value;
};

/// Each enumeration has a table of its own below.
template <class Enumeration>
inline constexpr auto kChoices = nullptr;

template <>
inline constexpr auto kChoices<Protocol> = std::to_array<Choice<Protocol>>({
    {"redis", Protocol::kRedis},
    {"memcached", Protocol::kMemcached},
});

template <>
inline constexpr auto kChoices<LogLevel> = std::to_array<Choice<LogLevel>>({
    {"trace", LogLevel::kTrace},
    {"debug", LogLevel::kDebug},
    {"info", LogLevel::kInfo},
    {"warn", LogLevel::kWarn},
    {"error", LogLevel::kError},
});

template <>
inline constexpr auto kChoices<LogFormat> = std::to_array<Choice<LogFormat>>({
    {"logfmt", LogFormat::kLogfmt},
    {"json", LogFormat::kJson},
});

template <>
inline constexpr auto kChoices<OnEject> = std::to_array<Choice<OnEject>>({
    {"keep", OnEject::kKeep},
    {"rehash", OnEject::kRehash},
    {"spare", OnEject::kSpare},
});

template <>
inline constexpr auto kChoices<MemberRole> = std::to_array<Choice<MemberRole>>({
    {"voter", MemberRole::kVoter},
    {"learner", MemberRole::kLearner},
    {"observer", MemberRole::kObserver},
});

template <>
inline constexpr auto kChoices<OperatorRole> = std::to_array<Choice<OperatorRole>>({
    {"read", OperatorRole::kRead},
    {"drain", OperatorRole::kDrain},
    {"all", OperatorRole::kAll},
});

template <>
inline constexpr auto kChoices<Discovery> = std::to_array<Choice<Discovery>>({
    {"none", Discovery::kNone},
    {"sentinel", Discovery::kSentinel},
    {"cluster", Discovery::kCluster},
});

template <>
inline constexpr auto kChoices<Reads> = std::to_array<Choice<Reads>>({
    {"primary", Reads::kPrimary},
    {"replica", Reads::kReplica},
    {"nearest", Reads::kNearest},
    {"early", Reads::kEarly},
});

template <>
inline constexpr auto kChoices<Compress> = std::to_array<Choice<Compress>>({
    {"read", Compress::kRead},
    {"on", Compress::kOn},
});

template <>
inline constexpr auto kChoices<RolloutStage> = std::to_array<Choice<RolloutStage>>({
    {"read", RolloutStage::kRead},
    {"write", RolloutStage::kWrite},
    {"strict", RolloutStage::kStrict},
});

template <>
inline constexpr auto kChoices<Resolve> = std::to_array<Choice<Resolve>>({
    {"one", Resolve::kOne},
    {"all", Resolve::kAll},
});

template <>
inline constexpr auto kChoices<Consistency> = std::to_array<Choice<Consistency>>({
    {to_string(Consistency::kNone), Consistency::kNone},
    {to_string(Consistency::kAsync), Consistency::kAsync},
    {to_string(Consistency::kAll), Consistency::kAll},
    {to_string(Consistency::kQuorum), Consistency::kQuorum},
    {to_string(Consistency::kByzantine), Consistency::kByzantine},
});

template <>
inline constexpr auto kChoices<tls::Clients> = std::to_array<Choice<tls::Clients>>({
    {"none", tls::Clients::kNone},
    {"optional", tls::Clients::kOptional},
    {"required", tls::Clients::kRequired},
});

template <>
inline constexpr auto kChoices<tls::UserFrom> = std::to_array<Choice<tls::UserFrom>>({
    {"none", tls::UserFrom::kNone},
    {"cn", tls::UserFrom::kCommonName},
    {"san", tls::UserFrom::kAlternativeName},
});

template <>
inline constexpr auto kChoices<tls::Version> = std::to_array<Choice<tls::Version>>({
    {"1.2", tls::Version::k12},
    {"1.3", tls::Version::k13},
});

template <>
inline constexpr auto kChoices<tls::Verify> = std::to_array<Choice<tls::Verify>>({
    {"full", tls::Verify::kFull},
    {"ca", tls::Verify::kCa},
    {"none", tls::Verify::kNone},
});

/// Returns the values that the file accepts, with their words, in the order that messages use.
template <class Enumeration>
std::span<const Choice<Enumeration>> choices() {
  constexpr bool kIsHash = std::is_same_v<Enumeration, HashKind>;
  if constexpr (kIsHash || std::is_same_v<Enumeration, Distribution>) {
    // The placement code has the names of these two.
    static const auto kNamed = [] {
      std::array<Choice<Enumeration>, kIsHash ? ring::kHashKinds : ring::kDistributions> all{};
      for (size_t i = 0; i < all.size(); ++i) {
        const auto value = static_cast<Enumeration>(i);
        all[i] = {ring::name_of(value), value};
      }
      return all;
    }();
    return kNamed;
  } else {
    return kChoices<Enumeration>;
  }
}

template <class Enumeration>
std::string_view choice_text(Enumeration value) {
  for (const auto& choice : choices<Enumeration>()) {
    if (choice.value == value) return choice.text;
  }
  ASSERT(!"an enumerator without a word");
  return {};
}

}  // namespace quorate::config
