#include "proxy/redis/data/split_commands.h"

#include "backends/wire/resp_write.h"

namespace quorate::redis {

namespace {

/// Returns the end of an argument in the raw command, behind its CR LF. The bytes between the ends
/// of two arguments are whole RESP elements.
const char* end_of(std::string_view argument) { return argument.data() + argument.size() + 2; }

}  // namespace

[[gnu::always_inline]] inline void SplitCommands::group_keys(PoolRuntime& pool, Arguments arguments,
                                                             uint32_t step) {
  const PoolPlan& plan = *pool.plan;
  constexpr uint32_t kNone = UINT32_MAX;
  const size_t groups =
      plan.by_slot ? cluster::kRedisClusterSlots : relay_.pools.plan().backends.size();
  if (fragment_of_.size() < groups) fragment_of_.resize(groups, kNone);
  owners_.resize((arguments.size() - 1) / step);
  auto owner = owners_.begin();
  parts_.clear();
  for (size_t i = 1; i < arguments.size(); i += step) {
    link::Backend& backend = relay_.backends.for_key(pool, arguments[i]);
    const uint32_t group = plan.group_of(arguments[i], backend.number());
    uint32_t& fragment = fragment_of_[group];
    if (fragment == kNone) {
      fragment = static_cast<uint32_t>(parts_.size());
      parts_.push_back({.backend = &backend, .link = nullptr, .keys = 0, .group = group});
    }
    ++parts_[fragment].keys;
    *owner++ = fragment;
  }
  for (const Part& part : parts_) fragment_of_[part.group] = kNone;
}

[[gnu::always_inline]] inline Join& SplitCommands::open_join(const Command& command,
                                                             wire::ReplyJoin how) {
  Join& join = relay_.joins.open(command.session, join_kind(how),
                                 static_cast<uint32_t>(parts_.size()), false);
  join.is_write = may_write(command.spec);
  if (join.kind == JoinKind::kElements) {
    join.memory.order.assign(owners_.begin(), owners_.end());
  }
  return join;
}

Progress SplitCommands::send(const Command& command, wire::Route route, uint32_t step) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  PoolRuntime& pool = relay_.pools[session.pool];
  const PoolPlan& plan = *pool.plan;
  if (plan.members.size() == 1 && !plan.by_slot) {
    return forwarder_.send(command, relay_.backends[plan.members.front()]);
  }
  group_keys(pool, arguments, step);
  if (parts_.size() == 1) return forwarder_.send(command, *parts_[0].backend);

  for (Part& part : parts_) {
    if (const Stop stop = databases_.pick(session, *part.backend, Use::kShared, part.link)) {
      return *stop;
    }
  }

  const char* name = command.raw.data() + command.raw.find('$');
  const std::string_view name_element(name, static_cast<size_t>(end_of(arguments[0]) - name));
  if (plan.by_slot) return send_by_slot(command, route, step, name_element);
  for (const Part& part : parts_) {
    text_.clear();
    wire::append_array(text_, 1 + size_t{part.keys} * step);
    text_.append(name_element);
    relay_.requests.append(*part.link, text_);
  }
  for (size_t key = 0; key < owners_.size(); ++key) {
    // Neighbouring keys of the same part are copied together.
    size_t last = key;
    while (last + 1 < owners_.size() && owners_[last + 1] == owners_[key]) ++last;
    const char* element = end_of(arguments[key * step]);
    const char* behind = end_of(arguments[(last + 1) * step]);
    relay_.requests.append(*parts_[owners_[key]].link,
                           {element, static_cast<size_t>(behind - element)});
    key = last;
  }

  Join& join = open_join(command, route.join);
  const wire::ReplyTypes wrong_types = command.form().wrong_types;
  for (uint32_t i = 0; i < parts_.size(); ++i) {
    relay_.joins.forward_fragment(session, *parts_[i].link, join, i, join.is_write, wrong_types);
  }
  return kDone;
}

Progress SplitCommands::send_by_slot(const Command& command, wire::Route route, uint32_t step,
                                     std::string_view name_element) {
  std::vector<std::string> texts(parts_.size());
  for (size_t i = 0; i < parts_.size(); ++i) {
    wire::append_array(texts[i], 1 + size_t{parts_[i].keys} * step);
    texts[i].append(name_element);
  }
  for (size_t key = 0; key < owners_.size(); ++key) {
    const char* element = end_of(command.arguments[key * step]);
    texts[owners_[key]].append(
        element, static_cast<size_t>(end_of(command.arguments[(key + 1) * step]) - element));
  }
  Join& join = open_join(command, route.join);
  for (uint32_t i = 0; i < parts_.size(); ++i) {
    // CLIENT CACHING applies to one command, and a node may get several parts.
    if (command.session.has_lent) [[unlikely]]
      invalidations_.send_caching(command.session, *parts_[i].link);
    relay_.requests.append(*parts_[i].link, texts[i]);
    relay_.joins.forward_fragment(command.session, *parts_[i].link, join, i, join.is_write,
                                  command.form().wrong_types);
  }
  return kDone;
}

}  // namespace quorate::redis
