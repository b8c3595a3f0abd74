#include "proxy/config/tls_profiles.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "backends/tls/profile.h"
#include "proxy/config/checks/table_findings.h"
#include "proxy/config/expiry.h"
#include "proxy/config/schema.h"

namespace quorate::config {
namespace {

/// Returns false if the keys contradict each other.
bool check_profile_keys(const TlsSettings& settings, const TableFindings& table) {
  bool fits = true;
  const auto refuse = [&](std::string_view key, std::string_view why) {
    table.error(key, std::string(key) + ": " + std::string(why));
    fits = false;
  };
  if (settings.certificate.empty() && !settings.key.empty())
    refuse("key", "needs a \"certificate\"");
  if (settings.clients != tls::Clients::kNone && settings.ca.empty()) {
    refuse("clients", "needs \"ca\", the authority that signs the clients' certificates");
  }
  if (settings.user_from != tls::UserFrom::kNone && settings.clients == tls::Clients::kNone) {
    refuse("user_from",
           "needs clients = \"optional\" or \"required\"; otherwise no client shows a certificate");
  }
  if (settings.verify == tls::Verify::kNone) {
    table.warning("verify",
                  "verify: without a check, anyone on the network can pose as the server");
  } else if (settings.verify == tls::Verify::kCa && settings.ca.empty()) {
    table.warning("verify",
                  "verify: \"ca\" without a file in \"ca\" accepts every server that has a "
                  "certificate from a public authority");
  }
  return fits;
}

class ProfileMaker {
 public:
  ProfileMaker(TlsSettings& settings, const std::filesystem::path& folder,
               const Environment& environment, const TableFindings& table)
      : settings_(settings), folder_(folder), environment_(environment), table_(table) {}

  void make() {
    const auto material = read_material();
    if (!material) return;
    auto made = tls::Profile::make(*material);
    if (!made) return report(made.error());
    if (const auto mistakes = made.value()->mistakes_at(environment_.now);
        !mistakes.empty() && !environment_.running_profiles.contains(made.value()->fingerprint())) {
      return report(mistakes);
    }
    settings_.loaded.profile = std::move(made).value();
    for (const Expiry& expiry : expiries_of(settings_, environment_.now)) {
      if (!expiry.is_near(environment_.now)) continue;
      table_.warning(expiry.file, std::string(expiry.file) + ": " + expiry.text(environment_.now));
    }
  }

 private:
  std::optional<tls::Material> read_material() const {
    const auto certificate = read_pem("certificate", settings_.certificate);
    const bool is_joined = settings_.key.empty();  // one file has both, as for HAProxy
    const auto key = is_joined ? certificate : read_pem("key", settings_.key);
    const auto ca = read_pem("ca", settings_.ca);
    if (!certificate || !key || !ca) return std::nullopt;
    if (is_joined && !key->content.empty() && !key->content.contains("PRIVATE KEY-----")) {
      table_.error("certificate", "certificate: needs a \"key\"; this file has none");
      return std::nullopt;
    }
    if (key->is_public && settings_.key_password.empty()) {
      const std::string holder = is_joined ? "certificate" : "key";
      table_.warning(holder,
                     holder + ": every user of this machine can read the key; use chmod o-r");
    }
    return tls::Material{.name = settings_.name,
                         .certificate = certificate->content,
                         .key = key->content,
                         .key_password = settings_.key_password,
                         .ca = ca->content,
                         .clients = settings_.clients,
                         .min_version = settings_.min_version,
                         .ciphers = settings_.ciphers,
                         .server_name = settings_.server_name,
                         .verify = settings_.verify,
                         .user_from = settings_.user_from};
  }

  /// Returns an empty file for an empty path, and nothing after an error.
  std::optional<PemFile> read_pem(const std::string& key, const std::string& written) const {
    const bool is_secret = settings_.secrets.contains(key);
    if (written.empty() && !is_secret) return PemFile{};
    // An empty `ca` would mean the authorities of the system, so neither may be empty by accident.
    if (written.empty()) {
      table_.error(key, key + ": the path is empty");
      return std::nullopt;
    }
    const std::string path = folder_ / written;
    const std::string shown = is_secret ? "the file" : path;
    auto file = environment_.pem_file(path);
    if (file && environment_.is_writable_by_all && environment_.is_writable_by_all(path))
      table_.warning(key, key + ": " + writable_file_warning(shown));
    if (file && !file.value().content.empty()) return std::move(file).value();
    table_.error(
        key,
        key + ": " + (file ? shown + " is empty" : "cannot read " + shown + ": " + file.error()));
    return std::nullopt;
  }

  void report(const std::vector<tls::Mistake>& mistakes) const {
    for (const tls::Mistake& mistake : mistakes) {
      const std::string_view key =
          mistake.key == "key_password" ? table_.first_set("key_password", "key") : mistake.key;
      table_.error(key, std::string(mistake.key) + ": " + mistake.message);
    }
  }

  TlsSettings& settings_;
  const std::filesystem::path& folder_;
  const Environment& environment_;
  const TableFindings& table_;
};

}  // namespace

const TlsSettings* find_profile(const Settings& settings, std::string_view name) {
  const auto found = std::ranges::find(settings.tls, name, &TlsSettings::name);
  return found == settings.tls.end() ? nullptr : &*found;
}

bool requires_certificate(const Settings& settings, const tls::Choice& listener) {
  const TlsSettings* profile = find_profile(settings, listener.name);
  return profile != nullptr && profile->clients == tls::Clients::kRequired;
}

void make_profiles(Settings& settings, std::string_view file_name, const Environment& environment,
                   const Locations& locations, Findings& findings) {
  const std::filesystem::path folder = std::filesystem::path(file_name).parent_path();
  for (TlsSettings& profile : settings.tls) {
    profile.loaded.name = profile.name;
    const TableFindings table("tls." + profile.name, locations, findings);
    const bool is_valid = std::ranges::all_of(
        names_of_keys<TlsSettings>(), [&](std::string_view key) { return table.are_valid({key}); });
    if (is_valid && check_profile_keys(profile, table) && environment.pem_file) {
      ProfileMaker(profile, folder, environment, table).make();
    }
  }
}

void assign_profiles(Settings& settings) {
  const auto complete = [&settings](tls::Choice& choice) {
    if (const TlsSettings* found = find_profile(settings, choice.name)) choice = found->loaded;
  };
  complete(settings.cluster.tls);
  complete(settings.admin.tls);
  if (settings.admin.listen) settings.admin.listen->tls = settings.admin.tls;
  for (PoolSettings& pool : settings.pools) {
    complete(pool.backend_tls);
    for (Address& address : pool.listen) complete(address.tls);
    for (Address& address : pool.sentinel_listen) complete(address.tls);
    for (BackendSettings& backend : pool.backends) {
      if (backend.tls == kNoTls) continue;
      backend.address.tls.name = backend.tls.empty() ? pool.backend_tls.name : backend.tls;
      complete(backend.address.tls);
    }
  }
}

}  // namespace quorate::config
