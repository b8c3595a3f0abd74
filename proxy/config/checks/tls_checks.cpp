// The cross-checks between the profiles [tls.NAME] and the keys that name them.
#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "backends/tls/profile.h"
#include "proxy/config/address.h"
#include "proxy/config/checks/table_checks.h"
#include "proxy/config/checks/table_findings.h"
#include "proxy/config/dns_names.h"
#include "proxy/config/parser/nearest.h"
#include "proxy/config/text_of.h"
#include "proxy/config/tls_profiles.h"
#include "proxy/peer/member_name.h"

namespace quorate::config {
namespace {

/// Returns "; it names a, b and 3 more".
std::string names_in(const tls::Certificate& certificate) {
  constexpr size_t kShown = 5;
  std::vector<std::string> names = certificate.dns_names;
  if (names.empty() && !certificate.common_name.empty()) names = {certificate.common_name};
  names.insert(names.end(), certificate.other_names.begin(), certificate.other_names.end());
  if (names.empty()) return "; it has no name";
  std::string text = "; it names ";
  for (size_t i = 0; i < std::min(names.size(), kShown); ++i)
    text += (i > 0 ? ", " : "") + toml_string(names[i]);
  return names.size() > kShown ? text + " and " + std::to_string(names.size() - kShown) + " more"
                               : text;
}

std::string header_of(const TlsSettings& profile) { return "[tls." + profile.name + "]"; }

class TlsUses {
 public:
  TlsUses(const Settings& settings, const Locations& locations, Findings& findings)
      : settings_(settings), locations_(locations), findings_(findings) {}

  void check_pool(const PoolSettings& pool) {
    const TableFindings table = table_at("pool." + pool.name);
    for (size_t i = 0; i < pool.listen.size(); ++i) {
      const TlsSettings* profile = listen_with(pool.listen[i], table.listener(i));
      if (profile != nullptr && profile->user_from != tls::UserFrom::kNone && pool.users.empty() &&
          table.are_valid({"users"})) {
        table.listener(i).warning("tls", "tls: user_from of " + header_of(*profile) +
                                             " has no effect: this pool has no \"users\"");
      }
    }
    for (size_t i = 0; i < pool.sentinel_listen.size(); ++i)
      listen_with(pool.sentinel_listen[i], table.sentinel_listener(i));
    connect_with(pool.backend_tls, table, "backend_tls");
    for (size_t i = 0; i < pool.backends.size(); ++i) {
      if (pool.backends[i].tls.empty()) continue;
      const TlsSettings* profile =
          connect_with(pool.backends[i].address.tls, table.backend(i), "tls");
      if (profile != nullptr && pool.discovery == Discovery::kCluster && !pool.backend_tls &&
          table.are_valid({"backend_tls"})) {
        table.backend(i).error("tls",
                               "tls: the other nodes of the cluster would get plain text; set the "
                               "pool's \"backend_tls\"");
      }
    }
  }

  void check_admin() {
    const AdminSettings& admin = settings_.admin;
    const TableFindings table = table_at("admin");
    const TlsSettings* profile =
        admin.listen ? listen_with(*admin.listen, table) : find(admin.tls, table, "tls");
    const bool asks_nobody =
        profile != nullptr ? profile->clients == tls::Clients::kNone : !admin.tls;
    if (!admin.operators.empty() && asks_nobody) {
      table.error(
          "operators",
          "operators: needs \"tls\", and in that profile clients = \"optional\" or \"required\"");
    }
    for (size_t i = 0; i < admin.operators_with_roles.size(); ++i) {
      const TableFindings entry = table_at("admin.operator." + std::to_string(i));
      if (!asks_nobody || entry.is_set("token")) continue;
      entry.error(
          "token",
          "this operator needs a \"token\", or else \"tls\" in [admin], and in that profile "
          "clients = \"optional\" or \"required\"");
    }
    if (!admin.listen || profile == nullptr || profile->loaded.profile == nullptr) return;
    const tls::Profile& loaded = *profile->loaded.profile;
    for (const std::string& host : admin.hosts) {
      if (host.empty() || host.find_first_of("*/") != std::string::npos || loaded.covers(host))
        continue;
      const std::string name = admin.secrets.contains("hosts") ? "a host" : toml_string(host);
      table.warning("hosts", "hosts: the certificate of " + header_of(*profile) + " lacks " + name +
                                 names_in(loaded.chain().front()));
    }
  }

  void check_cluster() {
    const ClusterSettings& cluster = settings_.cluster;
    const TableFindings table = table_at("cluster");
    const TlsSettings* profile = connect_with(cluster.tls, table, "tls");
    if (profile == nullptr || !cluster.grouped()) return;
    const bool has_certificate = require(*profile, "certificate", profile->certificate, table,
                                         "each member proves its name with one");
    const bool has_ca = require(*profile, "ca", profile->ca, table,
                                "only the cluster's own authority may name members");
    if (!has_certificate || !has_ca || profile->loaded.profile == nullptr) return;
    const tls::Profile& loaded = *profile->loaded.profile;
    const std::string subject = "the certificate of " + header_of(*profile);
    auto why = loaded.why_untrusted(false);
    if (!why && cluster.role != MemberRole::kObserver) why = loaded.why_untrusted(true);
    if (why) table.error("tls", "tls: other members would refuse " + subject + ": " + *why);
    if (!peer::names_member(loaded.chain().front(), cluster.member)) {
      table.error("member", "member: " + subject +
                                " must have exactly this name as its common name or as a DNS name" +
                                names_in(loaded.chain().front()));
    }
  }

  /// REQUIRES: all uses have been checked.
  void check_profile(const TlsSettings& profile) const {
    const TableFindings table = table_at("tls." + profile.name);
    if (!used_.contains(&profile)) {
      if (findings_.has_errors()) return;  // a key with an error may mean this profile
      return findings_.warning(
          locations_.of(table.path(), table.path()),
          header_of(profile) + " has no effect: no \"tls\" or \"backend_tls\" names it");
    }
    // In a profile that connects, server_name is the name of the other end.
    const auto& loaded = profile.loaded.profile;
    if (connecting_.contains(&profile) || profile.server_name.empty() || loaded == nullptr ||
        loaded->chain().empty() || loaded->covers(profile.server_name)) {
      return;
    }
    table.error("server_name",
                "server_name: the certificate lacks this name" + names_in(loaded->chain().front()));
  }

 private:
  TableFindings table_at(const std::string& path) const { return {path, locations_, findings_}; }
  /// Each of these returns the profile, or nullptr if there is none or it cannot be used.
  const TlsSettings* find(const tls::Choice& choice, const TableFindings& table,
                          const std::string& key) {
    if (!choice) return nullptr;
    if (const TlsSettings* profile = find_profile(settings_, choice.name)) {
      used_.insert(profile);
      return profile;
    }
    std::vector<std::string_view> names;
    names.reserve(settings_.tls.size());
    for (const TlsSettings& profile : settings_.tls) names.emplace_back(profile.name);
    const std::string_view near = nearest(choice.name, names);
    table.error(key, key + ": no table [tls.NAME] has this name" +
                         (near.empty() ? "" : "; did you mean " + toml_string(near) + "?"));
    return nullptr;
  }

  const TlsSettings* connect_with(const tls::Choice& choice, const TableFindings& table,
                                  const std::string& key) {
    const TlsSettings* profile = find(choice, table, key);
    if (profile != nullptr) connecting_.insert(profile);
    return profile;
  }

  // Clients may know the listener by any name, so a name that the certificate lacks is no error
  // here. They rarely use an IP address if the certificate has a DNS name.
  const TlsSettings* listen_with(const Address& address, const TableFindings& table) {
    const TlsSettings* profile = find(address.tls, table, "tls");
    if (profile == nullptr ||
        !require(*profile, "certificate", profile->certificate, table, "a listener needs one")) {
      return nullptr;
    }
    const auto& loaded = profile->loaded.profile;
    if (loaded == nullptr || address.host.empty() || is_wildcard_host(address) ||
        !profile->server_name.empty())
      return profile;
    const tls::Certificate& own = loaded->chain().front();
    if ((has_dns_name(address) || own.dns_names.empty()) && !loaded->covers(address.host)) {
      table.warning("tls", "tls: the certificate of " + header_of(*profile) +
                               " lacks the host of this listener" + names_in(own));
    }
    return profile;
  }

  /// Returns false and reports at the key `tls` of `user` if `value`, a key of `profile`, is empty.
  bool require(const TlsSettings& profile, const std::string& key, const std::string& value,
               const TableFindings& user, const std::string& why) const {
    if (!value.empty()) return true;
    if (table_at("tls." + profile.name).are_valid({key})) {
      user.error("tls", "tls: " + header_of(profile) + " has no " + toml_string(key) + "; " + why);
    }
    return false;
  }

  const Settings& settings_;
  const Locations& locations_;
  Findings& findings_;
  std::set<const TlsSettings*> used_;
  std::set<const TlsSettings*> connecting_;
};

}  // namespace

void check_tls(const Settings& settings, const Locations& locations, Findings& findings) {
  TlsUses uses(settings, locations, findings);
  for (const PoolSettings& pool : settings.pools) uses.check_pool(pool);
  uses.check_admin();
  uses.check_cluster();
  for (const TlsSettings& profile : settings.tls) uses.check_profile(profile);
}

}  // namespace quorate::config
