#include "tests/conversation/relay/stage.h"

#include <algorithm>

#include "backends/redis/connection_names.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/blocking/pop_queues.h"
#include "proxy/redis/dialect.h"
#include "proxy/redis/quorum/quorum_links.h"
#include "proxy/relay/shared/item_routes.h"
#include "tests/conversation/relay/exit_words.h"
#include "tests/conversation/relay/stats_words.h"

namespace quorate::conversation {

using link::Flavor;
using simulation::Socket;

namespace {

std::string_view next_word(std::string_view& text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  const std::string_view word = text.substr(0, text.find(' '));
  text.remove_prefix(word.size());
  while (text.starts_with(' ')) text.remove_prefix(1);
  return word;
}

std::vector<std::string_view> split(std::string_view text, std::string_view separator) {
  std::vector<std::string_view> parts;
  while (true) {
    const size_t at = text.find(separator);
    parts.push_back(text.substr(0, at));
    if (at == std::string_view::npos) return parts;
    text.remove_prefix(at + separator.size());
  }
}

base::Duration duration_of(std::string_view text) {
  const size_t digits = text.find_first_not_of("0123456789");
  const auto number = base::parse_integer<int64_t>(text.substr(0, digits)).value_or(0);
  const std::string_view unit = digits == std::string_view::npos ? "" : text.substr(digits);
  if (unit == "s") return std::chrono::seconds(number);
  if (unit == "us") return std::chrono::microseconds(number);
  return std::chrono::milliseconds(number);
}

uint64_t size_of(std::string_view text) {
  return text == "all" ? SIZE_MAX : base::parse_integer<uint64_t>(text).value_or(0);
}

bool is_number(std::string_view text) { return base::parse_integer<uint64_t>(text).has_value(); }

/// Returns the routes of a migration that adds the last backend, or nullptr if none runs.
std::shared_ptr<const relay::ItemRoutes> item_routes(
    const relay::PoolPlan& settings, std::vector<simulation::BackendSpec> backends) {
  if (!settings.migration.state) return nullptr;
  const auto ring = [&](bool has_last) {
    backends.back().on_ring = has_last;
    const auto pool = simulation::make_plan(settings, backends)->pools[0];
    return relay::ItemRoutes::Ring{pool->placement,
                                   {pool->nodes.begin(), pool->nodes.end() - (has_last ? 0 : 1)}};
  };
  return std::make_shared<const relay::ItemRoutes>(relay::ItemRoutes{
      ring(false), ring(true), settings.migration.state == cluster::MigrationState::kCleaning});
}

}  // namespace

Stage::Stage() = default;
Stage::~Stage() = default;

std::vector<std::string> Stage::perform(std::string_view line) {
  said_.clear();
  if (!understand(line)) {
    say("? not understood");
    return std::move(said_);
  }
  if (loop_ != nullptr && !together_) {
    pump();
    loop_->check_invariants();
  }
  return std::move(said_);
}

bool Stage::understand(std::string_view line) {
  // The sender's name ends at the first < or >, as in "1/3>> text".
  const size_t arrow = line.find_first_of("<>");
  const size_t blank = line.find(' ');
  if (arrow != std::string_view::npos && arrow < blank) {
    const bool raw = line.substr(arrow).starts_with(">>") || line.substr(arrow).starts_with("<<");
    std::string_view text = line.substr(arrow + (raw ? 2 : 1));
    if (text.starts_with(' ')) text.remove_prefix(1);
    return loop_ != nullptr && speak(line.substr(0, arrow), text, raw);
  }
  if (replicas_ != nullptr && line == "reconfigure") {
    replicas_->reconfigure();
    loop_->adopt(replicas_->plan_from(loop_->core().pools.plan()));
    return true;
  }
  if (replicas_ != nullptr && line == "no leader") {
    loop_->core().facts.has_leader = false;
    return true;
  }
  const std::string_view who = next_word(line);
  if (who == "pool") {
    make_pool(line);
    return true;
  }
  if (loop_ == nullptr) return false;
  if (who == "time") {
    let_pass(duration_of(line));
    for (const relay::FinishedExit& exit : loop_->relay().take_finished_exits()) {
      say("pool " + std::to_string(exit.pool) + " is done");
    }
  } else if (who == "leaves" || who == "goes") {
    const auto id = static_cast<cluster::PoolId>(size_of(next_word(line)));
    const relay::ServingPlan& plan = loop_->core().pools.plan();
    loop_->adopt(who == "goes" ? without_pool(plan, id) : with_exit(plan, id, duration_of(line)));
  } else if (who == "adopted?") {
    say(loop_->relay().has_old_policies() ? "not yet" : "yes");
  } else if (who == "forward") {
    take_forward(size_of(line));
  } else if (who == "sleeper") {
    relay::PopOrder& order = loop_->core().facts.pop_order;
    order.publish(redis::PopQueues::Name{.key = std::string(line)}.hash(), loop_->core().worker + 1,
                  {1, order.take_ticket()});
  } else if (who == "together") {
    together_ = true;
  } else if (who == "apart") {
    together_ = false;
    loop_->flush();
  } else if (who == "drain") {
    loop_->drain();
  } else if (who == "max_memory") {
    loop_->core().facts.memory.limit = size_of(line);
  } else if (who == "resident") {
    loop_->measure(size_of(line));
  } else if (who == "other") {
    relay::ProcessFacts& facts = loop_->core().facts;
    facts.workers = 2;
    facts.memory.surveys[1].time = loop_->now();
    facts.memory.surveys[1].highest_rank = size_of(line);
  } else if (who == "news") {
    return tell_news(line);
  } else if (who == "show") {
    show();
  } else if (who == "stats") {
    said_ = show_stats(loop_->core());
  } else if (who == "samples") {
    said_ = show_samples(loop_->core().meter.take_samples());
  } else if (who == "record") {
    said_ = show_recorded(loop_->relay().record_traffic(size_of(line), loop_->now()));
  } else if (who == "busy") {
    make_busy(loop_->core().pools[0].sampler, loop_->now());
  } else {
    return act(who, line);
  }
  return true;
}

// --- the plan ---

/// "a:,b:" has two prefixes, "*" is the empty prefix, and "" is the empty list.
static std::vector<std::string> list_of(std::string_view text) {
  if (text == "*") return {""};
  std::vector<std::string> list;
  while (!text.empty()) list.emplace_back(base::cut_at(text, ','));
  return list;
}

void Stage::set_policies(std::string_view name, std::string_view value) {
  if (name == "keys") {
    settings_.keyring = {};
    settings_.policies.key_ids.clear();
    for (const char letter : value) {
      const codec::KeyId id{0x6B'65'79'00 + static_cast<uint32_t>(letter)};  // "key" and the letter
      settings_.policies.key_ids.push_back(id);
      if (letter == '?') {
        settings_.keyring.missing.push_back(id);
      } else {
        settings_.keyring.keys.push_back({id, {static_cast<uint8_t>(letter)}});
      }
    }
    return;
  }
  using enum cluster::RolloutStage;
  const auto feature = name == "encrypt" ? cluster::Feature::kEncrypt : cluster::Feature::kCompress;
  const std::string_view prefix = value.substr(0, value.find('@'));
  auto stage = feature == cluster::Feature::kEncrypt ? kStrict : kWrite;
  if (value.ends_with("@read")) stage = kRead;
  if (value.ends_with("@write")) stage = kWrite;
  auto& prefixes = settings_.policies.prefixes;
  std::erase_if(prefixes,
                [&](const auto& one) { return one.feature == feature && one.prefix == prefix; });
  if (!value.ends_with("@off")) prefixes.push_back({feature, std::string(prefix), stage});
}

void Stage::set_logins(std::string_view names) {
  std::string text = "user default off\n";
  while (!names.empty())
    text.append("user ").append(base::cut_at(names, ',')).append(" on nopass ~* &* +@all\n");
  settings_.users = wire::parse_acl_users(text).value();
}

bool Stage::set_option(std::string_view name, std::string_view value) {
  const auto number = [value] { return base::parse_integer<uint32_t>(value).value_or(0); };
  if (name == "connections")
    settings_.limits.connections = number();
  else if (name == "sequence")
    has_sequence_ = value == "yes";
  else if (name == "min_copies")
    shard_words_.min_copies = number();
  else if (name == "user_connections")
    settings_.limits.user_connections = number();
  else if (name == "side_connections")
    settings_.limits.side_connections = number();
  else if (name == "pinned_connections")
    settings_.limits.pinned_connections = number();
  else if (name == "connect_timeout")
    settings_.limits.connect_timeout = duration_of(value);
  else if (name == "busy_timeout")
    settings_.limits.busy_timeout = duration_of(value);
  else if (name == "request_timeout")
    settings_.limits.request_timeout = duration_of(value);
  else if (name == "backoff")
    settings_.limits.reconnect_backoff = duration_of(value);
  else if (name == "backoff_max")
    settings_.limits.reconnect_backoff_max = duration_of(value);
  else if (name == "idle")
    settings_.limits.client_idle_timeout = duration_of(value);
  else if (name == "unfinished_timeout")
    settings_.limits.unfinished_timeout = duration_of(value);
  else if (name == "preconnect")
    settings_.limits.preconnect = value == "yes";
  else if (name == "check_script_keys")
    settings_.limits.check_script_keys = value == "yes";
  else if (name == "replay_deletes")
    settings_.limits.replay_deletes = value == "yes";
  else if (name == "busy_threshold")
    busy_threshold_ = value;
  else if (name == "close_on_failure")
    settings_.closes_on_failure = value == "yes";
  else if (name == "fails_over")
    settings_.fails_over = value == "yes";
  else if (name == "max_pipeline")
    settings_.limits.max_pipeline = number();
  else if (name == "max_clients")
    settings_.limits.max_clients = number();
  else if (name == "max_value")
    settings_.limits.max_value = number();
  else if (name == "max_split")
    settings_.limits.max_split = number();
  else if (name == "max_client_output")
    settings_.limits.max_client_output = number();
  else if (name == "password")
    settings_.password = value;
  else if (name == "follows")
    settings_.follows_servers = settings_.by_slot = value == "yes";
  else if (name == "sentinel")
    settings_.follows_servers = value == "yes";
  else if (name == "quorum" && value == "yes")
    replicas_ = std::make_unique<Replicas>(3);
  else if (name == "consistency")
    set_consistency(value);
  else if (name == "reads")
    set_reads(value);
  else if (name == "rule")
    rule_words_.read(value);
  else if (name == "compress" || name == "encrypt" || name == "keys")
    set_policies(name, value);
  else if (name == "sharded")
    settings_.placement = ring::Placement::build(
        {.hash_tag = "{}", .sharded_prefixes = list_of(value), .default_shard = "B"}, {});
  else if (name == "leases")
    settings_.policies.lease_prefixes = list_of(value);
  else if (name == "near_cache")
    settings_.policies.near_cache_prefixes = list_of(value);
  else if (name == "admit_after")
    settings_.limits.near_cache_admit_after = number();
  else if (name == "max_staleness")
    settings_.limits.near_cache_max_staleness = duration_of(value);
  else if (name == "sync_markers")
    shows_sync_markers_ = value == "shown";
  else if (name == "run_ids")
    hides_run_ids_ = value == "asked";
  else if (name == "migration")
    set_migration(value);
  else if (name == "fence")
    settings_.migration.fence = number();
  else if (name == "rollout")
    settings_.rollout.epoch = number();
  else if (name == "fencing")
    set_fencing(number());
  else if (name == "cluster_version")
    cluster_version_ = static_cast<cluster::ClusterVersion>(number());
  else if (name == "observer")
    is_observer_ = value == "yes";
  else if (name == "epoch")
    settings_.epoch = number();
  else if (name == "users")
    settings_.users = wire::parse_acl_users("user app on >" + std::string(value)).value();
  else if (name == "logins")
    set_logins(value);
  else if (name == "operators" && value == "yes")
    settings_.users = wire::parse_acl_users("user default on nopass ~* &* +@all").value();
  else if (name == "replica")
    found_replicas_ = value;
  else if (name == "reuses")
    backend_reuses_ = number();
  else if (name == "fence_item" && value == "yes")
    settings_.fence_item = "~q:fence:p";
  else if (name == "version")
    redis_version_ = value;
  else if (name == "backend_user")
    backend_user_ = value;
  else if (name == "backend_password")
    backend_password_ = value;
  else if (name == "backend_database")
    backend_database_ = static_cast<uint16_t>(number());
  else
    return false;
  return true;
}

void Stage::set_consistency(std::string_view mode) {
  has_shards_ = true;
  settings_.consistency = mode == "all"     ? cluster::Consistency::kAll
                          : mode == "async" ? cluster::Consistency::kAsync
                                            : cluster::Consistency::kNone;
}

void Stage::set_reads(std::string_view from) {
  settings_.reads_from_replicas = from == "replica";
  settings_.reads_early = from == "early";
}

void Stage::set_migration(std::string_view state) {
  using enum cluster::MigrationState;
  relay::MigrationPlan& migration = settings_.migration;
  if (settings_.protocol == cluster::Protocol::kRedis) migration.fence_name = "p";
  migration.state.reset();
  if (state != "none")
    migration.state = state == "copying" ? kCopying : state == "paused" ? kPaused : kCleaning;
  migration.has_begun_any = migration.has_begun_any || migration.state;
  ++settings_.epoch;
}

void Stage::take_forward(uint64_t adopted_epoch) {
  relay::Forward forward;
  forward.header.pool = loop_->core().pools[0].plan->replica_table->pool();
  if (adopted_epoch != 0) base::put(forward.bytes.append("E"), adopted_epoch);
  loop_->redis_dialect().quorum_driver().forwards().on_forward(forward);
  const auto replies = std::exchange(loop_->core().turn.forwards, {});
  say(replies.back().bytes == redis::Forwards::no_room() ? "refused" : "passes the fence");
}

void Stage::set_fencing(uint64_t epoch) {
  settings_.rollout.fence = settings_.rollout.epoch;
  settings_.rollout.fencing_epoch = epoch;
  if (!settings_.migration.fence_name.empty()) settings_.migration.fence = epoch;
}

void Stage::make_pool(std::string_view text) {
  const std::string_view protocol = next_word(text);
  if (loop_ == nullptr) {
    settings_ = simulation::default_settings(protocol == "redis" ? cluster::Protocol::kRedis
                                                                 : cluster::Protocol::kMemcached);
  }
  std::vector<simulation::BackendSpec> backends;
  std::vector<std::string_view> words;
  while (!text.empty()) {
    const std::string_view word = next_word(text);
    const size_t equals = word.find('=');
    if (equals != std::string_view::npos) {
      if (!set_option(word.substr(0, equals), word.substr(equals + 1))) {
        say("? no option " + std::string(word));
      }
      continue;
    }
    words.push_back(word);
    const std::string_view state = word.substr(1);
    backends.push_back({.letter = word[0],
                        .ejected = state.starts_with('!'),
                        .on_ring = state != "!rehash" && state != "."});
  }
  if (has_shards_) backends = shard_words_.read(words, settings_);
  for (relay::ShardPlan& shard : settings_.shards) shard.has_sequence = has_sequence_;
  for (const char letter : found_replicas_) {
    backends.push_back({.letter = letter, .is_member = false});
    settings_.replicas = {{static_cast<cluster::BackendId>(letter - 'A')}};
  }
  for (auto& backend : backends) {
    backend.reuses = backend_reuses_;
    backend.user = backend_user_;
    backend.password = backend_password_;
    backend.database = backend_database_;
  }
  if (settings_.protocol == cluster::Protocol::kMemcached)
    settings_.migration.items = item_routes(settings_, backends);
  auto plan = simulation::make_plan(settings_, backends);
  if (replicas_ != nullptr) plan = replicas_->plan_from(*plan);
  relay::ServingPlan with_version = *plan;
  with_version.cluster_version = std::max(plan->cluster_version, cluster_version_);
  with_version.is_observer = is_observer_;
  plan = rule_words_.add_to(with_version);
  if (loop_ == nullptr) {
    loop_ = std::make_unique<simulation::RelayLoop>(1, std::move(plan));
    // The cluster's time in milliseconds is the time since the start of the case.
    if (replicas_ != nullptr) {
      loop_->core().facts.cluster_offset_us =
          -std::chrono::duration_cast<base::WallTime>(loop_->now().time_since_epoch()).count();
    }
  } else {
    loop_->adopt(std::move(plan));
  }
}

// --- input from clients and backends ---

Socket* Stage::client(uint64_t number) {
  const auto found = clients_.find(number);
  if (found != clients_.end()) return loop_->socket(found->second);
  Socket& socket = loop_->accept(0);
  clients_[number] = socket.number;
  seen_[socket.number] = {std::to_string(number), Flavor::kResp2, false};
  return &socket;
}

Socket* Stage::socket_named(std::string_view name) {
  Socket* found = nullptr;
  loop_->for_each_socket([&](Socket& socket) {
    const auto seen = seen_.find(socket.number);
    if (socket.open && seen != seen_.end() && seen->second.name == name) found = &socket;
  });
  return found;
}

bool Stage::speak(std::string_view who, std::string_view text, bool raw) {
  size_t piece = SIZE_MAX;
  const size_t slash = who.find('/');
  if (slash != std::string_view::npos) {
    piece = size_of(who.substr(slash + 1));
    who = who.substr(0, slash);
  }
  const bool is_client = is_number(who);
  Socket* socket = is_client ? client(size_of(who)) : socket_named(who);
  if (socket == nullptr || !socket->open) return false;
  std::string bytes;
  if (raw) {
    bytes = unescape(text);
  } else {
    Flavor flavor = seen_[socket->number].flavor;
    if (is_client) {
      const bool redis = settings_.protocol == cluster::Protocol::kRedis;
      if (!redis && text.starts_with("bin ")) flavor = Flavor::kMemcachedBinary;
      if (!redis && flavor == Flavor::kResp2) flavor = Flavor::kMemcachedText;
      seen_[socket->number].flavor = flavor;
    }
    const bool is_feed = !is_client && socket->link != nullptr &&
                         (socket->link->is_feed() || socket->link->kind() == link::LinkKind::kAcks);
    for (std::string_view part : split(text, " | ")) {
      if (is_feed && part.find_first_of("-*") != 0) {
        bytes += encode_message(part);
        continue;
      }
      if (!is_client && part.starts_with("SYNC ")) {
        const auto& markers = socket->link->sync.in_flight;
        const auto index = static_cast<uint32_t>(size_of(part.substr(5)) - 1);
        if (index >= markers.size()) return false;
        bytes += reply_to(markers[index], loop_->core().backends[socket->backend].server_version);
        continue;
      }
      if (part.starts_with("bin ")) part.remove_prefix(4);
      bytes += is_client || flavor == Flavor::kMemcachedBinary ? encode_request(flavor, part)
                                                               : unescape(part) + "\r\n";
    }
  }
  if (!is_client && socket->link->state() != link::LinkState::kHandshake) {
    bytes = sync_answers_[socket->number].mix_into(socket->link->flavor(), bytes);
  }
  if (piece == SIZE_MAX) {
    socket->to_relay += bytes;
    if (together_) loop_->read(*socket);
    return true;
  }
  for (size_t at = 0; at < bytes.size(); at += piece) {
    socket->to_relay += bytes.substr(at, piece);
    loop_->read(*socket);
    if (together_) continue;
    loop_->flush();
    loop_->check_invariants();
  }
  return true;
}

bool Stage::act(std::string_view who, std::string_view what) {
  const std::string_view verb = next_word(what);
  if (who.size() == 1 && who[0] >= 'A' && who[0] <= 'Z') {
    if (verb == "holds" && replicas_ != nullptr) {
      const std::string_view key = next_word(what);
      const std::string_view meta = next_word(what);
      replicas_->hold(static_cast<uint32_t>(who[0] - 'A'), key, meta, unescape(what));
      return true;
    }
    if (verb == "fences") {
      migration_fences_[who[0]] = what;
      return true;
    }
    if (verb == "restarts") {
      ++restarts_[who[0]];
      return true;
    }
    if (verb == "refuses" || verb == "accepts" || verb == "hangs" || verb == "is") {
      welcomes_[who[0]] = verb == "refuses"   ? Welcome::kRefuses
                          : verb == "accepts" ? Welcome::kAccepts
                          : verb == "hangs"   ? Welcome::kHangs
                                              : Welcome::kSilent;
      return true;
    }
  }
  Socket* socket = is_number(who) ? client(size_of(who)) : socket_named(who);
  if (socket == nullptr) return false;
  if (verb == "connects") return true;
  if (verb == "canary") {
    loop_->core().clients.find(socket->session)->is_canary = true;
  } else if (verb == "ends") {
    socket->ended = true;
    if (together_) loop_->read(*socket);
  } else if (verb == "breaks") {
    socket->broken = true;
    if (together_) loop_->read(*socket);
  } else if (verb == "takes") {
    if (what == "nothing") {
      socket->room = 0;
    } else {
      loop_->make_room(*socket, size_of(what));
    }
  } else {
    return false;
  }
  return true;
}

bool Stage::tell_news(std::string_view text) {
  const std::map<std::string_view, relay::BackendNews> names{
      {"answers", relay::BackendNews::kAnswers},
      {"down", relay::BackendNews::kDown},
      {"unreachable", relay::BackendNews::kUnreachable},
      {"closed", relay::BackendNews::kConnectionClosed},
      {"silent", relay::BackendNews::kConnectionSilent},
      {"readonly", relay::BackendNews::kReadonly},
      {"new-address", relay::BackendNews::kNewAddress},
      {"replaced", relay::BackendNews::kReplaced}};
  const std::string_view backend = next_word(text);
  if (backend.size() != 1 || !names.contains(text)) return false;
  loop_->relay().on_backend_news(static_cast<cluster::BackendId>(backend[0] - 'A'), names.at(text),
                                 loop_->now());
  return true;
}

void Stage::let_pass(base::Duration duration) {
  const base::Instant target = loop_->now() + duration;
  while (true) {
    const base::Instant due = loop_->next_deadline();
    if (due == base::kNever || due + std::chrono::milliseconds(1) > target) break;
    loop_->advance_to(std::max(due, loop_->now()) + std::chrono::milliseconds(1));
    pump();
  }
  loop_->advance_to(target);
}

// --- output ---

void Stage::pump() {
  bool busy = true;
  while (busy) {
    loop_->flush();
    answer_dials();
    answer_greetings();
    answer_sync_markers();
    answer_replica_reads();
    busy = false;
    std::vector<Socket*> readable;
    loop_->for_each_socket([&](Socket& socket) {
      if (socket.readable()) readable.push_back(&socket);
    });
    for (Socket* socket : readable) {
      if (!loop_->read(*socket)) continue;
      busy = true;
      loop_->flush();
    }
    busy = busy || !loop_->core().turn.links_to_open.empty();
  }
  loop_->flush();
  answer_dials();
  collect();
}

std::string Stage::name_for(const Socket& socket) const {
  const link::Link& link = *socket.link;
  std::string base(1, static_cast<char>('A' + socket.backend));
  if (link.flavor() == Flavor::kResp3) base += "3";
  if (link.flavor() == Flavor::kMemcachedBinary) base += "b";
  const auto is_used = [&](const std::string& name) {
    bool used = false;
    loop_->for_each_socket([&](Socket& other) {
      const auto seen = seen_.find(other.number);
      used = used || (other.open && seen != seen_.end() && seen->second.name == name);
    });
    return used;
  };
  if (link.is_feed()) return base + "~";
  if (link.kind() == link::LinkKind::kAcks) return base + "^";
  if (link.kind() == link::LinkKind::kWaits) return base + "%";
  if (link.kind() == link::LinkKind::kUrgent) return base + "?";
  if (link.kind() == link::LinkKind::kTracking) return base + "!";
  if (link.is_lent()) {
    const char* mark = link.kind() == link::LinkKind::kPinned ? "*" : "+";
    for (int number = 1;; ++number) {
      const std::string name = base + mark + std::to_string(number);
      if (!is_used(name)) return name;
    }
  }
  if (link.user != link::kNoUser) {
    std::string_view user;
    loop_->core().clients.for_each([&](const session::Session& session) {
      if (relay::user_of(session, loop_->core().backends.of(link)) == link.user)
        user = session.user_name();
    });
    return base.append("@").append(user);
  }
  for (uint32_t place = 1; place < settings_.limits.connections; ++place) {
    if (&loop_->core().backends[socket.backend].main_link(link.flavor(), place) == &link) {
      base += ":" + std::to_string(place + 1);
      break;
    }
  }
  return base;
}

void Stage::answer_dials() {
  auto dials = std::exchange(waiting_, {});
  for (const auto& dial : loop_->take_dials()) dials.push_back(dial);
  for (const auto& dial : dials) {
    const char letter = static_cast<char>('A' + dial.backend);
    const Welcome welcome = welcomes_.contains(letter) ? welcomes_.at(letter) : Welcome::kAccepts;
    if (welcome == Welcome::kRefuses) {
      say(std::string(1, letter) + " refuses");
      loop_->refused(dial);
      loop_->flush();
    } else if (welcome == Welcome::kHangs) {
      if (loop_->core().backends.find_opening(dial.backend, dial.opening) != nullptr) {
        waiting_.push_back(dial);
      }
    } else if (Socket* socket = loop_->connected(dial)) {
      std::string name = name_for(*socket);
      // The replaced connection is still in use.
      if (Socket* old = socket_named(name)) seen_[old->number].name += "'";
      seen_[socket->number] = {name, socket->link->flavor(), false};
      say(name + " connects");
      loop_->flush();
    }
  }
  // A refusal may have led to the next attempt.
  if (!loop_->core().turn.links_to_open.empty()) loop_->flush();
}

void Stage::answer_greetings() {
  loop_->for_each_socket([&](Socket& socket) {
    if (socket.is_client || !socket.open || socket.from_relay.empty()) return;
    const char letter = static_cast<char>('A' + socket.backend);
    const bool silent = welcomes_.contains(letter) && welcomes_.at(letter) == Welcome::kSilent;
    if (silent || socket.link->state() != link::LinkState::kHandshake) return;
    const bool asks_fence = socket.from_relay.find("ZSCORE") != std::string::npos;
    const bool asks_item = socket.from_relay.find("get ~q:fence:") != std::string::npos;
    const bool asks_threshold = socket.from_relay.find("CONFIG") != std::string::npos;
    const bool asks_run_id = std::exchange(socket.from_relay, {}).ends_with("Server\r\n");
    const uint32_t replies = socket.link->greeting_replies_left() - (asks_run_id ? 1 : 0) -
                             (asks_fence ? 2 : 0) - (asks_threshold ? 1 : 0) - (asks_item ? 1 : 0);
    const bool on_quorum_link = redis::is_quorum_link(loop_->core(), *socket.link);
    socket.to_relay += greeting_replies(socket.link->flavor(), on_quorum_link ? 1 : replies,
                                        100 + socket.number, redis_version_);
    if (on_quorum_link) socket.to_relay += Replicas::greeting_replies();
    if (asks_fence) {
      wire::append_bulk(socket.to_relay, "");  // no mark
      wire::append_bulk(socket.to_relay, migration_fences_[letter]);
    }
    if (asks_item) socket.to_relay += "END\r\n";
    if (asks_threshold) wire::append_command(socket.to_relay, {"lua-time-limit", busy_threshold_});
    const std::string run_id = letter + std::string(restarts_[letter], '\'');
    if (asks_run_id) wire::append_bulk(socket.to_relay, "# Server\r\nrun_id:" + run_id + "\r\n");
    if (!asks_run_id && !hides_run_ids_) socket.link->redis.run_id = run_id;
  });
}

void Stage::answer_replica_reads() {
  loop_->for_each_socket([&](Socket& socket) {
    if (socket.is_client || !socket.open || socket.from_relay.empty()) return;
    if (!redis::is_quorum_link(loop_->core(), *socket.link)) return;
    if (socket.link->state() == link::LinkState::kHandshake) return;
    if (socket.from_relay.find("PUBLISH") != std::string::npos) return;  // the case answers
    const auto replies =
        replicas_->replies_to(socket.backend, std::exchange(socket.from_relay, {}));
    socket.to_relay += sync_answers_[socket.number].mix_into(Flavor::kResp3, replies);
  });
}

void Stage::answer_sync_markers() {
  if (shows_sync_markers_) return;
  // The sync marker after a client's use of a lent link is sent at once, so that no case has to
  // wait.
  loop_->for_each_socket([&](Socket& socket) {
    if (socket.link != nullptr && socket.link->unsent() > 0)
      loop_->core().turn.attend(*socket.link);
  });
  loop_->flush();
  loop_->for_each_socket([&](Socket& socket) {
    if (socket.link == nullptr) return;
    sync_answers_[socket.number].take_from(socket,
                                           loop_->core().backends[socket.backend].server_version);
  });
}

/// Returns `line` without the random part of the name of an ack channel, or of a connection.
static std::string without_secret(std::string line) {
  if (const size_t name = line.find(redis::kWorkerName); name != std::string::npos) {
    const size_t worker = name + redis::kWorkerName.size();
    return line.replace(worker, line.find(':', worker) - worker, "W");
  }
  const size_t prefix = line.find(cluster::kAckChannelPrefix);
  const size_t dot = line.find('.', prefix);
  if (dot == std::string::npos) return line;
  const size_t begin = prefix + cluster::kAckChannelPrefix.size();
  return line.erase(begin, dot + 1 - begin);
}

// Collects the output to backends, sorted by name, then the output to clients.
void Stage::collect() {
  std::vector<Socket*> sockets;
  loop_->for_each_socket([&](Socket& socket) {
    if (seen_.contains(socket.number)) sockets.push_back(&socket);
  });
  std::ranges::stable_sort(sockets, {}, [this](const Socket* socket) {
    return std::pair(socket->is_client, seen_.at(socket->number).name);
  });
  for (Socket* socket : sockets) {
    Seen& seen = seen_.at(socket->number);
    if (socket->is_client && socket->open) {
      if (const auto* session = loop_->core().clients.find(socket->session)) {
        seen.flavor = session->flavor;
      }
    }
    const std::string bytes = std::exchange(socket->from_relay, {});
    const auto lines =
        socket->is_client ? show_replies(seen.flavor, bytes) : show_requests(seen.flavor, bytes);
    for (const std::string& line : lines) {
      say(seen.name + (socket->is_client ? "< " : "> ") + without_secret(line));
    }
    if (!socket->open && !std::exchange(seen.is_told_closed, true)) say(seen.name + " is closed");
  }
}

void Stage::show() {
  const auto line_of = [this](
                           std::string name,
                           std::initializer_list<std::pair<std::string_view, uint64_t>> numbers) {
    for (const auto& [what, number] : numbers) {
      if (number != 0) name.append(" ").append(what).append("=").append(std::to_string(number));
    }
    say(std::move(name));
  };
  auto& relay = loop_->relay();
  const auto& pool = relay.core().pools[0].counters;
  line_of("pool", {{"clients", pool.clients},
                   {"blocked", pool.blocked},
                   {"commands", pool.commands},
                   {"own_errors", pool.own_errors},
                   {"cut_off", pool.clients_cut_off}});
  for (uint32_t id = 0; id < 26; ++id) {
    if (relay.core().backends.find(id) == nullptr) continue;
    const auto& backend = *relay.core().backends.find(id);
    const auto& c = backend.counters;
    std::string name(1, static_cast<char>('A' + id));
    if (backend.down()) name += " down";
    if (backend.removed()) name += " removed";
    line_of(std::move(name), {{"requests", c.requests},
                              {"replies", c.replies},
                              {"unavailable", c.unavailable},
                              {"unknown", c.unknown},
                              {"timed_out", c.timed_out},
                              {"retried", c.retried},
                              {"mismatches", c.reply_mismatches},
                              {"connects", c.connects},
                              {"connect_failures", c.connect_failures},
                              {"connections_lost", c.connections_lost},
                              {"failures_in_a_row", c.failures_in_a_row},
                              {"in_flight", c.in_flight},
                              {"waiting", c.waiting_replies},
                              {"rounds", c.rounds},
                              {"repeated", c.repeated_rounds},
                              {"connected", c.connected}});
  }
  if (relay.core().chunks.bytes_in_use() != 0) {
    say("chunks " + std::to_string(relay.core().chunks.bytes_in_use()) + " bytes");
  }
}

}  // namespace quorate::conversation
