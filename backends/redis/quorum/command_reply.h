// Makes the client's reply to a QuorumCommand from the answers of its replicas. The replies are in
// RESP3. The coordinator (proxy/quorum) calls these functions. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/quorum/write_plan.h"
#include "backends/wire/resp_downgrade.h"

namespace quorate::redis {

/// Appends the client's reply. `meta` belongs to the version that a majority agrees on;
/// its type is kNone if the key is absent. `reply` is the read's Answer::reply. With
/// ReadForm::kCommand it is needed for an absent key too.
void finish_read(const QuorumCommand& command, const acceptor::Meta& meta, std::string_view reply,
                 int64_t now_ms, std::string& out);
/// Returns the state in a reply that finish_read() made for WATCH, or nullopt for an error.
std::optional<Watched> watched_version(std::string_view reply);

/// Appends the state in the reply of a read step or a lock: the value's version, the type, the
/// expiry.
void append_state(const acceptor::Meta& meta, std::string& out);
/// Returns nullopt unless `reply` begins with a state. Otherwise removes the state from `reply`.
std::optional<BaseState> take_state(std::string_view& reply);

/// Returns false if the answer holds no reply: the replica did not run the command now, and the
/// reply was too long to be recorded. Otherwise appends the client's reply, in RESP3. `answer` is
/// a kOk or kDuplicate for the proposal of `plan`. A malformed answer gives a malformed reply, so
/// the caller checks the framing.
bool finish_write(const QuorumCommand& command, const Plan& plan, const acceptor::Answer& answer,
                  std::string& out);

/// Returns the rules for converting the reply to RESP2.
wire::ReplyShape reply_shape_of(const QuorumCommand& command);
/// Returns the reply shape of each command of a transaction.
std::vector<wire::ReplyShape> queued_shapes_of(const QuorumCommand& command);

}  // namespace quorate::redis
