#include "proxy/process/member_reloads.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/ring/hash.h"
#include "proxy/common/json_fields.h"
#include "proxy/member/join/joining.h"
#include "proxy/member/peers/peer_port.h"

namespace quorate::process {

uint64_t hash_of_file(std::string_view text) {
  return ring::hash_of(ring::HashKind::kXxh3, text) | 1;
}

void MemberReloads::ask(member::Membership& membership, const config::ClusterSettings& cluster,
                        const member::MemberReload& request) {
  const auto map = membership.map();
  member::PeerPort* port = membership.peer_port();
  for (const config::BootstrapMember& one : cluster.bootstrap) {
    if (port != nullptr && map->find_member(one.name) != nullptr && one.name != cluster.member)
      awaited_.insert(one.name);
  }
  changes_of_[cluster.member] = reply_.changes;
  if (awaited_.empty()) return end();
  for (const std::string& name : std::set(awaited_)) {
    port->ask(map->find_member(name)->address, member::encode(member::Question(request)),
              [self = shared_from_this(), name](const std::string& text, const std::string& why) {
                self->on_answer(name, text, why);
              });
  }
}

void MemberReloads::on_time(base::Instant now) {
  if (now < deadline_) return;
  for (const std::string& name : std::set(awaited_)) on_answer(name, "", "it has not answered");
}

void MemberReloads::on_answer(const std::string& name, const std::string& text,
                              const std::string& problem) {
  if (awaited_.erase(name) == 0) return;
  const auto answer = common::read_json<admin::ReloadReply>(text);
  if (!problem.empty() || !answer) {
    const std::string why = problem.empty() ? "it has not joined, or is of 0.3.0" : problem;
    reply_.silent_members.push_back("proxy " + name + " is left out (" + why +
                                    "): give it the file before it serves again");
  } else if (std::string why = answer.value().diagnostics;
             !answer.value().ok || base::tells_of(why, base::ErrorKind::kDoesNotStart)) {
    while (why.ends_with('\n')) why.pop_back();
    std::ranges::replace(why, '\n', ' ');
    reply_.refusing_members.push_back("proxy " + name + ": " + why);
  } else {
    reply_.other_members.push_back(name);
    changes_of_[name] = answer.value().changes;
    for (std::string line : answer.value().changes) {
      if (base::tells_of(line, base::ErrorKind::kNeedsNewProcess))
        line.insert(0, "proxy " + name + ": ");
      if (!std::ranges::contains(reply_.changes, line)) reply_.changes.push_back(line);
    }
  }
  if (awaited_.empty()) end();
}

void MemberReloads::end() {
  // The hash covers the file, but not the secrets that it names.
  for (const std::string& line : reply_.changes) {
    if (!line.ends_with("(secret)")) continue;
    std::vector<std::string> changing;
    std::vector<std::string> keeping;
    for (const auto& [name, changes] : changes_of_)
      (std::ranges::contains(changes, line) ? changing : keeping).push_back(name);
    if (keeping.empty()) continue;
    reply_.silent_members.push_back(fmt::format(
        "{} changes at {}, but not at {}: check that all hosts have the same secret",
        line.substr(0, line.find(": ")), fmt::join(changing, ", "), fmt::join(keeping, ", ")));
  }
  // The id of a plan must not depend on the order of the answers.
  for (auto* lines : {&reply_.changes, &reply_.silent_members, &reply_.refusing_members})
    std::ranges::sort(*lines);
  done_(std::move(reply_));
}

}  // namespace quorate::process
