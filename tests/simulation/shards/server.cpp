#include "tests/simulation/shards/server.h"

#include <algorithm>
#include <variant>

#include "proxy/relay/shards/mutation.h"

namespace quorate::shard_simulation {
namespace {

/// Offsets count entries, and begin here. A replica that has lost its stream shows 1.
constexpr uint64_t kFirstOffset = 100;

template <class... Cases>
struct ServerActions : Cases... {
  using Cases::operator()...;
};
template <class... Cases>
ServerActions(Cases...) -> ServerActions<Cases...>;

uint64_t new_history(Scheduler& scheduler) { return 1 + scheduler.below(1'000'000'000'000); }

}  // namespace

Server::Server(Scheduler& scheduler, const std::vector<Server*>& all, const Listeners& listeners,
               size_t number)
    : scheduler_(scheduler), all_(all), listeners_(listeners), number_(number) {}

// ---- Commands.

bool Server::skips(const Entry& entry) const {
  if (entry.kind == Entry::kFailAtReplicas) return is_replica();
  if (entry.kind != Entry::kAdd || !is_replica()) return false;
  return scheduler_.now() < skips_until_ ||
         (config_.source->release_ > release_ && entry.value % 2 == 0);
}

void Server::execute(const Entry& entry) {
  if (skips(entry)) {
    scheduler_.count(kSkippedCommands);
    scheduler_.say("server %zu skips write %zu", number_, entry.value);
    ++apply_errors_;
    data_.has_diverged = true;
    listeners_.skipped(*this);
  } else if (entry.kind == Entry::kAdd) {
    if (is_replica()) from_source_.set(entry.value);
    if (data_.elements[entry.value]) data_.doubled.set(entry.value);
    data_.elements.set(entry.value);
  }
  if (entry.kind == Entry::kAdd || entry.mark.view != 0) ++writes_;
  if (entry.kind == Entry::kSetView || (entry.kind == Entry::kSetViewAtReplicas && is_replica())) {
    data_.mark = entry.mark;
    ++touches_;
  }
  if (entry.sequence) data_.sequence = *entry.sequence;
  if (entry.proxy != Entry::kNobody) listeners_.published(*this, entry);
  backlog_.push_back(entry);
  ++data_.offset;
  disk_.on_write(data_);
  for (Server* other : all_) {
    if (other->config_.source == this) other->pull();
  }
}

std::vector<uint64_t> Server::acks() const {
  std::vector<uint64_t> offsets;
  for (const Server* other : all_) {
    if (other->config_.source != this || other->link_ != Link::kUp) continue;
    offsets.push_back(other->data_.offset);
  }
  return offsets;
}

bool Server::add(size_t element) {
  if (is_replica() ? config_.limits.is_read_only || is_loading()
                   : acks().size() < config_.limits.min_replicas) {
    return false;
  }
  if (is_replica()) {
    data_.elements.set(element);
    disk_.on_write(data_);
  } else {
    execute({Entry::kAdd, element});
  }
  listeners_.took_write(*this, element);
  return true;
}

bool Server::takes_writes() const {
  return !is_replica() && acks().size() >= config_.limits.min_replicas;
}

std::optional<uint64_t> Server::increment() {
  // A server may take the write and refuse INCR, for example if a script has spoiled the key.
  if (!takes_writes() || (is_full_ && scheduler_.one_in(50))) {
    if (appends()) uncounted_view_ = view();
    return std::nullopt;
  }
  if (appends() && data_.sequence < cluster::kFirstSequence) uncounted_view_ = view();
  execute({.kind = Entry::kSetSequence, .value = 0, .sequence = data_.sequence + 1});
  return data_.sequence;
}

void Server::delete_sequence() {
  if (takes_writes()) execute({.kind = Entry::kSetSequence, .value = 0, .sequence = 0});
}

void Server::publish(size_t proxy, const relay::AckMessage& message) {
  if (!is_replica()) execute({Entry::kPublish, 0, proxy, {}, message});
}

std::optional<cluster::DataMark> Server::mark() const {
  const Whose whose = data_.mark.whose;
  if (view() == 0) return std::nullopt;
  const cluster::Nonce cluster =
      whose == Whose::kOwn ? kCluster : cluster::Nonce{whose == Whose::kOtherCluster ? 3U : 2U, 2};
  return cluster::DataMark{
      view(),
      data_.mark.fence,
      {cluster, cluster::PoolSerial{1}, "p", whose == Whose::kNeighbour ? "t" : "s"},
      data_.mark.layout};
}

uint64_t Server::connect(size_t worker, uint32_t view) {
  clients_[++last_client_] = {worker, view};
  return last_client_;
}

void Server::rename(uint64_t connection, uint32_t view) {
  if (is_connected(connection)) clients_.at(connection).view = view;
}

failover::ServerState Server::poll(const failover::Poll& poll) const {
  std::optional<std::vector<uint64_t>> outdated;
  const bool denies_list = denies_client_list();
  if (poll.fence != 0 && !denies_list) {
    outdated.emplace();
    for (const auto& [id, client] : clients_) {
      const auto knows_fence = [&, worker = client.worker](const auto& other) {
        return other.second.worker == worker && other.second.view >= poll.fence;
      };
      if (poll.is_former_primary ? client.view < poll.fence
                                 : std::ranges::none_of(clients_, knows_fence))
        outdated->push_back(id);
    }
  }
  const bool hides =
      is_loading() || (is_replica() && link_ != Link::kUp && !config_.limits.serves_stale);
  failover::ServerState state{
      .run_id = run_id_,
      .is_loading = is_loading(),
      .appends = appends(),
      .keys = data_.elements.count() + (hides && view() != 0 ? 1 : 0),
      .mark = hides ? cluster::DataMark() : mark().value_or(cluster::DataMark()),
      .does_mark_expire = !hides && data_.mark.expires,
      .sequence = !hides && data_.sequence >= cluster::kFirstSequence ? data_.sequence : 0,
      .has_sequence_key = !hides && data_.sequence != 0,
      .hides_view = hides,
      .is_replica = is_replica(),
      .is_linked = link_ == Link::kUp,
      .is_syncing = link_ == Link::kSyncing || is_loading(),
      .is_switching_over = failover_target_ != nullptr,
      .acks = acks(),
      .replid = std::to_string(data_.replid),
      .former_replid = former_history_ == 0 ? "" : std::to_string(former_history_),
      .offset = data_.offset,
      .former_end = former_history_ == 0 ? 0 : former_end_,
      .apply_errors = apply_errors_,
      .writes = poll.counts_writes ? std::optional(writes_) : std::nullopt,
      .rewrites = poll.counts_writes ? std::optional(rewrites_) : std::nullopt,
      .outdated = std::move(outdated),
      .software = {.release = release_},
      .settings = {.limits = config_.limits,
                   .max_memory = uint64_t{1} << 32,
                   .is_ours = config_.is_ours,
                   .is_locked = config_.is_ours && !config_.password,
                   .priority = priority_,
                   .diskless_load = config_.diskless_load,
                   .claim = config_.claim}};
  if (denies_list)
    state.capabilities = {.warning = "refuses CLIENT LIST", .denies_client_list = true};
  return state;
}

std::string Server::obey(const failover::ServerCommand& command, Server* named) {
  std::string error = carry_out(command, named);
  if (error.empty() && command.claim) config_.claim = *command.claim;
  return error;
}

std::string Server::carry_out(const failover::ServerCommand& command, Server* named) {
  using namespace cluster;  // NOLINT
  // A replica may hide its mark, and only this setting makes it show whose data it has.
  const auto* set = std::get_if<failover::SetLimits>(&command.action);
  ServerLimits showing = config_.limits;
  showing.serves_stale = true;
  if (has_started_as_neighbour_ && is_neighbour() &&
      (set == nullptr || set->limits != showing || command.claim))
    scheduler_.violate("a server of another shard has got a command");
  if (const auto* kill = std::get_if<failover::KillClients>(&command.action)) {
    // This planted fault matters only at a server that keeps the connections of a former term.
    if (kill->ids.empty() && !mutated(relay::Mutation::kAckOfAnyRound)) clients_.clear();
    for (const uint64_t id : kill->ids) disconnect(id);
    listeners_.killed_clients(*this);
    return {};
  }
  if (is_full_ && !is_replica() && is_conditional(command.action) && command.max_memory == 0)
    return "OOM";
  if (command.kills_clients) carry_out({failover::KillClients{}}, nullptr);
  const auto change_role = [&](Server* source) -> std::string {
    if (is_loading()) return "LOADING";
    if (failover_target_ != nullptr) return "ERR REPLICAOF not allowed while failing over";
    source != nullptr ? replicate_from(source) : promote();
    return {};
  };
  const auto log_in_with = [&](bool is_ours, Nonce password) {
    config_.is_ours = is_ours;
    config_.password = password;
    return std::string();
  };
  return std::visit(
      ServerActions{
          [&](const failover::WriteView& action) -> std::string {
            if (is_replica()) return "READONLY";
            if (disk_full_until_ > scheduler_.now()) return "MISCONF";
            if (command.min_replicas == 0 && acks().size() < config_.limits.min_replicas) {
              return "NOREPLICAS";
            }
            // A script may have put an older mark back, which then only gets its fence.
            if (action.mark.origin && action.mark.view != view() &&
                action.mark.view < std::exchange(written_view_, action.mark.view)) {
              scheduler_.violate("a command has set a server's view back");
            }
            is_spoiled_ = false;
            // The two writes are one transaction.
            using enum failover::WriteView::Sequence;
            std::optional<uint64_t> sequence;
            if (action.sequence != kKeep) sequence = action.sequence == kBegin ? kFirstSequence : 0;
            set_mark({action.mark.view, action.mark.fence, Whose::kOwn, action.mark.layout},
                     sequence);
            return {};
          },
          [&](const failover::SetLimits& action) {
            config_.limits = action.limits;
            return std::string();
          },
          [&](const failover::SetDisklessLoad& action) {
            config_.diskless_load = action.value;
            return std::string();
          },
          [&](const failover::KillClients&) { return std::string(); },
          [&](const failover::RewriteConfig&) { return rewrite_config(), std::string(); },
          [&](const failover::SetReplicaPassword& action) {
            config_.accepted = action.password;
            return std::string();
          },
          [&](const failover::ReplicaOf& action) {
            config_.accepted = {};
            return log_in_with(true, action.password), change_role(named);
          },
          [&](const failover::ForgetPassword&) { return log_in_with(true, {}); },
          [&](const failover::Detach&) { return change_role(nullptr); },
          [&](const failover::FailoverTo& action) -> std::string {
            log_in_with(true, action.password);
            if (is_replica() || failover_target_ != nullptr || named->config_.source != this ||
                named->link_ != Link::kUp) {
              return "ERR FAILOVER target HOST and PORT is not a replica";
            }
            failover_target_ = named;
            continue_switchover(++switchovers_,
                                scheduler_.now() + std::chrono::milliseconds(action.timeout_ms));
            return {};
          },
          [&](const failover::FailoverAbort&) -> std::string {
            if (std::exchange(failover_target_, nullptr) == nullptr)
              return "ERR No failover in progress";
            promote();
            return {};
          },
          [&](const failover::Release&) { return log_in_with(false, {}), change_role(nullptr); }},
      command.action);
}

void Server::continue_switchover(uint64_t attempt, Instant deadline) {
  scheduler_.at(std::max(frozen_until_, scheduler_.now() + 10ms), [=, this] {
    if (failover_target_ == nullptr || attempt != switchovers_) return;
    if (failover_target_->config_.source == this && failover_target_->link_ == Link::kUp &&
        failover_target_->data_.offset == data_.offset) {
      replicate_from(failover_target_);  // from here on there is no timeout
    } else if (scheduler_.now() >= deadline) {
      failover_target_ = nullptr;
    } else {
      continue_switchover(attempt, deadline);
    }
  });
}

// ---- Replication.

void Server::promote() {
  if (!is_replica()) return;
  config_.source = nullptr;
  break_link();
  break_links_of_replicas();
  former_history_ = std::exchange(data_.replid, new_history(scheduler_));
  former_end_ = data_.offset;
}

void Server::replicate_from(Server* source) {
  from_source_.reset();
  config_.source = source;
  link_ = Link::kDown;
  ++link_number_;
  pulled_to_ = 0;
  on_link(scheduler_.between(200us, 20ms), &Server::connect_to_source);
}

void Server::break_link() {
  link_ = Link::kDown;
  ++link_number_;
  pulled_to_ = 0;
  if (is_replica()) on_link(scheduler_.between(1ms, 1s), &Server::connect_to_source);
}

void Server::break_links_of_replicas() {
  for (Server* other : all_) {
    if (other->config_.source == this && other->link_ != Link::kDown) other->break_link();
  }
}

void Server::on_link(Duration delay, void (Server::*step)()) {
  scheduler_.after(delay, [this, step, link = link_number_] {
    if (link != link_number_ || !is_replica()) return;
    const Instant open = std::max({frozen_until_, cut_until_, config_.source->frozen_until_});
    if (open > scheduler_.now()) return on_link(open - scheduler_.now(), step);
    (this->*step)();
  });
}

void Server::connect_to_source() {
  Server& source = *config_.source;
  const bool is_let_in =
      !config_.is_ours || (config_.password && config_.password == source.config_.accepted);
  const bool is_reached = source.process_ != 0 && is_let_in && !source.is_loading();
  if (failover_target_ != nullptr) {
    // PSYNC FAILOVER. An answer that refuses it ends the attempt; a dead failover target is dialled
    // for ever.
    if (source.process_ == 0) return on_link(1s, &Server::connect_to_source);
    failover_target_ = nullptr;
    if (!is_reached || source.data_.replid != data_.replid) return promote();
    source.promote();
  }
  if (!is_reached || (source.is_replica() && source.link_ != Link::kUp)) {
    return on_link(1s, &Server::connect_to_source);
  }
  const bool is_related =
      data_.replid == source.data_.replid ||
      (data_.replid == source.former_history_ && data_.offset <= source.former_end_);
  if (is_related && data_.offset > 1 && data_.offset <= source.data_.offset &&
      source.data_.offset - data_.offset <= source.backlog_.size()) {
    scheduler_.count(kPartialResyncs);
    if (data_.replid != source.data_.replid) {
      former_history_ = std::exchange(data_.replid, source.data_.replid);
      former_end_ = data_.offset;
      break_links_of_replicas();
    }
    link_ = Link::kUp;
    return pull();
  }
  if (!source.is_replica() && !std::exchange(source.has_backlog_, true)) {
    source.data_.replid = new_history(scheduler_);
    source.former_history_ = 0;
  }
  link_ = Link::kSyncing;
  snapshot_ = source.data_;
  on_link(scheduler_.between(1ms, 60ms), &Server::begin_load);
}

void Server::replace_data(const Data& data) {
  // Redis breaks a WATCH only for a key that it deletes, and not for one that it loads.
  if (view() != 0) ++touches_;
  data_ = data;
  written_view_ = 0;
  disk_.on_write(data_);
  backlog_.clear();
}

void Server::begin_load() {
  scheduler_.count(kFullResyncs);
  ++full_resyncs_;
  scheduler_.say("server %zu empties itself for server %zu", number_, config_.source->number_);
  is_spoiled_ = is_spoiled_ || config_.source == all_.back() || !config_.is_ours;
  break_links_of_replicas();
  listeners_.empties(*this, *config_.source);
  if (!empties_early()) return end_load();
  replace_data({.replid = data_.replid, .offset = 1});
  link_ = Link::kLoading;
  on_link(scheduler_.between(1ms, 60ms), &Server::end_load);
}

void Server::end_load() {
  replace_data(snapshot_);
  if (file().has_diverged) save();  // the snapshot of that resync has come through the disk
  has_backlog_ = true;
  former_history_ = 0;
  is_spoiled_ = config_.source == all_.back();
  link_ = Link::kUp;
  pull();
}

void Server::pull() {
  if (link_ != Link::kUp || pulled_to_ != 0 || data_.offset == config_.source->data_.offset) return;
  // Sometimes the stream arrives in pieces, so that it can end in the middle of a round.
  pulled_to_ = scheduler_.one_in(4) ? data_.offset + 1 : config_.source->data_.offset;
  on_link(scheduler_.latency(), &Server::receive);
}

void Server::receive() {
  const Server& source = *config_.source;
  while (data_.offset < pulled_to_) {
    execute(source.backlog_.at(source.backlog_.size() - (source.data_.offset - data_.offset)));
  }
  pulled_to_ = 0;
  pull();
}

// ---- Operators and faults.

void Server::set_up(bool appends, bool is_full, bool serves_stale, bool is_read_only) {
  disk_.set_persistence(appends ? cluster::Persistence::kEverySecond
                                : cluster::Persistence::kSnapshots);
  is_full_ = is_full;
  saved_config_.limits.serves_stale = serves_stale;
  saved_config_.limits.is_read_only = is_read_only;
  start(false);
}

void Server::replicate(Server* source, bool keeps_login) {
  if (process_ == 0 || is_loading() || failover_target_ != nullptr) return;
  if (source == nullptr) return promote();
  if (!keeps_login) {
    config_.is_ours = false;
    config_.password = {};
  }
  replicate_from(source);
}

void Server::flush_all() {
  replicate(nullptr);
  if (is_replica() || refuses_writes()) return;
  break_links_of_replicas();
  replace_data({.replid = new_history(scheduler_), .offset = kFirstOffset});
  save();  // as FLUSHALL does
}

void Server::evict_view() {
  if (process_ != 0 && !is_replica() && failover_target_ == nullptr) set_mark({});
}

void Server::load_users() {
  config_.accepted = saved_config_.accepted;
  break_links_of_replicas();
}

void Server::swap_files(Server& other) { std::swap(disk_, other.disk_); }

void Server::swap_with_neighbour() {
  disk_.replace(std::exchange(other_file_, disk_.after_kill()));
}

void Server::lose_power() {
  disk_.on_power_failure();
  kill();
}

void Server::kill() {
  if (process_ == 0) return;
  disk_.on_kill();
  process_ = 0;
  config_.source = failover_target_ = nullptr;
  frozen_until_ = {};
  clients_.clear();
  break_link();
  break_links_of_replicas();
  listeners_.died(*this);
}

void Server::start(bool with_file) {
  process_ = ++starts_;
  run_id_ = std::to_string(number_) + "." + std::to_string(process_);
  if (!with_file) disk_.replace({});
  replace_data(disk_.after_kill());
  disk_.sync();
  // An append-only file does not keep the place in the stream.
  const bool knows_place = data_.offset > 1 && !appends();
  if (!knows_place) {
    data_.replid = new_history(scheduler_);
    data_.offset = kFirstOffset;
  }
  config_ = saved_config_;
  if (!knows_place && is_replica()) data_.offset = 1;
  former_history_ = 0;
  if (knows_place && !is_replica()) {
    former_history_ = std::exchange(data_.replid, new_history(scheduler_));
    former_end_ = data_.offset;
  }
  has_backlog_ = knows_place;
  release_ = installed_;
  apply_errors_ = writes_ = rewrites_ = 0;
  has_started_with_forgery_ = data_.mark.is_forged;
  has_started_as_neighbour_ = is_neighbour();
  is_spoiled_ = false;
  break_link();
}

}  // namespace quorate::shard_simulation
