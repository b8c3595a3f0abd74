#include "proxy/cli/init/shared_file.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

#include "consensus/base/text.h"
#include "proxy/config/address.h"
#include "proxy/config/load.h"
#include "proxy/config/parser/document.h"
#include "proxy/config/text_of.h"

namespace quorate::cli {

namespace {

/// Returns why a proxy on another host, or in the systemd unit, could not use the settings.
std::optional<std::string> problem_on_hosts(const config::Settings& settings) {
  std::vector<config::Address> listeners;
  if (settings.admin.listen) listeners.push_back(*settings.admin.listen);
  for (const config::PoolSettings& pool : settings.pools) {
    for (const auto* list : {&pool.listen, &pool.sentinel_listen})
      listeners.insert(listeners.end(), list->begin(), list->end());
    if (pool.advertise || pool.sentinel_advertise)
      return "pool " + pool.name + " advertises the address of one host: delete that key";
    for (const config::BackendSettings& backend : pool.backends) {
      if (!is_loopback(backend.address)) continue;
      return "proxies on other hosts cannot reach " + backend.address.text() +
             ": use servers with an address other than loopback";
    }
  }
  for (const config::Address& one : listeners) {
    if (one.is_unix() && !one.path.starts_with("/run/quorate/"))
      return "the service cannot create " + one.text() + ": use a path in /run/quorate";
    if (is_loopback(one) || is_wildcard_host(one)) continue;
    return "only one host can listen on " + one.text() +
           ": use 0.0.0.0 or 127.0.0.1, in the file or by --listen or --admin-listen";
  }
  if (!settings.log.file.empty() && !settings.log.file.starts_with("/var/log/quorate/"))
    return "the service cannot write " + settings.log.file + ": use a path in /var/log/quorate";
  if (!settings.cluster.zone.empty() && !settings.cluster.secrets.contains("zone"))
    return R"(each proxy would have the same zone: write zone = "${env:ZONE}")";
  return std::nullopt;
}

class FileSharer {
 public:
  FileSharer(const std::string& text, const config::Environment& environment, const Hosts& hosts)
      : text_(text), environment_(environment), hosts_(hosts) {
    for (std::string_view rest = text; !rest.empty();)
      lines_.push_back(std::string(base::cut_at(rest, '\n')) + "\n");
  }

  base::Result<SharedFiles, std::string> share(const std::string& path) {
    const auto loaded = config::load(text_, path, recording_environment());
    if (!loaded) return base::Failure{"the file has errors; see quorate check " + path};
    const config::Settings& old = loaded.value().settings;
    if (old.cluster.grouped() && old.cluster.bootstrap.size() != 1)
      return base::Failure{path + " is not of a cluster of one proxy: edit its `bootstrap`"};
    if (old.cluster.tls)
      return base::Failure{path +
                           " has `tls` in [cluster], and each member needs a certificate "
                           "of its own: turn it on afterwards"};
    if (hosts_.listen && old.pools.size() != 1)
      return base::Failure{"--listen: " + path + " has several pools, so edit that file"};
    document_ = config::parse_document(text_).value().table;
    write_cluster(old.cluster);
    if (hosts_.listen) {
      const config::PoolSettings& pool = old.pools.front();
      if (pool.listen.size() != 1 || pool.listen.front().tls)
        return base::Failure{"--listen: " + path + " has TLS or several addresses, so edit it"};
      set({"pool", pool.name}, "listen", hosts_.listen->text());
    }
    if (hosts_.admin) set({"admin"}, "listen", hosts_.admin->text());
    for (const config::TlsSettings& profile : old.tls) {
      const auto copy = [&](const std::string& key, const std::string& file) {
        if (file.empty()) return;
        const std::string whole = (std::filesystem::path(path).parent_path() / file).string();
        const auto read = environment_.pem_file(whole);
        if (read) set({"tls", profile.name}, key, copy_of(whole, read.value().content));
      };
      copy("certificate", profile.certificate);
      copy("key", profile.key);
      copy("ca", profile.ca);
    }
    files_.front().text = with_new_paths(fmt::to_string(fmt::join(lines_, "")));
    return checked();
  }

 private:
  config::Environment recording_environment() {
    config::Environment recording = environment_;
    recording.variable = [this](const std::string& name) {
      variables_.insert(name);
      return environment_.variable(name);
    };
    recording.file = [this](const std::string& path) {
      auto content = environment_.file(path);
      if (content) copy_of(path, content.value());
      return content;
    };
    return recording;
  }

  /// Returns the path of the copy at the hosts.
  std::string copy_of(const std::string& path, const std::string& content) {
    const auto [known, is_new] = new_paths_.try_emplace(path);
    if (!is_new) return known->second;
    const std::string usual = std::filesystem::path(path).filename();
    std::string name = usual;
    for (int number = 2; std::ranges::contains(files_, name, &NewFile::name); ++number)
      name = fmt::format("{}-{}", usual, number);
    files_.push_back({name, content, /*is_secret=*/true});
    return known->second = std::string(kPackageFolder) + "/" + name;
  }

  std::string with_new_paths(std::string_view text) const {
    constexpr std::string_view kReference = "${file:";
    std::string result;
    for (size_t at = 0; (at = text.find(kReference)) != std::string_view::npos;) {
      result += text.substr(0, at + kReference.size());
      text.remove_prefix(at + kReference.size());
      const auto known = new_paths_.find(std::string(text.substr(0, text.find('}'))));
      if (known == new_paths_.end()) continue;
      result += known->second;
      text.remove_prefix(known->first.size());
    }
    return result.append(text);
  }

  const config::Entry* find(const std::vector<std::string>& tables) const {
    const config::Entry* entry = nullptr;
    const config::Table* table = &document_;
    for (const std::string& name : tables) {
      entry = table != nullptr ? table->find(name) : nullptr;
      table = entry != nullptr ? entry->value.table() : nullptr;
    }
    return entry;
  }

  /// Puts `text` in place of the key's lines, or else at the top of its table.
  void replace(std::vector<std::string> path, const std::string& key, const std::string& text) {
    const config::Entry* table = find(path);
    const std::string header = fmt::format("\n[{}]\n", fmt::join(path, "."));
    path.push_back(key);
    if (const config::Entry* entry = find(path)) {
      const uint32_t first = entry->key_location.line;
      for (uint32_t line = first; line <= entry->value.location.end_line; ++line)
        lines_.at(line - 1).clear();
      lines_.at(first - 1) = text;
    } else if (table != nullptr) {
      lines_.at(table->key_location.line - 1) += text;
    } else if (!text.empty()) {
      lines_.push_back(header + text);
    }
  }

  void set(const std::vector<std::string>& table, const std::string& key, const std::string& text) {
    replace(table, key, key + " = " + config::literal(text) + "\n");
  }

  void write_cluster(const config::ClusterSettings& old) {
    std::vector<std::string> members;
    char letter = 'a';
    for (const config::Address& peer : hosts_.peers) {
      const bool is_old = old.grouped() && members.size() == hosts_.own;
      if (!is_old && old.member == std::string(1, letter)) ++letter;
      const std::string name = is_old ? old.member : std::string(1, letter++);
      members.push_back(config::literal(name + "=" + peer.text()));
    }
    std::string text = fmt::format(
        "# Each proxy is the member whose address its machine has.\nbootstrap = [{}]\n"
        "data_dir = \"{}\"\n",
        fmt::join(members, ", "), kPackageDataDir);
    // A machine often resolves its own name to loopback.
    const auto is_name = [port = hosts_.peers.front().port](const config::Address& peer) {
      return peer.port == port && !peer.host.contains(':') &&
             peer.host.find_first_not_of("0123456789.") != std::string::npos;
    };
    if (std::ranges::all_of(hosts_.peers, is_name))
      text += fmt::format("listen = \"0.0.0.0:{}\"\n", hosts_.peers.front().port);
    if (old.secret.empty()) {
      text += "secret = \"${file:" + copy_of("secret", hosts_.secret + "\n") + "}\"\n";
      replace({"cluster"}, "secret", "");
    }
    for (const char* key : {"member", "listen", "advertise", "data_dir"})
      replace({"cluster"}, key, "");
    replace({"cluster"}, "bootstrap", text);
  }

  base::Result<SharedFiles, std::string> checked() const {
    config::Environment at_host = environment_;
    at_host.is_writable_by_all = nullptr;
    at_host.is_own_host = [this](const std::string& host) {
      return host == hosts_.peers.at(hosts_.own).host;
    };
    at_host.file = [this](const std::string& path) -> base::Result<std::string, std::string> {
      for (const NewFile& file : files_) {
        if (path == std::string(kPackageFolder) + "/" + file.name) return file.text;
      }
      return base::Failure{std::string("write its path without escapes")};
    };
    at_host.pem_file = [read = at_host.file](
                           const std::string& path) -> base::Result<config::PemFile, std::string> {
      const auto content = read(path);
      if (!content) return base::Failure{content.error()};
      return config::PemFile{content.value()};
    };
    auto loaded = config::load(files_.front().text, files_.front().name, at_host);
    if (!loaded) return base::Failure{config::render(loaded.error(), config::Colour::kNever)};
    if (!loaded.value().is_shared)
      return base::Failure{std::string("write each key of [cluster] on a line of its own")};
    if (auto why = problem_on_hosts(loaded.value().settings)) return base::Failure{*why};
    return SharedFiles{
        files_, std::move(loaded).value().settings, {variables_.begin(), variables_.end()}};
  }

  const std::string& text_;
  const config::Environment& environment_;
  const Hosts& hosts_;
  config::Table document_;
  std::vector<std::string> lines_;  ///< each keeps its index, so the document's locations hold
  std::vector<NewFile> files_{{.name = "quorate.toml", .text = {}}};
  std::map<std::string, std::string> new_paths_;
  std::set<std::string> variables_;
};

}  // namespace

base::Result<SharedFiles, std::string> share_file(const std::string& text, const std::string& path,
                                                  const config::Environment& environment,
                                                  const Hosts& hosts) {
  return FileSharer(text, environment, hosts).share(path);
}

}  // namespace quorate::cli
