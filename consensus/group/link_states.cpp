#include "consensus/group/link_states.h"

namespace quorate::group {

void LinkStates::on_message(MemberId member, Instant now) {
  Neighbor& neighbor = neighbors_.try_emplace(member, Neighbor{now, now}).first->second;
  neighbor.heard = now;
  neighbor.is_connected = true;
}

void LinkStates::on_connection_lost(MemberId member) {
  if (const auto found = neighbors_.find(member); found != neighbors_.end()) {
    found->second.is_connected = false;
  }
}

void LinkStates::on_advertisements(MemberId from, const Advertisements& message,
                                   const raft::Configuration& configuration, Instant now) {
  if (neighbors_.contains(from)) neighbors_.at(from).advertised = now;
  bool has_news = false;
  for (const Advertisement& one : message.all) {
    if (one.origin == self_ || !configuration.contains(one.origin)) continue;
    if (one.age < Duration(0) || !is_fresh(now - one.age, now)) continue;
    const auto [place, is_new] = entries_.try_emplace(one.origin);
    Entry& entry = place->second;
    const bool was_fresh = !is_new && is_fresh(entry.sent, now);
    // The numbers of two processes cannot be compared. The origin itself knows best.
    const bool is_newer =
        !is_new && one.life == entry.last.life && one.sequence > entry.last.sequence;
    const bool replaces = !was_fresh ? one.origin == from || one.life != entry.last.life
                                     : one.origin == from && one.life != entry.last.life;
    if (!is_new && !is_newer && !replaces) continue;
    has_news = has_news || !was_fresh || one.state != entry.last.state;
    entry = {one, now - one.age};
  }
  if (has_news) publish(now);
}

void LinkStates::extend_timeouts(Duration gap) {
  for (auto& [id, neighbor] : neighbors_) {
    neighbor.heard += gap;
    neighbor.advertised += gap;
  }
}

Advertisements LinkStates::advertise(LinkState own, const raft::Configuration& configuration,
                                     Instant now) {
  const auto has_left = [&](const auto& one) { return !configuration.contains(one.first); };
  std::erase_if(neighbors_, has_left);
  std::erase_if(entries_, has_left);
  for (const auto& [id, address] : configuration.addresses) {
    if (id == self_) continue;
    const Neighbor& neighbor = neighbors_.try_emplace(id, Neighbor{now, now}).first->second;
    if (now - neighbor.advertised >= dead_interval()) own.unreached_members.push_back(id);
  }
  entries_[self_] = {{self_, life_, ++sequence_, {}, std::move(own)}, now};
  publish(now);
  Advertisements message;
  for (const auto& [id, entry] : entries_) {
    if (!is_fresh(entry.sent, now)) continue;
    message.all.push_back(entry.last);
    message.all.back().age = now - entry.sent;
  }
  return message;
}

bool LinkStates::is_connected(MemberId member, Instant now) const {
  const auto found = neighbors_.find(member);
  return found != neighbors_.end() && found->second.is_connected &&
         now - found->second.heard < dead_interval();
}

void LinkStates::publish(Instant now) {
  Connectivity table;
  for (const auto& [id, entry] : entries_) {
    if (is_fresh(entry.sent, now)) table.members.emplace(id, entry.last.state);
  }
  if (table != *table_) table_ = std::make_shared<const Connectivity>(std::move(table));
}

}  // namespace quorate::group
