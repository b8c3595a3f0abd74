#include "proxy/control/shards/io/read_back.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <thread>

#include "backends/redis/server_progress.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/own_spelling.h"
#include "consensus/failover/shard_servers.h"
#include "proxy/client/blocking_client.h"
#include "proxy/client/endpoints.h"
#include "proxy/common/clock.h"
#include "proxy/control/shards/io/lost_file.h"
#include "proxy/control/shards/progress_table.h"
#include "proxy/control/timeline/written_keys.h"

namespace quorate::control {

namespace {

constexpr base::Duration kReadBackSilence = std::chrono::seconds(3);
constexpr base::Duration kLongestReadBack = std::chrono::minutes(2);
/// This much of the stream before the tail is searched for the tail's database.
constexpr uint64_t kLeadInBytes = 16 * limits::kMiB;
/// A full backlog loses its oldest bytes to each PING and PUBLISH, so they are not asked for.
constexpr uint64_t kBacklogMargin = 256 * limits::kKiB;
/// This much of the tail is searched for the names of keys.
constexpr size_t kSearchedBytes = limits::kMiB;

ReadBack impossible(std::string why) { return {ReadBack::End::kImpossible, std::move(why)}; }

/// Returns the end for a reply that was not the expected one.
ReadBack refusal(const client::BlockingClient& connection, std::string_view request,
                 const wire::RespTree& reply) {
  if (!connection.ok()) return {ReadBack::End::kInterrupted, connection.problem()};
  return {ReadBack::End::kInterrupted, fmt::format("the former primary answers {} with {}", request,
                                                   redis::without_arguments(reply.summary()))};
}

/// Returns nullopt when the server is the former primary, and refuses all writes.
std::optional<ReadBack> await_end_of_writes(client::BlockingClient& connection,
                                            std::string_view config, const cluster::Loss& loss,
                                            const std::stop_token& stop) {
  const base::Instant deadline = common::monotonic_now() + kReadBackSilence;
  std::string question;
  redis::ask_for_mark(question);
  while (!stop.stop_requested() && common::monotonic_now() < deadline) {
    const auto mark = redis::mark_in(connection.exchange(question));
    const wire::RespTree reply = connection.ask({wire::own_spelling("INFO")});
    const redis::ServerProgress seen = redis::read_progress(reply.text);
    if (seen.run_id.empty()) return refusal(connection, "INFO", reply);
    if (auto why = refusal_to_read_back(loss, seen, mark)) return impossible(*why);
    // Failover changes no setting that it cannot read.
    const wire::RespTree limits = connection.ask({config, "GET", "min-replicas-*"});
    if (limits.is_error()) return refusal(connection, "CONFIG GET", limits);
    // With a lag of 0, Redis ignores min-replicas-to-write.
    if (limits.text_of("min-replicas-to-write") == std::to_string(failover::kNoWriteReplicas) &&
        limits.text_of("min-replicas-max-lag") != "0") {
      return std::nullopt;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return ReadBack{ReadBack::End::kInterrupted, "the former primary still takes writes"};
}

/// Returns the offset at which the lead-in begins. REQUIRES: the backlog has `tail`.
uint64_t lead_in_offset(const redis::ServerProgress& seen, uint64_t tail) {
  const bool is_full = seen.offset + kBacklogMargin > seen.backlog_begin + seen.backlog_size;
  const uint64_t oldest = seen.backlog_begin + (is_full ? kBacklogMargin : 0);
  return std::min(tail, std::max(oldest, tail - std::min(tail, kLeadInBytes)));
}

ReadBack keep_tail(const redis::StreamTail& tail, LostFile& file) {
  ReadBack result{.end = ReadBack::End::kRead, .found = tail.found()};
  if (tail.kept().writes < tail.found().writes) {
    result.problem = fmt::format("only the first {} fit into a file", tail.kept().writes);
  }
  if (tail.kept().writes == 0) return result;
  const auto problem = file.keep(tail.kept().bytes);
  result.has_file = !problem;
  if (problem) result.problem = "the file cannot be written: " + *problem;
  return result;
}

}  // namespace

ReadBack read_back(const relay::BackendPlan& server, const redis::CommandNames& names,
                   const cluster::Loss& loss, const std::filesystem::path& file,
                   const std::stop_token& stop) {
  const base::Instant deadline = common::monotonic_now() + kLongestReadBack;
  client::BlockingClient connection(client::address_of(server), config::Protocol::kRedis,
                                    {.user = server.user, .password = server.password},
                                    kReadBackSilence);
  if (auto end = await_end_of_writes(connection, names("CONFIG"), loss, stop)) return *end;
  wire::RespTree reply = connection.ask({wire::own_spelling("INFO")});
  const redis::ServerProgress seen = redis::read_progress(reply.text);
  if (seen.run_id.empty()) return refusal(connection, "INFO", reply);
  const uint64_t tail_offset = loss.findings.offset;
  if (seen.stream != loss.findings.stream || seen.backlog_begin == 0) {
    return impossible("the former primary has dropped its backlog");
  }
  if (seen.offset < tail_offset) return {.end = ReadBack::End::kRead};
  // The server would answer PSYNC with a fork, which is of no use here.
  if (seen.backlog_begin > tail_offset) {
    return impossible(
        fmt::format("the former primary's backlog is too small: repl-backlog-size is {}, and {} "
                    "bytes were not shipped",
                    seen.backlog_size, seen.offset + 1 - tail_offset));
  }
  const uint64_t begin = lead_in_offset(seen, tail_offset);
  reply = connection.ask({"PSYNC", seen.stream, std::to_string(begin)});
  if (!reply.is_text() || !reply.text.starts_with("CONTINUE"))
    return refusal(connection, "PSYNC", reply);

  redis::StreamTail tail(tail_offset - begin, server.database, kMaxLostFileBytes);
  LostFile lost(file);
  std::string commands;
  std::string first_commands;
  for (uint64_t left = seen.offset + 1 - begin; left > 0;) {
    const std::string bytes = connection.receive_bytes(left);
    if (!connection.ok()) return {ReadBack::End::kInterrupted, connection.problem()};
    if (stop.stop_requested() || common::monotonic_now() > deadline) {
      return {ReadBack::End::kInterrupted, "the former primary sends too slowly"};
    }
    left -= bytes.size();
    commands.clear();
    if (!tail.feed(bytes, commands)) return impossible("the former primary's stream is malformed");
    lost.append(commands);
    first_commands.append(commands, 0, kSearchedBytes - first_commands.size());
  }
  ReadBack result = keep_tail(tail, lost);
  result.keys = written_keys(first_commands);
  return result;
}

}  // namespace quorate::control
