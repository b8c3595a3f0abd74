// `quorate kubernetes apply`: the Job that Helm runs before and after it changes the pods.
//
// Keys must leave a server before Helm deletes its pod, and can reach a new server only after Helm
// has created its pod. The Job decides this from the cluster's map, because a rollback runs a Job
// that was rendered long ago.
#pragma once

#include <iosfwd>

#include "proxy/cli/apply/apply_command.h"

namespace quorate::cli::kubernetes {

struct HookOptions : ApplyOptions {
  /// The file's number of shards is only the chart's default, so the hook refuses to lower it.
  bool keeps_shards = false;
};

/// Fails if `apply` would refuse the file. If servers or voters leave, applies it at once.
/// `options.file` is that of an observer with one pool, and with all voters in `join`.
int run_before_upgrade(HookOptions options, std::ostream& err);
/// Waits until the file's servers run, applies the file, and waits until they are ready.
int run_after_upgrade(HookOptions options, std::ostream& err);

}  // namespace quorate::cli::kubernetes
