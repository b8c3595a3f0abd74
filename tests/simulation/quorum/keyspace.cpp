#include "tests/simulation/quorum/keyspace.h"

#include <algorithm>
#include <array>
#include <utility>

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"

namespace quorate::test {

namespace {

constexpr std::string_view kWrongType =
    "WRONGTYPE Operation against a key holding the wrong kind of value";

using base::equal_ignoring_case;

/// Parses an integer as Redis does: only the canonical form is valid.
std::optional<int64_t> integer_in(std::string_view text) {
  const auto value = base::parse_integer<int64_t>(text);
  return value && std::to_string(*value) == text ? value : std::nullopt;
}

}  // namespace

std::vector<std::string_view> bulks(std::string_view bytes) {
  std::vector<std::string_view> parts;
  wire::RespCursor cursor(bytes);
  wire::RespElement element;
  while (cursor.read(element)) parts.push_back(element.text);
  ASSERT(cursor.at_end());
  return parts;
}

bool takes_no_memory(std::string_view command) {
  return equal_ignoring_case(command, "getdel") || equal_ignoring_case(command, "lpop") ||
         equal_ignoring_case(command, "rpop") || equal_ignoring_case(command, "hdel") ||
         equal_ignoring_case(command, "srem") || equal_ignoring_case(command, "del") ||
         equal_ignoring_case(command, "unlink") || equal_ignoring_case(command, "rename") ||
         equal_ignoring_case(command, "smove");
}

namespace {

/// Runs one command on one key, and produces a server's RESP3 reply.
class Interpreter {
 public:
  using Args = std::span<const std::string_view>;

  Interpreter(Keyspace& data, Args args)
      : data_(data), args_(args), key_(args.size() > 1 ? args[1] : std::string_view()) {}

  /// Returns the reply. A command that fails changes nothing.
  std::string run() {
    const std::string_view name = args_[0];
    bool known = true;
    if (equal_ignoring_case(name, "get") || equal_ignoring_case(name, "getdel") ||
        equal_ignoring_case(name, "strlen") || equal_ignoring_case(name, "set") ||
        equal_ignoring_case(name, "append") || equal_ignoring_case(name, "incr") ||
        equal_ignoring_case(name, "incrby") || equal_ignoring_case(name, "getrange")) {
      run_string(name);
    } else if (equal_ignoring_case(name, "rpush") || equal_ignoring_case(name, "lpush") ||
               equal_ignoring_case(name, "lpop") || equal_ignoring_case(name, "rpop") ||
               equal_ignoring_case(name, "llen") || equal_ignoring_case(name, "lrange") ||
               equal_ignoring_case(name, "lindex") || equal_ignoring_case(name, "lmove")) {
      run_list(name);
    } else if (equal_ignoring_case(name, "hset") || equal_ignoring_case(name, "hget") ||
               equal_ignoring_case(name, "hdel") || equal_ignoring_case(name, "hlen") ||
               equal_ignoring_case(name, "hincrby") || equal_ignoring_case(name, "hgetall")) {
      run_hash(name);
    } else if (equal_ignoring_case(name, "sadd") || equal_ignoring_case(name, "srem") ||
               equal_ignoring_case(name, "scard") || equal_ignoring_case(name, "sismember") ||
               equal_ignoring_case(name, "smembers") || equal_ignoring_case(name, "smove")) {
      run_set(name);
    } else if (equal_ignoring_case(name, "exists")) {
      integer(static_cast<int64_t>(data_.count(key_)));
    } else if (equal_ignoring_case(name, "del")) {
      integer(static_cast<int64_t>(data_.erase(key_)));
    } else if (equal_ignoring_case(name, "dump")) {
      data_.contains(key_) ? bulk(dump_of(data_.at(key_))) : nil();
    } else if (equal_ignoring_case(name, "memory")) {  // USAGE
      integer(kMemoryOfValue);
    } else {
      known = false;
    }
    ASSERT(known);
    return std::move(reply_);
  }

 private:
  void integer(int64_t value) { wire::append_integer(reply_, value); }
  void bulk(std::string_view text) { wire::append_bulk(reply_, text); }
  void nil() { wire::append_null(reply_, true); }
  void error(std::string_view text) { wire::append_error(reply_, text); }

  /// Returns the value if it has this type, otherwise nullptr. `reply_` stays empty for an absent
  /// key.
  template <class Type>
  Type* find() {
    const auto found = data_.find(key_);
    if (found == data_.end()) return nullptr;
    Type* value = std::get_if<Type>(&found->second);
    if (value == nullptr) error(kWrongType);
    return value;
  }
  template <class Type>
  Type& make() {
    return std::get<Type>(data_.try_emplace(key_, Type()).first->second);
  }
  template <class Type>
  void drop_if_empty(const Type& value) {
    if (value.empty()) data_.erase(key_);
  }

  void run_string(std::string_view name) {
    if (equal_ignoring_case(name, "set")) {
      data_.insert_or_assign(key_, Value(std::string(args_[2])));
      return wire::append_simple(reply_, "OK");
    }
    std::string* value = find<std::string>();
    if (!reply_.empty()) return;
    if (equal_ignoring_case(name, "get")) return value == nullptr ? nil() : bulk(*value);
    if (equal_ignoring_case(name, "strlen"))
      return integer(value == nullptr ? 0 : std::ssize(*value));
    if (equal_ignoring_case(name, "getrange")) {  // neither index is negative
      const auto first = base::parse_integer<size_t>(args_[2]);
      const auto last = base::parse_integer<size_t>(args_[3]);
      ASSERT(first && last && *first <= *last);
      if (value == nullptr || *first >= value->size()) return bulk("");
      return bulk(value->substr(*first, *last + 1 - *first));
    }
    if (equal_ignoring_case(name, "getdel")) {
      if (value == nullptr) return nil();
      bulk(*value);
      data_.erase(key_);
      return;
    }
    if (equal_ignoring_case(name, "append")) {
      std::string& text = make<std::string>();
      text.append(args_[2]);
      return integer(std::ssize(text));
    }
    const auto before = integer_in(value == nullptr ? "0" : *value);
    if (!before) return error("ERR value is not an integer or out of range");
    const auto by = args_.size() > 2 ? base::parse_integer<int64_t>(args_[2]) : int64_t{1};
    int64_t sum = 0;
    if (!by) return error("ERR value is not an integer or out of range");
    if (__builtin_add_overflow(*before, *by, &sum)) {
      return error("ERR increment or decrement would overflow");
    }
    make<std::string>() = std::to_string(sum);
    integer(sum);
  }

  void run_list(std::string_view name) {
    List* list = find<List>();
    if (!reply_.empty()) return;
    if (equal_ignoring_case(name, "llen")) return integer(list == nullptr ? 0 : std::ssize(*list));
    if (equal_ignoring_case(name, "lindex")) {
      ASSERT(args_[2] == "0" || args_[2] == "-1");
      return list == nullptr ? nil() : bulk(args_[2] == "0" ? list->front() : list->back());
    }
    if (equal_ignoring_case(name, "lmove")) return list == nullptr ? nil() : rotate(*list);
    if (equal_ignoring_case(name, "lrange")) {
      // negative indexes are not supported
      const auto from = base::parse_integer<size_t>(args_[2]);
      const auto last = base::parse_integer<int64_t>(args_[3]);
      ASSERT(from && last);
      const size_t count = *last < 0 ? SIZE_MAX : static_cast<size_t>(*last) + 1 - *from;
      const auto texts =
          list == nullptr ? std::vector<std::string>() : elements_of(Value(*list), *from, count);
      wire::append_array(reply_, texts.size());
      std::ranges::for_each(texts, [this](const auto& text) { bulk(text); });
      return;
    }
    if (equal_ignoring_case(name, "lpop") || equal_ignoring_case(name, "rpop")) {
      if (list == nullptr) return nil();
      const bool left = equal_ignoring_case(name, "lpop");
      bulk(left ? list->front() : list->back());
      left ? list->pop_front() : list->pop_back();
      return drop_if_empty(*list);
    }
    List& grown = make<List>();
    for (const std::string_view text : args_.subspan(2)) {
      grown.emplace(equal_ignoring_case(name, "lpush") ? grown.begin() : grown.end(), text);
    }
    integer(std::ssize(grown));
  }

  /// LMOVE within one list.
  void rotate(List& list) {
    ASSERT(args_[2] == key_);
    const auto from = equal_ignoring_case(args_[3], "left") ? list.begin() : list.end() - 1;
    std::string text = std::move(*from);
    list.erase(from);
    bulk(text);
    list.insert(equal_ignoring_case(args_[4], "left") ? list.begin() : list.end(), std::move(text));
  }

  void run_hash(std::string_view name) {
    Hash* hash = find<Hash>();
    if (!reply_.empty()) return;
    if (equal_ignoring_case(name, "hlen")) return integer(hash == nullptr ? 0 : std::ssize(*hash));
    if (equal_ignoring_case(name, "hgetall")) {
      wire::append_map(reply_, hash == nullptr ? 0 : hash->size(), true);
      if (hash == nullptr) return;
      for (const auto& [field, text] : *hash) {
        bulk(field);
        bulk(text);
      }
      return;
    }
    const std::string field(args_[2]);
    if (equal_ignoring_case(name, "hget")) {
      const bool there = hash != nullptr && hash->contains(field);
      return there ? bulk(hash->at(field)) : nil();
    }
    if (equal_ignoring_case(name, "hdel")) {
      integer(hash == nullptr ? 0 : static_cast<int64_t>(hash->erase(field)));
      if (hash != nullptr) drop_if_empty(*hash);
      return;
    }
    if (equal_ignoring_case(name, "hset")) {
      return integer(make<Hash>().insert_or_assign(field, std::string(args_[3])).second ? 1 : 0);
    }
    const bool there = hash != nullptr && hash->contains(field);
    const auto before = integer_in(there ? hash->at(field) : "0");
    if (!before) return error("ERR hash value is not an integer");
    const auto by = base::parse_integer<int64_t>(args_[3]);
    int64_t sum = 0;
    ASSERT(by);
    if (__builtin_add_overflow(*before, *by, &sum)) {
      return error("ERR increment or decrement would overflow");
    }
    make<Hash>()[field] = std::to_string(sum);
    integer(sum);
  }

  void run_set(std::string_view name) {
    Set* set = find<Set>();
    if (!reply_.empty()) return;
    if (equal_ignoring_case(name, "scard")) return integer(set == nullptr ? 0 : std::ssize(*set));
    if (equal_ignoring_case(name, "smembers")) {
      wire::append_header(reply_, '~', set == nullptr ? 0 : std::ssize(*set));
      if (set != nullptr) std::ranges::for_each(*set, [this](const auto& text) { bulk(text); });
      return;
    }
    const bool moves = equal_ignoring_case(name, "smove");  // within one set
    const std::string member(args_[moves ? 3 : 2]);
    if (moves || equal_ignoring_case(name, "sismember"))
      return integer(set != nullptr && set->contains(member) ? 1 : 0);
    if (equal_ignoring_case(name, "sadd")) {
      Set& grown = make<Set>();
      const size_t before = grown.size();
      for (const std::string_view text : args_.subspan(2)) grown.emplace(text);
      return integer(static_cast<int64_t>(grown.size() - before));
    }
    integer(set == nullptr ? 0 : static_cast<int64_t>(set->erase(member)));
    if (set != nullptr) drop_if_empty(*set);
  }

  Keyspace& data_;
  Args args_;
  std::string key_;
  std::string reply_;
};

}  // namespace

std::string run_command(Keyspace& keys, std::span<const std::string_view> arguments) {
  return Interpreter(keys, arguments).run();
}

std::string run_with_expiry(Keyspace& keys, std::span<const std::string_view> arguments,
                            int64_t now_ms, int64_t& expires_at_ms) {
  const auto is = [&](size_t i, const char* word) {
    return equal_ignoring_case(arguments[i], word);
  };
  const std::string key(arguments[1]);
  const bool was_there = keys.contains(key);
  const size_t last = arguments.size() - 1;
  std::string reply = was_there ? ":1\r\n" : ":0\r\n";
  std::string_view time;
  if (is(0, "pexpiretime")) {
    return ":" + std::to_string(!was_there ? -2 : expires_at_ms == 0 ? -1 : expires_at_ms) + "\r\n";
  }
  if (is(0, "pexpireat")) {
    time = arguments[2];
  } else {
    if (is(0, "set") && last > 2 && is(last, was_there ? "nx" : "xx")) return "_\r\n";
    reply = run_command(keys, arguments);
    if (is(0, "set")) expires_at_ms = 0;
    if (is(0, "set") && last > 3) time = arguments[4];
  }
  if (!time.empty()) expires_at_ms = base::parse_integer<int64_t>(time).value();
  if (!time.empty() && expires_at_ms <= now_ms) keys.erase(key);
  if (!keys.contains(key)) expires_at_ms = 0;
  return reply;
}

char letter_of(const Value& value) { return "slhe"[value.index()]; }

std::string dump_of(const Value& value) {
  std::string out;
  const char letter = letter_of(value);
  wire::append_bulk(out, {&letter, 1});
  const auto add = [&out](const std::string& text) { wire::append_bulk(out, text); };
  if (const auto* text = std::get_if<std::string>(&value)) add(*text);
  if (const auto* list = std::get_if<List>(&value)) std::ranges::for_each(*list, add);
  if (const auto* set = std::get_if<Set>(&value)) std::ranges::for_each(*set, add);
  if (const auto* hash = std::get_if<Hash>(&value)) {
    for (const auto& [field, text] : *hash) {
      add(field);
      add(text);
    }
  }
  return out;
}

Value restored(std::string_view dump) {
  const std::vector<std::string_view> parts = bulks(dump);
  ASSERT(!parts.empty());
  const auto texts = std::span(parts).subspan(1);
  if (parts[0] == "l") return List(texts.begin(), texts.end());
  if (parts[0] == "e") return Set(texts.begin(), texts.end());
  if (parts[0] == "s") return std::string(texts[0]);
  Hash hash;
  for (size_t i = 0; i + 1 < texts.size(); i += 2) hash.emplace(texts[i], texts[i + 1]);
  return hash;
}

size_t element_count(const Value& value) {
  return std::visit([](const auto& elements) { return elements.size(); }, value);
}

std::vector<std::string> elements_of(const Value& value, size_t from, size_t count) {
  if (const auto* text = std::get_if<std::string>(&value)) {
    return {text->substr(std::min(from, text->size()), count)};
  }
  std::vector<std::string> all;
  if (const auto* list = std::get_if<List>(&value)) all.assign(list->begin(), list->end());
  if (const auto* set = std::get_if<Set>(&value)) all.assign(set->begin(), set->end());
  const auto* hash = std::get_if<Hash>(&value);
  if (hash != nullptr) {
    for (const auto& [field, text] : *hash) all.insert(all.end(), {field, text});
  }
  const size_t each = hash != nullptr ? 2 : 1;
  const size_t begin = std::min(all.size(), from * each);
  const size_t size = std::min(all.size() - begin, count * each);
  const auto first = all.begin() + static_cast<std::ptrdiff_t>(begin);
  return {first, first + static_cast<std::ptrdiff_t>(size)};
}

void add_elements(std::optional<Value>& value, char letter,
                  std::span<const std::string_view> elements) {
  if (letter == 's') {
    if (!value) value = std::string();
    std::get<std::string>(*value).append(elements.front());
    return;
  }
  if (!value) value = letter == 'l' ? Value(List()) : letter == 'e' ? Value(Set()) : Value(Hash());
  if (auto* list = std::get_if<List>(&*value))
    list->insert(list->end(), elements.begin(), elements.end());
  if (auto* set = std::get_if<Set>(&*value)) set->insert(elements.begin(), elements.end());
  auto* hash = std::get_if<Hash>(&*value);
  for (size_t i = 0; hash != nullptr && i + 1 < elements.size(); i += 2) {
    hash->insert_or_assign(std::string(elements[i]), std::string(elements[i + 1]));
  }
}

}  // namespace quorate::test
