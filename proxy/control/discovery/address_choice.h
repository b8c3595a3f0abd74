// AddressChoice: decides at which IP address this proxy reaches a backend that is given by a DNS
// name, and for which address it votes. Pure. io/address_keeper.h has one for each name and port.
//
// The backend keeps its address while DNS lists it and it answers. Otherwise the other addresses
// are checked in turn, and one that answers gets the vote. All proxies use the agreed address
// (cluster::Resolution), also if their resolver is behind. A proxy uses an address of its own only
// if there is no agreed one, or if the name rightly leads elsewhere here: see may_differ().
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/control/discovery/name_history.h"

namespace quorate::control {

struct AgreedAddress {
  std::string ip{};  ///< empty if the map has none
  std::string former_ip{};
  std::string run_id{};  ///< of the backend, by the map; may be empty
  /// True if a false address could learn no password. Otherwise this proxy's DNS must confirm `ip`.
  bool is_trusted = true;
  size_t votes = 0;  ///< for other addresses
};

class AddressChoice {
 public:
  enum class Probe : uint8_t {
    kAnswered,  ///< also with an error
    kMissed,    ///< no connection was made, but that is no failure yet
    kFailed,
  };

  void set_agreed(const AgreedAddress& agreed);
  /// Notes the address of the first connection.
  void on_connected(const std::string& ip);
  /// Returns kNever while a lookup runs. `names` is the number of names that this proxy looks up.
  base::Instant next_lookup(base::Duration interval, size_t names) const;
  void begin_lookup(base::Instant now);
  /// The addresses must be sorted. An empty list says that the name does not exist.
  void on_lookup(const Lookup& lookup);
  /// A health check of address() has ended.
  void on_probe(Probe probe);
  /// Notes a sign that the name may have moved, such as -READONLY.
  void on_hint() { hurried_lookups_ = NameHistory::kAnswersToLeave; }
  /// Returns the address to check after a lookup, or nullopt.
  std::optional<std::string> next_check() const;
  /// `run_id` is nullopt if the server has not answered, and empty if it has told none.
  void on_check(const std::string& ip, const std::optional<std::string>& run_id);

  /// Returns "" until an address is known.
  const std::string& address() const { return address_; }
  /// Returns true if a new connection may go to address() only after DNS has listed it.
  bool must_be_listed() const;
  /// Returns the address that should replace the agreed one, or "".
  std::string vote() const;
  /// Returns true if the next lookup should not wait for its interval.
  bool is_in_doubt() const;
  /// Returns what the operator should know if it lasts, or nullopt. The words continue the name.
  std::optional<std::string> problem() const;
  /// Returns problem() if all calls of the last seconds have found one.
  std::optional<std::string> lasting_problem(base::Instant now);

 private:
  enum class Identity : uint8_t { kUnknown, kSame, kOther };

  bool lists(const std::string& ip) const;
  bool is_gone() const { return absences_ >= NameHistory::kAnswersToLeave; }
  bool wants_to_leave() const { return address_.empty() || is_gone() || probe_ == Probe::kFailed; }
  bool is_bound_by_agreement() const;
  Identity identity_of(const std::string& run_id) const;
  bool may_differ(const std::string& ip, Identity identity) const;
  void move_to(const std::string& ip);

  AgreedAddress agreed_;
  std::string run_id_before_move_;   ///< the map has it until a probe reaches the new address
  std::vector<std::string> listed_;  ///< the last answer
  bool was_looked_up_ = false;
  bool is_looking_up_ = false;
  std::optional<base::Instant> lookup_began_;
  size_t hurried_lookups_ = 0;
  base::Instant problem_since_ = base::kNever;

  // All that follows is about `address_`.
  std::string address_;
  bool was_listed_ = false;
  size_t absences_ = 0;  ///< answers in a row that have only other addresses
  Probe probe_ = Probe::kAnswered;
  bool has_missed_ = false;           ///< since the last answer that has listed it
  bool awaits_comparison_ = false;    ///< it was in use when another one was agreed first
  bool may_be_other_server_ = false;  ///< than the one at the agreed address
  std::string successor_;             ///< has answered its check
  std::string last_unanswered_;       ///< the checks go on behind this address
};

}  // namespace quorate::control
