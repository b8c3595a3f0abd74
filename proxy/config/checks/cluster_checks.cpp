// The cross-checks of [cluster]: election times, role, initial members, peer port and secrets.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string>

#include "backends/tls/profile.h"
#include "consensus/cluster/observers/observer_credential.h"
#include "consensus/raft/configuration.h"
#include "proxy/config/address.h"
#include "proxy/config/checks/table_checks.h"
#include "proxy/config/text_of.h"

namespace quorate::config {
namespace {

constexpr size_t kShortestSecret = 16;

void check_election_times(const ClusterSettings& cluster, const TableFindings& table) {
  if (!table.are_valid({"heartbeat_interval", "election_timeout"})) return;
  if (cluster.election_timeout >= 3 * cluster.heartbeat_interval) return;
  table.error(table.is_set("election_timeout") ? "election_timeout" : "heartbeat_interval",
              "election_timeout (" + text_of(cluster.election_timeout) +
                  ") is shorter than three times heartbeat_interval (" +
                  text_of(cluster.heartbeat_interval) +
                  "): one late heartbeat would start an election");
}

// Without `member` the proxy would run alone, although the other members expect it.
void check_alone(const ClusterSettings& cluster, const TableFindings& table) {
  for (const std::string_view key : {"listen", "data_dir", "bootstrap", "join"}) {
    const bool empty = (key == "listen" && !cluster.listen) ||
                       (key == "data_dir" && cluster.data_dir.empty()) ||
                       (key == "bootstrap" && cluster.bootstrap.empty()) ||
                       (key == "join" && cluster.join.empty());
    if (empty || !table.are_valid({key})) continue;
    return table.error(key,
                       std::string(key) + ": [cluster] needs \"member\", the name of this proxy");
  }
}

void check_role(const ClusterSettings& cluster, const TableFindings& table) {
  if (!table.are_valid({"bootstrap", "join", "role"})) return;
  const bool founds = !cluster.bootstrap.empty();
  const bool joins = !cluster.join.empty();
  if (founds && joins) {
    table.error("join", "join: set either \"bootstrap\" or \"join\", not both");
  } else if (!founds && !joins) {
    table.error("member",
                "[cluster] needs \"bootstrap\" to create a cluster, or \"join\" to join one");
  }
  const bool observer = cluster.role == MemberRole::kObserver;
  if (founds && cluster.role != MemberRole::kVoter) {
    table.error("role", "role: a member with \"bootstrap\" must be a voter");
  }
  for (const std::string_view key : {"session", "session_expiry"}) {
    const bool differs =
        key == "session" ? !cluster.session : cluster.session_expiry != Duration::zero();
    if (observer || !differs || !table.are_valid({key})) continue;
    table.error(key, std::string(key) + ": a " + std::string(choice_text(cluster.role)) +
                         " always has a session; this key is for observers only");
  }
  if (!observer && cluster.data_dir.empty() && table.are_valid({"data_dir"})) {
    table.error("member", "[cluster] has no \"data_dir\": a " +
                              std::string(choice_text(cluster.role)) +
                              " stores the Raft log on disk");
  }
  if (!observer && !cluster.listen && table.are_valid({"listen"})) {
    table.error("member", "[cluster] has no \"listen\": other members have to reach a " +
                              std::string(choice_text(cluster.role)));
  }
}

void check_founders(const ClusterSettings& cluster, const TableFindings& table) {
  if (cluster.bootstrap.empty() || !table.are_valid({"bootstrap"})) return;
  const auto& founders = cluster.bootstrap;
  for (size_t i = 0; i < founders.size(); ++i) {
    const std::string entry = "bootstrap." + std::to_string(i);
    if (!is_member_name(founders[i].name)) {
      table.error(entry,
                  "bootstrap: a member's name must be at most 64 characters from A-Z a-z 0-9 \"_\" "
                  "\"-\" \".\"");
    }
    for (size_t k = 0; k < i; ++k) {
      if (founders[k].name == founders[i].name) {
        table.error(entry, "bootstrap: two members are named " + toml_string(founders[i].name));
      } else if (founders[k].address == founders[i].address) {
        table.error(entry, "bootstrap: two members have the address " + founders[i].address.text());
      }
    }
  }
  if (std::ranges::find(founders, cluster.member, &BootstrapMember::name) == founders.end()) {
    table.error("bootstrap",
                "bootstrap: this member, " + toml_string(cluster.member) + ", is not in the list");
  }
  if (founders.size() > raft::kMaxVoters) {
    table.error("bootstrap", "bootstrap: at most " + std::to_string(raft::kMaxVoters) + " voters");
  } else if (founders.size() % 2 == 0) {
    table.warning("bootstrap", "bootstrap: " + std::to_string(founders.size()) +
                                   " voters survive no more failures than " +
                                   std::to_string(founders.size() - 1) + " do");
  }
}

void check_port(const ClusterSettings& cluster, const TableFindings& table) {
  if (!table.are_valid({"listen", "advertise", "bootstrap"}) || !cluster.listen) return;
  const Address own = *cluster.own_address();
  if (is_wildcard_host(own)) {
    table.error(
        table.is_set("advertise") ? "advertise" : "listen",
        own.text() + " is a wildcard, which other members cannot connect to: set \"advertise\"");
  } else if (own.port == 0) {
    table.error("listen", "listen: other members need a fixed port, not 0");
  }
}

void check_observer_secret(const ClusterSettings& cluster, const TableFindings& table) {
  if (!table.are_valid({"secret", "observer_secret", "role"})) return;
  if (cluster.observer_secret.empty()) return;
  const bool observer = cluster.role == MemberRole::kObserver;
  if (cluster.observer_secret == cluster.secret) {
    table.error("observer_secret", "observer_secret: must differ from \"secret\"");
  } else if (!observer && cluster.secret.empty()) {
    table.error("observer_secret", "observer_secret: a " + std::string(choice_text(cluster.role)) +
                                       " needs \"secret\" too");
  } else if (observer && !cluster.secret.empty()) {
    table.warning("secret",
                  "secret: gives this observer every right; remove it to use \"observer_secret\"");
  } else if (cluster.observer_secret.size() < kShortestSecret) {
    table.warning("observer_secret",
                  "observer_secret: a secret shorter than 16 bytes can be guessed");
  }
}

void check_second_secret(const ClusterSettings& cluster, const TableFindings& table) {
  if (!table.are_valid({"secret", "second_secret"}) || cluster.second_secret.empty()) return;
  if (cluster.secret.empty()) {
    table.error("second_secret", "second_secret: needs \"secret\" too");
  } else if (cluster.second_secret == cluster.observer_secret) {
    table.error("second_secret", "second_secret: must differ from \"observer_secret\"");
  } else if (cluster.second_secret.size() < kShortestSecret) {
    table.warning("second_secret", "second_secret: a secret shorter than 16 bytes can be guessed");
  }
}

/// `taken` has the secrets of [cluster] and of the credentials before this one.
void check_credential(const CredentialSettings& credential, const std::set<std::string>& taken,
                      const TableFindings& table) {
  for (const std::string key : {"secret", "second_secret"}) {
    const std::string& secret = key == "secret" ? credential.secret : credential.second_secret;
    if (!table.are_valid({key})) continue;
    if (secret.empty()) {
      if (key == "secret") table.error(key, "secret: cannot be empty");
    } else if (taken.contains(secret)) {
      table.error(key,
                  key + ": must differ from the secrets of [cluster] and of other credentials");
    } else if (secret.size() < kShortestSecret) {
      table.warning(key, key + ": a secret shorter than 16 bytes can be guessed");
    }
  }
}

void check_secret(const ClusterSettings& cluster, const TableFindings& table) {
  if (!table.are_valid({"secret", "listen"})) return;
  if (cluster.secret.empty()) {
    if (cluster.tls || !cluster.listen || is_loopback(*cluster.listen)) return;
    table.error(
        "listen",
        "listen: an address other than loopback needs a \"secret\" or \"tls\"; without them, "
        "anyone who can connect could change the cluster");
  } else if (cluster.secret.size() < kShortestSecret) {
    table.warning("secret",
                  "secret: a secret shorter than 16 bytes can be guessed from a handshake");
  }
}

/// Returns true if `other` trusts one of the CAs of `own`, or an intermediate that it has signed.
bool shares_authority(const tls::Choice& own, const tls::Choice& other) {
  if (other.profile == nullptr) return false;
  for (const tls::Certificate& ours : own.profile->authorities()) {
    for (const tls::Certificate& theirs : other.profile->authorities()) {
      if (ours.subject == theirs.subject || ours.subject == theirs.issuer) return true;
    }
  }
  return false;
}

/// Returns who else gets certificates from the cluster's CA, as far as the file shows it.
std::string others_of_authority(const Settings& settings) {
  const tls::Choice& own = settings.cluster.tls;
  const auto admits = [&](const tls::Choice& listener) {
    return shares_authority(own, listener) &&
           listener.profile->options().clients != tls::Clients::kNone;
  };
  for (const PoolSettings& pool : settings.pools) {
    if (std::ranges::any_of(pool.listen, admits, &Address::tls) ||
        std::ranges::any_of(pool.sentinel_listen, admits, &Address::tls))
      return "clients of pool " + pool.name;
    const bool has_servers =
        shares_authority(own, pool.backend_tls) ||
        std::ranges::any_of(pool.backends, [&](const BackendSettings& backend) {
          return shares_authority(own, backend.address.tls);
        });
    if (has_servers) return "servers of pool " + pool.name;
  }
  return admits(settings.admin.tls) ? "clients of the admin port" : "";
}

// Without a secret, each holder of a certificate may connect as an observer and change the cluster.
void check_certificates_alone(const Settings& settings, const TableFindings& table) {
  const ClusterSettings& cluster = settings.cluster;
  if (!table.are_valid({"secret", "listen"}) || !cluster.secret.empty() || !cluster.listen) return;
  if (cluster.tls.profile == nullptr || is_loopback(*cluster.listen)) return;
  const std::string others = others_of_authority(settings);
  if (others.empty()) return;
  table.error("tls", "tls: the " + others +
                         " have certificates of the same CA, so they could change the cluster; set "
                         "a \"secret\", or give the cluster a CA of its own");
}

}  // namespace

void check_cluster(const Settings& settings, const TableFindings& table) {
  const ClusterSettings& cluster = settings.cluster;
  check_election_times(cluster, table);
  if (!table.are_valid({"member"})) return;
  if (!cluster.grouped()) return check_alone(cluster, table);
  check_role(cluster, table);
  check_founders(cluster, table);
  check_port(cluster, table);
  check_secret(cluster, table);
  check_second_secret(cluster, table);
  check_observer_secret(cluster, table);
  check_certificates_alone(settings, table);
}

void check_credentials(const Settings& settings, const Locations& locations, Findings& findings) {
  const ClusterSettings& own = settings.cluster;
  const bool is_known =
      TableFindings("cluster", locations, findings).are_valid({"member", "role", "secret"});
  std::set<std::string> taken{own.secret, own.second_secret, own.observer_secret};
  size_t count = 0;
  for (const CredentialSettings& credential : own.credentials) {
    const std::string path = "observer." + credential.name;
    const TableFindings table(path, locations, findings);
    const auto refuse = [&](const std::string& why) {
      findings.error(locations.of(path, path), fmt::format("[{}] {}", path, why));
    };
    if (is_known && (!own.may_vote() || own.secret.empty())) {
      return refuse(
          "is for a voter or a learner with a \"secret\"; an observer sets \"observer_secret\" in "
          "[cluster]");
    }
    if (credential.name == cluster::kSharedCredential) refuse("needs another name");
    if (++count > cluster::kMaxObserverCredentials) {
      return refuse("is one too many: at most " + std::to_string(cluster::kMaxObserverCredentials) +
                    " credentials");
    }
    check_credential(credential, taken, table);
    taken.insert({credential.secret, credential.second_secret});
  }
}

}  // namespace quorate::config
