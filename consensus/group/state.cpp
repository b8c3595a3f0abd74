#include <algorithm>

#include "consensus/base/assert.h"
#include "consensus/cluster/cluster_codec.h"
#include "consensus/cluster/stop_reasons.h"
#include "consensus/group/group.h"
#include "consensus/group/mutation.h"
#include "consensus/raft/jumps.h"

namespace quorate::group {
namespace {

/// The connection to a removed member stays open this long, so that it learns of its removal.
constexpr Duration kFarewell = std::chrono::seconds(2);

/// Returns true if the message shows something that this member has done, and has forgotten.
bool proves_set_back(const raft::Message& message, MemberId self, const cluster::Nonce& nonce,
                     Index last_index) {
  // A heartbeat commits only entries that its receiver has acknowledged.
  if (const auto* heartbeat = std::get_if<raft::Heartbeat>(&message)) {
    return heartbeat->commit_index > last_index;
  }
  const auto* append = std::get_if<raft::AppendEntries>(&message);
  const auto counts_starts = [](const cluster::Nonce& one) {
    return (one.high & ~cluster::kMaxStarts) == cluster::kStartsTag;
  };
  if (append == nullptr || !counts_starts(nonce)) return false;
  for (const raft::EntryRef& entry : append->entries) {
    const auto* command = std::get_if<raft::Command>(&entry->data);
    if (command == nullptr || entry->index <= last_index) continue;
    const auto change = cluster::decode_change(command->bytes);
    const auto* open = change ? std::get_if<cluster::OpenSession>(&change.value()) : nullptr;
    if (open != nullptr && open->member == self && open->nonce != nonce &&
        counts_starts(open->nonce) && open->nonce.high >= nonce.high) {
      return true;
    }
  }
  return false;
}

}  // namespace

Group::Group(MemberId self, ProcessInfo process, const Options& options,
             const raft::Durable& durable, uint64_t seed, Instant now)
    : self_(self),
      process_(std::move(process)),
      options_(options),
      random_(seed),
      raft_(self, options.raft, durable, random_.next(), now),
      now_(now),
      feed_(options),
      detector_(random_.next()),
      ejection_vote_(options),
      versions_(options),
      life_(random_.next()),
      last_life_term_(raft_.status().term) {
  versions_.on_message(self_, process_.program);
  finish_event();
}

std::optional<std::string> Group::problem_with(const raft::Durable& durable) {
  if (durable.snapshot == nullptr) return std::nullopt;
  // A member that is too old for its snapshot starts as outdated.
  if (cluster::too_old_for_map(durable.snapshot->state, {})) return std::nullopt;
  const auto map = cluster::decode_map(durable.snapshot->state);
  if (map) return std::nullopt;
  return std::string("the snapshot cannot be read: ") + to_string(map.error());
}

void Group::advance(Instant now) {
  ASSERT(now >= now_);
  // This process received nothing while it was stalled, so that time must not cause timeouts.
  const Duration gap = now - now_;
  if (gap > 2 * options_.report_interval && !mutated(Mutation::kForgetPauses)) {
    ejection_vote_.extend_timeouts(gap);
    feed_.extend_timeouts(gap);
    link_states_.extend_timeouts(gap);
  }
  now_ = now;
  const uint32_t multiplier = local_health_.multiplier(now);
  detector_.set_multiplier(multiplier);
  ejection_vote_.set_multiplier(multiplier);
  feed_.set_multiplier(multiplier);
  link_states_.set_multiplier(multiplier);
  raft_.set_multiplier(multiplier);
}

// ---- Events.

bool Group::on_message(MemberId from, const cluster::Program& program, std::string_view bytes,
                       Instant now) {
  advance(now);
  const auto message = decode_member_message(bytes);
  if (!message) {
    note(EventKind::kProtocol, "member " + name_of(map_, from) + " sent an invalid message");
    return false;
  }
  const auto* of_raft = std::get_if<raft::Message>(&*message);
  if (of_raft != nullptr &&
      raft::jumps_absurdly(*of_raft, term_, raft_.log().last_index(), leader_.has_value())) {
    note(EventKind::kProtocol, "member " + name_of(map_, from) +
                                   " sent an absurd term or index; its term is " +
                                   std::to_string(raft::term_of(*of_raft)));
    return false;
  }
  if (of_raft != nullptr &&
      proves_set_back(*of_raft, self_, process_.nonce, raft_.log().last_index())) {
    was_set_back_ = true;
  }
  // The version of a new cluster waits for the VersionReport of its last founder.
  if (versions_.program_of(from) == nullptr) next_report_request_ = now_;
  versions_.on_message(from, program);
  link_states_.on_message(from, now_);
  // A lost leader counts as reachable only after a leader's message: it may have restarted.
  const bool is_back = leader_ != from || std::holds_alternative<ReportRequest>(*message) ||
                       (of_raft != nullptr && raft::is_of_leader(*of_raft));
  if (is_back && unreachable_.erase(from) > 0 && leader_ == from) next_retry_ = now_;
  std::visit([&](const auto& one) { handle(from, one); }, *message);
  finish_event();
  return true;
}

void Group::handle(MemberId from, const raft::Message& message) {
  if (std::holds_alternative<raft::AppendEntries>(message) && !has_room_for_entries()) return;
  // Each election begins with pre-votes. So a member that was set back stops before it votes.
  if (raft::is_pre_vote(message)) tell_stored_indexes(from);
  raft_.on_message(from, message, now_);
}

void Group::on_connection_lost(MemberId member, Instant now) {
  advance(now);
  raft_.on_connection_lost(member);
  link_states_.on_connection_lost(member);
  unreachable_.insert(member);
  give_up_forwarded(member);
  finish_event();
}

void Group::on_observer_connected(ConnectionId connection, const cluster::Program& program,
                                  Instant now) {
  advance(now);
  feed_.on_connected(connection, program, now);
  finish_event();
}

bool Group::on_observer_message(ConnectionId connection, std::string_view bytes, Instant now) {
  advance(now);
  auto message = decode_observer_message(bytes);
  bool fine = message.has_value();
  if (fine) {
    if (auto* subscribe = std::get_if<Subscribe>(&*message)) {
      fine = rights_.admit(connection, subscribe->name, options_.max_observers) &&
             feed_.subscribe(connection, *subscribe, map_, now);
    } else if (rights_.is_restricted(connection) && !feed_.subscribed(connection)) {
      fine = feed_.is_gone(connection);  // it must not keep a place that admit() has not given
    } else if (auto* confirm = std::get_if<Confirm>(&*message)) {
      if (!rights_.may_confirm(connection, confirm->session, map_)) confirm->session = {};
      fine = feed_.confirm(connection, *confirm, now);
    } else if (auto* propose = std::get_if<Propose>(&*message)) {
      fine = feed_.subscribed(connection) || feed_.is_gone(connection);
      const OfObserver origin{connection, propose->request};
      if (auto outcome = rights_.judge(connection, propose->what, map_, now)) {
        finish(origin, *std::move(outcome));
      } else if (feed_.subscribed(connection)) {
        start(origin, propose->what);
      }
    } else if (const auto* set = std::get_if<SetInterval>(&*message)) {
      fine = feed_.set_interval(connection, set->interval, now);
    } else if (auto* health = std::get_if<HealthSummary>(&*message)) {
      feed_.on_health(connection, rights_.filter(connection, std::move(*health), map_));
    } else if (rights_.may_report(connection, std::get<FailureReport>(*message).backend, map_)) {
      detector_.on_traffic(std::get<FailureReport>(*message).backend, now);
    }
  }
  if (!fine) note(EventKind::kProtocol, "an observer sent an invalid message");
  finish_event();
  return fine;
}

void Group::on_observer_lost(ConnectionId connection, Instant now) {
  advance(now);
  feed_.on_lost(connection);
  rights_.forget(connection);
  finish_event();
}

void Group::on_persisted(uint64_t sequence, Instant now) {
  advance(now);
  raft_.on_persisted(sequence, now);
  last_persisted_ = sequence;
  finish_event();
}

void Group::on_probe(const ProbeResult& result, Instant now) {
  advance(now);
  detector_.on_result(result, now);
  finish_event();
}

void Group::on_traffic(BackendSerial backend, uint32_t failures_in_a_row, Instant now) {
  advance(now);
  if (failures_in_a_row > 0) detector_.on_traffic(backend, now);
  finish_event();
}

void Group::on_time(Instant now) {
  advance(now);
  if (now >= raft_.next_deadline()) raft_.on_time(now);
  // No other event orders probes. An order may end the previous probe at once, and a slow process
  // would then order for ever, without reading a reply.
  detector_.on_time(now);
  expire_requests();
  finish_event();
}

void Group::request(RequestId id, Request what, Instant now) {
  advance(now);
  start(Local{id}, std::move(what));
  finish_event();
}

void Group::read(raft::ReadId id, Instant now) {
  advance(now);
  raft_.read(id, now);
  finish_event();
}

// ---- After each event.

void Group::finish_event() {
  watch_leader();
  watch_configuration();
  for (Event& event : detector_.take_news(now_)) {
    events_.push_back(std::move(event));
    report_wanted_ = decision_wanted_ = true;
    next_flood_ = now_;
  }
  // A report names all observers, and thousands of them may come at once.
  if (now_ >= next_report_of_news_ && feed_.take_news()) {
    next_report_of_news_ = now_ + options_.report_interval / 4;
    report_wanted_ = true;
  }
  if (leads_ && now_ >= next_report_request_) request_reports();
  if (std::exchange(report_wanted_, false)) report();
  if (outdated_) return feed_.part(Goodbye::Reason::kOutdated);
  if (leads_ && (decision_wanted_ || now_ >= ejection_vote_.next_deadline())) decide();
  if (leads_) watch_version();
  start_own_requests();
  // Observers take a leader's index for the newest one.
  const bool is_replaying = leads_ && map_.index < inherited_;
  feed_.pump(map_, {term_, is_replaying ? std::nullopt : leader_}, now_);
  if (floods() && now_ >= next_flood_) {
    flood();
    feed_.share(link_states_.table());
  }
}

void Group::watch_leader() {
  const raft::Status status = raft_.status();
  const bool leads = status.role == raft::RoleName::kLeader;
  if (leads == leads_ && status.leader == leader_ && status.term == term_) return;
  const bool another = status.leader != leader_;
  const bool began = leads && (!leads_ || status.term != term_);
  leads_ = leads;
  leader_ = status.leader;
  term_ = status.term;
  if (another) {
    note(EventKind::kLeader,
         leader_ ? "member " + name_of(map_, *leader_) + " leads in term " + std::to_string(term_)
                 : "no leader is known");
  }
  if (began) begin_to_lead();
  if (!leader_) return;
  next_retry_ = now_;
  end_transfers();
}

/// Derives the set of peers from the latest configuration, committed or not.
void Group::watch_configuration() {
  const raft::Configuration& configuration = raft_.configuration();
  std::erase_if(leaving_, [&](const auto& one) {
    const bool over = now_ >= one.second.second || configuration.contains(one.first);
    peers_changed_ |= over;
    return over;
  });
  if (configuration == seen_configuration_) return;
  for (const auto& [id, address] : seen_configuration_.addresses) {
    if (!configuration.contains(id)) leaving_[id] = {address, now_ + kFarewell};
  }
  seen_configuration_ = configuration;
  peers_changed_ = true;
  std::erase_if(unreachable_, [&](MemberId id) { return !configuration.contains(id); });
  versions_.keep_only(configuration, self_);
  stored_.keep_only(configuration);
  // Only voters run health checks.
  is_voter() ? detector_.follow(map_, now_) : detector_.rest();
}

void Group::send(MemberId to, const MemberMessage& message) {
  to_members_.push_back({to, std::make_shared<const std::string>(encode(message))});
}

// ---- Output.

Output Group::take_output() {
  if (fatal_) return {.fatal = fatal_};
  raft::Output from_raft = raft_.take_output();
  if (from_raft.persist) last_write_ = from_raft.persist->sequence;
  if (last_persisted_ == last_write_ && floods()) stored_.add({self_, life_, map_.index});
  take_committed(from_raft);
  if (fatal_) return {.fatal = fatal_};
  for (const raft::ProposalEnd& end : from_raft.ended) take_ended(end);
  Output output;
  output.persist = std::move(from_raft.persist);
  output.reads = std::move(from_raft.reads);
  for (raft::ReadEnd& end : output.reads) {
    if (outdated_) end.index.reset();
  }
  for (raft::Envelope& envelope : from_raft.send) send(envelope.to, std::move(envelope.message));
  // The applied entries may cause new proposals, which go into the next output.
  const Index proposed_before = raft_.log().last_index();
  finish_event();
  maybe_take_snapshot();
  output.more = from_raft.more || raft_.log().last_index() != proposed_before;
  if (raft_.snapshot() != nullptr && raft_.snapshot()->head.index > snapshot_index_) {
    snapshot_index_ = raft_.snapshot()->head.index;
    output.more = true;
  }
  output.to_members = std::exchange(to_members_, {});
  output.to_observers = feed_.take_sent();
  output.close = feed_.take_closed();
  for (const ConnectionId connection : output.close) rights_.forget(connection);
  output.refused_orders = rights_.take_refused();
  if (std::exchange(peers_changed_, false)) {
    output.peers.emplace(raft_.configuration().addresses);
    for (const auto& [id, left] : leaving_) output.peers->emplace(id, left.first);
    output.peers->erase(self_);
  }
  if (std::exchange(map_changed_, false))
    output.map = std::make_shared<const cluster::ClusterMap>(map_);
  output.ended = std::exchange(ended_, {});
  output.probes = detector_.take_orders();
  output.events = std::exchange(events_, {});
  return output;
}

Instant Group::next_deadline() const {
  Instant next = std::min(raft_.next_deadline(), detector_.next_deadline());
  next = std::min({next, next_retry_, next_expiry_});
  if (leads_) next = std::min(next, next_report_request_);
  if (floods()) next = std::min(next, std::max(next_flood_, now_));
  if (!outdated_) next = std::min(next, feed_.next_deadline());
  if (leads_ && !outdated_) next = std::min(next, ejection_vote_.next_deadline());
  for (const auto& [id, left] : leaving_) next = std::min(next, left.second);
  if (next_own_ > now_) next = std::min(next, next_own_);
  return next;
}

GroupStatus Group::status() const {
  return {.raft = raft_.status(),
          .session = session_,
          .leads = leads_,
          .removed = removed_,
          .has_observer_without_session = feed_.has_observer_without_session(),
          .observers_left_without_session = feed_.left_without_session()};
}

std::vector<std::string> Group::version_waits_for() const {
  if (!leads_ || outdated_) return {};
  return versions_.waits_for(map_, raft_.configuration(), now_);
}

void Group::check_invariants() const {
  raft_.check_invariants();
  cluster::check_invariants(map_);
  ASSERT(outdated_ || map_.index == raft_.status().applied);
  ASSERT(map_.cluster_version <= process_.program.cluster_version);
  for (const auto& [index, id] : proposed_) ASSERT(pending_.contains(id));
}

}  // namespace quorate::group
