#include "backends/redis/quorum/latched_script.h"

#include <vector>

#include "backends/wire/resp_cursor.h"

namespace quorate::redis {

namespace {

// This code precedes the client's script, on its first line. The last two ARGV are the latch and
// its value ('' for none). The reply holds the arguments of SET after the key, then the script's
// own reply. No code follows the script, so the script cannot close a block early and escape its
// user's guard.
constexpr std::string_view kBeforeLatched =
    "do local held, stored, outer = table.remove(ARGV), {}, redis.call "
    "local latch = table.remove(ARGV) "
    "KEYS[#KEYS + 1] = latch "
    "redis.call = function(...) "
    "  local words = {...} "
    "  local name = words[2] == latch and string.lower(words[1]) "
    "  if name == 'get' then return stored[1] or held ~= '' and held end "
    "  if name ~= 'set' then return outer(...) end "
    "  stored = {} "
    "  for i = 3, #words do stored[i - 2] = tostring(words[i]) end "
    "  return {ok = 'OK'} "
    "end "
    "redis.wrap_reply = function(reply) return {{unpack(stored)}, reply} end "
    "end ";

}  // namespace

bool LatchedScript::has_latch(std::span<const std::string_view> keys) {
  return keys.size() > 1 && keys.back().contains("redisson_unlock_latch:");
}

std::optional<std::string> LatchedScript::assign(std::string_view body,
                                                 std::span<const std::string_view> keys,
                                                 std::span<const std::string_view> args,
                                                 std::string_view pool) {
  latch_ = keys.back();
  std::vector<std::string_view> arguments(args.begin(), args.end());
  arguments.insert(arguments.end(), {keys.back(), std::string_view()});
  const std::string wrapped = std::string(kBeforeLatched).append(body);
  auto refusal =
      script_.assign_script(wrapped, keys.first(keys.size() - 1), arguments, false, pool);
  on_latch_.assign_own({"GET", latch_});
  return refusal;
}

std::optional<std::string> LatchedScript::on_reply(std::string_view reply) {
  if (step_ == Step::kSet) return reply_;  // the lock has changed, even if SET has failed
  wire::RespCursor cursor(reply);
  wire::RespElement element;
  if (!cursor.read(element) || element.is_error()) return std::string(reply);
  if (step_ == Step::kGet) {
    if (element.is_bulk()) script_.replace_last_argument(element.text);
    step_ = Step::kRun;
    return std::nullopt;
  }
  wire::RespCursor stored(cursor.skip());
  reply_ = cursor.skip();
  if (reply_.empty()) reply_ = "_\r\n";
  std::vector<std::string_view> set{"SET", latch_};
  while (stored.read(element)) {
    if (element.is_bulk()) set.push_back(element.text);
  }
  if (set.size() == 2 || on_latch_.assign(*wire::find_command("SET"), set, {})) return reply_;
  step_ = Step::kSet;
  return std::nullopt;
}

}  // namespace quorate::redis
