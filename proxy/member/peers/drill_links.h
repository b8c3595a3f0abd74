// DrillLinks: the connections for drill messages. They exist only around a drill, and no injected
// fault touches them. So a stop reaches a proxy whose other connections are closed or silent.
//
//   observer ──► every member ◄──► every member        the arrow points from the dialer
//
// Observers have no listener. One member passes a message on from an observer to other observers. A
// link says in its hello what it is, and carries only frames of kind kDrillMessage. This class
// opens and closes no socket: PeerPort does.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/member/peers/drill_message.h"
#include "proxy/member/peers/peer_links.h"

namespace quorate::member {

class DrillLinks {
 public:
  /// The arguments must outlive this object.
  DrillLinks(PeerLinks& links, const peer::Local& local) : links_(links), local_(local) {}

  /// Sets the addresses of the members to dial.
  void want(std::set<std::string> addresses) { wanted_ = std::move(addresses); }
  /// Returns the links that are not wanted any more.
  std::vector<uint64_t> take_unwanted();
  /// Returns a new link for each wanted address that has none. The caller dials them.
  std::vector<const PeerLink*> add_due(base::Instant now);
  /// Returns the identity with which a link is dialed.
  const peer::Local& identity();

  void on_established(const PeerLink& link);
  void on_lost(const PeerLink& link) { open_.erase(link.id()); }
  /// Returns false if the bytes are not a message. Passes the message on, or to `deliver`, or both.
  bool on_message(const PeerLink& link, std::string_view bytes,
                  const std::function<void(const DrillMessage&)>& deliver);
  void send(DrillMessage message);

 private:
  struct Dialed {
    uint64_t link = 0;
    base::Instant next_try{};
  };

  /// Returns one link to each member, or the links of all observers.
  std::vector<PeerLink*> links_to(bool members) const;

  PeerLinks& links_;
  const peer::Local& local_;
  peer::Local identity_;
  std::set<std::string> wanted_;
  std::map<std::string, Dialed> dialed_;  ///< by address
  std::set<uint64_t> open_;
};

}  // namespace quorate::member
