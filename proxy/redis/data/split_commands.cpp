#include "proxy/redis/data/split_commands.h"

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/common/backend_queries.h"

namespace quorate::redis {

namespace {

/// Returns the end of an argument in the raw command, behind its CR LF. The bytes between the ends
/// of two arguments are whole RESP elements.
const char* end_of(std::string_view argument) { return argument.data() + argument.size() + 2; }

/// A key, and the end of its last argument.
struct KeyElements {
  std::string_view key;
  const char* end;
};

struct FramedKeys {
  const std::string_view* argument;
  uint32_t step;
  size_t count;

  KeyElements next() {
    const std::string_view* key = std::exchange(argument, argument + step);
    return {*key, end_of(argument[-1])};
  }
};

struct UnframedKeys {
  wire::RespCursor cursor;
  uint32_t step;
  size_t count;

  KeyElements next() {
    wire::RespElement key;
    wire::RespElement value;
    cursor.read(key);
    if (step == 2) cursor.read(value);
    return {key.text, cursor.rest().data()};
  }
};

}  // namespace

template <class Keys>
[[gnu::always_inline]] inline void SplitCommands::group_keys(PoolRuntime& pool, Keys keys) {
  const PoolPlan& plan = *pool.plan;
  constexpr uint32_t kNone = UINT32_MAX;
  const size_t groups =
      plan.by_slot ? ring::kRedisClusterSlots : relay_.pools.plan().backends.size();
  if (fragment_of_.size() < groups) fragment_of_.resize(groups, kNone);
  owners_.resize(keys.count);
  parts_.clear();
  for (uint16_t& owner : owners_) {
    const std::string_view key = keys.next().key;
    link::Backend& backend = relay_.backends.for_key(pool, key);
    const uint32_t group = plan.group_of(key, backend.number());
    uint32_t& fragment = fragment_of_[group];
    if (fragment == kNone) {
      fragment = static_cast<uint32_t>(parts_.size());
      parts_.push_back({.backend = &backend, .link = nullptr, .keys = 0, .group = group});
    }
    ++parts_[fragment].keys;
    owner = static_cast<uint16_t>(fragment);
  }
  for (const Part& part : parts_) fragment_of_[part.group] = kNone;
}

template <class Keys, class Append>
[[gnu::always_inline]] inline void SplitCommands::copy_keys(Keys keys, const char* first,
                                                            Append&& append) const {
  for (size_t key = 0; key < keys.count; ++key) {
    const char* end = keys.next().end;
    // Neighbouring keys of the same part are copied together.
    if (key + 1 < keys.count && owners_[key + 1] == owners_[key]) continue;
    append(owners_[key], std::string_view(first, static_cast<size_t>(end - first)));
    first = end;
  }
}

[[gnu::always_inline]] inline Join& SplitCommands::open_join(const Command& command,
                                                             wire::ReplyJoin how) {
  Join& join = relay_.joins.open(command.session, join_kind(how),
                                 static_cast<uint32_t>(parts_.size()), false);
  join.is_write = may_write(command.spec);
  if (join.kind != JoinKind::kElements) return join;
  join.memory.order = owners_;
  if (command.raw.size() > relay::Joins::kShortCommandBytes) [[unlikely]]
    relay::Joins::count_keys(command.session, join);
  return join;
}

template <class Keys>
[[gnu::always_inline]] inline DispatchResult SplitCommands::split(const Command& command,
                                                                  wire::Route route, uint32_t step,
                                                                  const Keys& keys) {
  Session& session = command.session;
  PoolRuntime& pool = relay_.pools[session.pool];
  const PoolPlan& plan = *pool.plan;
  if (plan.nodes.size() == 1 && !plan.by_slot) {
    return forwarder_.send(command, relay_.backends[plan.nodes.front()]);
  }
  group_keys(pool, keys);
  if (parts_.size() == 1) return forwarder_.send(command, *parts_[0].backend);

  for (Part& part : parts_) {
    if (const Stop stop = databases_.pick(session, *part.backend, Use::kShared, part.link)) {
      return *stop;
    }
  }

  const char* name = command.raw.data() + command.raw.find('$');
  const char* first_key = end_of(command.arguments[0]);
  const auto append_head = [&](std::string& text, const Part& part) {
    wire::append_array(text, 1 + size_t{part.keys} * step);
    text.append(name, static_cast<size_t>(first_key - name));
  };
  // In a Redis Cluster several parts may share a link, so each part is appended whole.
  std::vector<std::string> texts;
  if (plan.by_slot) {
    for (const Part& part : parts_) append_head(texts.emplace_back(), part);
    copy_keys(keys, first_key,
              [&](size_t part, std::string_view bytes) { texts[part].append(bytes); });
  } else {
    for (const Part& part : parts_) {
      before_command(relay_, *part.link, command);
      text_.clear();
      append_head(text_, part);
      relay_.requests.append(*part.link, text_);
    }
    copy_keys(keys, first_key, [this](size_t part, std::string_view bytes) {
      relay_.requests.append(*parts_[part].link, bytes);
    });
  }

  Join& join = open_join(command, route.join);
  const wire::ReplyTypes wrong_types = command.form().wrong_types;
  for (uint32_t i = 0; i < parts_.size(); ++i) {
    if (plan.by_slot) {
      // CLIENT CACHING applies to one command, and a node may get several parts.
      if (session.has_lent) invalidations_.send_caching(session, *parts_[i].link);
      relay_.requests.append(*parts_[i].link, std::exchange(texts[i], {}));
    }
    relay_.joins.forward_fragment(session, *parts_[i].link, join, i, join.is_write, wrong_types);
  }
  return kDone;
}

DispatchResult SplitCommands::send(const Command& command, wire::Route route, uint32_t step) {
  const Arguments arguments = command.arguments;
  const DispatchResult progress =
      split(command, route, step, FramedKeys{&arguments[1], step, (arguments.size() - 1) / step});
  if (owners_.size() > limits::kReadBytes) base::release(owners_);
  return progress;
}

DispatchResult SplitCommands::send_unframed(const Command& command, wire::Route route,
                                            uint32_t step, size_t count) {
  const auto first_key = static_cast<size_t>(end_of(command.arguments[0]) - command.raw.data());
  const wire::RespCursor cursor(command.raw.substr(first_key));
  const DispatchResult progress =
      split(command, route, step, UnframedKeys{cursor, step, (count - 1) / step});
  base::release(owners_);
  return progress;
}

}  // namespace quorate::redis
