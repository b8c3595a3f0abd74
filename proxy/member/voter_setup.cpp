// Voter: founding and joining a cluster, and the answers to the peers that do so.
#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>
#include <variant>

#include "consensus/base/error.h"
#include "consensus/group/observer_rights.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/member/group_log.h"
#include "proxy/member/own_program.h"
#include "proxy/member/random.h"
#include "proxy/member/voter.h"

namespace quorate::member {

namespace {

/// Returns false if a newcomer's question is about another member than its sender.
bool is_about_sender(const Question& question, const peer::Hello& sender) {
  if (const auto* one = std::get_if<Register>(&question)) return one->name == sender.name;
  if (const auto* two = std::get_if<Admit>(&question)) return two->id == sender.member;
  return true;
}

}  // namespace

// ---- Founding and joining.

void Voter::tick() {
  if (!stopped_.empty()) return;
  if (founding_ && common::monotonic_now() >= next_mark_search_) search_marks();
  ask_founders();
  if (!stopped_.empty()) return;
  if (!group_ || !group_->configuration().contains(identity_.id)) {
    join();
  } else if (settings_.join.empty()) {
    join_through_.clear();
  }
  if (group_) propose_setup();
  if (group_ && stopped_.empty()) find_moved_members();
}

/// Dials an unreached member at the address in its last hello, or else in the map. Without a
/// leader, this member also calls at the file's addresses. A member there learns the caller's
/// address from the hello and dials back, which tells its own address.
void Voter::find_moved_members() {
  const auto unreached = port_->problems();
  if (unreached.empty()) return;
  for (const auto& [id, why] : unreached) {
    const auto agreed = map_->members.find(id);
    if (heard_.contains(id)) {
      dialed_[id] = heard_.at(id);
    } else if (agreed != map_->members.end() && !agreed->second.address.empty()) {
      dialed_[id] = agreed->second.address;
    }
  }
  port_->set_members(dialed_);
  const base::Instant now = common::monotonic_now();
  if (group_->leader() || !identity_.cluster || now < next_search_) return;
  next_search_ = now + std::chrono::seconds(1);
  std::set<std::string> addresses;
  for (const config::BootstrapMember& one : settings_.bootstrap)
    addresses.insert(one.address.text());
  for (const config::Address& one : settings_.join) addresses.insert(one.text());
  addresses.erase(own_address_);
  for (const auto& [id, address] : dialed_) {
    if (!unreached.contains(id)) addresses.erase(address);
  }
  for (const std::string& address : addresses) {
    port_->ask(address, encode(Question(ListMembers{})), [](const auto&, const auto&) {});
  }
}

/// Returns false if the member had to stop. Stores the cluster's id before a handshake shows it.
bool Voter::adopt_cluster() {
  if (!map_->cluster || map_->cluster == identity_.cluster) return true;
  if (identity_.cluster) {
    stop_member({.text = "the data directory belongs to cluster " + hex(identity_.cluster) +
                         ", the group is " + hex(map_->cluster)});
    return false;
  }
  identity_.cluster = map_->cluster;
  if (const storage::Status done = write_identity(*directory_, identity_); !done) {
    stop_member(disk_failure(done.error()));
    return false;
  }
  port_->local().hello.cluster_id = wire(identity_.cluster);
  return true;
}

void Voter::propose_setup() {
  if (!group_->leader() || group_->outdated()) return;
  const bool leads = group_->leader() == identity_.id;
  if (!map_->cluster) {
    // The leader first tries all founders, because a founder may know an existing cluster.
    if (leads && port_->has_tried_all()) propose("cluster", cluster::FoundCluster{random_nonce()});
    return;
  }
  const auto own = map_->members.find(identity_.id);
  if (own != map_->members.end() &&
      (own->second.name != settings_.member || own->second.address != own_address_)) {
    propose("name", cluster::DescribeMember{identity_.id, settings_.member, own_address_});
  }
  // A member that has moved may not know where the leader is. The leader dials the stored address.
  std::vector<cluster::DescribeMember> moved;
  for (const auto& [id, member] : map_->members) {
    const peer::Hello* hello = port_->hello_of(id);
    if (hello != nullptr && hello->name == member.name && !hello->address.empty() &&
        hello->address != member.address) {
      moved.push_back({id, member.name, hello->address});
    }
  }
  for (const cluster::DescribeMember& one : moved) propose("address of " + one.name, one);
  for (const cluster::DefinePool& seed : seeds_) {
    if (map_->find_pool(seed.spec.name) == nullptr) propose("pool " + seed.spec.name, seed);
  }
}

void Voter::propose(const std::string& what, const cluster::Change& change) {
  if (!proposing_.insert(what).second) return;
  request(change, [this, what](const group::Outcome& outcome) {
    proposing_.erase(what);
    const auto* refused = std::get_if<group::Refused>(&outcome);
    if (refused != nullptr && refused->reason == group::Refused::Reason::kInvalid) {
      warn_once(what + ": " + refused->text);
    }
  });
}

void Voter::warn_once(const std::string& why) {
  if (std::exchange(last_warning_, why) != why)
    common::log_warn("cluster request failed", {{"why", why}});
}

void Voter::ask_founders() {
  if (!founding_ || founding_->is_asking() || !stopped_.empty()) return;
  const std::vector<std::string> addresses = founding_->begin_round();
  if (addresses.empty()) return end_round();
  for (const std::string& address : addresses) {
    port_->ask(address, encode(Question(AskFounder{})),
               [this, address](const std::string& text, const std::string& problem) {
                 if (!founding_ || !stopped_.empty()) return;
                 if (auto why = refused_as_too_old(problem)) refused_ = *why;
                 founding_->on_answer(
                     address, problem.empty() ? decode_founder(text) : base::Failure{problem});
                 if (!founding_->is_asking()) end_round();
               });
  }
}

void Voter::end_round() {
  Founding::Decision decision = founding_->end_round(founder_);
  join_through_ = std::move(decision.join_through);
  if (decision.found_with.empty()) {
    if (!join_through_.empty()) return;  // join() tells the problems
    if (std::exchange(founding_problem_, decision.problem) != decision.problem &&
        !decision.problem.empty()) {
      common::log_info("no cluster is founded yet", {{"why", decision.problem}});
    }
    return;
  }
  if (asking_) return;  // the answer may bring another id
  const storage::Status done = write_founder(*waiting_, settings_, decision.found_with);
  if (!done) return stop_member(disk_failure(done.error()));
  identity_ = *waiting_->identity;
  founder_.founded_with = std::move(decision.found_with);
  start_group(raft::Durable(waiting_->durable));
}

void Voter::search_marks() {
  next_mark_search_ = base::kNever;
  upcalls_.search_marks([this, is_closed = is_closed_](const MarkSearch& search) {
    if (*is_closed) return;
    next_mark_search_ = common::monotonic_now() + std::chrono::seconds(2);
    // A server that is silent now still has the mark that it has shown.
    if (search.is_complete || !search.found.empty()) founder_.mark = search.found;
    founder_.has_searched = !search.is_early;
    ask_founders();
  });
}

void Voter::join() {
  if (asking_ || join_through_.empty()) return;
  if (!group_) {
    const auto fail = [this](const std::string& why) {
      if (founding_) founding_problem_ = base::text_of(base::ErrorKind::kCannotJoin, {why});
      warn_once(why);
    };
    return ask_next(Register{settings_.member, own_address_},
                    [this, fail](const std::string& text, const std::string& problem) {
                      if (!problem.empty()) return fail(problem);
                      auto registered = decode_registered(text);
                      if (!registered) return fail(registered.error());
                      identity_ = registered.value();
                      const auto done = take_identity(*directory_, identity_);
                      if (!done) return stop_member(disk_failure(done.error()));
                      start_group(raft::Durable(waiting_->durable));
                    });
  }
  ask_next(Admit{identity_.id, own_address_, settings_.role == config::MemberRole::kVoter},
           [this](const std::string& text, const std::string& problem) {
             if (!problem.empty()) return warn_once(problem);
             if (const auto why = decode_admitted(text)) warn_once(*why);
           });
}

void Voter::ask_next(const Question& question, std::function<void(std::string, std::string)> done) {
  asking_ = true;
  const std::string address = join_through_[next_joined_++ % join_through_.size()];
  port_->ask(
      address, encode(question),
      [this, address, done = std::move(done)](const std::string& text, const std::string& problem) {
        asking_ = false;
        if (auto refusal = refused_as_too_old(problem)) refused_ = *refusal;
        done(text, problem.empty() ? problem : address + ": " + problem);
      });
}

// ---- Requests from peers.

/// Unlike member_name(), this function trusts no peer. Returns an empty string for a member that
/// has joined in a part of the log that this member lacks.
std::string Voter::agreed_name(raft::MemberId id) const {
  const auto agreed = map_->members.find(id);
  if (agreed != map_->members.end() && !agreed->second.name.empty()) return agreed->second.name;
  if (const auto stored = named_.find(id); stored != named_.end()) return stored->second;
  const auto founders = founders_by_name(settings_);
  const uint64_t number = raft::number(id);
  if (!group_ || number == 0 || number > founders.size()) return {};
  // The operator may have edited `bootstrap` since the founding, so the address must agree too.
  const config::BootstrapMember& founder = founders[number - 1];
  const auto& addresses = group_->configuration().addresses;
  const auto address = addresses.find(id);
  return address != addresses.end() && address->second == founder.address.text() ? founder.name
                                                                                 : "";
}

std::optional<std::string> Voter::refusal_for_release(const peer::Hello& remote) const {
  const auto why = group_ ? group_->refusal_for(remote.member, remote.program) : std::nullopt;
  if (why) return remote.name + ": " + *why;
  return std::nullopt;
}

std::optional<std::string> Voter::refusal_for(const peer::Hello& remote) const {
  if (auto why = refusal_for_release(remote)) return why;
  if (raft::number(remote.member) == 0 || remote.cluster_id != peer::ClusterId{})
    return std::nullopt;
  std::string name;
  if (const auto now = map_->members.find(remote.member); now != map_->members.end()) {
    name = now->second.name;
  }
  if (const auto before = named_.find(remote.member); name.empty() && before != named_.end()) {
    name = before->second;
  }
  if (name.empty()) return std::nullopt;
  return base::text_of(
      base::ErrorKind::kLostItsDisk,
      {name, "remove it from the cluster (quorate member remove), then let it join"});
}

/// Notes why a member has refused this proxy. Stops a founder that has taken an old id after
/// the loss of its disk.
void Voter::on_refused(raft::MemberId by, const std::string& why) {
  if (auto refusal = refused_as_too_old(why)) refused_ = *refusal;
  if (!stopped_.empty() || identity_.cluster || !base::tells_of(why, base::ErrorKind::kLostItsDisk))
    return;
  stop_member(
      {.text = "member " + member_name(by) + ": " + why +
               ". This proxy will not create a new cluster: empty its data_dir, and restart it"});
}

void Voter::answer_question(uint64_t link, const std::string& text,
                            std::function<void(std::string)> answer) {
  const auto question = decode_question(text);
  if (!question) return answer(encode_error(question.error()));
  if (port_->is_restricted(link) && !std::holds_alternative<ListMembers>(question.value())) {
    port_->note_refused_order(link);
    return answer(encode_error(group::kObserverRefusal));
  }
  const peer::Hello* sender = port_->certified_hello(link);
  if (sender != nullptr && !is_about_sender(question.value(), *sender)) {
    return answer(encode_error(sender->name + " may not join in the name of another member"));
  }
  if (std::holds_alternative<AskFounder>(question.value())) return answer(encode_founder(founder_));
  if (!group_) return answer(encode_error("this member has not joined its cluster yet"));
  if (const auto* one = std::get_if<Register>(&question.value())) {
    return answer_register(*one, std::move(answer));
  }
  if (const auto* two = std::get_if<Admit>(&question.value())) {
    return answer_admit(*two, std::move(answer));
  }
  if (const auto* server = std::get_if<NewServer>(&question.value())) {
    return answer(encode_refusal(upcalls_.refusal_for_login(*server).value_or("")));
  }
  if (!group_->status().leads) return answer(encode_error("this member is not the leader"));
  answer(encode_table(table()));
}

void Voter::answer_register(const Register& question, std::function<void(std::string)> answer) {
  if (!map_->cluster || !group_->leader()) return answer(encode_error("the cluster has no leader"));
  const cluster::Member* known = map_->find_member(question.name);
  for (const auto& [id, member] : map_->members) {
    // A founder that has never run has no name yet.
    if (known == nullptr && member.name.empty() && member.address == question.address)
      known = &member;
  }
  // A member that is being removed has already left the Raft group. Its release shows that it has
  // run, so its id must not go to another disk.
  if (known != nullptr && (known->role != cluster::MemberRole::kObserver ||
                           !known->release.empty() || known->name.empty())) {
    const bool runs = port_->hello_of(known->id) != nullptr || known->id == identity_.id ||
                      std::ranges::any_of(map_->sessions, [&](const auto& session) {
                        return session.second.member == known->id;
                      });
    if (!runs && known->address == question.address)
      return replace_member(*known, std::move(answer));
    return answer(encode_error("a member named " + question.name +
                               " is in the cluster: if its disk is gone, remove it first "
                               "(quorate member remove)"));
  }
  const Identity identity{known != nullptr ? known->id : raft::MemberId{}, map_->cluster,
                          question.name};
  cluster::Change change = cluster::AddMember{question.name, question.address};
  if (known != nullptr) {
    if (known->address == question.address) return answer(encode_registered(identity));
    change = cluster::DescribeMember{known->id, question.name, question.address};
  }
  request(change, [identity, answer = std::move(answer)](const group::Outcome& outcome) {
    const auto* done = std::get_if<group::Done>(&outcome);
    if (done == nullptr) return answer(encode_error(text_of(outcome)));
    Identity given = identity;
    given.id = raft::MemberId{done->id};
    answer(encode_registered(given));
  });
}

/// Takes the next step to remove a member at whose address a proxy of its name has no data. That
/// proxy asks again, and gets a new id in the end.
void Voter::replace_member(const cluster::Member& lost, std::function<void(std::string)> answer) {
  group::Request step = cluster::Change(cluster::RemoveMember{lost.id});
  if (lost.role != cluster::MemberRole::kObserver) step = raft::Change{raft::Remove{lost.id}};
  if (lost.release.empty() && !lost.name.empty()) {
    // Without a release, answer_register() would give the id away after the next step.
    step = cluster::Change(cluster::NoteRelease{lost.id, own_program(settings_).release});
  }
  const std::string text = "member " + std::to_string(raft::number(lost.id)) +
                           " has lost its data, and is being removed";
  request(std::move(step), [text, answer = std::move(answer)](const group::Outcome& outcome) {
    const bool is_done = std::holds_alternative<group::Done>(outcome);
    answer(encode_error(is_done ? text : text + ": " + text_of(outcome)));
  });
}

void Voter::answer_admit(const Admit& question, std::function<void(std::string)> answer) {
  if (group_->configuration().contains(question.id)) return answer(encode_admitted());
  if (!map_->members.contains(question.id)) {
    return answer(encode_error("there is no member " + std::to_string(raft::number(question.id)) +
                               ": it was removed; empty its data_dir to join again"));
  }
  const raft::Change change{raft::AddLearner{question.id, question.address, question.joining}};
  request(change, [answer = std::move(answer)](const group::Outcome& outcome) {
    const bool done = std::holds_alternative<group::Done>(outcome);
    answer(done ? encode_admitted() : encode_error(text_of(outcome)));
  });
}

}  // namespace quorate::member
