#include "proxy/cli/tls_flags.h"

#include <cerrno>
#include <cstring>
#include <fstream>
#include <sstream>
#include <utility>

#include <CLI/CLI.hpp>

#include "proxy/config/substitution.h"

namespace quorate::cli {

namespace {

/// Returns an error message, or an empty string. An empty `path` leaves `content` as it is.
std::string read_pem_option(const std::string& option, const std::string& path,
                            std::string& content) {
  if (path.empty()) return {};
  std::ifstream file(path);
  if (!file) return option + " " + path + ": " + std::strerror(errno);
  std::ostringstream text;
  text << file.rdbuf();
  content = text.str();
  // An empty `ca` would stand for the system's CAs.
  return content.empty() ? option + " " + path + ": not a file with content" : "";
}

}  // namespace

void add_tls_flags(CLI::App& command, TlsFlags& flags, const std::string& prefix,
                   const std::string& whom) {
  const std::string dashes = "--" + prefix;
  const std::string group = "TLS to " + whom;
  const auto add = [&](const char* name, const char* shape, std::string& value, const char* what) {
    command.add_option(dashes + name, value, what)->type_name(shape)->group(group);
  };
  command.add_flag(dashes + "tls", flags.tls, "connect over TLS")->group(group);
  add("cacert", "FILE", flags.cacert, "the CAs to trust (default: those of the system)");
  add("cert", "FILE", flags.cert, "a client certificate to show");
  add("key", "FILE", flags.key, "the private key of the client certificate");
  add("sni", "NAME", flags.sni, "the name to send and to expect (default: the host)");
  command.add_flag(dashes + "insecure", flags.insecure, "accept any certificate")->group(group);
}

base::Result<tls::Choice, std::string> choice_of(const TlsFlags& flags, const std::string& prefix,
                                                 tls::Material material) {
  const std::string dashes = "--" + prefix;
  if (flags.cert.empty() != flags.key.empty()) {
    return base::Failure{dashes + "cert and " + dashes + "key belong together"};
  }
  if (!flags.key.empty()) config::set_dumpable(false);
  std::string problem = read_pem_option(dashes + "cacert", flags.cacert, material.ca);
  if (problem.empty()) problem = read_pem_option(dashes + "cert", flags.cert, material.certificate);
  if (problem.empty()) problem = read_pem_option(dashes + "key", flags.key, material.key);
  if (!problem.empty()) return base::Failure{problem};
  material.name = "command";
  if (!flags.sni.empty()) material.server_name = flags.sni;
  if (!flags.cacert.empty() || !flags.sni.empty()) material.verify = tls::Verify::kFull;
  if (flags.insecure) material.verify = tls::Verify::kNone;
  auto profile = tls::Profile::make(material);
  if (profile.ok()) return tls::Choice{material.name, std::move(profile).value()};
  const tls::Mistake& mistake = profile.error().front();
  const char* option = mistake.key == "ca"            ? "cacert"
                       : mistake.key == "certificate" ? "cert"
                                                      : "key";
  return base::Failure{dashes + option + ": " + mistake.message};
}

}  // namespace quorate::cli
