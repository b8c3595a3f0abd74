#include "proxy/cli/init/init_files.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>

#include "proxy/config/text_of.h"

namespace quorate::cli {

namespace {

class FileWriter {
 public:
  FileWriter(const Proposal& proposal, const Deployment& deployment)
      : proposal_(proposal), deployment_(deployment) {}

  std::vector<NewFile> files() {
    std::vector<NewFile> files;
    for (const NewProxy& proxy : deployment_.proxies) {
      text_ =
          "# Written by quorate init. conf/quorate.toml, in quorate's documents, has all keys.\n";
      text_ += "\n[admin]\n";
      add("listen", config::literal(proxy.admin.text()), "for quorate status, and for /metrics");
      if (proposal_.discovery == config::Discovery::kNone) add_cluster(proxy);
      if (deployment_.tls.tls) add_tls();
      add_pool(proxy);
      const bool is_alone = deployment_.proxies.size() == 1;
      files.push_back({is_alone ? "quorate.toml" : "quorate-" + proxy.name + ".toml", text_});
    }
    std::ranges::copy(secrets_, std::back_inserter(files));
    return files;
  }

 private:
  void add(std::string_view key, const std::string& value, std::string_view comment = {}) {
    const std::string line = fmt::format("{} = {}", key, value);
    text_ += comment.empty() ? line + "\n" : fmt::format("{:<34} # {}\n", line, comment);
  }

  /// Returns the value that refers to the file of this secret.
  std::string kept(const std::string& kind, const std::string& secret) {
    auto file = std::ranges::find(secrets_, secret + "\n", &NewFile::text);
    if (file == secrets_.end()) {
      const auto others = std::ranges::count_if(
          secrets_, [&](const NewFile& one) { return one.name.starts_with(kind); });
      const std::string name = others == 0 ? kind : fmt::format("{}-{}", kind, others + 1);
      file = secrets_.insert(secrets_.end(), {name, secret + "\n", true});
    }
    return config::toml_string("${file:" + deployment_.folder + "/" + file->name + "}");
  }

  void add_cluster(const NewProxy& proxy) {
    text_ +=
        "\n# The proxies agree on failovers here. These lines stay as they are, also after a lost "
        "disk.\n[cluster]\n";
    add("member", config::literal(proxy.name));
    add("listen", config::literal(proxy.peer.text()), "for the other proxies");
    add("data_dir", config::literal(proxy.data_dir));
    add("secret", kept("secret", deployment_.secret));
    std::vector<std::string> founders;
    founders.reserve(deployment_.proxies.size());
    for (const NewProxy& one : deployment_.proxies)
      founders.push_back(config::literal(one.name + "=" + one.peer.text()));
    add("bootstrap", fmt::format("[{}]", fmt::join(founders, ", ")));
  }

  void add_tls() {
    const TlsFlags& tls = deployment_.tls;
    text_ += "\n[tls.servers]\n";
    if (!tls.cacert.empty()) add("ca", config::literal(tls.cacert));
    if (!tls.cert.empty()) add("certificate", config::literal(tls.cert));
    if (!tls.key.empty()) add("key", config::literal(tls.key));
    if (!tls.sni.empty()) add("server_name", config::literal(tls.sni));
    if (tls.insecure) add("verify", "\"none\"", "any certificate is accepted");
  }

  std::string entry_of(const SurveyedServer& server, bool is_replicated) {
    // The entry of a seed has the login of the servers that it names.
    const config::Login& login =
        proposal_.discovery == config::Discovery::kNone ? server.login : proposal_.login;
    std::string keys;
    if (!login.user.empty()) keys += ", user = " + config::literal(login.user);
    if (!login.password.empty()) keys += ", password = " + kept("password", login.password);
    if (is_replicated && server.address.is_unix() && server.tcp_port != 0)
      keys += fmt::format(", replicate_from = \"127.0.0.1:{}\"", server.tcp_port);
    const std::string address = config::literal(server.address.text());
    return keys.empty() ? address : "{ address = " + address + keys + " }";
  }

  void add_backends() {
    const bool has_shards = has_shard_replicas(proposal_.consistency);
    text_ += "backends = [";
    text_ +=
        has_shards ? "  # each list is a shard; its first server begins as the primary\n" : "\n";
    for (const std::vector<SurveyedServer>& node : proposal_.nodes) {
      std::vector<std::string> entries;
      entries.reserve(node.size());
      for (const SurveyedServer& server : node) entries.push_back(entry_of(server, has_shards));
      const char* separator = entries.front().starts_with('{') ? ",\n   " : ", ";
      const std::string list = fmt::to_string(fmt::join(entries, separator));
      text_ += has_shards ? "  [" + list + "],\n" : "  " + list + ",\n";
    }
    text_ += "]\n";
  }

  void add_pool(const NewProxy& proxy) {
    text_ += fmt::format("\n# {}\n[pool.{}]\n", proposal_.summary, deployment_.pool);
    add("protocol", config::toml_of(proposal_.protocol));
    add("listen", config::literal(proxy.listen.text()), "clients connect here");
    if (!proposal_.login.password.empty())
      add("password", kept("password", proposal_.login.password), "clients send this");
    if (proposal_.discovery == config::Discovery::kNone) {
      add("consistency", config::toml_of(proposal_.consistency));
    } else {
      add("discovery", config::toml_of(proposal_.discovery));
    }
    if (!trusts_servers(proposal_.consistency))
      add("mac_key", kept("mac-key", deployment_.mac_key), "a lost key means lost data");
    if (proposal_.discovery == config::Discovery::kSentinel) {
      const config::Login& login = proposal_.nodes.front().front().login;
      add("sentinel_name", config::literal(proposal_.sentinel_name));
      if (!login.user.empty()) add("sentinel_user", config::literal(login.user));
      if (!login.password.empty()) add("sentinel_password", kept("password", login.password));
    }
    if (deployment_.database != 0 && cluster::is_quorum(proposal_.consistency))
      add("database", std::to_string(deployment_.database), "clients select this");
    std::vector<std::string> renamed;
    renamed.reserve(deployment_.rename_commands.size());
    for (const std::string& line : deployment_.rename_commands)
      renamed.push_back(kept("renamed-command", line));
    if (!renamed.empty()) add("rename_commands", fmt::format("[{}]", fmt::join(renamed, ", ")));
    if (deployment_.tls.tls) add("backend_tls", "\"servers\"");
    add_backends();
  }

  const Proposal& proposal_;
  const Deployment& deployment_;
  std::string text_;
  std::vector<NewFile> secrets_;
};

}  // namespace

std::vector<NewFile> files_of(const Proposal& proposal, const Deployment& deployment) {
  return FileWriter(proposal, deployment).files();
}

}  // namespace quorate::cli
