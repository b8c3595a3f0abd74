#include "proxy/member/membership.h"

#include <utility>

#include "proxy/member/peers/peer_port.h"

namespace quorate::member {

Forwarder& Membership::forwarder() {
  static Forwarder nobody;
  return nobody;
}

std::map<std::string_view, uint64_t> Membership::refusals() {
  if (const PeerPort* port = peer_port()) return port->refusals().counts();
  return {};
}

std::vector<StatsPeer> Membership::stats_peers() {
  if (const PeerPort* port = peer_port()) return port->stats_peers();
  return {};
}

void Membership::send_stats(uint64_t link, std::string_view bytes) {
  if (PeerPort* port = peer_port()) port->send_stats(link, bytes);
}

void Membership::keep_drill_links(std::set<std::string> addresses) {
  if (PeerPort* port = peer_port()) port->keep_drill_links(std::move(addresses));
}

void Membership::send_drill_message(DrillMessage message) {
  if (PeerPort* port = peer_port()) port->drill_links().send(std::move(message));
}

}  // namespace quorate::member
