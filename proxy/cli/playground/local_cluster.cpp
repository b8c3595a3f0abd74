#include "proxy/cli/playground/local_cluster.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <fstream>
#include <thread>
#include <utility>

#include "proxy/client/blocking_socket.h"

namespace quorate::cli::playground {

namespace {

constexpr size_t kShownLogLines = 15;

bool begins_to_listen(uint16_t port) {
  using namespace std::chrono_literals;
  const auto until = std::chrono::steady_clock::now() + 30s;
  while (!client::BlockingSocket::connect({"127.0.0.1", port, ""}, 1s).ok()) {
    if (std::chrono::steady_clock::now() > until) return false;
    std::this_thread::sleep_for(10ms);
  }
  return true;
}

/// Returns a socket that is bound to `address`. It is not open if the address is in use.
template <typename Address>
common::Descriptor bind_socket(int family, const Address& address) {
  common::Descriptor socket(::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  ::setsockopt(socket.number(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (::bind(socket.number(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    return {};
  }
  return socket;
}

bool is_free_port(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return bind_socket(AF_INET, address).is_open();
}

/// A port looks free before its process has started, and while that process is killed. So each
/// playground locks its ports. A lock is an abstract unix socket, which ends with its process.
common::Descriptor lock_port(uint16_t port) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  fmt::format_to(&address.sun_path[1], "quorate-playground-{}", port);
  return bind_socket(AF_UNIX, address);
}

}  // namespace

std::string loopback(uint16_t port) { return "127.0.0.1:" + std::to_string(port); }

LocalCluster::~LocalCluster() {
  // A proxy removes its token file when it is asked to stop. After two signals it does not drain.
  for (Process& process : processes_) {
    if (process.role != Role::kProxy || !process.child) continue;
    process.child->signal(SIGTERM);
    process.child->signal(SIGINT);
  }
  for (Process& process : processes_) {
    if (process.role == Role::kProxy) process.child.reset();
  }
  for (size_t index = 0; index < processes_.size(); ++index) kill(index);
  std::error_code ignored;
  if (!folder_.empty()) std::filesystem::remove_all(folder_, ignored);
}

std::optional<std::string> LocalCluster::start() {
  std::error_code ignored;
  std::string name = std::filesystem::temp_directory_path(ignored) / "quorate-playground-XXXXXX";
  if (::mkdtemp(name.data()) == nullptr) return "cannot make the folder " + name;
  folder_ = name;
  choose_ports();
  for (size_t zone = 0; zone < kZones; ++zone) {
    std::ofstream(proxies_[zone].config_file) << configuration(zone);
  }
  for (size_t index = 0; index < processes_.size(); ++index) {
    if (processes_[index].role == Role::kProxy) continue;
    if (auto why = start_process(index)) return why;
  }
  for (size_t index = 0; index < processes_.size(); ++index) {
    if (processes_[index].role != Role::kProxy && !begins_to_listen(processes_[index].port)) {
      return "a server does not answer; its log ends with:\n" + log_of(index);
    }
  }
  for (size_t index = kServers; index < kInstances; ++index) {
    if (auto why = start_process(index)) return why;
  }
  return std::nullopt;
}

/// The first proxy gets the ports of the README, and the default admin port, if they are free.
void LocalCluster::choose_ports() {
  for (size_t zone = 0; zone < kZones; ++zone) {
    const char name = static_cast<char>('a' + zone);
    proxies_.push_back({.cache = take_port(6380),
                        .pages = take_port(11311),
                        .admin = take_port(kDefaultAdminPort),
                        .peer = take_port(7400),
                        .config_file = fmt::format("{}/{}.toml", folder_, name)});
    proxies_.back().sessions = take_port(6381);
  }
  for (size_t i = 0; i < kServers; ++i) {
    processes_.push_back({Role::kSessions, std::to_string(i + 1), i % kZones, take_port(6371)});
  }
  for (size_t zone = 0; zone < kZones; ++zone) {
    const std::string name(1, static_cast<char>('a' + zone));
    processes_.push_back({Role::kProxy, name, zone, proxies_[zone].admin});
  }
  for (const char* name : {"6", "7"}) {
    processes_.push_back({Role::kCache, name, 0, take_port(6371)});
  }
  for (const char* name : {"8", "9"}) {
    processes_.push_back({Role::kPages, name, 0, take_port(11221)});
  }
}

/// Returns the first free port from `wanted` on, or 0.
uint16_t LocalCluster::take_port(uint16_t wanted) {
  for (uint16_t port = wanted; port != 0; ++port) {
    common::Descriptor lock = lock_port(port);
    if (!lock.is_open() || !is_free_port(port)) continue;
    port_locks_.push_back(std::move(lock));
    return port;
  }
  return 0;
}

std::string LocalCluster::configuration(size_t zone) const {
  const auto backends = [this](Role role) {
    std::string list;
    for (const Process& server : processes_) {
      if (server.role != role) continue;
      list += role == Role::kSessions ? fmt::format("  {{ address = \"{}\", zone = \"{}\" }},\n",
                                                    loopback(server.port), zone_name(server.zone))
                                      : fmt::format("  \"{}\",\n", loopback(server.port));
    }
    return list;
  };
  const Proxy& proxy = proxies_[zone];
  const std::string& name = processes_[kServers + zone].name;
  return fmt::format(
      R"(workers = 1

[admin]
listen = "{admin}"

[cluster]
member = "{name}"
zone = "{zone}"
listen = "{peer}"
data_dir = "{folder}/{name}"
bootstrap = ["a={a}", "b={b}", "c={c}"]
# Twelve processes share one machine, so a late answer is no sign of a failure.
election_timeout = "600ms"

[pool.sessions]
protocol = "redis"
listen = "{sessions}"
consistency = "quorum"
replicas = 3
backends = [
{sessions_servers}]

[pool.cache]
protocol = "redis"
listen = "{cache}"
lease_prefixes = ["{leased}"]
lease_wait = "500ms"  # On a busy machine, a fill can take longer than the default.
backends = [
{cache_servers}]

[pool.pages]
protocol = "memcached"
listen = "{pages}"
backends = [
{pages_servers}]
)",
      fmt::arg("admin", loopback(proxy.admin)), fmt::arg("name", name),
      fmt::arg("zone", zone_name(zone)), fmt::arg("peer", loopback(proxy.peer)),
      fmt::arg("folder", folder_), fmt::arg("a", loopback(proxies_[0].peer)),
      fmt::arg("b", loopback(proxies_[1].peer)), fmt::arg("c", loopback(proxies_[2].peer)),
      fmt::arg("sessions", loopback(proxy.sessions)),
      fmt::arg("sessions_servers", backends(Role::kSessions)),
      fmt::arg("cache", loopback(proxy.cache)), fmt::arg("cache_servers", backends(Role::kCache)),
      fmt::arg("leased", kLeasedPrefix), fmt::arg("pages", loopback(proxy.pages)),
      fmt::arg("pages_servers", backends(Role::kPages)));
}

std::vector<std::string> LocalCluster::command_of(const Process& process) const {
  const std::string port = std::to_string(process.port);
  if (process.role == Role::kProxy) {
    return {own_program(), "run", "--config", proxies_[process.zone].config_file};
  }
  if (process.role != Role::kPages) {
    return {"redis-server", "--port", port, "--bind", "127.0.0.1", "--save", "", "--dir", folder_};
  }
  std::vector<std::string> command = {"memcached", "-l", "127.0.0.1", "-p", port, "-U", "0"};
  if (::geteuid() == 0) command.insert(command.end(), {"-u", "root"});
  return command;
}

std::string LocalCluster::log_file(const Process& process) const {
  return folder_ + "/" + process.name + ".log";
}

std::string LocalCluster::log_of(size_t index) const {
  std::deque<std::string> last;
  std::ifstream file(log_file(processes_[index]));
  for (std::string line; std::getline(file, line);) {
    last.push_back(std::move(line));
    if (last.size() > kShownLogLines) last.pop_front();
  }
  return fmt::format("{}", fmt::join(last, "\n"));
}

bool LocalCluster::runs(size_t index) {
  std::optional<Child>& child = processes_[index].child;
  return child && child->runs();
}

void LocalCluster::kill(size_t index) {
  std::optional<Child>& child = processes_[index].child;
  if (child) child->signal(SIGKILL);
  child.reset();
}

std::optional<std::string> LocalCluster::start_process(size_t index) {
  Process& process = processes_[index];
  auto child = Child::start(command_of(process), log_file(process));
  if (!child.ok()) return child.error() + " (make deps installs what is needed)";
  process.child.emplace(std::move(child).value());
  return std::nullopt;
}

}  // namespace quorate::cli::playground
