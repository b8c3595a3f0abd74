#include "tests/simulation/quorum/scripted_server.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <optional>
#include <vector>

#include <lua.hpp>

#include "backends/redis/quorum/acceptor.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"

namespace quorate::test {

namespace {

constexpr int64_t kClockSeconds = 1'000'000;  // the server's clock stands still
constexpr std::string_view kOutOfMemory = "OOM command not allowed when used memory > 'maxmemory'.";

bool is_one_of(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::ranges::any_of(names, [name](std::string_view one) { return one == name; });
}

std::string integer(int64_t value) {
  std::string reply;
  wire::append_integer(reply, value);
  return reply;
}
std::string bulk(std::string_view text) {
  std::string reply;
  wire::append_bulk(reply, text);
  return reply;
}
std::string error(std::string_view text) {
  std::string reply;
  wire::append_error(reply, text);
  return reply;
}
constexpr const char* kOk = "+OK\r\n";
constexpr const char* kNil = "_\r\n";

}  // namespace

/// The embedded Lua. All servers share it, because a script leaves no state behind.
class ScriptedServer::Script {
 public:
  static Script& the() {
    static Script script;
    return script;
  }

  /// Returns the reply of the script with this SHA-1, or nothing if no such script exists.
  std::optional<std::string> call(ScriptedServer& server, std::string_view sha1, Arguments keys,
                                  Arguments arguments) {
    lua_getfield(lua_, LUA_REGISTRYINDEX, std::string(sha1).c_str());
    if (!lua_isfunction(lua_, -1)) {
      lua_pop(lua_, 1);
      return std::nullopt;
    }
    server_ = &server;
    is_resp3_ = false;
    push(keys);
    lua_setglobal(lua_, "KEYS");
    push(arguments);
    lua_setglobal(lua_, "ARGV");
    std::string reply;
    if (lua_pcall(lua_, 0, 1, 0) == 0) {
      append_reply(reply);
    } else {
      reply = error(error_text() + " script: " + std::string(sha1) + ", on @user_script:1.");
    }
    lua_settop(lua_, 0);
    return reply;
  }

 private:
  Script() : lua_(luaL_newstate()) {
    ASSERT(lua_ != nullptr);
    luaL_openlibs(lua_);
    lua_newtable(lua_);
    offer("call", [](lua_State* lua) { return the().on_call(lua) ? 1 : lua_error(lua); });
    offer("pcall", [](lua_State*) {
      the().on_call(the().lua_);
      return 1;
    });
    offer("setresp", [](lua_State* lua) {
      the().is_resp3_ = lua_tointeger(lua, 1) == 3;
      return 0;
    });
    offer("acl_check_cmd", [](lua_State* lua) {
      lua_pushboolean(lua, 1);
      return 1;
    });
    lua_setglobal(lua_, "redis");
    for (size_t i = 0; i < redis::acceptor::kScripts; ++i) {
      const auto script = static_cast<redis::acceptor::Script>(i);
      const std::string_view text = redis::acceptor::text_of(script);
      const int status = luaL_loadbuffer(lua_, text.data(), text.size(), "@user_script");
      ASSERT(status == 0);
      lua_setfield(lua_, LUA_REGISTRYINDEX, std::string(redis::acceptor::sha1_of(script)).c_str());
    }
  }
  ~Script() { lua_close(lua_); }

  void offer(const char* name, lua_CFunction function) {
    lua_pushcfunction(lua_, function);
    lua_setfield(lua_, -2, name);
  }
  void push(std::string_view text) { lua_pushlstring(lua_, text.data(), text.size()); }
  void push(Arguments texts) {
    lua_newtable(lua_);
    for (size_t i = 0; i < texts.size(); ++i) {
      push(texts[i]);
      lua_rawseti(lua_, -2, static_cast<int>(i + 1));
    }
  }
  std::string text_at(int index) {
    size_t size = 0;
    const char* text = lua_tolstring(lua_, index, &size);
    return text == nullptr ? std::string() : std::string(text, size);
  }
  std::string field(const char* name) {
    lua_getfield(lua_, -1, name);
    std::string text = text_at(-1);
    lua_pop(lua_, 1);
    return text;
  }
  std::string error_text() { return lua_istable(lua_, -1) ? field("err") : "ERR " + text_at(-1); }

  /// Returns false if the reply is an error. Implements redis.call and redis.pcall, and leaves the
  /// reply on the stack. The caller raises the error, because raising it here would skip
  /// destructors.
  bool on_call(lua_State* lua) {
    ASSERT(lua == lua_);  // no coroutines
    std::vector<std::string> texts;
    for (int i = 1; i <= lua_gettop(lua_); ++i) texts.push_back(text_at(i));
    const std::vector<std::string_view> words(texts.begin(), texts.end());
    const std::string reply = server_->run(words);
    wire::RespCursor cursor(reply);
    push_reply(cursor);
    return reply[0] != '-';
  }

  void push_table(const char* name, std::string_view text) {
    lua_newtable(lua_);
    push(text);
    lua_setfield(lua_, -2, name);
  }
  void push_elements(wire::RespCursor& cursor, int64_t count) {
    lua_newtable(lua_);
    for (int i = 1; i <= count; ++i) {
      push_reply(cursor);
      lua_rawseti(lua_, -2, i);
    }
  }
  /// Converts a reply to Lua as Redis does, in the RESP version that the script has set.
  void push_reply(wire::RespCursor& cursor) {
    wire::RespElement element;
    const bool is_there = cursor.read(element);
    ASSERT(is_there);
    switch (element.type) {
      case '$': return push(element.text);
      case ':': {
        const auto value = base::parse_integer<int64_t>(element.text);
        ASSERT(value);
        return lua_pushnumber(lua_, static_cast<lua_Number>(*value));
      }
      case '+': return push_table("ok", element.text);
      case '-': return push_table("err", element.text);
      case '_': return is_resp3_ ? lua_pushnil(lua_) : lua_pushboolean(lua_, 0);
      case '*': return push_elements(cursor, element.count);
      case '%':
      case '~': {
        const bool is_map = element.type == '%';
        if (!is_resp3_) return push_elements(cursor, element.count * (is_map ? 2 : 1));
        lua_newtable(lua_);
        lua_newtable(lua_);
        for (int64_t i = 0; i < element.count; ++i) {
          push_reply(cursor);
          is_map ? push_reply(cursor) : lua_pushboolean(lua_, 1);
          lua_rawset(lua_, -3);
        }
        return lua_setfield(lua_, -2, is_map ? "map" : "set");
      }
      default: ASSERT(false);
    }
  }

  /// Converts the top of the stack to a reply, as Redis does.
  void append_reply(std::string& out) {
    switch (lua_type(lua_, -1)) {
      case LUA_TSTRING: wire::append_bulk(out, text_at(-1)); break;
      case LUA_TNUMBER:
        wire::append_integer(out, static_cast<int64_t>(lua_tonumber(lua_, -1)));
        break;
      case LUA_TBOOLEAN: out += lua_toboolean(lua_, -1) != 0 ? ":1\r\n" : kNil; break;
      case LUA_TTABLE: append_table(out); break;
      default: out += kNil;
    }
    lua_pop(lua_, 1);
  }
  void append_table(std::string& out) {
    if (const std::string text = field("err"); !text.empty()) return wire::append_error(out, text);
    if (const std::string text = field("ok"); !text.empty()) return wire::append_simple(out, text);
    if (const std::string text = field("big_number"); !text.empty()) {
      out.append("(").append(text).append("\r\n");
      return;
    }
    for (const char* kind : {"map", "set"}) {
      lua_getfield(lua_, -1, kind);
      const bool is_it = lua_istable(lua_, -1);
      if (is_it) append_pairs(out, kind[0] == 'm');
      lua_pop(lua_, 1);
      if (is_it) return;
    }
    std::string elements;
    int count = 0;
    for (;; ++count) {
      lua_rawgeti(lua_, -1, count + 1);
      if (lua_isnil(lua_, -1)) break;
      append_reply(elements);
    }
    lua_pop(lua_, 1);
    wire::append_array(out, static_cast<size_t>(count));
    out += elements;
  }
  void append_pairs(std::string& out, bool is_map) {
    std::string elements;
    int64_t count = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; ++count) {
      lua_pushvalue(lua_, -2);
      append_reply(elements);
      is_map ? append_reply(elements) : lua_pop(lua_, 1);
    }
    wire::append_header(out, is_map ? '%' : '~', count);
    out += elements;
  }

  lua_State* lua_;
  ScriptedServer* server_ = nullptr;
  bool is_resp3_ = false;
};

std::string ScriptedServer::execute(std::string_view bytes) {
  std::string replies;
  wire::RespCursor cursor(bytes);
  wire::RespElement element;
  while (cursor.read(element)) {
    ASSERT(element.is_array());
    std::vector<std::string_view> words(static_cast<size_t>(element.count));
    for (std::string_view& word : words) {
      const bool is_there = cursor.read(element);
      ASSERT(is_there);
      word = element.text;
    }
    may_write_ = false;
    is_replaying_ =
        words.size() > 1 && words[1] == redis::acceptor::sha1_of(redis::acceptor::Script::kReplay);
    replies += base::equal_ignoring_case(words[0], "evalsha") ? run_script(words) : run(words);
  }
  ASSERT(cursor.at_end());
  return replies;
}

void ScriptedServer::remove(std::string_view key) {
  keys_.erase(std::string(key));
  expiries_.erase(std::string(key));
}

std::string ScriptedServer::run_script(Arguments arguments) {
  const auto keys = base::parse_integer<size_t>(arguments[2]);
  ASSERT(keys);
  auto reply = Script::the().call(*this, arguments[1], arguments.subspan(3, *keys),
                                  arguments.subspan(3 + *keys));
  return reply ? *reply : error("NOSCRIPT No matching script. Please use EVAL.");
}

// ---- Commands.

std::string ScriptedServer::run(Arguments arguments) {
  std::string name(arguments[0]);
  std::ranges::transform(name, name.begin(), [](unsigned char c) { return std::tolower(c); });
  const bool reads =
      is_one_of(name, {"get",       "mget",     "hget",        "hmget", "exists",   "type",
                       "memory",    "time",     "pexpiretime", "dump",  "scan",     "dbsize",
                       "strlen",    "llen",     "lrange",      "hlen",  "hgetall",  "scard",
                       "sismember", "smembers", "sscan",       "hscan", "getrange", "lindex"});
  const bool is_free =
      takes_no_memory(name) || is_one_of(name, {"flushdb", "persist", "pexpireat"});
  if (!reads) {
    if (is_out_of_memory_ && !is_free && !may_write_) return error(kOutOfMemory);
    may_write_ = true;
  }
  if (is_replaying_ && name == refused_in_effects_) return error("ERR syntax error");
  if (name == "hmget" || (name == "hset" && arguments.size() > 4)) {
    return run_on_hash(name, arguments);
  }
  if (is_one_of(name, {"mget", "mset", "dump", "restore"})) {
    return run_on_strings(name, arguments);
  }
  if (name == "sscan" || name == "hscan") return scan_elements(arguments);
  if (is_one_of(name, {"del", "unlink", "rename", "exists", "type", "memory", "time", "persist",
                       "scan", "dbsize", "flushdb"})) {
    return run_on_keys(name, arguments);
  }
  const std::string key(arguments[1]);
  std::string reply = run_with_expiry(keys_, arguments, kClockSeconds * 1000, expiries_[key]);
  if (expiries_[key] == 0) expiries_.erase(key);
  return reply;
}

std::string ScriptedServer::run_on_hash(std::string_view name, Arguments arguments) {
  const std::string key(arguments[1]);
  if (name == "hset") {
    Hash& hash = std::get<Hash>(keys_.try_emplace(key, Hash()).first->second);
    int64_t added = 0;
    for (size_t i = 2; i + 1 < arguments.size(); i += 2) {
      const auto [field, is_new] =
          hash.insert_or_assign(std::string(arguments[i]), std::string(arguments[i + 1]));
      added += is_new ? 1 : 0;
    }
    return integer(added);
  }
  const auto found = keys_.find(key);
  const Hash* hash = found == keys_.end() ? nullptr : &std::get<Hash>(found->second);
  std::string reply;
  wire::append_array(reply, arguments.size() - 2);
  for (const std::string_view field : arguments.subspan(2)) {
    const bool is_there = hash != nullptr && hash->contains(std::string(field));
    reply += is_there ? bulk(hash->at(std::string(field))) : kNil;
  }
  return reply;
}

std::string ScriptedServer::run_on_strings(std::string_view name, Arguments arguments) {
  if (name == "mset") {
    for (size_t i = 1; i + 1 < arguments.size(); i += 2) {
      const std::string key(arguments[i]);
      keys_.insert_or_assign(key, Value(std::string(arguments[i + 1])));
      expiries_.erase(key);
    }
    return kOk;
  }
  if (name == "restore") {
    remove(arguments[1]);
    keys_.emplace(std::string(arguments[1]), restored(arguments[3]));
    return kOk;
  }
  if (name == "dump") {
    const auto found = keys_.find(std::string(arguments[1]));
    return found == keys_.end() ? kNil : bulk(dump_of(found->second));
  }
  std::string reply;
  wire::append_array(reply, arguments.size() - 1);
  for (const std::string_view key : arguments.subspan(1)) {
    const auto found = keys_.find(std::string(key));
    const auto* text = found == keys_.end() ? nullptr : std::get_if<std::string>(&found->second);
    reply += text == nullptr ? kNil : bulk(*text);
  }
  return reply;
}

std::string ScriptedServer::run_on_keys(std::string_view name, Arguments arguments) {
  if (name == "scan") return scan(arguments);
  if (name == "time") return "*2\r\n" + bulk(std::to_string(kClockSeconds)) + bulk("0");
  if (name == "dbsize") return integer(std::ssize(keys_));
  if (name == "flushdb") {
    keys_.clear();
    expiries_.clear();
    return kOk;
  }
  if (name == "memory") return integer(100);  // USAGE
  if (name == "rename") {
    auto moved = keys_.extract(std::string(arguments[1]));
    ASSERT(!moved.empty());
    remove(arguments[2]);
    moved.key() = arguments[2];
    keys_.insert(std::move(moved));
    return kOk;
  }
  if (name == "exists") {
    const auto is_there = [this](std::string_view key) { return keys_.contains(std::string(key)); };
    return integer(std::ranges::count_if(arguments.subspan(1), is_there));
  }
  if (name == "del" || name == "unlink") {
    int64_t gone = 0;
    for (const std::string_view key : arguments.subspan(1)) {
      gone += keys_.contains(std::string(key)) ? 1 : 0;
      remove(key);
    }
    return integer(gone);
  }
  const std::string key(arguments[1]);
  const auto found = keys_.find(key);
  if (name == "type") {
    constexpr std::array kTypes = {"+string\r\n", "+list\r\n", "+hash\r\n", "+set\r\n"};
    return found == keys_.end() ? "+none\r\n" : kTypes[found->second.index()];
  }
  return integer(static_cast<int64_t>(expiries_.erase(key)));  // PERSIST
}

/// SSCAN key cursor COUNT n, and HSCAN. The cursor is the number of elements already returned.
std::string ScriptedServer::scan_elements(Arguments arguments) {
  const auto found = keys_.find(std::string(arguments[1]));
  const auto from = base::parse_integer<size_t>(arguments[2]);
  const auto count = base::parse_integer<size_t>(arguments[4]);
  ASSERT(found != keys_.end() && from && count);
  const auto elements = elements_of(found->second, *from, *count);
  const size_t next = *from + *count;
  std::string reply;
  wire::append_array(reply, 2);
  reply += bulk(std::to_string(next < element_count(found->second) ? next : 0));
  wire::append_array(reply, elements.size());
  for (const std::string& element : elements) reply += bulk(element);
  return reply;
}

/// SCAN cursor MATCH prefix* COUNT n. The cursor is the last key seen, as the model's is.
std::string ScriptedServer::scan(Arguments arguments) {
  const std::string prefix(arguments[3].substr(0, arguments[3].size() - 1));
  const auto count = base::parse_integer<int64_t>(arguments[5]);
  ASSERT(count);
  auto next = arguments[1] == "0" ? keys_.lower_bound(prefix)
                                  : keys_.upper_bound(prefix + std::string(arguments[1]));
  const auto is_over = [&] { return next == keys_.end() || !next->first.starts_with(prefix); };
  std::vector<std::string> found;
  for (; std::ssize(found) < *count && !is_over(); ++next) found.push_back(next->first);
  std::string reply;
  wire::append_array(reply, 2);
  reply += bulk(is_over() ? "0" : found.back().substr(prefix.size()));
  wire::append_array(reply, found.size());
  for (const std::string& name : found) reply += bulk(name);
  return reply;
}

}  // namespace quorate::test
