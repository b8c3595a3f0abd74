#include "proxy/process/upgrade/protocol.h"

#include <cstdint>

#include "backends/link/selection.h"
#include "consensus/base/fields.h"

namespace quorate::process::upgrade {

namespace {

using base::Is;

/// Tables by id grow to this size.
constexpr uint32_t kMaxBackendId = 1U << 20;
/// A bit in the selection of a MovedClient. So all other clients keep the bytes of format 1, and a
/// release without QUORATE RAW refuses such a client.
constexpr link::Selection kRawClient = 1U << 31;
constexpr link::Selection kSentinelLogin = 1U << 29;
constexpr link::Selection kProxiedClient = 1U << 28;
constexpr link::Selection kAtSentinelPort = 1U << 27;
constexpr link::Selection kHasState = 1U << 26;
constexpr link::Selection kHidesSets = 1U << 25;
constexpr link::Selection kHidesMisses = 1U << 24;

struct UpgradeFormat {
  static void fields(auto& /*io*/, Is<ErrorOutput> auto& /*m*/) {}
  static void fields(auto& /*io*/, Is<Subscribed> auto& /*m*/) {}
  static void fields(auto& /*io*/, Is<Serving> auto& /*m*/) {}
  static void fields(auto& /*io*/, Is<Received> auto& /*m*/) {}

  static void fields(auto& io, Is<Hello> auto& m) {
    io(m.oldest_format, m.newest_format, m.pid, m.release);
    io.require(m.pid > 0 && m.pid <= INT32_MAX);
  }
  static void fields(auto& io, Is<Socket> auto& m) { io(m.key, m.is_lent); }
  static void fields(auto& io, Is<Offer> auto& m) {
    io(m.admin_port, m.token);
    io.list(m.unready, sizeof(uint32_t));
    io.list(m.answering, sizeof(uint32_t));
    io(m.has_log, m.map);
    io.list(m.seeds, sizeof(uint32_t));
    io.list(m.dns_seeds, sizeof(uint32_t));
    io.list(m.backends, sizeof(uint64_t));
  }
  static void fields(auto& io, Is<Offer::Backend> auto& m) {
    io(m.name, m.id);
    io.require(m.id <= kMaxBackendId);
  }
  static void fields(auto& io, Is<ReadySince> auto& m) { io(m.time_ms); }
  static void fields(auto& io, Is<Stages> auto& m) { io(m.encoded); }
  static void fields(auto& io, Is<Databases> auto& m) { io(m.text); }
  static void fields(auto& io, Is<Workloads> auto& m) { io(m.encoded); }
  static void fields(auto& io, Is<Expects> auto& m) { io(m.client_id, m.is_subscribed); }
  static void fields(auto& io, Is<Withdrawn> auto& m) { io(m.client_id); }
  static void fields(auto& io, Is<Waiting> auto& m) { io(m.reason); }
  static void fields(auto& io, Is<Ready> auto& m) { io.list(m.warnings, sizeof(uint32_t)); }
  static void fields(auto& io, Is<Script> auto& m) { io(m.pool, m.body); }
  static void fields(auto& io, Is<Commit::Pause> auto& m) { io(m.pool, m.left_ms, m.writes_only); }
  static void fields(auto& io, Is<Commit> auto& m) {
    io(m.next_client_id);
    io.list(m.pauses, sizeof(uint64_t));
    io(m.has_been_ready);
  }
  static void fields(auto& io, Is<session::MovedClient::Tracking> auto& m) {
    io(m.broadcasts, m.opts_in, m.opts_out, m.skips_own, m.caching, m.lost_target, m.redirect);
    io.list(m.prefixes, sizeof(uint32_t));
  }
  static void fields(auto& io, Is<session::MovedClient> auto& m) {
    using Step = session::MovedClient::Step;
    io(m.pool, m.listener, m.id, m.age_s, m.idle_s);
    io.choice(m.flavor, link::Flavor::kMemcachedBinary);
    link::Selection selection =
        m.selection | (m.is_raw ? kRawClient : 0) | (m.has_sentinel_login ? kSentinelLogin : 0) |
        (m.at_sentinel_port ? kAtSentinelPort : 0) | (m.peer.ip_bytes != 0 ? kProxiedClient : 0) |
        (m.has_state() ? kHasState : 0) | (m.hides_sets ? kHidesSets : 0) |
        (m.hides_misses ? kHidesMisses : 0);
    io(selection, m.failed_logins, m.flavor_known, m.authenticated, m.replies_off,
       m.skip_next_reply, m.has_written, m.has_uncounted_write, m.user, m.name, m.library_name,
       m.library_version, m.no_evict, m.follows_redirects, m.unread, m.tls);
    if ((selection & kProxiedClient) != 0) {
      for (auto& byte : m.peer.ip) io(byte);
      io(m.peer.port, m.peer.ip_bytes);
      io.require(m.peer.ip_bytes == 4 || m.peer.ip_bytes == 16);
    }
    if ((selection & kHasState) != 0) {
      io.choice(m.step, Step::kAnnounced);
      io(m.topics.of_pool, m.topics.of_sentinel, m.topics.monitors, m.watch_lost, m.is_in_multi,
         m.is_redirect_target);
      bool tracks = m.tracking.has_value();
      auto tracking = m.tracking.value_or(session::MovedClient::Tracking{});
      io(tracks, tracking);
      if (tracks) io.assign(m.tracking, tracking);
    }
    io.assign(m.selection, selection & ~(kRawClient | kSentinelLogin | kProxiedClient |
                                         kAtSentinelPort | kHasState | kHidesSets | kHidesMisses));
    io.assign(m.has_sentinel_login, (selection & kSentinelLogin) != 0);
    io.assign(m.at_sentinel_port, (selection & kAtSentinelPort) != 0);
    io.assign(m.is_raw, (selection & kRawClient) != 0);
    io.assign(m.hides_sets, (selection & kHidesSets) != 0);
    io.assign(m.hides_misses, (selection & kHidesMisses) != 0);
    io.require((link::with_database(m.selection, 0) & ~(link::kNoTouch | link::kImportSource)) ==
               0);
    io.require(link::database_of(m.selection) < link::kOpenDatabase);
    io.require(m.unread.size() <= (m.step == Step::kAnnouncement
                                       ? session::MovedClient::kMaxSubscribeBytes
                                       : session::MovedClient::kMaxBytes));
  }
};

}  // namespace

std::string encode(const Message& message) { return base::encode_fields<UpgradeFormat>(message); }

base::Result<Message, base::DecodeError> decode(std::string_view bytes) {
  return base::decode_fields<UpgradeFormat, Message>(bytes);
}

}  // namespace quorate::process::upgrade
