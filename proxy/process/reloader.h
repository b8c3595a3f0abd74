// Reloader: reloads the configuration, all or nothing, for SIGHUP and for POST /api/v1/reload.
// Everything that can fail comes first: the file, the refusals, the new sockets. After that the
// reload cannot be refused any more. A component of Process.
//
// A thread reads the files, resolves the new `listen` names and looks at the servers of new pools,
// because a pipe, a network file system or DNS can block that. One read runs at a time.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proxy/admin/command_replies.h"
#include "proxy/admin/replies.h"
#include "proxy/control/inspection/io/first_start.h"
#include "proxy/control/inspection/io/late_checker.h"
#include "proxy/control/io/component.h"
#include "proxy/process/admin_port.h"
#include "proxy/process/file_thread.h"
#include "proxy/process/listeners.h"
#include "proxy/process/member_reloads.h"
#include "proxy/process/membership_driver.h"
#include "proxy/process/renewal/sources.h"
#include "proxy/process/service/service_manager.h"
#include "proxy/process/upgrade/upgrader.h"

namespace quorate::process {

/// What the thread has found.
struct ReloadFiles {
  config::LoadResult loaded;
  std::optional<std::string> log_problem{};  ///< why the new log file cannot be opened
  base::Result<common::ResolvedHosts, std::string> listen_hosts = common::ResolvedHosts{};
  std::map<std::string, control::FirstStartVerdict> first_starts{};  ///< by pool
  ConfigSources sources{};
  /// By pool: the primary that the Sentinels name, if the pool would begin to follow them.
  std::map<std::string, config::Address> sentinel_primaries{};
};

struct ReloaderDependencies {
  const std::string& config_file_;
  const control::Phase& phase_;
  const config::Settings& settings_;
  const relay::ProcessFacts& facts_;
  control::Topology& topology_;
  control::WorkerQueries& queries_;
  common::ListeningSockets& sockets_;
  Listeners& listeners_;
  AdminPort& admin_port_;
  ServiceManager& service_;
  Upgrader& upgrader_;
  control::LateChecker& late_checker_;
  MembershipDriver& membership_;
};

class Reloader final : public control::Component, ReloaderDependencies {
 public:
  using Answer = std::function<void(admin::ReloadReply)>;
  using OnPreview = std::function<void(const config::Settings*)>;
  struct Upcalls {
    /// Makes `next` the settings of the process. Its `refused` pools still do not start.
    std::function<void(config::Settings next, std::map<std::string, std::string> refused)>
        apply_settings;
    std::function<void()> renew_ready_file;
    std::function<void(const admin::ReloadReply&)> on_signal_outcome;
  };

  Reloader(const ReloaderDependencies& dependencies, common::Mailbox& mailbox, Upcalls upcalls)
      : ReloaderDependencies(dependencies), upcalls_(std::move(upcalls)), thread_(mailbox) {}

  /// Answers when all workers use the new configuration.
  void reload(admin::ReloadRequest request, Answer answer);
  /// Passes the settings that a reload would give to `on_preview`, or else calls `on_refusal`.
  void preview(OnPreview on_preview, Answer on_refusal);
  /// Also reopens the log file.
  void on_signal();
  /// Returns true if the last reload of on_signal() was refused.
  bool has_refused_signal() const { return has_refused_signal_; }
  /// Refuses the requests that have waited for long behind a read that hangs, here or at a member.
  void on_tick(const control::Tick& tick) override;
  void close() override { thread_.close(); }

  /// Returns the sources of the running settings. Each reload and each renewal makes a new object.
  const std::shared_ptr<const ConfigSources>& sources() const { return sources_; }
  void set_sources(ConfigSources sources) {
    sources_ = std::make_shared<const ConfigSources>(std::move(sources));
  }
  /// Applies the result of plan_renewal(). Returns why that is not possible now, or nullopt.
  std::optional<std::string> renew(ConfigSources renewed);

 private:
  struct Request {
    admin::ReloadRequest flags;
    Answer answer;
    OnPreview on_preview{};
  };

  void read();
  void answer_request(const ReloadFiles& files, const Request& request);
  admin::ReloadReply try_reload(const ReloadFiles& files, admin::ReloadRequest flags);

  const Upcalls upcalls_;
  FileThread thread_;
  std::shared_ptr<const ConfigSources> sources_;
  base::Instant read_began_{};
  std::vector<Request> waiting_;  ///< these need the next read
  bool has_signal_ = false;       ///< so does a SIGHUP
  bool has_refused_signal_ = false;
  std::vector<std::shared_ptr<MemberReloads>> member_reloads_;
};

}  // namespace quorate::process
