#include "proxy/member/join/joiner.h"

#include <chrono>
#include <utility>

#include "proxy/common/clock.h"
#include "proxy/common/log.h"

namespace quorate::member {

Joiner::Joiner(const config::ClusterSettings& settings, const DataDir& found, Upcalls upcalls)
    : settings_(settings),
      upcalls_(std::move(upcalls)),
      founder_{.name = settings.member, .founded_with = found.founded_with, .disk = found.disk} {
  for (const config::Address& one : settings.join) join_through_.push_back(one.text());
  if (found.identity || settings.bootstrap.empty()) return;
  std::map<std::string, std::string> others;
  for (const config::BootstrapMember& one : settings.bootstrap) {
    if (one.name != settings.member) others[one.address.text()] = one.name;
  }
  founding_.emplace(std::move(others));
}

void Joiner::on_tick(bool is_in_group) {
  if (*is_stopped_) return;
  if (founding_ && common::monotonic_now() >= next_mark_search_) search_marks();
  ask_founders();
  if (!is_in_group) return join();
  if (settings_.join.empty()) join_through_.clear();
}

void Joiner::on_caller(const std::string& address) {
  if (founding_) founding_->on_caller(address);
}

void Joiner::on_started(raft::MemberId id) {
  id_ = id;
  founding_.reset();
  founder_.has_log = true;
}

void Joiner::search_marks() {
  next_mark_search_ = base::kNever;
  upcalls_.search_marks([this, is_stopped = is_stopped_](const MarkSearch& search) {
    if (*is_stopped) return;
    next_mark_search_ = common::monotonic_now() + std::chrono::seconds(2);
    // A server that is silent now still has the mark that it has shown.
    if (search.is_complete || !search.found.empty()) founder_.mark = search.found;
    founder_.has_searched = !search.is_early;
    ask_founders();
  });
}

void Joiner::ask_founders() {
  if (!founding_ || founding_->is_asking() || *is_stopped_) return;
  const std::vector<std::string> addresses = founding_->begin_round();
  if (addresses.empty()) return end_round();
  for (const std::string& address : addresses) {
    upcalls_.ask(address, AskFounder{},
                 [this, address](const std::string& text, const std::string& problem) {
                   if (!founding_) return;
                   founding_->on_answer(
                       address, problem.empty() ? decode_founder(text) : base::Failure{problem});
                   if (!founding_->is_asking()) end_round();
                 });
  }
}

void Joiner::end_round() {
  Founding::Decision decision = founding_->end_round(founder_);
  join_through_ = std::move(decision.join_through);
  if (decision.found_with.empty()) {
    if (!join_through_.empty()) return;  // join() tells the problems
    if (std::exchange(problem_, decision.problem) != decision.problem && problem_) {
      common::log_info("no cluster is founded yet", {{"why", problem_->text}});
    }
    return;
  }
  if (asking_) return;  // the answer may bring another id
  founder_.founded_with = std::move(decision.found_with);
  upcalls_.found(founder_.founded_with);
}

void Joiner::join() {
  if (asking_ || join_through_.empty() || *is_stopped_) return;
  const std::string address = settings_.own_address()->text();
  if (id_) {
    return ask_next(Admit{*id_, address, settings_.role == config::MemberRole::kVoter},
                    [this](const std::string& text, const std::string& problem) {
                      if (!problem.empty()) return upcalls_.warn(problem);
                      if (const auto why = decode_admitted(text)) upcalls_.warn(*why);
                    });
  }
  ask_next(Register{settings_.member, address}, [this](const std::string& text,
                                                       const std::string& problem) {
    const auto registered = problem.empty() ? decode_registered(text) : base::Failure{problem};
    if (registered) return upcalls_.on_registered(registered.value());
    problem_ = founding_ ? base::error_of(base::ErrorKind::kCannotJoin, {registered.error()})
                         : base::Error{.text = registered.error()};
    upcalls_.warn(registered.error());
  });
}

void Joiner::ask_next(const Question& question, OnAnswer done) {
  asking_ = true;
  const std::string address = join_through_[next_joined_++ % join_through_.size()];
  upcalls_.ask(
      address, question,
      [this, address, done = std::move(done)](const std::string& text, const std::string& problem) {
        asking_ = false;
        done(text, problem.empty() ? problem : address + ": " + problem);
      });
}

}  // namespace quorate::member
