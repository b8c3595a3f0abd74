#include "proxy/member/peers/member_names.h"

#include "consensus/cluster/cluster_codec.h"

namespace quorate::member {

std::map<raft::MemberId, std::string> named_in(const raft::Durable& durable) {
  std::map<raft::MemberId, std::string> named;
  if (durable.snapshot != nullptr) {
    if (const auto map = cluster::decode_map(durable.snapshot->state)) {
      for (const auto& [id, member] : map.value().members) {
        if (!member.name.empty()) named[id] = member.name;
      }
    }
  }
  for (const raft::EntryRef& entry : durable.entries) {
    const auto* command = std::get_if<raft::Command>(&entry->data);
    if (command == nullptr) continue;
    // An unknown change is skipped here. It matters only if it is committed.
    const auto change = cluster::decode_change(command->bytes);
    if (!change) continue;
    const auto* told = std::get_if<cluster::DescribeMember>(&change.value());
    if (told != nullptr && !told->name.empty()) named[told->member] = told->name;
  }
  return named;
}

const config::BootstrapMember* MemberNames::founder(raft::MemberId id) const {
  const uint64_t number = raft::number(id);
  return number >= 1 && number <= founders_.size() ? &founders_[number - 1] : nullptr;
}

std::optional<std::string> MemberNames::announced(raft::MemberId id,
                                                  const cluster::ClusterMap& map) const {
  const auto member = map.members.find(id);
  if (member != map.members.end() && !member->second.name.empty()) return member->second.name;
  if (const auto stored = stored_.find(id); stored != stored_.end()) return stored->second;
  return std::nullopt;
}

std::optional<std::string> MemberNames::agreed(raft::MemberId id, const cluster::ClusterMap& map,
                                               const raft::Configuration* group) const {
  if (auto name = announced(id, map)) return name;
  const config::BootstrapMember* listed = founder(id);
  if (listed == nullptr || group == nullptr || !group->addresses.contains(id)) return std::nullopt;
  // The operator may have edited `bootstrap` since the founding, so the address must agree too.
  if (group->addresses.at(id) != listed->address.text()) return std::nullopt;
  return listed->name;
}

std::string MemberNames::shown(raft::MemberId id, const cluster::ClusterMap& map,
                               const raft::Configuration* group, const std::string* claimed) const {
  const auto member = map.members.find(id);
  const bool is_in_map = member != map.members.end() && !member->second.name.empty();
  if (!is_in_map && claimed != nullptr) return *claimed;
  if (auto name = announced(id, map)) return *name;
  if (const config::BootstrapMember* listed = founder(id)) return listed->name;
  if (group == nullptr || !group->addresses.contains(id)) return name_of(map, id);
  return group->addresses.at(id);
}

}  // namespace quorate::member
