#include "proxy/process/member_reloads.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "consensus/ring/hash.h"
#include "proxy/common/json_fields.h"
#include "proxy/member/join/joining.h"
#include "proxy/member/peers/peer_port.h"

namespace quorate::process {

namespace {

struct MemberReloads {
  admin::ReloadReply reply;
  std::function<void(admin::ReloadReply)> done;
  size_t awaited = 1;

  void add(const std::string& name, const std::string& text, const std::string& problem) {
    const auto answer = common::read_json<admin::ReloadReply>(text);
    if (!problem.empty() || !answer) {
      const std::string why = problem.empty() ? "it has not joined, or is of 0.3.0" : problem;
      reply.silent_members.push_back("proxy " + name + " is left out (" + why +
                                     "): give it the file before it serves again");
    } else if (!answer.value().ok) {
      std::string why = answer.value().diagnostics;
      while (why.ends_with('\n')) why.pop_back();
      reply.refusing_members.push_back("proxy " + name + ": " + why);
    } else {
      reply.other_members.push_back(name);
      for (const std::string& line : answer.value().changes) {
        if (std::ranges::count(reply.changes, line) == 0) reply.changes.push_back(line);
      }
    }
    end_one();
  }

  void end_one() {
    if (--awaited != 0) return;
    // The id of a plan must not depend on the order of the answers.
    for (auto* lines : {&reply.changes, &reply.silent_members, &reply.refusing_members})
      std::ranges::sort(*lines);
    done(std::move(reply));
  }
};

}  // namespace

uint64_t hash_of_file(std::string_view text) {
  return ring::hash_of(ring::HashKind::kXxh3, text) | 1;
}

void reload_members(member::Membership& membership, const config::ClusterSettings& cluster,
                    const member::MemberReload& request, admin::ReloadReply own,
                    std::function<void(admin::ReloadReply)> done) {
  const auto all = std::make_shared<MemberReloads>(MemberReloads{std::move(own), std::move(done)});
  const auto map = membership.map();
  member::PeerPort* port = membership.peer_port();
  for (const config::BootstrapMember& one : cluster.bootstrap) {
    const cluster::Member* known = map->find_member(one.name);
    if (port == nullptr || known == nullptr || one.name == cluster.member) continue;
    ++all->awaited;
    port->ask(known->address, member::encode(member::Question(request)),
              [all, name = one.name](const std::string& text, const std::string& problem) {
                all->add(name, text, problem);
              });
  }
  all->end_one();
}

}  // namespace quorate::process
