#include "proxy/redis/blocking/standbys.h"

#include <algorithm>
#include <chrono>

#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

/// Begins with cluster::kAckChannelPrefix, so no client sees or uses these channels.
constexpr std::string_view kSetChannelPrefix = "~q:e:w";
constexpr char kClaims = '!';
constexpr char kBits = ':';
constexpr char kProcess = '@';
/// Tells 4,096 workers apart.
constexpr int kWorkerBits = 12;
constexpr size_t kMaxContendedSets = 1024;

/// A standby stays subscribed for so long, because a client that has timed out asks again.
constexpr base::Duration kStandbyLinger = std::chrono::seconds(1);
constexpr base::Duration kContentionMemory = std::chrono::seconds(10);
/// A worker that has more sleepers gives the other proxies their share, but not more often.
constexpr base::Duration kShortestTurn = std::chrono::milliseconds(20);
constexpr base::Duration kPauseAfterError = std::chrono::seconds(1);
constexpr base::Duration kPauseAfterDenial = std::chrono::seconds(60);

std::string channel_of(Standbys::KeySet keys, char kind) {
  return std::string(kSetChannelPrefix) + std::to_string(keys) + kind;
}

/// Returns a channel for each prefix of `bits`, the shortest first.
std::vector<std::string> prefix_channels(Standbys::KeySet keys, uint64_t bits) {
  std::vector<std::string> channels = {channel_of(keys, kBits)};
  for (int i = 0; i < kWorkerBits; ++i)
    channels.push_back(channels.back() + ((bits >> i & 1) != 0 ? '1' : '0'));
  return channels;
}

Standbys::KeySet key_set_of(const link::Pending& pending) {
  return uint64_t{pending.owner.generation} << 32 | pending.owner.place;
}

}  // namespace

// --- sleepers ---

void Standbys::add(KeySet keys, uint32_t sleeper, const Home& home) {
  Set& set = sets_[keys];
  set.home = home;
  set.sleepers.insert(sleeper);
  if (set.is_contended) subscribe(keys, set);
}

void Standbys::remove(KeySet keys, uint32_t sleeper, bool has_popped, uint64_t elements) {
  Set& set = sets_.at(keys);
  const base::Instant now = relay_.turn.now();
  set.sleepers.erase(sleeper);
  const bool is_last = set.sleepers.empty();
  if (link::Link* link = set.link) {
    // A standby that finds an element cannot know whether the active worker is alive.
    const bool passes_on =
        (is_last && !set.is_standby) || (has_popped && now >= set.passed_at + kShortestTurn);
    if (is_last && (has_popped || !set.is_standby)) unsubscribe(keys, set);
    if (passes_on && !is_last && set.is_standby) {
      claim(keys, set);
    } else if (passes_on) {
      set.passed_at = now;
      wake(*link, keys, elements);
    }
  }
  if (!is_last) return;
  if (!set.is_contended) {
    sets_.erase(keys);
    return;
  }
  set.empty_since = now;
  next_sweep_ = std::min(next_sweep_, now + kStandbyLinger);
  relay_.turn.wake_at(next_sweep_);
}

void Standbys::on_time() {
  const base::Instant now = relay_.turn.now();
  if (now >= next_sweep_) {
    next_sweep_ = base::kNever;
    for (auto entry = sets_.begin(); entry != sets_.end();) {
      auto& [keys, set] = *entry;
      const bool is_empty = set.sleepers.empty();
      if (is_empty && now >= set.empty_since + kStandbyLinger) unsubscribe(keys, set);
      const bool is_forgotten = is_empty && now >= set.empty_since + kContentionMemory;
      if (is_empty && !is_forgotten) next_sweep_ = now + kStandbyLinger;
      if (is_forgotten) --contended_;
      entry = is_forgotten ? sets_.erase(entry) : std::next(entry);
    }
  }
  if (next_sweep_ != base::kNever) relay_.turn.wake_at(next_sweep_);
}

// --- requests ---

void Standbys::subscribe(KeySet keys, Set& set) {
  link::Link& link =
      relay_.backends.for_key(relay_.pools[set.home.pool], set.home.key).waits_link();
  if (set.link == &link) return;
  unsubscribe(keys, set);  // the key has a new owner
  if (!is_usable(link) || (!set.is_contended && contended_ == kMaxContendedSets)) return;
  if (!std::exchange(set.is_contended, true)) ++contended_;
  set.link = &link;
  listen(link, keys, "SUBSCRIBE", own_channels(keys));
  claim(keys, set);
}

void Standbys::unsubscribe(KeySet keys, Set& set) {
  if (set.link == nullptr) return;
  listen(*std::exchange(set.link, nullptr), keys, "UNSUBSCRIBE", own_channels(keys));
  set.is_standby = false;
}

void Standbys::claim(KeySet keys, Set& set) {
  const std::string& process = relay_.facts.run_id;
  if (std::exchange(set.is_standby, false)) listen(*set.link, keys, "SUBSCRIBE");
  ++set.open_claims;
  send(*set.link, keys, kClaim, {"PUBLISH", channel_of(keys, kClaims), process});
  if (relay_.facts.pop_order.of_others(set.home.queue, relay_.worker).count != 0)
    send(*set.link, keys, kAnnouncement, {"PUBLISH", channel_of(keys, kProcess) + process, ""});
}

void Standbys::wake(link::Link& link, KeySet keys, uint64_t workers) {
  if (!is_usable(link)) return;
  std::vector<std::string> words = prefix_channels(keys, relay_.random.next());
  words.insert(words.begin(), {std::string(wire::own_spelling("PUBSUB")), "NUMSUB"});
  send(link, keys, kCount, words, std::clamp<uint64_t>(workers, 1, UINT32_MAX));
}

bool Standbys::is_usable(const link::Link& link) const {
  const auto pause = refuses_until_.find(link.backend());
  return link.state() == link::LinkState::kReady && link.takes_commands() &&
         (pause == refuses_until_.end() || relay_.turn.now() >= pause->second);
}

void Standbys::listen(link::Link& link, KeySet keys, std::string_view command,
                      std::vector<std::string> channels) {
  channels.emplace(channels.begin(), command);
  channels.push_back(channel_of(keys, kClaims));
  send(link, keys, kSubscription, channels);
}

void Standbys::send(link::Link& link, KeySet keys, Request request,
                    const std::vector<std::string>& words, uint64_t workers) {
  if (!link.takes_requests()) return;
  std::string bytes;
  wire::append_bulks(bytes, words);
  relay_.requests.send(link, bytes, *this,
                       {.owner = {static_cast<uint32_t>(keys), static_cast<uint32_t>(keys >> 32)},
                        .slot = static_cast<uint32_t>(workers),
                        .detail = link.redis.database,
                        .arrival = relay_.turn.now(),
                        .opcode = request});
}

std::vector<std::string> Standbys::own_channels(KeySet keys) {
  if (bits_ == 0) bits_ = relay_.random.next();
  std::vector<std::string> channels = prefix_channels(keys, bits_);
  channels.push_back(channel_of(keys, kProcess) + relay_.facts.run_id);
  return channels;
}

// --- what the server sends ---

bool Standbys::takes(link::Link& link, const link::ReplyPiece& push) {
  wire::RespCursor cursor(push.view());
  wire::RespElement header;
  wire::RespElement type;
  wire::RespElement channel;
  wire::RespElement payload;
  if (!push.whole() || !cursor.read(header) || !cursor.read(type) || !cursor.read(channel) ||
      !channel.text.starts_with(kSetChannelPrefix) || !cursor.read(payload)) {
    return false;
  }
  const std::string_view name = channel.text.substr(kSetChannelPrefix.size());
  const size_t kind = name.find_first_not_of("0123456789");
  const auto keys = base::parse_integer<KeySet>(name.substr(0, kind));
  if (!keys || kind == std::string_view::npos) return true;
  if (type.text == "message") {
    on_message(link, *keys, name[kind], payload.text);
  } else if (name[kind] == kClaims && !link.pendings().empty()) {
    // In RESP3, SUBSCRIBE has a reply only if it fails. Otherwise it ends with its last push.
    const link::Pending& oldest = link.pendings().front();
    if (oldest.receiver == id() && oldest.opcode == kSubscription)
      relay_.delivery.finish_request(link);
  }
  return true;
}

void Standbys::on_message(link::Link& link, KeySet keys, char kind, std::string_view sender) {
  const auto entry = sets_.find(keys);
  if (entry == sets_.end() || entry->second.link != &link) {
    // The message has crossed the UNSUBSCRIBE, or a busy server has refused that.
    if (kind != kBits) return;
    listen(link, keys, "UNSUBSCRIBE", own_channels(keys));
    return wake(link, keys, 1);
  }
  Set& set = entry->second;
  if (kind == kClaims) {
    // The server's last claim wins, and an open claim of this worker is later than this one.
    if (set.is_standby || set.open_claims != 0 || sender == relay_.facts.run_id) return;
    set.is_standby = true;
    set.passed_at = relay_.turn.now();
    listen(link, keys, "UNSUBSCRIBE");
  } else if (set.sleepers.empty()) {
    unsubscribe(keys, set);
    if (kind == kBits) wake(link, keys, 1);
  } else if (set.is_standby) {
    set.is_standby = false;
    listen(link, keys, "SUBSCRIBE");
    if (kind == kBits) claim(keys, set);
    on_active_(*set.sleepers.begin());
  }
}

void Standbys::on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) {
  if (!piece.whole()) return;
  const link::Pending request = pending;  // a new request moves the others
  const KeySet keys = key_set_of(request);
  const auto entry = sets_.find(keys);
  if (request.opcode == kClaim && entry != sets_.end() && entry->second.open_claims != 0)
    --entry->second.open_claims;
  if (piece.view().starts_with('-')) {
    // A worker that cannot count wakes all.
    if (request.opcode == kCount)
      send(link, keys, kAnnouncement, {"PUBLISH", channel_of(keys, kBits), ""});
    on_refused(link, keys, piece.view());
  } else if (request.opcode == kCount) {
    on_counted(link, request, piece.view());
  } else if (request.opcode == kWake && piece.view() == ":0\r\n") {
    wake(link, keys, request.slot);  // the subscribers have left meanwhile
  }
}

void Standbys::on_counted(link::Link& link, const link::Pending& pending, std::string_view reply) {
  const KeySet keys = key_set_of(pending);
  const auto entry = sets_.find(keys);
  const uint64_t own = entry != sets_.end() && entry->second.link == &link ? 1 : 0;
  wire::RespCursor cursor(reply);
  wire::RespElement channel;
  wire::RespElement count;
  std::string chosen;
  if (!cursor.read(count)) return;
  // Valkey 9.1 may overstate a count above 0. Too few are woken then, and they wake the rest.
  while (cursor.read(channel) && cursor.read(count)) {
    const uint64_t workers = base::parse_integer<uint64_t>(count.text).value_or(0);
    if (workers < (chosen.empty() ? own + 1 : pending.slot)) break;
    chosen = channel.text;
  }
  if (!chosen.empty()) return send(link, keys, kWake, {"PUBLISH", chosen, ""}, pending.slot);
  if (entry == sets_.end() || !entry->second.is_contended) return;
  if (own == 0 && entry->second.link == nullptr && entry->second.sleepers.empty()) {
    --contended_;  // nobody else waits
    sets_.erase(entry);
  }
}

void Standbys::on_refused(link::Link& link, KeySet keys, std::string_view error) {
  const bool is_denied = error.starts_with("-NOPERM") || error.starts_with("-ERR");
  refuses_until_[link.backend()] =
      relay_.turn.now() + (is_denied ? kPauseAfterDenial : kPauseAfterError);
  const auto entry = sets_.find(keys);
  if (entry != sets_.end() && entry->second.link == &link) unsubscribe(keys, entry->second);
}

void Standbys::on_link_closing(const link::Link& link, relay::LinkLoss) {
  if (link.kind() != link::LinkKind::kWaits) return;
  for (auto& [keys, set] : sets_) {
    if (set.link != nullptr && set.link != &link) continue;
    set.link = nullptr;
    set.is_standby = false;
    set.open_claims = 0;
  }
}

}  // namespace quorate::redis
