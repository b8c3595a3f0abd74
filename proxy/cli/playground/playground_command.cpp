#include "proxy/cli/playground/playground_command.h"

#include <fmt/format.h>
#include <poll.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdlib>
#include <deque>
#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/output_form.h"
#include "proxy/cli/playground/controller.h"
#include "proxy/cli/playground/local_cluster.h"
#include "proxy/cli/playground/scene.h"
#include "proxy/cli/playground/screen.h"
#include "proxy/common/atomic_file.h"
#include "proxy/common/clock.h"
#include "proxy/common/json_fields.h"
#include "proxy/control/changes/operator_request.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace playground {

namespace {

using namespace std::chrono_literals;

// The addresses of the playground: as commands for a person, and as JSON for a script.

/// Returns commands that use the proxy of `zone`. `program` is the name of this program.
std::vector<Hint> hints_for(const LocalCluster& local_cluster, size_t zone,
                            const std::string& program) {
  const LocalCluster::Proxy& proxy = local_cluster.proxies()[zone];
  const std::string admin =
      proxy.admin == LocalCluster::kDefaultAdminPort ? "" : " --admin " + loopback(proxy.admin);
  return {
      {fmt::format("redis-cli -p {} INCR visits", proxy.sessions), "3 copies on servers 1 to 5"},
      {fmt::format("redis-cli -p {} MSET a 1 b 2 c 3", proxy.cache), "sharded, no copies"},
      {fmt::format("memcstat --servers={}", loopback(proxy.pages)), "memcached, sharded"},
      {fmt::format("{} status{}", program, admin), ""},
      {fmt::format("{} drill backend {} --dead --for 5s{}", program,
                   loopback(local_cluster.processes().front().port), admin),
       ""}};
}

struct ProxyAddresses {
  std::string sessions;
  std::string redis;
  std::string memcached;
  std::string admin;
  std::string config;

  JSON_FIELDS(sessions, redis, memcached, admin, config)
};

struct ProcessAddresses {
  std::string name;
  int64_t pid;
  std::string zone{};
  std::optional<ProxyAddresses> proxy{};
  std::string address{};  ///< of a server

  JSON_FIELDS(name, pid, omit_empty(zone), flatten(proxy), omit_empty(address))
};

struct PlaygroundAddresses {
  ProxyAddresses first_proxy;
  std::vector<ProcessAddresses> sessions_servers{};
  std::vector<ProcessAddresses> proxies{};
  std::vector<ProcessAddresses> redis_servers{};
  std::vector<ProcessAddresses> memcached_servers{};

  JSON_FIELDS(flatten(first_proxy), sessions_servers, proxies, redis_servers, memcached_servers)
};

/// REQUIRES: the local cluster has started.
std::string addresses_json(const LocalCluster& local_cluster) {
  const auto endpoints = [](const LocalCluster::Proxy& proxy) {
    return ProxyAddresses{.sessions = loopback(proxy.sessions),
                          .redis = loopback(proxy.cache),
                          .memcached = loopback(proxy.pages),
                          .admin = "http://" + loopback(proxy.admin),
                          .config = proxy.config_file};
  };
  PlaygroundAddresses all{endpoints(local_cluster.proxies().front())};
  for (const LocalCluster::Process& process : local_cluster.processes()) {
    const bool is_proxy = process.role == LocalCluster::Role::kProxy;
    ProcessAddresses one{process.name, process.child->pid()};
    if (is_proxy || process.role == LocalCluster::Role::kSessions)
      one.zone = zone_name(process.zone);
    if (is_proxy) {
      one.proxy = endpoints(local_cluster.proxies()[process.zone]);
    } else {
      one.address = loopback(process.port);
    }
    auto& list = is_proxy                                        ? all.proxies
                 : process.role == LocalCluster::Role::kSessions ? all.sessions_servers
                 : process.role == LocalCluster::Role::kCache    ? all.redis_servers
                                                                 : all.memcached_servers;
    list.push_back(std::move(one));
  }
  return common::write_json(all, 2) + "\n";
}

constexpr base::Duration kStartTimeout = 120s;
constexpr base::Duration kLookInterval = 200ms;
constexpr base::Duration kScoreInterval = 2s;  ///< where there is no terminal
constexpr size_t kEventLogLines = 200;

volatile std::sig_atomic_t asked_to_stop = 0;

/// Returns an error message, or nullopt. Also returns nullopt after a signal.
std::optional<std::string> wait_until_ready(LocalCluster& local_cluster, StatusPoller& poller) {
  const base::Instant until = common::monotonic_now() + kStartTimeout;
  while (asked_to_stop == 0 && !(poller.are_all_ready() && poller.look({}).is_healthy)) {
    for (size_t index = 0; index < local_cluster.processes().size(); ++index) {
      if (!local_cluster.runs(index))
        return "a process has ended; its log ends with:\n" + local_cluster.log_of(index);
    }
    if (common::monotonic_now() > until) {
      return "the proxies did not become ready; the log of a ends with:\n" +
             local_cluster.log_of(LocalCluster::kServers);
    }
    std::this_thread::sleep_for(50ms);
  }
  return std::nullopt;
}

/// The page and the commands use proxy a. So a should not be the leader, or the key p kills it
/// first.
void spare_first_proxy(StatusPoller& poller) {
  if (!poller.look({}).instances[LocalCluster::kServers].is_leader) return;
  const control::OperatorRequest request{.action = "member transfer-leader", .name = "b"};
  admin_post(poller.admin(), "/api/v1/change", common::write_json(request));
}

CanaryOptions load_for(const LocalCluster& local_cluster) {
  CanaryOptions load{.pool = "sessions", .key_prefix = "load:", .checks_linearizability = true};
  for (const LocalCluster::Proxy& proxy : local_cluster.proxies()) {
    load.listeners.push_back({loopback(proxy.sessions)});
  }
  return load;
}

void print_comparison(const Scene& scene, std::ostream& lines) {
  if (!scene.leases) return;
  for (const std::string& line : comparison_lines(*scene.leases))
    lines << line << '\n' << std::flush;
}

/// Tour: presses the playground's keys in turn, for `--tour`. Pure.
///
/// Each disruption comes when all is healthy, and is undone a few seconds later. A cut ends by
/// itself.
class Tour {
 public:
  explicit Tour(base::Instant now) : due_(now + kPause) {}

  /// Returns the key to press now, if there is one. The tour ends with 'q'.
  std::optional<char> next_key(const Scene& scene, base::Instant now) {
    if (kKeys[next_] == 'l' && scene.leases) ++next_;  // the key would stop the load
    const char key = kKeys[next_];
    const bool is_well = scene.is_healthy && !scene.has_drill &&
                         std::ranges::all_of(scene.instances, &Instance::is_well);
    if (now < due_ || (key != 'r' && !is_well)) return std::nullopt;
    next_ = std::min(next_ + 1, kKeys.size() - 1);
    due_ = now + kPause;
    return key;
  }

 private:
  static constexpr std::string_view kKeys = "krprzrlnq";
  static constexpr base::Duration kPause = std::chrono::seconds(3);

  size_t next_ = 0;
  base::Instant due_;
};

// The second screen, no cursor, and no wrapping of long lines.
constexpr std::string_view kEnterScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l";
constexpr std::string_view kLeaveScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l";

/// Returns false also for a job in the background, which the terminal stops when it reads.
bool owns_terminal(int descriptor) { return ::tcgetpgrp(descriptor) == ::getpgrp(); }

/// Terminal: the playground's keyboard and screen. It leaves the terminal as it has found it.
///
/// Keys are also read from a pipe, so that a script can press them.
class Terminal {
 public:
  /// Takes over the screen if `wants_screen`, and if `out` (standard output) is a terminal.
  Terminal(std::ostream& out, bool wants_screen) : out_(out) {
    termios mode{};
    if (::tcgetattr(STDIN_FILENO, &mode) == 0) {
      has_keys_ = owns_terminal(STDIN_FILENO);
      if (has_keys_) {
        saved_ = mode;
        mode.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
        mode.c_cc[VMIN] = 1;
        mode.c_cc[VSUSP] = _POSIX_VDISABLE;  // a suspended job could not give the screen back
        ::tcsetattr(STDIN_FILENO, TCSANOW, &mode);
      }
    }
    const char* kind = std::getenv("TERM");
    has_screen_ = wants_screen && owns_terminal(STDOUT_FILENO) &&
                  (kind == nullptr || std::string_view(kind) != "dumb");
    if (has_screen_) out_ << kEnterScreen;
  }

  Terminal(const Terminal&) = delete;
  Terminal& operator=(const Terminal&) = delete;
  ~Terminal() {
    if (has_screen_) out_ << kLeaveScreen << std::flush;
    if (saved_) ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &*saved_);
  }

  bool has_screen() const { return has_screen_; }
  size_t rows() const { return terminal_size().ws_row; }
  /// Writes only the lines that have changed, so that a selection with the mouse stays.
  void draw(const std::vector<std::string>& lines) {
    const winsize now = terminal_size();
    const std::pair<size_t, size_t> size(now.ws_row, now.ws_col);
    if (std::exchange(drawn_size_, size) != size || lines.size() != drawn_.size()) {
      out_ << "\x1b[2J";
      drawn_.assign(lines.size(), "");
    }
    for (size_t row = 0; row < lines.size() && row < size.first; ++row) {
      if (lines[row] != drawn_[row]) out_ << "\x1b[" << row + 1 << ";1H\x1b[2K" << lines[row];
    }
    drawn_ = lines;
    out_.flush();
  }

  /// Returns the next key, or nullopt after `timeout` or a signal.
  std::optional<char> wait_for_key(base::Duration timeout) {
    pollfd input{.fd = has_keys_ ? STDIN_FILENO : -1, .events = POLLIN, .revents = 0};
    if (::poll(&input, 1, static_cast<int>(timeout / std::chrono::milliseconds(1))) <= 0) {
      return std::nullopt;
    }
    char key = 0;
    if (::read(STDIN_FILENO, &key, 1) == 1) return key;
    has_keys_ = false;
    return std::nullopt;
  }

 private:
  std::ostream& out_;
  bool has_screen_ = false;
  bool has_keys_ = true;
  std::optional<termios> saved_;
  std::vector<std::string> drawn_;
  std::pair<size_t, size_t> drawn_size_;
};

/// Shows the playground on a terminal's screen, or as plain lines.
class Display {
 public:
  Display(const PlaygroundOptions& options, const LocalCluster& local_cluster, Terminal& terminal,
          std::ostream& lines)
      : options_(options), local_cluster_(local_cluster), terminal_(terminal), lines_(lines) {
    if (terminal_.has_screen() || options_.json) return;
    lines_ << "quorate playground: 3 proxies, 7 Redis servers, 2 memcached servers\n\n"
           << "The page: " << page(0) << "\n\nTry next:\n";
    for (const std::string& line : hint_lines(hints_for(local_cluster_, 0, options_.program))) {
      lines_ << "  " << line << "\n";
    }
    lines_ << "\nKeys, from standard input (--tour presses them in turn):\n  " << kKeysLine
           << "\n  " << kOtherKeysLine << "\n"
           << '\n'
           << std::flush;
  }

  void show(Controller& controller, size_t source_zone, base::Instant now) {
    const Scene& scene = controller.scene();
    for (std::string& line : controller.take_event_log()) {
      if (!terminal_.has_screen()) lines_ << line << '\n' << std::flush;
      event_log_.push_back(std::move(line));
      if (event_log_.size() > kEventLogLines) event_log_.pop_front();
    }
    if (terminal_.has_screen()) {
      const size_t zone = scene.instances[LocalCluster::kServers].runs ? 0 : source_zone;
      terminal_.draw(render_screen(
          {scene, page(zone), hints_for(local_cluster_, zone, options_.program), event_log_},
          terminal_.rows(), std::getenv("NO_COLOR") == nullptr));
    } else if (now >= next_score_) {
      next_score_ = now + kScoreInterval;
      lines_ << score_line(scene.load) << "   " << scene.headline << '\n' << std::flush;
      print_comparison(scene, lines_);
    }
  }

 private:
  std::string page(size_t zone) const {
    return "http://" + loopback(local_cluster_.proxies()[zone].admin) + "/";
  }

  const PlaygroundOptions& options_;
  const LocalCluster& local_cluster_;
  Terminal& terminal_;
  std::ostream& lines_;
  std::deque<std::string> event_log_;
  base::Instant next_score_{};
};

/// Returns an error message, or nullopt when the user or the time has ended the playground.
std::optional<std::string> play(const PlaygroundOptions& options, const LocalCluster& local_cluster,
                                const StatusPoller& poller, Controller& controller,
                                std::ostream& lines) {
  Terminal terminal(lines, !options.json);
  Display display(options, local_cluster, terminal, lines);
  if (!options.ready_file.empty()) {
    const auto why = common::write_atomically(options.ready_file, addresses_json(local_cluster),
                                              0666, common::Durability::kNone);
    if (why) return "cannot write the ready file " + options.ready_file + ": " + *why;
  }
  base::Instant now = common::monotonic_now();
  const base::Instant end = options.length ? now + *options.length : base::kNever;
  Tour tour(now);
  if (options.leases) controller.press('l');
  for (; asked_to_stop == 0 && now < end; now = common::monotonic_now()) {
    display.show(controller, poller.source(), now);
    std::optional<char> key = terminal.wait_for_key(kLookInterval);
    if (!key && options.tour) key = tour.next_key(controller.scene(), now);
    if (key == 'q') break;
    if (key) controller.press(*key);
    controller.look();
  }
  display.show(controller, poller.source(), {});
  return std::nullopt;
}

/// Returns the exit code.
int print_result(const drill::CanaryResults& load, std::ostream& lines) {
  lines << score_line(load) << "\n";
  for (const drill::LostWrite& write : load.lost_writes) lines << "lost: " << write.command << "\n";
  if (load.unchecked > 0) {
    lines << load.unchecked << " of these writes could not be checked: their keys did not answer\n";
  } else if (load.lost == 0) {
    lines << "Every acknowledged write was looked for, and found.\n";
  }
  if (load.linearizable == false) lines << "not linearizable: " << load.violation << "\n";
  return load.lost == 0 && load.linearizable != false ? kExitOk : kExitDeviated;
}

}  // namespace

}  // namespace playground

int run_playground(const PlaygroundOptions& options, std::ostream& out, std::ostream& err) {
  using namespace playground;
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGPIPE}) {
    std::signal(number, [](int) { asked_to_stop = 1; });
  }
  const auto fail = [&err](const std::string& why) {
    err << "quorate playground: " << why << "\n";
    return kExitFailed;
  };
  LocalCluster local_cluster;
  StatusPoller poller(local_cluster);
  auto why = local_cluster.start();
  if (!why) why = wait_until_ready(local_cluster, poller);
  if (why) return fail(*why);
  if (asked_to_stop != 0) return kExitOk;
  spare_first_proxy(poller);
  auto load = Canaries::start(load_for(local_cluster));
  if (!load.ok()) return fail(load.error());

  if (options.json) out << addresses_json(local_cluster) << std::flush;
  std::ostream nowhere(nullptr);
  std::ostream& lines = options.json ? nowhere : out;
  Controller controller(local_cluster, poller, *load.value());
  why = play(options, local_cluster, poller, controller, lines);
  if (why) return fail(*why);
  print_comparison(controller.scene(), lines);
  return print_result(load.value()->finish(5s), lines);
}

}  // namespace quorate::cli
