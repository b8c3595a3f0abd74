// AdminCommands: passes each POST request of the admin port to the part that carries it out.
// Runs on the control loop. Called by the admin API.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "proxy/admin/admin_api.h"
#include "proxy/control/api/io/change_api.h"
#include "proxy/drill/api/io/drill_service.h"
#include "proxy/process/audit_log.h"
#include "proxy/process/reloader.h"
#include "proxy/process/upgrade/upgrader.h"

namespace quorate::process {

struct AdminCommandsDependencies {
  const control::Topology& topology_;
  control::WorkerQueries& queries_;
  control::ChangeApi& changes_;
  drill::DrillService& drills_;
  Reloader& reloader_;
  Upgrader& upgrader_;
  AuditLog& audit_log_;
};

class AdminCommands final : public admin::Commands, AdminCommandsDependencies {
 public:
  using Answer = std::function<void(int status, std::string json)>;

  explicit AdminCommands(const AdminCommandsDependencies& dependencies)
      : AdminCommandsDependencies(dependencies) {}

  std::pair<int, std::string> orphans(const std::string& body) override {
    return changes_.orphans(body);
  }
  void change(const std::string& body, Answer answer) override {
    changes_.change(body, std::move(answer));
  }
  void order_drill(const std::string& body, Answer answer) override;
  admin::Drills& drills() override { return drills_.reports(); }
  void reload(admin::ReloadRequest request, Reloader::Answer answer) override {
    reloader_.reload(request, std::move(answer));
  }
  void begin_upgrade(const std::string& body, Answer answer) override {
    upgrader_.begin(body, std::move(answer));
  }
  bool unpause(const std::string& name) override;
  void audit(const admin::AuditRecord& record) override { audit_log_.add(record); }
};

}  // namespace quorate::process
