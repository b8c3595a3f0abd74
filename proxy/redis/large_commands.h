// LargeCommands: starts a command that is too large for the read buffer (session.large). The
// command streams to its backend if its first arguments name that backend. Otherwise the command is
// collected whole and dispatched as usual. So is a command that seems moderate while no side link
// is free; stream_held() corrects a wrong guess.
#pragma once

#include <string_view>

#include "backends/wire/resp_request.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/users.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/data/split_commands.h"
#include "proxy/redis/near_cache/write_filter.h"
#include "proxy/redis/workload/workload_recorder.h"

namespace quorate::redis {

struct LargeCommandsDependencies {
  Core& relay_;
  OwnReplies& replies_;
  Databases& databases_;
  Users& users_;
  SplitCommands& split_;
  WriteFilter& write_filter_;
  WorkloadRecorder& workload_;
};

class LargeCommands : LargeCommandsDependencies {
 public:
  explicit LargeCommands(const LargeCommandsDependencies& dependencies)
      : LargeCommandsDependencies(dependencies) {}

  /// `start` is the framed beginning of the command, and `raw` has the bytes of that beginning.
  /// `rest` has the bytes that have arrived behind `raw`.
  DispatchResult begin(Session& session, const wire::Request& start, std::string_view raw,
                       std::string_view rest);
  /// Moves an incomplete command that only seemed moderate to a side link.
  DispatchResult stream_held(Session& session);
  /// Returns nothing if the collected command must be dispatched as usual. Otherwise splits an
  /// MSET, MGET or DEL without a list of its arguments, which would be larger than the command.
  Stop try_to_split(Session& session, const session::LargeInput& large);

 private:
  /// Returns nothing if `link` takes the command now.
  Stop pick(const Command& command, link::Backend& backend, link::Link*& link);
  /// Sends the start of a command, whose rest then streams to `link`.
  void upload(const Command& command, link::Link& link);
  using Sink = session::LargeInput::Sink;

  /// Returns true if the command can only be dispatched when it is whole.
  bool must_collect(const Command& command) const;
  /// Returns nullptr if the first arguments do not determine the backend.
  link::Backend* target_of(const Command& command);
  /// Returns true if no check of the usual dispatch applies to the command, and it is to be split.
  bool splits_plainly(const Session& session, const wire::CommandSpec& spec) const;
  /// `spec` is nullptr for a command that is not in the table.
  session::LargeInput::Cost cost_of(const Session& session, const wire::CommandSpec* spec) const;
  DispatchResult collect(Session& session, const wire::CommandSpec* spec,
                         const wire::Request& start, std::string_view raw);
  /// Directs the command's remaining bytes to `sink`.
  void read_rest(Session& session, const wire::Request& start, Sink sink);
};

}  // namespace quorate::redis
