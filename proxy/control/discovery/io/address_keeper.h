// AddressKeeper: keeps each backend that is given by a DNS name at one IP address. AddressChoice
// decides; this class does the lookups and the checks, sends the votes, and carries out a move.
//
//   DNS, probes ─► AddressChoice ─► VoteForAddresses ─► the map ─► AddressChoice of every proxy
//                                                                   ├─► io::ResolvedAddresses
//                                                                   └─► workers close their links
//
// The connections of the control thread and of the copier end at their next request. A proxy
// without a cluster is its only voter, and so an upgrade finds the addresses in the map.
//
// Runs on the control loop. A component of Process.
#pragma once

#include <uv.h>

#include <map>
#include <string>

#include "proxy/client/async_client.h"
#include "proxy/control/discovery/address_choice.h"
#include "proxy/control/discovery/io/lookup.h"
#include "proxy/control/discovery/named_backends.h"
#include "proxy/control/io/component.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/timeline/timeline.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::control {

/// The references must outlive the AddressKeeper.
struct AddressKeeperDependencies {
  uv_loop_t* loop_;
  const config::Settings& settings_;
  const relay::ProcessFacts& facts_;
  const Topology& topology_;
  const Workers& workers_;
  Timeline& timeline_;
};

class AddressKeeper final : public Component, AddressKeeperDependencies {
 public:
  AddressKeeper(const AddressKeeperDependencies& dependencies, io::ReadBuffer& buffer)
      : AddressKeeperDependencies(dependencies), lookups_(loop_), async_client_(loop_, buffer) {}

  /// Must come before the workers get the plan.
  void on_plan() override;
  void on_tick(const Tick& tick) override;
  void close() override;

  void on_probe(const relay::BackendPlan& server, AddressChoice::Probe probe);
  /// Makes the next lookups of the server's name come sooner.
  void on_hint(const relay::BackendPlan& server);
  /// Returns why a backend does not follow DNS, by pool.
  const std::map<std::string, std::string>& problems() const { return problems_; }

 private:
  struct Name {
    NamedBackends use;
    AddressChoice choice;
    client::ConnectionId check{};
    bool checks_binary = false;  ///< a memcached may speak only one protocol, so checks try both
  };

  Name* find(const std::string& address);
  void look_up_names(const Tick& tick);
  void on_lookup(const std::string& address, const Lookup& lookup);
  void check(const std::string& address, Name& name, const std::string& ip);
  static void note_first_connection(Name& name);
  void publish(const std::string& address, Name& name);
  void report_move(const std::string& address, const Name& name, const std::string& former_ip);
  void vote(member::Membership& membership, base::Instant now);

  Lookups lookups_;
  client::AsyncClient async_client_;
  std::map<std::string, Name> names_;  ///< by "host:port"
  std::map<std::string, std::string> problems_;
  base::Instant next_vote_{};  ///< kNever while a change is under way
};

}  // namespace quorate::control
