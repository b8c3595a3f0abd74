#include "proxy/redis/busy/script_calls.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <utility>

#include "backends/redis/field_script.h"
#include "backends/redis/lease_script.h"
#include "backends/redis/quorum/commit_group.h"
#include "backends/redis/quorum/script_effects.h"
#include "backends/wire/resp_cursor.h"
#include "consensus/base/fields.h"
#include "consensus/base/text.h"
#include "consensus/cluster/cluster_map.h"
#include "consensus/ring/hash.h"
#include "proxy/redis/common/hidden_keys.h"
#include "proxy/relay/shared/script_cache.h"

namespace quorate::redis {

namespace {

constexpr size_t kKnownScripts = 4096;
constexpr size_t kKnownCalls = 4096;
constexpr size_t kKnownUsers = 4096;
/// A call that has ended a few times may still loop on other data.
constexpr uint64_t kRareTimes = 16;
constexpr std::string_view kNameComment = "\n--quorate:";
constexpr std::string_view kDefaultUser = "default";

uint64_t hash_words(uint64_t hash, Arguments words) {
  constexpr uint64_t kOddFactor = 0x9E3779B97F4A7C15;
  for (const std::string_view word : words) {
    hash = hash * kOddFactor + ring::hash_of(ring::HashKind::kXxh3, word);
  }
  return 1 + hash % base::kMaxFieldNumber;
}

uint64_t hash_of_name(std::string_view name) { return hash_words(0, {&name, 1}); }

bool is_in_name(unsigned char c) { return std::isalnum(c) != 0 || c == '_'; }

bool is_name(std::string_view text) {
  return !text.empty() && text.size() <= cluster::kMaxNameBytes &&
         std::ranges::all_of(text, is_in_name);
}

/// Returns the name that with_name() has given to `body`, or an empty text.
std::string_view given_name(std::string_view body) {
  const size_t size = kNameComment.size() + relay::kScriptNameSize;
  if (body.size() < size || !body.substr(body.size() - size).starts_with(kNameComment)) return {};
  const std::string_view name = body.substr(body.size() - relay::kScriptNameSize);
  return is_name(name) ? name : std::string_view();
}

struct Caller {
  std::string user{kDefaultUser};
  bool has_ended = true;
};

/// Returns what with_caller() has written into `body`: kCallerComment, 1 or 0 for
/// ScriptCall::has_ended, and the user in hexadecimal digits. kNameComment follows.
Caller caller_in(std::string_view body) {
  if (given_name(body).empty()) return {};
  body.remove_suffix(kNameComment.size() + relay::kScriptNameSize);
  std::string_view line = body.substr(std::min(body.rfind('\n'), body.size()));
  if (!line.starts_with(kCallerComment) || line.size() < kCallerComment.size() + 3) return {};
  line.remove_prefix(kCallerComment.size());
  Caller caller{.user = {}, .has_ended = line.front() == '1'};
  for (line.remove_prefix(1); line.size() >= 2; line.remove_prefix(2)) {
    unsigned char byte = 0;
    std::from_chars(line.data(), line.data() + 2, byte, 16);
    caller.user.push_back(static_cast<char>(byte));
  }
  return caller;
}

}  // namespace

std::string with_name(std::string wrapper, std::string_view name) {
  wrapper.append(kNameComment).append(name);
  return wrapper;
}

bool is_field_script(std::string_view code) {
  return code.starts_with(kReplaceFields) &&
         (code == kReplaceFields ||
          code == with_name(std::string(kReplaceFields), relay::script_name(kReplaceFields)));
}

std::string name_of_body(std::string_view body) {
  const std::string_view given = given_name(body);
  return given.empty() ? relay::script_name(body) : base::lower(given);
}

bool claims_name(const Command& command) {
  const wire::RedisCommand id = command.spec.id;
  if (id == wire::RedisCommand::kScriptLoad) return !given_name(command.arguments[2]).empty();
  return (id == wire::RedisCommand::kEval || id == wire::RedisCommand::kEvalRo) &&
         !given_name(command.arguments[1]).empty();
}

std::optional<std::string> with_caller(std::string_view body, const ScriptCall& call) {
  // Before a given name, the client's own text could look like the comment.
  if (call.has_ended && *call.user == kDefaultUser && given_name(body).empty()) return std::nullopt;
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text(body);
  text.append(kCallerComment).push_back(call.has_ended ? '1' : '0');
  for (const char c : *call.user) {
    const auto byte = static_cast<unsigned char>(c);
    text.append({kDigits[byte / 16], kDigits[byte % 16]});
  }
  return with_name(std::move(text), call.script->name);
}

std::optional<Arguments> command_in_own_script(Arguments arguments) {
  constexpr size_t kBeforeArgv = 3;
  if (arguments.size() <= kBeforeArgv) return std::nullopt;
  if (arguments[0] == "EVAL" && arguments[2] == "0" && is_hiding_script(arguments[1]))
    return arguments.subspan(kBeforeArgv);
  return command_in_lease_call(arguments);
}

bool is_own_script(Arguments arguments) {
  return command_in_own_script(arguments) || is_call_to_hide_prefixes(arguments);
}

std::optional<ScriptCall> ScriptCalls::of(const wire::AclUser* user, const wire::CommandSpec& spec,
                                          Arguments arguments, base::Instant now) {
  if (!runs_script(spec) || arguments.size() < 3) return std::nullopt;
  const bool has_body = spec.name == "eval" || spec.name == "eval_ro";
  const auto keys = base::parse_integer<size_t>(arguments[2]);
  if (!keys || *keys > arguments.size() - 3 || (!has_body && !is_name(arguments[1]))) {
    return std::nullopt;
  }
  return call_of(has_body ? Given::kBody : Given::kName, arguments[1], arguments.subspan(3), *keys,
                 user != nullptr ? std::string_view(user->name) : kDefaultUser, now);
}

void ScriptCalls::add_calls_in(const acceptor::Request& request, base::Instant now,
                               std::vector<ScriptCall>& calls) {
  using enum acceptor::Body;
  const auto* delta = std::get_if<acceptor::Delta>(&request.what);
  if (delta == nullptr ||
      (delta->body != kScript && delta->body != kReader && delta->body != kCommitGroup)) {
    return;
  }
  words_.clear();
  wire::RespCursor cursor(delta->arguments);
  for (wire::RespElement word; cursor.read(word);) words_.push_back(word.text);
  const auto add = [&](Arguments words, size_t keys) {
    if (words.size() <= keys) return;
    const Caller caller = caller_in(words.front());
    calls.push_back(call_of(Given::kBody, words.front(), words.subspan(1), keys, caller.user, now));
    calls.back().has_ended |= caller.has_ended;
  };
  if (delta->body != kCommitGroup) return add(words_, delta->shown_keys);
  for (Arguments rest = words_; !rest.empty();) {
    const PlannedMember member = take_planned_member(rest);
    if (member.is_script()) add(member.words, 1);
  }
}

std::vector<ScriptCall> ScriptCalls::in(const wire::AclUser* user, std::string_view request,
                                        base::Instant now) {
  std::vector<ScriptCall> calls;
  for (wire::Request framed; frame_again(request, framed); request.remove_prefix(framed.size)) {
    const auto lookup = wire::look_up_command(framed.arguments);
    if (lookup.error != wire::CommandError::kNone) continue;
    if (runs_script(*lookup.spec) && is_own_script(framed.arguments)) continue;
    if (auto call = of(user, *lookup.spec, framed.arguments, now))
      calls.push_back(std::move(*call));
  }
  return calls;
}

void ScriptCalls::add_alias(std::string_view alias, std::string_view name, base::Instant now) {
  const uint64_t hash = hash_words(static_cast<uint64_t>(Given::kName), {&alias, 1});
  auto script = call_of(Given::kName, name, {}, 0, kDefaultUser, now).script;
  if (scripts_.size() >= kKnownScripts && !scripts_.contains(hash)) scripts_.clear();
  scripts_[hash] = std::move(script);
}

bool ScriptCalls::note_sent(const ScriptCall& call) {
  sent_.resize(kKnownCalls);
  Sent& sent = sent_[call.arguments % kKnownCalls];
  if (sent.arguments != call.arguments) sent = {call.arguments};
  return ++sent.times <= kRareTimes;
}

void ScriptCalls::forget_functions_in(std::string_view library) {
  while (!library.empty()) {
    const auto size =
        static_cast<size_t>(std::ranges::find_if_not(library, is_in_name) - library.begin());
    if (size != 0) ended_.remove(hash_of_name(base::lower(library.substr(0, size))));
    library.remove_prefix(std::max<size_t>(size, 1));
  }
}

ScriptCall ScriptCalls::call_of(Given given, std::string_view text, Arguments words, size_t keys,
                                std::string_view user, base::Instant now) {
  const uint64_t hash = hash_words(static_cast<uint64_t>(given), {&text, 1});
  if (scripts_.size() >= kKnownScripts && !scripts_.contains(hash)) scripts_.clear();
  std::shared_ptr<KnownScript>& script = scripts_[hash];
  if (script == nullptr) {
    const std::string name = given == Given::kName ? base::lower(text) : name_of_body(text);
    // All spellings of a script share one record, so that none of them counts as a new script.
    const std::string_view word = name;
    auto& named = scripts_[hash_words(static_cast<uint64_t>(Given::kName), {&word, 1})];
    if (named == nullptr) {
      const uint64_t of_name = hash_of_name(name);
      named =
          std::make_shared<KnownScript>(KnownScript{name, of_name, now, ended_.contains(of_name)});
    }
    script = named;
  }
  // EVAL and EVALSHA of one script are the same call.
  const uint64_t of_keys = hash_words(script->hash, words.first(keys));
  user = user.substr(0, cluster::kMaxNameBytes);
  auto known = users_.find(user);
  if (known == users_.end()) {
    if (users_.size() >= kKnownUsers) users_.clear();
    known = users_.emplace(user, std::make_shared<const std::string>(user)).first;
  }
  return {script, of_keys, hash_words(of_keys, words.subspan(keys)), known->second,
          ended_.contains(script->hash)};
}

}  // namespace quorate::redis
