#include "proxy/redis/workload/command_needs.h"

#include <algorithm>
#include <optional>

#include "backends/link/refusals.h"
#include "backends/redis/modules/module_commands.h"
#include "backends/redis/quorum/latched_script.h"
#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/quorum/script_effects.h"
#include "backends/redis/quorum/waiting_command.h"
#include "backends/redis/script_analysis.h"
#include "backends/wire/key_walk.h"
#include "consensus/base/text.h"
#include "consensus/ring/hash.h"
#include "consensus/ring/hash_tag.h"
#include "proxy/redis/codec/codec_classes.h"
#include "proxy/redis/leases/lease_classes.h"
#include "proxy/redis/pushes/feed_message.h"
#include "proxy/relay/shared/script_cache.h"

namespace quorate::redis {

namespace need = relay::need;
using relay::KeyPatternView;
using relay::pattern_of;
using relay::pattern_under;

namespace {

/// So many digits of its SHA1 tell a script from the others.
constexpr size_t kScriptNameStart = 12;
constexpr size_t kMaxChannels = 16;
constexpr relay::Needs kNeedsOfScriptKey = need::kNoPolicy | need::kNoQuorum;
/// A second shard, a prefix rule and a quorum pool each give such a script a guard.
constexpr relay::Needs kNeedsOfHiddenGlobal =
    need::kNoGuard | need::kUndeclared | need::kOneBackend | need::kOwnPool | need::kNoQuorum;

std::string_view before_wildcard(std::string_view glob) {
  return glob.substr(0, glob.find_first_of("*?[\\"));
}

/// Returns the KEYS of a script.
Arguments declared_keys(const ObservedCall& call) {
  const std::string_view number = call.arguments[2];
  const size_t count = number == "1" ? 1 : base::parse_integer<size_t>(number).value_or(0);
  return call.arguments.subspan(3, count <= call.arguments.size() - 3 ? count : 0);
}

bool quorum_serves_script(const ObservedCall& call) {
  if (call.is_queued || !has_trait(call.spec.id, wire::CommandTrait::kRunsScript)) return false;
  const Arguments keys = declared_keys(call);
  if (keys.empty()) return call.script != nullptr && call.script->publishes;
  if (LatchedScript::has_latch(keys) && keys.size() <= 3) return true;
  std::optional<std::string_view> only;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (call.script != nullptr && std::ranges::binary_search(call.script->channels, i + 1))
      continue;
    if (only && *only != keys[i]) return false;
    only = keys[i];
  }
  return true;
}

bool quorum_serves(const ObservedCall& call) {
  using enum wire::RedisCommand;
  const wire::RedisCommand id = call.spec.id;
  if (runs_script(call.spec)) return quorum_serves_script(call);
  if (id == kWatch || id == kUnwatch || id == kMulti || id == kExec || id == kDiscard) return true;
  if (id == kPublish || id == kSpublish || id == kPing || id == kEcho || id == kTime) return true;
  if (id == kWait || base::equal_ignoring_case(call.spec.name, "waitaof")) return true;
  if (has_trait(id, wire::CommandTrait::kProxyInMulti)) return true;
  if (id == kSubscribe || id == kPsubscribe) {
    const auto kind =
        id == kSubscribe ? session::TopicKind::kChannel : session::TopicKind::kPattern;
    return std::ranges::none_of(call.arguments.subspan(1),
                                [kind](auto name) { return is_keyspace_topic(kind, name); });
  }
  if (!call.is_queued && (call.spec.container == kScript || waits(id, call.arguments))) return true;
  return is_served_by_quorum(call.spec, call.arguments, call.is_queued);
}

/// Adds the rows of one call.
class CallRows {
 public:
  CallRows(const ObservedCall& call, relay::Workload& workload, uint64_t number)
      : call_(call), workload_(workload), number_(number) {}

  void add(relay::Needs needs, KeyPatternView keys, KeyPatternView others = {}) {
    workload_.add(number_, {call_.spec.name, needs}, keys, others);
  }

  void add_keys(const wire::KeyWalk& keys, relay::Needs needs) {
    const std::string_view first = call_.arguments[keys.front()];
    const std::string_view tag = hashed(first);
    KeyPatternView second;
    for (const wire::KeyPosition position : keys) {
      const std::string_view key = call_.arguments[position.index];
      if (key == first || (is_sent_in_parts() && !joins_transaction())) continue;
      second = pattern_of(key);
      needs |= hashed(key) == tag ? need::kHashTag : need::kOneShard;
    }
    relay::Workload::Rows& rows = workload_.rows_of({call_.spec.name, needs});
    const KeyPatternView of_first = pattern_of(first);
    workload_.add(number_, rows, of_first, second);
    for (const wire::KeyPosition position : keys) {
      if (position.index != keys.front())
        workload_.add(number_, rows, pattern_of(call_.arguments[position.index]), of_first);
    }
    if (joins_transaction()) add_to_transaction(first, *call_.transaction);
  }

  /// A transaction runs in one place. So the needs of a command without a key pass to its keys.
  void add_keyless_to_transaction(relay::Needs needs) {
    session::FirstKey& first = *call_.transaction;
    first.needs |= needs;
    if (first.call != 0)
      workload_.add(first.call, {"multi", first.needs}, pattern_of(first.start.view()));
  }

  void add_queued_script_without_keys() {
    const bool is_routed = call_.script == nullptr || !call_.script->uses_only_keys;
    const auto key = is_routed ? routing_key() : std::nullopt;
    if (key) add_to_transaction(*key, *call_.transaction);
    // With a default shard, only ARGV[1] routes a script. Nothing routes a function.
    const bool follows_key =
        key && has_trait(call_.spec.id, wire::CommandTrait::kRunsScript) && routing_key(1);
    add_keyless_to_transaction(need::kOwnPool | (follows_key ? 0 : need::kDefaultShard));
  }

  void add_sort_patterns(const wire::CommandSpec& spec, Arguments sort) {
    for (const SortPattern& pattern : sort_patterns_of(spec, sort))
      add_undeclared(pattern.start, false);
  }

  /// Adds a key that the command uses, or with `is_whole` false the start of such keys.
  void add_undeclared(std::string_view key, bool is_whole,
                      relay::Needs origin = need::kUndeclared) {
    const Arguments declared = own_keys();
    if (is_whole && std::ranges::find(declared, key) != declared.end()) return;
    const std::optional<std::string_view> first = routing_key();
    const bool is_tied = first && (is_whole || has_tag(key)) && hashed(key) == hashed(*first);
    const relay::Needs needs = origin | (is_tied ? need::kHashTag : need::kOneShard);
    const KeyPatternView used = is_whole ? pattern_of(key) : pattern_under(key);
    add(needs | kNeedsOfScriptKey, used, first ? pattern_of(*first) : KeyPatternView());
    if (!declared.empty()) add(needs, pattern_of(declared.front()), used);
  }

  void add_script() {
    const ScriptFacts* script = call_.script;
    const Arguments declared = own_keys();
    if (script == nullptr && is_evalsha(call_.spec.id) && !declared.empty()) {
      const bool is_tagged = has_tag(declared.front());
      return add(need::kUnknownScript | (is_tagged ? need::kHashTag : need::kOneShard),
                 name_of_script(), namespace_of(declared.front()));
    }
    if (script == nullptr && is_evalsha(call_.spec.id))
      return add(need::kUnknownScript | need::kOneShard, name_of_script());
    const bool computes = script == nullptr || !script->uses_only_keys;
    if (script != nullptr) {
      add(need::kKnownScript | (computes ? need::kComputed : 0),
          {script->name, relay::Suffix::kNone});
    }
    if (computes) add_computed_keys();
  }

  /// Redisson renews all its locks by one script. That may have run with only one lock so far.
  void add_variadic_script() {
    const Arguments declared = own_keys();
    if (declared.size() == 1 && !has_tag(declared.front()))
      add(need::kVariadic | need::kOneShard | need::kNoQuorum, pattern_of(declared.front()));
  }

  /// A search reads the values on the server, and sees only one server.
  void add_searched_keys() {
    any_searched_keys(&call_.spec, call_.arguments, [this](std::string_view key, bool is_whole) {
      add(need::kOneShard | need::kNoEncryption, is_whole ? pattern_of(key) : pattern_under(key));
      return false;
    });
  }

 private:
  std::string_view hashed(std::string_view key) const {
    const std::string_view tag = call_.hash_tag;
    return tag.empty() ? key : ring::hashed_part(key, tag[0], tag[1]);
  }
  bool has_tag(std::string_view key) const { return hashed(key).size() != key.size(); }
  bool is_sent_in_parts() const {
    return is_split(wire::route_of(call_.spec).to) ||
           (has_trait(call_.spec.id, wire::CommandTrait::kFromAnyKey) &&
            call_.spec.flags.has(wire::CommandFlag::kBlocking));
  }
  /// A blocking command after WATCH needs the connection of that WATCH.
  bool joins_transaction() const {
    return call_.transaction != nullptr &&
           (call_.is_queued || call_.spec.id == wire::RedisCommand::kWatch ||
            waits(call_.spec.id, call_.arguments));
  }
  /// Returns the KEYS of a script, or the key of SORT.
  Arguments own_keys() const {
    return runs_script(call_.spec) ? declared_keys(call_) : call_.arguments.subspan(1, 1);
  }
  Arguments script_arguments() const { return call_.arguments.subspan(3 + own_keys().size()); }
  /// Returns the key that chooses the backend; see ScriptKeyFilter::implied_key().
  std::optional<std::string_view> routing_key(size_t max_arguments = SIZE_MAX) const {
    if (!own_keys().empty()) return own_keys().front();
    thread_local std::string spelled;
    for (size_t i = 0; call_.script != nullptr && i < call_.script->keys.size(); ++i) {
      const ScriptKey& key = call_.script->keys[i];
      if (key.is_pattern || !key.spell({}, script_arguments(), spelled)) continue;
      if (key.is_whole || has_tag(spelled)) return spelled;
    }
    const Arguments words = script_arguments();
    for (const std::string_view word : words.first(std::min(words.size(), max_arguments))) {
      if (!looks_like_json(word) && has_tag(word)) return word;
    }
    return std::nullopt;
  }
  KeyPatternView name_of_script() const {
    const std::string_view start = call_.arguments[1].substr(0, kScriptNameStart);
    return {start.substr(0, start.find_first_not_of("0123456789abcdef")), relay::Suffix::kNone};
  }
  /// Returns the keys that a script is likely to derive from this one: "jobs:*" for "jobs:waiting".
  static KeyPatternView namespace_of(std::string_view key) {
    const KeyPatternView pattern =
        pattern_of(before_wildcard(key.substr(0, relay::kMaxPatternBytes + 1)));
    if (pattern.is_wildcard() && pattern.prefix.empty()) return pattern;
    const size_t colon = pattern.prefix.rfind(':');
    return {pattern.prefix.substr(0, colon == key.npos ? colon : colon + 1), relay::Suffix::kAny};
  }

  void add_to_transaction(std::string_view key, session::FirstKey& first) {
    const auto hash = [](auto bytes) { return ring::hash_of(ring::HashKind::kXxh3, bytes); };
    if (first.call == 0) {
      first = {number_, hash(key), hash(hashed(key)), first.needs};
      first.start.assign(key);
      if (first.needs != 0) add_keyless_to_transaction(first.needs);
    }
    if (hash(key) == first.hash) return;
    const bool is_tied = hash(hashed(key)) == first.tag_hash;
    auto& rows = workload_.rows_of({"multi", is_tied ? need::kHashTag : need::kOneShard});
    workload_.add(first.call, rows, pattern_of(key), pattern_of(first.start.view()));
    workload_.add(first.call, rows, pattern_of(first.start.view()), pattern_of(key));
  }

  /// The proxy does not see what a script does. It takes each text that could become a key for one.
  void add_computed_keys() {
    const std::optional<std::string_view> first = routing_key();
    const bool is_tagged = first && has_tag(*first);
    const relay::Needs needs =
        kNeedsOfScriptKey | need::kComputed | (is_tagged ? need::kHashTag : need::kOneShard);
    if (own_keys().empty()) add(needs, first ? namespace_of(*first) : KeyPatternView());
    for (const std::string_view key : own_keys()) add(needs, namespace_of(key));
    for (const std::string_view word : script_arguments()) {
      if (!looks_like_key(word) || (is_tagged && hashed(word) == hashed(*first))) continue;
      const KeyPatternView keys = namespace_of(word);
      if (is_tagged && !has_tag(word) && !keys.prefix.ends_with(':')) continue;  // a token
      add(kNeedsOfScriptKey | need::kComputed | need::kOneShard, keys);
      if (is_tagged) add(need::kComputed | need::kOneShard, pattern_of(*first));
    }
    if (call_.script == nullptr) return;
    const auto is_bare_star = [](std::string_view word) { return word.starts_with('*'); };
    if (call_.script->names_all_keys) add(need::kComputed | need::kOneBackend, {});
    if (call_.script->may_use_any_key ||
        (call_.script->lists_keys &&
         std::ranges::any_of(call_.arguments.subspan(3), is_bare_star))) {
      add_undeclared("", false, need::kComputed);
    }
    for (const std::string& prefix : call_.script->key_prefixes) {
      // The unknown rest of the key may have the hash tag, if the prefix opens one.
      if (!is_tagged || !prefix.ends_with(call_.hash_tag[0]))
        add_undeclared(before_wildcard(prefix), false, need::kComputed);
    }
    thread_local std::string spelled;
    for (const ScriptKey& key : call_.script->keys) {
      if (key.is_pattern || !key.spell(own_keys(), script_arguments(), spelled)) continue;
      if (key.is_whole || !is_tagged) add_undeclared(spelled, key.is_whole);
    }
  }

  const ObservedCall& call_;
  relay::Workload& workload_;
  const uint64_t number_;
};

void add_command_without_keys(const ObservedCall& call, relay::Workload& workload) {
  using enum wire::RedisCommand;
  const wire::RedisCommand id = call.spec.id;
  const auto add = [&](relay::Needs needs, KeyPatternView keys) {
    CallRows(call, workload, workload.begin_call(0)).add(needs, keys);
  };
  if (id == kKeys || id == kScan)
    add(need::kListing, pattern_under(before_wildcard(key_pattern_of(id, call.arguments))));
  if (id == kSelect && call.arguments[1].size() <= 4 &&
      base::parse_integer<uint16_t>(call.arguments[1])) {
    add(need::kDatabase, {call.arguments[1], relay::Suffix::kNone});
  }
  if (id == kScriptLoad && call.script != nullptr && call.script->uses_only_keys)
    add(need::kKnownScript, {call.script->name, relay::Suffix::kNone});
  if (wire::administers(call.spec) && !call.is_queued) return;
  relay::Needs needs = quorum_serves(call) ? 0 : need::kNoQuorum;
  if (call.is_queued && needs_all_backends(call.spec, call.arguments)) needs |= need::kOneBackend;
  if (id == kWait || call.spec.name == "waitaof") needs |= need::kOwnPool;
  if (call.is_queued && id != kMulti && id != kExec && id != kDiscard)
    CallRows(call, workload, workload.begin_call(0)).add_keyless_to_transaction(need::kOwnPool);
  if (needs == 0) return;
  // Plans ignore a probe, but not the transaction that its refusal ends.
  const bool is_queued_probe = call.is_queued && link::is_capability_probe(call.spec.name, "");
  workload.add(workload.begin_call(), {is_queued_probe ? "multi" : call.spec.name, needs}, {});
}

}  // namespace

ScriptFacts::ScriptFacts(std::string_view text)
    : name(relay::script_name(text).substr(0, kScriptNameStart)),
      publishes(key_of_script(text, {}, {}).has_value()),
      keys(keys_in_script(text)) {
  const ScriptAnalysis analysis = analyze_script(text);
  uses_only_keys = analysis.uses_only_keys;
  names_all_keys = analysis.names_all_keys;
  lists_keys = analysis.lists_keys;
  loops_over_keys = analysis.loops_over_keys;
  uses_hidden_global = analysis.uses_hidden_global;
  may_use_any_key = analysis.may_delete_members || (lists_keys && analysis.has_bare_star);
  key_prefixes.assign(analysis.key_prefixes.begin(), analysis.key_prefixes.end());
  if (!publishes) return;
  for (const size_t index : channels_of_script(text.substr(0, limits::kReadBytes))) {
    if (channels.size() < kMaxChannels) channels.push_back(index);
  }
}

relay::Needs needs_of(const ObservedCall& call) {
  const CodecClass compressed =
      codec_class_of(call.spec, call.arguments, cluster::Feature::kCompress);
  const CodecClass encrypted =
      codec_class_of(call.spec, call.arguments, cluster::Feature::kEncrypt);
  const LeaseClass leased = lease_class_of(call.spec, call.arguments);
  relay::Needs needs = 0;
  if (compressed.is_refused) needs |= need::kNoCompression;
  if (compressed.moves_value) needs |= need::kSameCodec;
  if (encrypted.is_refused || (encrypted.is_own_transaction && call.transaction != nullptr))
    needs |= need::kNoEncryption;
  if (leased == LeaseClass::kRefused ||
      (leased != LeaseClass::kUnchanged &&
       refusal_of_size(call.spec.id, call.arguments.size() - 1))) {
    needs |= need::kNoLeases;
  }
  if (call.spec.id == wire::RedisCommand::kSetnx ||
      (call.spec.id == wire::RedisCommand::kSet && wire::has_word(call.arguments, 3, "NX"))) {
    needs |= need::kMissBefore | (call.follows_get ? 0 : need::kNoLeases);
  }
  if (call.script != nullptr ? call.script->publishes : call.spec.name.starts_with("fcall"))
    needs |= need::kOwnPool;
  if (!quorum_serves(call)) needs |= need::kNoQuorum;
  return needs;
}

void add_command(const ObservedCall& call, relay::Workload& workload) {
  if (call.spec.id == wire::RedisCommand::kUnknown) {
    CallRows(call, workload, workload.begin_call(0)).add_searched_keys();
    if (uses_unnamed_keys(&call.spec, call.arguments)) {
      CallRows rows(call, workload, workload.begin_call());
      if (call.is_queued) rows.add_keyless_to_transaction(need::kDefaultShard);
      return rows.add(need::kOneShard | need::kNoQuorum, {});
    }
  }
  const wire::KeyWalk keys(call.spec, call.arguments);
  const bool has_keys = !keys.empty() && !names_channels(call.spec);
  const bool hides_keys = keys.error() == wire::KeyError::kAskServer && call.arguments.size() > 1;
  const bool is_script = runs_script(call.spec) && call.arguments.size() >= 3;
  if (!has_keys && !hides_keys && !is_script) return add_command_without_keys(call, workload);
  CallRows rows(call, workload, workload.begin_call());
  if (hides_keys) {
    if (call.is_queued) rows.add_keyless_to_transaction(need::kDefaultShard);
    return rows.add(kNeedsOfScriptKey | need::kOneShard | need::kComputed,
                    pattern_of(call.arguments[1]));
  }
  if (has_keys) {
    rows.add_keys(keys, needs_of(call));
    rows.add_sort_patterns(call.spec, call.arguments);
  } else if (!quorum_serves(call) && (call.script != nullptr || call.has_script_trace)) {
    rows.add(need::kNoQuorum, {});
  }
  if (!has_keys && call.is_queued) rows.add_queued_script_without_keys();
  if (is_script && call.script != nullptr && call.script->loops_over_keys)
    rows.add_variadic_script();
  if (is_script && call.script != nullptr && call.script->uses_hidden_global)
    rows.add(kNeedsOfHiddenGlobal, {});
  if (is_script && !call.has_script_trace) rows.add_script();
}

void add_script_command(const ObservedCall& call, Arguments command, relay::Workload& workload) {
  const wire::CommandLookup lookup = wire::look_up_command(command);
  CallRows rows(call, workload, workload.last_call());
  if (lookup.error != wire::CommandError::kNone) {
    if (command.size() > 1) rows.add_undeclared(command[1], true, need::kComputed);
    return;
  }
  const wire::CommandSpec& spec = *lookup.spec;
  if (names_channels(spec)) return;
  if (spec.id != wire::RedisCommand::kTime && !is_served_by_quorum(spec, command, true))
    rows.add(need::kNoQuorum, {});
  for (const wire::KeyPosition key : wire::KeyWalk(spec, command))
    rows.add_undeclared(command[key.index], true);
  rows.add_sort_patterns(spec, command);
  if (spec.id == wire::RedisCommand::kKeys || spec.id == wire::RedisCommand::kScan) {
    rows.add_undeclared(before_wildcard(key_pattern_of(spec.id, command)), false);
  } else if (spec.key_spec_count == 0 && spec.categories.has(wire::AclCategory::kKeyspace)) {
    rows.add(need::kOneBackend | need::kNoQuorum, {});
  }
}

}  // namespace quorate::redis
