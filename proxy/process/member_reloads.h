// The reload of `quorate apply` at the other members of `bootstrap`, if the file is shared
// (config/checks/own_member.h). Each member reads its own copy of the file, and takes it only if
// that has the same text. No file travels. Called by Reloader.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/admin/replies.h"
#include "proxy/config/settings.h"
#include "proxy/member/membership.h"

namespace quorate::process {

/// Returns the value of MemberReload::file_hash for this text. Never returns 0.
uint64_t hash_of_file(std::string_view text);

class MemberReloads : public std::enable_shared_from_this<MemberReloads> {
 public:
  using Done = std::function<void(admin::ReloadReply)>;

  /// `done` gets `own` with the changes and the problems of the others, soon after `deadline` at
  /// the latest.
  MemberReloads(admin::ReloadReply own, base::Instant deadline, Done done)
      : reply_(std::move(own)), deadline_(deadline), done_(std::move(done)) {}

  void ask(member::Membership& membership, const config::ClusterSettings& cluster,
           const member::MemberReload& request);
  void on_time(base::Instant now);
  bool has_ended() const { return awaited_.empty(); }

 private:
  void on_answer(const std::string& name, const std::string& text, const std::string& problem);
  void end();

  admin::ReloadReply reply_;
  base::Instant deadline_;
  Done done_;
  std::set<std::string> awaited_;
  std::map<std::string, std::vector<std::string>> changes_of_;  ///< by member
};

}  // namespace quorate::process
