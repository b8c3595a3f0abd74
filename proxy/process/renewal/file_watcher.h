// FileWatcher: reads the certificates and secret files each second, and loads those that have
// changed. It compares the content, so it needs no inotify, and follows any swap of symbolic links.
// Two reads in a row must agree, because a writer may be in the middle of its files.
//
// It never reads the configuration file: it uses the text of the last start or reload. Runs on the
// control loop, and reads on a thread. A component of Process.
#pragma once

#include <memory>

#include "proxy/control/incidents/io/incident_tracker.h"
#include "proxy/control/io/component.h"
#include "proxy/process/file_thread.h"
#include "proxy/process/reloader.h"
#include "proxy/process/renewal/renewal.h"

namespace quorate::process {

class FileWatcher final : public control::Component {
 public:
  /// The references must outlive this object.
  FileWatcher(common::Mailbox& mailbox, const control::Topology& topology, Reloader& reloader,
              control::IncidentTracker& incident_tracker)
      : topology_(topology),
        reloader_(reloader),
        incident_tracker_(incident_tracker),
        thread_(mailbox) {}

  void on_tick(const control::Tick& tick) override;
  void close() override { thread_.close(); }

 private:
  void on_read(const SourceFiles& files);
  void on_planned(Renewal renewal);
  /// Returns true if a reload has replaced `sources_`.
  bool is_outdated() const { return sources_ != reloader_.sources(); }

  const control::Topology& topology_;
  Reloader& reloader_;
  control::IncidentTracker& incident_tracker_;
  FileThread thread_;
  std::shared_ptr<const ConfigSources> sources_;
  SourceFiles last_read_;
  base::Instant next_read_{};
  base::Instant next_try_{};  ///< of `last_read_`
};

}  // namespace quorate::process
