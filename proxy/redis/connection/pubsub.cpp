#include "proxy/redis/connection/pubsub.h"

#include <span>
#include <utility>
#include <vector>

#include "backends/wire/glob.h"
#include "backends/wire/resp_write.h"

namespace quorate::redis {

using session::TopicKind;
using wire::CommandSpec;
using wire::RedisCommand;

namespace {

constexpr std::string_view kSubscribed[] = {"subscribe", "psubscribe", "ssubscribe"};
constexpr std::string_view kUnsubscribed[] = {"unsubscribe", "punsubscribe", "sunsubscribe"};

}  // namespace

Progress PubSub::subscribe(const Command& command, TopicKind kind) {
  Session& session = command.session;
  if (session.input_ended) {  // the client would not read the messages
    session.closing = true;
    return kDone;
  }
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  const std::span<const std::string_view> names = command.arguments.subspan(1);
  switch (subscriptions_.prepare(session, kind, names)) {
    case Subscriptions::Verdict::kWait: return Wait::kQuestion;
    case Subscriptions::Verdict::kRefused:
      return replies_.refuse(session, subscriptions_.refusal());
    case Subscriptions::Verdict::kLost:
      // Clients subscribe again only after a reconnect, so the connection is closed.
      if (!relay_.clients.hang_up(session, true)) {
        replies_.send_error(session, subscriptions_.refusal());
      }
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
  return kDone;
}

Progress PubSub::unsubscribe(const Command& command, TopicKind kind) {
  Session& session = command.session;
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  const std::string_view what = kUnsubscribed[static_cast<size_t>(kind)];
  if (session.subscriber != nullptr && !session.subscriber->unsubscribe_reply.empty()) {
    return finish_unsubscribe(session);
  }
  if (!subscriptions_.has_received_all(session)) return Wait::kQuestion;
  std::vector<std::string> names(command.arguments.begin() + 1, command.arguments.end());
  if (names.empty()) {
    const auto all = subscriptions_.names(session, kind);
    names.assign(all.begin(), all.end());
  }
  text_.clear();
  if (names.empty()) append_subscription(session, what, nullptr, kind);
  for (const std::string_view name : names) {
    subscriptions_.remove(session, kind, name);
    append_subscription(session, what, &name, kind);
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

Progress PubSub::publish(const Command& command) {
  Session& session = command.session;
  const std::string_view channel = command.arguments[1];
  link::Backend& backend = relay_.backends.for_key(relay_.pools[session.pool], channel);
  if (!relay_.facts.subscriber_counts.any_unseen()) return forwarder_.send(command, backend);
  link::Link* link = nullptr;
  const auto use = command.raw.size() > limits::kReadBytes ? Use::kLarge : Use::kShared;
  if (const Stop stop = databases_.pick(session, backend, use, link)) return *stop;
  Join& join = relay_.joins.open(session, JoinKind::kReceivers, 1, false);
  join.is_write = true;
  join.opcode = static_cast<uint16_t>(command.spec.id);
  join.memory.keys = channel;
  relay_.requests.append(*link, command.raw);
  relay_.joins.forward_fragment(session, *link, join, 0, true, command.form().wrong_types);
  return kDone;
}

Progress PubSub::describe(const Command& command) {
  Session& session = command.session;
  const CommandSpec& spec = command.spec;
  const Arguments arguments = command.arguments;
  const relay::SubscriberCounts& counts = relay_.facts.subscriber_counts;
  const bool is_shard =
      spec.id == RedisCommand::kPubsubShardchannels || spec.id == RedisCommand::kPubsubShardnumsub;
  const TopicKind kind = is_shard ? TopicKind::kShard : TopicKind::kChannel;
  text_.clear();
  switch (spec.id) {
    case RedisCommand::kPubsubChannels:
    case RedisCommand::kPubsubShardchannels: {
      if (arguments.size() > 3) return replies_.refuse_form(command, "PUBSUB");
      const auto names =
          counts.names(session.pool, kind, arguments.size() == 3 ? &arguments[2] : nullptr);
      if (!names) return replies_.refuse(session, wire::GlobBudget::kError);
      wire::append_array(text_, names->size());
      for (const std::string& name : *names) wire::append_bulk(text_, name);
      break;
    }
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

Progress PubSub::finish_unsubscribe(Session& session) {
  if (subscriptions_.await_removals(session)) return Wait::kQuestion;
  const std::string unsubscribe_reply = std::exchange(session.subscriber->unsubscribe_reply, {});
  relay_.output.reply_always(session, unsubscribe_reply);
  return kDone;
}

}  // namespace quorate::redis
