// Joiner: brings a member into its group. A member with `bootstrap` and no data first finds out
// whether it is a founder or a newcomer (founding.h). A newcomer registers for an id, and then
// requests admission until it is in the group (joining.h). Called by Voter, which does the I/O.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proxy/config/settings.h"
#include "proxy/member/data_dir.h"
#include "proxy/member/join/joining.h"

namespace quorate::member {

class Joiner {
 public:
  using OnAnswer = std::function<void(const std::string& text, const std::string& problem)>;
  struct Upcalls {
    /// See PeerPort::ask(). No answer may come after stop().
    std::function<void(const std::string& address, const Question&, OnAnswer)> ask;
    std::function<void(std::function<void(MarkSearch)>)> search_marks;
    /// These two store the member's identity, and then call on_started() or stop().
    std::function<void(const FounderDisks&)> found;
    std::function<void(const Identity&)> on_registered;
    std::function<void(const std::string& why)> warn;
  };

  /// `settings` must outlive this object.
  Joiner(const config::ClusterSettings& settings, const DataDir& found, Upcalls upcalls);

  void on_tick(bool is_in_group);
  /// See Founding::on_caller().
  void on_caller(const std::string& address);
  /// The member has its id and its log.
  void on_started(raft::MemberId id);
  void ignore_marks() { founder_.ignores_marks = true; }
  /// No upcall comes afterwards.
  void stop() { *is_stopped_ = true; }

  /// Returns what this member tells a founder that asks.
  const FounderState& founder() const { return founder_; }
  /// Returns why a member with `bootstrap` has no id yet, or nullopt.
  const std::optional<base::Error>& problem() const { return problem_; }

 private:
  void search_marks();
  void ask_founders();
  void end_round();
  void join();
  void ask_next(const Question& question, OnAnswer done);

  const config::ClusterSettings& settings_;
  const Upcalls upcalls_;
  std::optional<raft::MemberId> id_;
  std::optional<Founding> founding_;  ///< set while a member with `bootstrap` has no id
  FounderState founder_;
  std::optional<base::Error> problem_;
  base::Instant next_mark_search_{};  ///< kNever during a search
  std::vector<std::string> join_through_;
  size_t next_joined_ = 0;  ///< index of the next address in join_through_
  bool asking_ = false;
  const std::shared_ptr<bool> is_stopped_ = std::make_shared<bool>(false);
};

}  // namespace quorate::member
