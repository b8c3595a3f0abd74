#include "proxy/redis/connection/pubsub.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "backends/redis/costly_commands.h"
#include "backends/redis/events/keyspace_event.h"
#include "backends/wire/glob.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

constexpr std::string_view kSubscribed[] = {"subscribe", "psubscribe", "ssubscribe"};
constexpr std::string_view kUnsubscribed[] = {"unsubscribe", "punsubscribe", "sunsubscribe"};

/// Returns true if the command has too many topics, or too long ones, for one step.
bool needs_steps(const Command& command) {
  return command.arguments.size() - 1 > limits::kTopicsAtOnce ||
         command.raw.size() > limits::kTopicNameBytes;
}

/// Returns true if the session has many topics, or long ones.
bool has_much(const Session& session) {
  return session.subscriber != nullptr && session.subscriber->topic_bytes > limits::kTopicNameBytes;
}

/// Returns the channel's home. A quorum pool before cluster version 3 avoids a home that is down:
/// the subscribers listen on all servers.
link::Backend& backend_for_channel(Core& relay, PoolRuntime& pool, std::string_view channel) {
  const auto is_up = [](link::Backend& backend) {
    return backend.available() &&
           backend.main_link(link::Flavor::kResp3, 0).state() == link::LinkState::kReady;
  };
  link::Backend& home = relay.backends.for_key(pool, channel);
  if (!pool.plan->is_quorum() || is_up(home)) return home;
  for (const cluster::BackendId node : pool.plan->nodes) {
    if (is_up(relay.backends[node])) return relay.backends[node];
  }
  return home;
}

/// Returns the names for the next step. `cursor` moves behind them.
std::vector<std::string_view> next_names(wire::RespCursor& cursor) {
  std::vector<std::string_view> names;
  size_t bytes = 0;
  wire::RespElement name;
  while (names.size() < limits::kTopicsAtOnce && bytes < limits::kTopicNameBytes &&
         cursor.read(name)) {
    names.push_back(name.text);
    bytes += name.text.size();
  }
  return names;
}

}  // namespace

DispatchResult PubSub::subscribe(const Command& command, TopicKind kind) {
  const Arguments names = command.arguments.subspan(1);
  if (std::ranges::any_of(names, [](auto name) { return name.size() > limits::kTopicNameBytes; })) {
    return replies_.refuse(command.session, "ERR a channel or pattern is longer than 64 KiB");
  }
  // Each copy has the subscription, and matches the pattern with the channel of each message.
  const PoolPlan& pool = *relay_.pools[command.session.listener_pool].plan;
  const auto is_too_costly = [](auto name) { return glob_factor(name) > kMaxGlobFactor; };
  if (kind == TopicKind::kPattern && (pool.is_quorum() || pool.has_shard_replicas()) &&
      std::ranges::any_of(names, is_too_costly)) {
    return replies_.refuse(
        command.session,
        "ERR in a pool with copies, a pattern may have 64 bytes from its first * or [ on");
  }
  // The cluster takes a subscriber of this channel for a Sentinel, and lets no server join.
  if (kind == TopicKind::kChannel && !pool.shards.empty() &&
      std::ranges::find(names, "__sentinel__:hello") != names.end()) {
    return replies_.refuse(command.session,
                           "ERR a pool with shards has no channel __sentinel__:hello");
  }
  if (pool.is_quorum() &&
      std::ranges::any_of(names, [kind](auto name) { return is_keyspace_topic(kind, name); })) {
    return replies_.refuse(command.session, "ERR a quorum pool has no keyspace events");
  }
  if (needs_steps(command)) return begin_steps(command, kind, false);
  return add_topics(command.session, kind, names).value_or(kDone);
}

DispatchResult PubSub::unsubscribe(const Command& command, TopicKind kind) {
  Session& session = command.session;
  const Arguments names = command.arguments.subspan(1);
  const bool may_be_many =
      names.empty() && has_much(session) && session.subscriber->count(kind) > 0;
  if (needs_steps(command) || may_be_many) return begin_steps(command, kind, true);
  return remove_topics(session, kind, names);
}

DispatchResult PubSub::begin_steps(const Command& command, TopicKind kind, bool unsubscribes) {
  const std::string_view name = command.arguments.front();
  const auto behind_name = static_cast<size_t>(name.data() + name.size() + 2 - command.raw.data());
  command.session.own_subscriber().rest = std::make_unique<session::TopicsLeft>(
      session::TopicsLeft{.kind = kind,
                          .unsubscribes = unsubscribes,
                          .names = std::string(command.raw.substr(behind_name))});
  next_step(command.session);
  return kDone;
}

void PubSub::next_step(Session& session) {
  session::Subscriber& subscriber = *session.subscriber;
  session::TopicsLeft& rest = *subscriber.rest;
  if (session.wait != Wait::kNone) return;
  do {
    if (session.is_output_full()) return session.hold_later_commands(Wait::kOutput);
    wire::RespCursor cursor(std::string_view(rest.names).substr(rest.done));
    const std::vector<std::string_view> names = next_names(cursor);
    if (!rest.unsubscribes && !rest.has_yielded) {
      // Topics that other clients have already would not make this step wait.
      if (!feeds_.has_received_all(session)) return session.hold_later_commands(Wait::kQuestion);
      rest.has_yielded = true;
    }
    if (rest.unsubscribes) {
      const DispatchResult progress = remove_topics(session, rest.kind, names);
      if (!progress.is_done()) return session.hold_later_commands(progress.wait());
    } else if (const Stop stop = add_topics(session, rest.kind, names)) {
      if (stop->is_done()) break;  // one error answers the rest of the command
      return session.hold_later_commands(stop->wait());
    }
    rest.done = rest.names.size() - cursor.rest().size();
    rest.has_yielded = false;
  } while (!session.dead &&
           (rest.names.empty() ? subscriber.count(rest.kind) > 0 : rest.done < rest.names.size()));
  subscriber.rest.reset();
}

Stop PubSub::add_topics(Session& session, TopicKind kind, Arguments names) {
  if (session.input_ended) {  // the client would not read the messages
    session.closing = true;
    return kDone;
  }
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  switch (const auto verdict = subscriptions_.prepare(session, kind, names); verdict.result) {
    case Subscriptions::Verdict::kWait: return verdict.wait;
    case Subscriptions::Verdict::kRefused:
      return replies_.refuse(session, subscriptions_.refusal());
    case Subscriptions::Verdict::kLost:
      // Clients subscribe again only after a reconnect, and many exit on an error.
      relay_.meter.on_refused_silently(session);
      session.closing = true;
      return kDone;
    case Subscriptions::Verdict::kReady: break;
  }
  text_.clear();
  for (const std::string_view name : names) {
    subscriptions_.add(session, kind, name);
    append_subscription(session, kSubscribed[static_cast<size_t>(kind)], &name, kind);
  }
  session.restrict_commands();
  relay_.output.reply_always(session, text_);
  trim_scratch(text_);
  subscriptions_.send_early_messages(session);
  return std::nullopt;
}

DispatchResult PubSub::remove_topics(Session& session, TopicKind kind, Arguments names) {
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  const std::string_view what = kUnsubscribed[static_cast<size_t>(kind)];
  if (session.subscriber != nullptr && !session.subscriber->unsubscribe_reply.empty()) {
    return finish_unsubscribe(session);
  }
  if (!feeds_.has_received_all(session)) return Wait::kQuestion;
  if (has_much(session) && !feeds_.have_room_for_removals(session.pool) &&
      feeds_.await_room(session)) {
    return Wait::kBackend;
  }
  text_.clear();
  const auto remove = [&](std::string_view name) {
    subscriptions_.remove(session, kind, name);
    append_subscription(session, what, &name, kind);
  };
  std::ranges::for_each(names, remove);
  if (names.empty()) {
    for (const std::string_view name : subscriptions_.names(session, kind, limits::kTopicsAtOnce)) {
      remove(std::string(name));  // the view ends with its topic
      if (text_.size() > limits::kTopicNameBytes) break;
    }
    if (text_.empty()) append_subscription(session, what, nullptr, kind);
  }
  session.restrict_commands();
  if (session.subscriber == nullptr) {
    relay_.output.reply_always(session, text_);
    trim_scratch(text_);
    return kDone;
  }
  session.subscriber->unsubscribe_reply = text_;
  trim_scratch(text_);
  return finish_unsubscribe(session);
}

DispatchResult PubSub::publish(const Command& command) {
  Session& session = command.session;
  if (copies_messages(relay_, *relay_.pools[session.pool].plan)) {
    return has_long_channel(command.spec.id, command.arguments)
               ? replies_.refuse(session, kChannelTooLong)
               : quorum_publish_.publish(command);
  }
  const std::string_view channel = command.arguments[1];
  PoolRuntime& pool = relay_.pools[session.pool];
  // Subscribers get a message that looks like a keyspace event only from the key's owner.
  const auto event = command.spec.id == RedisCommand::kPublish && !pool.plan->by_slot
                         ? read_keyspace_event(channel, command.arguments[2])
                         : std::nullopt;
  link::Backend& backend = backend_for_channel(relay_, pool, event ? event->key : channel);
  if (!relay_.facts.subscriber_counts.any_unseen()) return forwarder_.send(command, backend);
  link::Link* link = nullptr;
  const size_t size = command.raw.size();
  const auto use = size > limits::kReadBytes ? relay::use_for_large(size) : Use::kShared;
  if (const Stop stop = databases_.pick(session, backend, use, link)) return *stop;
  Join& join = relay_.joins.open(session, JoinKind::kReceivers, 1, false);
  join.is_write = true;
  join.opcode = static_cast<uint16_t>(command.spec.id);
  join.memory.keys = channel;
  relay_.requests.before_command(*link, true);
  relay_.requests.append(*link, command.raw);
  relay_.joins.forward_fragment(session, *link, join, 0, true, command.form().wrong_types);
  return kDone;
}

DispatchResult PubSub::describe(const Command& command) {
  Session& session = command.session;
  const wire::CommandSpec& spec = command.spec;
  const Arguments arguments = command.arguments;
  const relay::SubscriberCounts& counts = relay_.facts.subscriber_counts;
  const bool is_shard =
      spec.id == RedisCommand::kPubsubShardchannels || spec.id == RedisCommand::kPubsubShardnumsub;
  const TopicKind kind = is_shard ? TopicKind::kShard : TopicKind::kChannel;
  text_.clear();
  switch (spec.id) {
    case RedisCommand::kPubsubChannels:
    case RedisCommand::kPubsubShardchannels: return list_topics(command, kind);
    case RedisCommand::kPubsubNumpat:
      wire::append_integer(text_,
                           static_cast<int64_t>(counts.topics(session.pool, TopicKind::kPattern)));
      break;
    default:
      wire::append_array(text_, 2 * (arguments.size() - 2));
      for (size_t i = 2; i < arguments.size(); ++i) {
        wire::append_bulk(text_, arguments[i]);
        wire::append_integer(
            text_, static_cast<int64_t>(counts.clients(session.pool, kind, arguments[i])));
      }
  }
  return replies_.send_scratch(session, text_);
}

DispatchResult PubSub::list_topics(const Command& command, TopicKind kind) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  if (arguments.size() > 3) return replies_.refuse_form(command, "PUBSUB");
  constexpr size_t kCopies = 3;  // the growing list, the reply, the client's output
  std::string names;
  size_t count = 0;
  bool fits = true;
  const bool is_matched = relay_.facts.subscriber_counts.visit_names(
      session.pool, kind, arguments.size() == 3 ? &arguments[2] : nullptr,
      [&](std::string_view name) {
        wire::append_bulk(names, name);
        ++count;
        return fits = relay_.memory.fits(kCopies * names.size());
      });
  if (!fits) return replies_.refuse(session, kNoMemoryForReply);
  if (!is_matched) return replies_.refuse(session, wire::GlobBudget::kError);
  wire::append_array(text_, count);
  text_.append(std::exchange(names, {}));
  return replies_.send_scratch(session, text_);
}

Stop PubSub::check_subscriber_mode(const Command& command) {
  if (has_trait(command.spec.id, wire::CommandTrait::kWhileSubscribed)) return std::nullopt;
  return replies_.refuse(command.session,
                         std::string("ERR Can't execute '")
                             .append(command.spec.name)
                             .append("': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / "
                                     "RESET are allowed in this context"));
}

void PubSub::append_subscription(const Session& session, std::string_view what,
                                 const std::string_view* topic, TopicKind kind) {
  const session::Subscriber none;
  const auto& subscriber = session.subscriber != nullptr ? *session.subscriber : none;
  wire::append_header(text_, is_resp3(session) ? '>' : '*', 3);
  wire::append_bulk(text_, what);
  if (topic != nullptr) {
    wire::append_bulk(text_, *topic);
  } else {
    wire::append_null(text_, is_resp3(session));
  }
  const size_t count = kind == TopicKind::kShard ? subscriber.count(kind) : subscriber.count();
  wire::append_integer(text_, static_cast<int64_t>(count));
}

DispatchResult PubSub::finish_unsubscribe(Session& session) {
  if (feeds_.await_removals(session)) return Wait::kQuestion;
  const std::string unsubscribe_reply = std::exchange(session.subscriber->unsubscribe_reply, {});
  relay_.output.reply_always(session, unsubscribe_reply);
  return kDone;
}

}  // namespace quorate::redis
