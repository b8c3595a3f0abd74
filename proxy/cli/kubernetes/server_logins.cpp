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
  for (const std::string name : {"sidecar-", "other-sidecar-"})
    logins.sidecars[login_file(folder, name + "user")] = login_file(folder, name + "password");
  return logins;
}

}  // namespace

std::vector<std::string> read_server_passwords(const std::string& folder) {
  if (folder.empty()) return {};
  std::vector<std::string> passwords = {login_file(folder, "server-password"),
                                        login_file(folder, "other-server-password")};
  std::erase(passwords, "");
  return passwords;
}

base::Result<ServerLogins, std::string> read_server_logins(const std::string& folder) {
  const ServerLogins logins = logins_in(folder);
  // The kubelet replaces all files at once, but perhaps between two reads.
  if (logins != logins_in(folder)) return base::Failure{std::string("the files are changing")};
  bool has_passwords = logins.passwords.size() == 2;
  for (const auto& [user, password] : logins.sidecars) {
    has_passwords = has_passwords && !password.empty();
    if (!user.starts_with(kSidecarUserPrefix) || logins.sidecars.size() != 2) {
      return base::Failure{"sidecar-user and other-sidecar-user must differ, and begin with " +
                           std::string(kSidecarUserPrefix)};
    }
  }
  if (!has_passwords) return base::Failure{"a password in " + folder + " is missing or empty"};
  return logins;
}

std::vector<std::string> requests_for(const ServerLogins& logins, std::string_view sidecar_rules,
                                      const wire::RespTree& users) {
  std::vector<std::string> requests;
  const auto add = [&requests](const std::vector<std::string_view>& words) {
    wire::append_command(requests.emplace_back(), words);
  };
  for (const auto& [user, password] : logins.sidecars) {
    const std::string rule = '>' + password;
    std::vector<std::string_view> words = {"ACL", "SETUSER", user, "reset", "on", rule};
    for (std::string_view rest = sidecar_rules; !rest.empty();)
      words.push_back(base::cut_at(rest, ' '));
    add(words);
  }
  for (const wire::RespTree& user : users.elements) {
    if (user.text.starts_with(kSidecarUserPrefix) && !logins.sidecars.contains(user.text))
      add({"ACL", "DELUSER", user.text});
  }
  // This comes last, so that the agent can still log in after a failure.
  add({"ACL", "SETUSER", "default", "resetpass", '>' + logins.passwords.at(0),
       '>' + logins.passwords.at(1)});
  return requests;
}

}  // namespace quorate::cli::kubernetes
