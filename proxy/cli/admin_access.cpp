#include "proxy/cli/admin_access.h"

#include <cstdlib>
#include <iostream>
#include <optional>
#include <utility>

#include <CLI/CLI.hpp>

#include "proxy/admin/tls_note.h"
#include "proxy/cli/tls_flags.h"
#include "proxy/config/address.h"
#include "proxy/config/load.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

constexpr std::string_view kPlainScheme = "http://";
constexpr std::string_view kTlsScheme = "https://";

/// Does not change after the command line has been parsed.
struct AdminAccess {
  TlsFlags flags;
  bool flags_mean_tls = false;  ///< false if they may be meant for a pool's listener
  std::string config_file;
  std::optional<config::TlsSettings> profile;  ///< of the admin port in that file
  config::Address listen;                      ///< set with `profile`
};

AdminAccess& admin_access() {
  static AdminAccess access;
  return access;
}

std::string variable_or_nothing(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

TlsFlags with_identity_of_environment(TlsFlags flags) {
  if (flags.cert.empty()) flags.cert = variable_or_nothing("QUORATE_CERT");
  if (flags.key.empty()) flags.key = variable_or_nothing("QUORATE_KEY");
  return flags;
}

bool also_connects_to_pools(const CLI::App& app) {
  const std::string& name = app.get_subcommands().front()->get_name();
  return name == "backup" || name == "restore" || name == "import" || name == "drill";
}

void add_access_options(CLI::App& command) {
  for (CLI::App* below : command.get_subcommands([](CLI::App*) { return true; })) {
    add_access_options(*below);
  }
  if (command.get_option_no_throw("--admin") == nullptr) return;
  if (command.get_option_no_throw("--config") == nullptr) {
    command
        .add_option("-c,--config", admin_access().config_file,
                    "take the admin address and its TLS from this configuration")
        ->type_name("FILE");
  }
  add_tls_flags(command, admin_access().flags, "", "the proxy");
}

/// Throws CLI11's errors, as a part of the parsing.
void use_config_file(CLI::Option& admin) {
  AdminAccess& access = admin_access();
  const auto loaded = read_settings(access.config_file, std::cerr);
  if (!loaded) throw CLI::RuntimeError(kExitConfiguration);
  const config::Settings& settings = *loaded;
  if (admin.count() == 0) {
    const auto address = admin_address_in(settings);
    if (!address) {
      throw CLI::ValidationError(access.config_file, "admin.listen has no fixed port; use --admin");
    }
    admin.default_val(*address);
  }
  if (!settings.admin.listen || !settings.admin.tls) return;
  access.profile = admin::tls_of_admin(settings, access.config_file);
  access.listen = *settings.admin.listen;
}

bool leads_to_this_host(const config::Address& address, const std::string& listening_host) {
  return config::is_loopback(address) || address.host == listening_host;
}

/// Returns the note of the proxy at `address`, or else what the file says about that proxy.
std::optional<admin::TlsNote> note_for(const config::Address& address) {
  auto note = admin::find_tls_note(address.port);
  if (note && leads_to_this_host(address, note->host)) return note;
  const AdminAccess& access = admin_access();
  if (!access.profile || access.listen.port != address.port ||
      !leads_to_this_host(address, access.listen.host)) {
    return std::nullopt;
  }
  constexpr size_t kLongestChain = size_t{1} << 20;
  const auto served = config::read_file(access.profile->certificate, kLongestChain);
  // The intermediates that follow the certificate have also signed for others.
  constexpr std::string_view kEnd = "-----END CERTIFICATE-----";
  const size_t end = served.ok() ? served.value().find(kEnd) : std::string::npos;
  if (end == std::string::npos) return std::nullopt;
  return admin::TlsNote{.served = served.value().substr(0, end + kEnd.size()) + "\n"};
}

base::Result<tls::Choice, std::string> admin_choice(TlsFlags flags,
                                                    const std::optional<admin::TlsNote>& note) {
  tls::Material material;
  const std::optional<config::TlsSettings>& profile = admin_access().profile;
  flags = with_identity_of_environment(std::move(flags));
  if (flags.cert.empty() && flags.key.empty()) {
    if (profile && profile->clients == tls::Clients::kRequired) {
      flags.cert = profile->certificate;
      flags.key = profile->key;
      material.key_password = profile->key_password;
    } else if (note) {
      flags.cert = note->certificate;
      flags.key = note->key;
    }
  }
  if (flags.cacert.empty() && note) {
    material.ca = note->served;
    material.verify = tls::Verify::kCa;
    material.is_pinned = true;  // so that `reload` can replace a certificate that has expired
  } else if (flags.cacert.empty()) {
    if (profile) flags.cacert = profile->ca;
    if (flags.cacert.empty()) flags.cacert = variable_or_nothing("QUORATE_CACERT");
  }
  return choice_of(flags, "", std::move(material));
}

}  // namespace

void add_admin_access(CLI::App& app, CLI::App& commands) {
  add_access_options(commands);
  app.parse_complete_callback([&app] {
    CLI::App* command = &app;
    while (!command->get_subcommands().empty()) command = command->get_subcommands().front();
    AdminAccess& access = admin_access();
    access.flags_mean_tls =
        access.flags.tls || (access.flags != TlsFlags{} && !also_connects_to_pools(app));
    if (!access.config_file.empty()) use_config_file(*command->get_option("--admin"));
  });
}

std::optional<config::Settings> read_settings(const std::string& file, std::ostream& err) {
  auto loaded = config::load_file(file, config::environment_without_certificates());
  if (loaded.ok()) return std::move(loaded).value().settings;
  err << config::render(loaded.error(), config::Colour::kNever);
  return std::nullopt;
}

std::optional<std::string> admin_address_in(const config::Settings& settings) {
  if (!settings.admin.listen || settings.admin.listen->port == 0) return std::nullopt;
  config::Address address = *settings.admin.listen;
  if (address.host == "0.0.0.0") address.host = "127.0.0.1";
  if (address.host == "::") address.host = "::1";
  return address.text();
}

base::Result<config::Address, std::string> parse_admin(std::string_view admin) {
  for (const std::string_view scheme : {kPlainScheme, kTlsScheme}) {
    if (!admin.starts_with(scheme)) continue;
    admin.remove_prefix(scheme.size());
    if (admin.ends_with('/')) admin.remove_suffix(1);
  }
  return config::parse_address(admin);
}

base::Result<config::Address, std::string> admin_endpoint(std::string_view admin) {
  auto parsed = parse_admin(admin);
  if (!parsed.ok()) return parsed;
  const AdminAccess& access = admin_access();
  if (admin.starts_with(kPlainScheme)) {
    if (!access.flags_mean_tls) return parsed;
    return base::Failure{std::string("http:// contradicts the TLS options")};
  }
  config::Address address = std::move(parsed).value();
  const bool is_asked_for = access.flags_mean_tls || admin.starts_with(kTlsScheme);
  const auto note = note_for(address);
  if (!is_asked_for && !note && !access.profile) return address;
  auto choice = admin_choice(is_asked_for ? access.flags : TlsFlags{}, note);
  if (!choice.ok()) return base::Failure{choice.error()};
  address.tls = std::move(choice).value();
  return address;
}

bool has_tls_options() { return admin_access().flags != TlsFlags{}; }

base::Result<tls::Choice, std::string> listener_choice() {
  TlsFlags flags = with_identity_of_environment(admin_access().flags);
  if (flags.cacert.empty()) flags.cacert = variable_or_nothing("QUORATE_CACERT");
  return choice_of(flags);
}

}  // namespace quorate::cli
