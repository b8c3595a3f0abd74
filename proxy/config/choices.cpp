#include "proxy/config/choices.h"

#include <array>

namespace quorate::config {
namespace {

/// Returns the names that the placement code gives to the values 0 to `count` - 1.
template <class Enumeration, uint8_t count>
std::array<Choice<Enumeration>, count> named_by_cluster() {
  std::array<Choice<Enumeration>, count> all{};
  for (uint8_t i = 0; i < count; ++i) {
    const auto value = static_cast<Enumeration>(i);
    all[i] = {ring::name_of(value), value};
  }
  return all;
}

}  // namespace

template <>
std::span<const Choice<Protocol>> choices<Protocol>() {
  static constexpr std::array<Choice<Protocol>, 2> kChoices{{
      {"redis", Protocol::kRedis},
      {"memcached", Protocol::kMemcached},
  }};
  return kChoices;
}

template <>
std::span<const Choice<HashKind>> choices<HashKind>() {
  static const auto kChoices = named_by_cluster<HashKind, ring::kHashKinds>();
  return kChoices;
}

template <>
std::span<const Choice<Distribution>> choices<Distribution>() {
  static const auto kChoices = named_by_cluster<Distribution, ring::kDistributions>();
  return kChoices;
}

template <>
std::span<const Choice<LogLevel>> choices<LogLevel>() {
  static constexpr std::array<Choice<LogLevel>, 5> kChoices{{
      {"trace", LogLevel::kTrace},
      {"debug", LogLevel::kDebug},
      {"info", LogLevel::kInfo},
      {"warn", LogLevel::kWarn},
      {"error", LogLevel::kError},
  }};
  return kChoices;
}

template <>
std::span<const Choice<LogFormat>> choices<LogFormat>() {
  static constexpr std::array<Choice<LogFormat>, 2> kChoices{{
      {"logfmt", LogFormat::kLogfmt},
      {"json", LogFormat::kJson},
  }};
  return kChoices;
}

template <>
std::span<const Choice<OnEject>> choices<OnEject>() {
  static constexpr std::array<Choice<OnEject>, 3> kChoices{{
      {"keep", OnEject::kKeep},
      {"rehash", OnEject::kRehash},
      {"spare", OnEject::kSpare},
  }};
  return kChoices;
}

template <>
std::span<const Choice<MemberRole>> choices<MemberRole>() {
  static constexpr std::array<Choice<MemberRole>, 3> kChoices{{
      {"voter", MemberRole::kVoter},
      {"learner", MemberRole::kLearner},
      {"observer", MemberRole::kObserver},
  }};
  return kChoices;
}

template <>
std::span<const Choice<Discovery>> choices<Discovery>() {
  static constexpr std::array<Choice<Discovery>, 3> kChoices{{
      {"none", Discovery::kNone},
      {"sentinel", Discovery::kSentinel},
      {"cluster", Discovery::kCluster},
  }};
  return kChoices;
}

template <>
std::span<const Choice<Reads>> choices<Reads>() {
  static constexpr std::array<Choice<Reads>, 4> kChoices{{
      {"primary", Reads::kPrimary},
      {"replica", Reads::kReplica},
      {"nearest", Reads::kNearest},
      {"early", Reads::kEarly},
  }};
  return kChoices;
}

template <>
std::span<const Choice<Compress>> choices<Compress>() {
  static constexpr std::array<Choice<Compress>, 2> kChoices{{
      {"read", Compress::kRead},
      {"on", Compress::kOn},
  }};
  return kChoices;
}

template <>
std::span<const Choice<RolloutStage>> choices<RolloutStage>() {
  static constexpr std::array<Choice<RolloutStage>, 3> kChoices{{
      {"read", RolloutStage::kRead},
      {"write", RolloutStage::kWrite},
      {"strict", RolloutStage::kStrict},
  }};
  return kChoices;
}

template <>
std::span<const Choice<Resolve>> choices<Resolve>() {
  static constexpr std::array<Choice<Resolve>, 2> kChoices{{
      {"one", Resolve::kOne},
      {"all", Resolve::kAll},
  }};
  return kChoices;
}

template <>
std::span<const Choice<Consistency>> choices<Consistency>() {
  static constexpr std::array<Choice<Consistency>, 5> kChoices{{
      {to_string(Consistency::kNone), Consistency::kNone},
      {to_string(Consistency::kAsync), Consistency::kAsync},
      {to_string(Consistency::kAll), Consistency::kAll},
      {to_string(Consistency::kQuorum), Consistency::kQuorum},
      {to_string(Consistency::kByzantine), Consistency::kByzantine},
  }};
  return kChoices;
}

template <>
std::span<const Choice<tls::Clients>> choices<tls::Clients>() {
  static constexpr std::array<Choice<tls::Clients>, 3> kChoices{{
      {"none", tls::Clients::kNone},
      {"optional", tls::Clients::kOptional},
      {"required", tls::Clients::kRequired},
  }};
  return kChoices;
}

template <>
std::span<const Choice<tls::UserFrom>> choices<tls::UserFrom>() {
  static constexpr std::array<Choice<tls::UserFrom>, 3> kChoices{{
      {"none", tls::UserFrom::kNone},
      {"cn", tls::UserFrom::kCommonName},
      {"san", tls::UserFrom::kAlternativeName},
  }};
  return kChoices;
}

template <>
std::span<const Choice<tls::Version>> choices<tls::Version>() {
  static constexpr std::array<Choice<tls::Version>, 2> kChoices{{
      {"1.2", tls::Version::k12},
      {"1.3", tls::Version::k13},
  }};
  return kChoices;
}

template <>
std::span<const Choice<tls::Verify>> choices<tls::Verify>() {
  static constexpr std::array<Choice<tls::Verify>, 3> kChoices{{
      {"full", tls::Verify::kFull},
      {"ca", tls::Verify::kCa},
      {"none", tls::Verify::kNone},
  }};
  return kChoices;
}

}  // namespace quorate::config
