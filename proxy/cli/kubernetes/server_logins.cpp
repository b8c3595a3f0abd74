#include "proxy/cli/kubernetes/server_logins.h"

#include <utility>

#include "backends/wire/resp_write.h"
#include "consensus/base/limits.h"
#include "consensus/base/text.h"
#include "proxy/config/substitution.h"

namespace quorate::cli::kubernetes {

namespace {

/// The agent leaves all users with other names alone.
constexpr std::string_view kSidecarUserPrefix = "sidecar-";

/// Returns "" if the file cannot be read.
std::string login_file(const std::string& folder, const std::string& name) {
  auto content = config::read_file(folder + "/" + name, limits::kKiB);
  return content.ok() ? std::move(content).value() : std::string();
}

ServerLogins logins_in(const std::string& folder) {
  ServerLogins logins{.passwords = read_server_passwords(folder), .sidecars = {}};
  for (const std::string prefix : {"", "second-"}) {
    // A rotation may change only the name, or only the password.
    const auto part = [&](const std::string& name) {
      std::string text = login_file(folder, prefix + name);
      return text.empty() ? login_file(folder, name) : text;
    };
    std::string password = part("sidecar-password");
    if (!password.empty()) logins.sidecars[part("sidecar-user")].push_back(std::move(password));
  }
  return logins;
}

}  // namespace

std::vector<std::string> read_server_passwords(const std::string& folder) {
  if (folder.empty()) return {};
  std::vector<std::string> passwords = {login_file(folder, "server-password"),
                                        login_file(folder, "second-server-password")};
  std::erase(passwords, "");
  return passwords;
}

base::Result<ServerLogins, std::string> read_server_logins(const std::string& folder) {
  const ServerLogins logins = logins_in(folder);
  // The kubelet replaces all files at once, but perhaps between two reads.
  if (logins != logins_in(folder)) return base::Failure{std::string("the files are changing")};
  if (login_file(folder, "server-password").empty())
    return base::Failure{"server-password in " + folder + " is missing or empty"};
  for (const auto& [user, passwords] : logins.sidecars) {
    if (!user.starts_with(kSidecarUserPrefix))
      return base::Failure{"a sidecar-user must begin with " + std::string(kSidecarUserPrefix)};
  }
  return logins;
}

std::vector<std::string> requests_for(const ServerLogins& logins, std::string_view sidecar_rules,
                                      const wire::RespTree& users) {
  std::vector<std::string> requests;
  const auto set_user = [&requests](std::string_view user, std::string_view rules,
                                    const std::vector<std::string>& passwords) {
    std::vector<std::string> words = {"ACL", "SETUSER", std::string(user)};
    while (!rules.empty()) words.emplace_back(base::cut_at(rules, ' '));
    for (const std::string& password : passwords) words.push_back('>' + password);
    const std::vector<std::string_view> views(words.begin(), words.end());
    wire::append_command(requests.emplace_back(), views);
  };
  for (const auto& [user, passwords] : logins.sidecars)
    set_user(user, "reset on " + std::string(sidecar_rules), passwords);
  for (const wire::RespTree& user : users.elements) {
    if (user.text.starts_with(kSidecarUserPrefix) && !logins.sidecars.contains(user.text))
      requests.push_back(wire::encode_command({"ACL", "DELUSER", user.text}));
  }
  // This comes last, so that the agent can still log in after a failure.
  set_user("default", "resetpass", logins.passwords);
  return requests;
}

}  // namespace quorate::cli::kubernetes
