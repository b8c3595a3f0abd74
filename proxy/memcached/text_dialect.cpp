#include "proxy/memcached/text_dialect.h"

#include <algorithm>

#include "backends/wire/memcached_login.h"
#include "backends/wire/memcached_match.h"
#include "backends/wire/memcached_reply.h"
#include "consensus/base/text.h"
#include "proxy/memcached/broadcast.h"
#include "proxy/memcached/stats_sum.h"

namespace quorate::relay {

using session::LargeInput;
using wire::TextVerb;

namespace {

// A line of "get" may be as long as one likes; one of "gat" is refused above kMemcachedLineBytes.
constexpr size_t kLongestGetLine = 32 * limits::kKiB;
constexpr std::string_view kOk = "OK\r\n";

size_t longest_line(std::string_view head) {
  return head.starts_with("gat") ? limits::kMemcachedLineBytes - 64 : kLongestGetLine;
}

/// Of lines that are the same where all went well: the first error, else the first that is not OK
/// (BUSY of a crawler), else what all of them say.
std::string_view telling_reply(const std::vector<std::string_view>& replies) {
  const auto error =
      std::ranges::find(replies, wire::TextReplyKind::kError, wire::classify_text_reply);
  if (error != replies.end()) return *error;
  const auto other =
      std::ranges::find_if(replies, [](std::string_view reply) { return reply != kOk; });
  return other != replies.end() ? *other : kOk;
}

/// Returns the letter of the flag that lets the reply to a meta command be told from others; 0 if
/// none is needed or possible.
char flag_to_add(const wire::TextRequest& request) {
  if (request.verb != TextVerb::kMetaGet && request.verb != TextVerb::kMetaArithmetic) return 0;
  const auto has = [&request](char letter) {
    return std::any_of(request.words.begin() + 1, request.words.end(),
                       [letter](std::string_view word) { return word.starts_with(letter); });
  };
  const bool has_room =
      request.words.size() + 2 < limits::kMemcachedMetaFlags &&
      request.line_size + limits::kMemcachedOpaqueBytes < limits::kMemcachedLineBytes;
  if (!has_room || has('k')) return 0;
  if (!request.key_is_base64) return 'k';
  return has('O') ? '\0' : 'O';  // such a key may come back with line ends in it
}

}  // namespace

// --- framing ---

size_t MemcachedTextDialect::step(Session& session, const char* begin, const char* end) {
  if (!session.authenticated) [[unlikely]]
    return log_in(session, begin, end);
  const wire::MemcachedLimits limits{
      .value = static_cast<int64_t>(relay_.pools[session.pool].plan->limits.max_value)};
  switch (wire::frame_text_request(begin, end, limits, request_)) {
    case wire::MemcachedStatus::kComplete: return dispatch(session, begin) ? request_.size : 0;
    case wire::MemcachedStatus::kIncomplete: return 0;
    case wire::MemcachedStatus::kLarge: return begin_large(session);
    case wire::MemcachedStatus::kAnswered: break;
  }
  return answer(session);
}

size_t MemcachedTextDialect::log_in(Session& session, const char* begin, const char* end) {
  const wire::TextLogin login = wire::read_text_login(begin, end);
  if (login.closes) session.closing = true;
  if (login.size == 0 || login.closes) return login.size;
  if (!login.answer.empty()) {
    say(session, login.answer);
    return login.size;
  }
  const auto& users = relay_.pools[session.pool].plan->users;
  const wire::AclUser* user = users != nullptr ? users->find(login.user) : nullptr;
  if (relay_.logins.must_wait(session, login.user)) return 0;
  session.authenticated = user != nullptr && user->accepts(login.password);
  if (!session.authenticated) relay_.logins.on_failure(session, login.user);
  say(session, session.authenticated ? "STORED" : "CLIENT_ERROR authentication failure");
  return login.size;
}

bool MemcachedTextDialect::say(Session& session, std::string_view line) {
  text_.assign(line).append("\r\n");
  relay_.output.reply(session, text_);
  return true;
}

size_t MemcachedTextDialect::answer(Session& session) {
  if (!request_.answer.empty()) {
    text_.assign(request_.answer).append("\r\n");
    relay_.output.reply_own_error(session, text_);
  }
  if (request_.swallows) {
    session.large = std::make_unique<LargeInput>(wire::TextDataScanner(request_.value_size),
                                                 LargeInput::Sink::kNowhere);
    session.large->echoes = request_.echoes;
  }
  if (request_.closes) session.closing = true;
  return request_.size;
}

size_t MemcachedTextDialect::begin_large(Session& session) {
  if (wire::is_retrieval(request_.verb)) {
    session.large =
        std::make_unique<LargeInput>(wire::TextKeyScanner(request_), LargeInput::Sink::kHold);
    wire::append_retrieval(request_, session.large->head);
    for (const std::string_view key : request_.keys) {
      session.large->held.append(key);
      session.large->key_sizes.push_back(static_cast<uint8_t>(key.size()));
    }
    return request_.size;
  }
  const wire::TextDataScanner scanner(request_.value_size);
  link::Backend& backend = relay_.backends.for_key(relay_.pools[session.pool], request_.key());
  link::Link* link = nullptr;
  switch (relay_.links.pick(session, backend, Use::kLarge, link)) {
    case Pick::kWait: return 0;
    case Pick::kUnavailable:
      refuse(session, backend, request_.noreply);
      session.large = std::make_unique<LargeInput>(scanner, LargeInput::Sink::kNowhere);
      return request_.size;
    case Pick::kLink: break;
  }
  session.large = std::make_unique<LargeInput>(scanner, LargeInput::Sink::kLink);
  text_.clear();
  wire::append_canonical(request_, text_);
  relay_.uploads.begin(session, *link, text_, traits());
  return request_.size;
}

Dialect::LargePart MemcachedTextDialect::feed_large(Session& session, const char* begin,
                                                    const char* end) {
  LargeInput& large = *session.large;
  if (auto* data = std::get_if<wire::TextDataScanner>(&large.scanner)) {
    const auto progress = data->feed(begin, end);
    if (large.echoes) {
      for (auto lines = std::count(begin, begin + progress.consumed, '\n'); lines > 0; --lines) {
        say(session, "ERROR");
      }
    }
    const bool lost = progress.broken && large.sink == LargeInput::Sink::kLink;
    return {.consumed = progress.consumed,
            .passed_on = progress.value,
            .tail = progress.done ? "\r\n" : "",
            .done = progress.done,
            .broken = progress.broken,
            .error = lost ? "CLIENT_ERROR bad data chunk\r\n" : ""};
  }
  keys_.clear();
  const auto progress = std::get<wire::TextKeyScanner>(large.scanner).feed(begin, end, keys_);
  if (large.sink == LargeInput::Sink::kNowhere) {
    return {.consumed = progress.consumed, .done = progress.done};
  }
  for (const std::string_view key : keys_) {
    large.held.append(key);
    large.key_sizes.push_back(static_cast<uint8_t>(key.size()));
  }
  if (progress.done && !progress.answer.empty()) {
    say(session, progress.answer);
    large.sink = LargeInput::Sink::kNowhere;
  }
  return {.consumed = progress.consumed, .done = progress.done};
}

bool MemcachedTextDialect::step_held(Session& session) {
  keys_.clear();
  const char* key = session.large->held.data();
  for (const uint8_t size : session.large->key_sizes) {
    keys_.emplace_back(key, size);
    key += size;
  }
  const auto large = std::move(session.large);
  if (retrieve(session, large->head, keys_)) return true;
  session.large = std::make_unique<LargeInput>(std::move(*large));
  return false;
}

void MemcachedTextDialect::refuse_held(Session& session) {
  say(session, "SERVER_ERROR line is larger than max_split");
}

// --- dispatch ---

bool MemcachedTextDialect::dispatch(Session& session, const char* frame) {
  switch (request_.verb) {
    case TextVerb::kGet:
    case TextVerb::kGets:
    case TextVerb::kGat:
    case TextVerb::kGats:
      if (request_.keys.size() == 1) return to_owner(session, frame);
      text_.clear();
      wire::append_retrieval(request_, text_);
      return retrieve(session, std::string(text_), request_.keys);
    case TextVerb::kFlushAll:
    case TextVerb::kCrawler:
    case TextVerb::kVerbosity: return to_all(session, JoinKind::kTextFirst, frame);
    case TextVerb::kStats:
      return to_all(session,
                    !request_.words.empty() && request_.words[0] == "reset" ? JoinKind::kTextFirst
                                                                            : JoinKind::kTextStats,
                    frame);
    case TextVerb::kDump: return begin_dump(session);
    case TextVerb::kVersion: return to_any(session, frame);
    case TextVerb::kQuit: session.closing = true; return true;
    case TextVerb::kShutdown:
    case TextVerb::kWatch: return say(session, wire::admin_refusal(request_));
    case TextVerb::kRawDump:
      return may_operate(session) ? begin_dump(session)
                                  : say(session, wire::admin_refusal(request_));
    case TextVerb::kAdmin:
      if (may_operate(session)) return to_all(session, JoinKind::kTextFirst, frame);
      return request_.noreply || say(session, wire::admin_refusal(request_));
    case TextVerb::kMetaGet:
    case TextVerb::kMetaSet:
    case TextVerb::kMetaDelete:
    case TextVerb::kMetaArithmetic: return send_meta(session, frame);
    case TextVerb::kMetaNoop: return say(session, "MN");
    case TextVerb::kUnknown: return say(session, "ERROR");
    default: return to_owner(session, frame);
  }
}

bool MemcachedTextDialect::may_operate(const Session& session) {
  return relay_.pools[session.pool].plan->operator_commands;
}

bool MemcachedTextDialect::may_write() const {
  switch (request_.verb) {
    case TextVerb::kGet:
    case TextVerb::kGets:
    case TextVerb::kGat:  // twice is as good as once
    case TextVerb::kGats:
    case TextVerb::kVersion:
    case TextVerb::kStats:
    case TextVerb::kMetaDebug: return false;
    case TextVerb::kMetaGet:
      // N makes an item, R claims the right to make one anew: the second answer would differ.
      return std::ranges::any_of(request_.words, [](std::string_view word) {
        return word.starts_with('N') || word.starts_with('R');
      });
    default: return true;
  }
}

RequestTraits MemcachedTextDialect::traits() const {
  return {.is_write = may_write(),
          .shape = request_.noreply ? kSilent : (request_.quiet ? kQuiet : kAsIs),
          .opcode = static_cast<uint16_t>(request_.verb)};
}

std::string_view MemcachedTextDialect::forwarded_form(const char* frame) {
  if (request_.as_is) return {frame, request_.size};
  text_.clear();
  wire::append_canonical(request_, text_);
  text_.append(frame + request_.line_size, request_.size - request_.line_size);
  return text_;
}

bool MemcachedTextDialect::to_owner(Session& session, const char* frame) {
  return to_one(session, relay_.backends.for_only_key(relay_.pools[session.pool], request_.key()),
                frame);
}

bool MemcachedTextDialect::to_any(Session& session, const char* frame) {
  return to_one(session, relay_.backends.any(relay_.pools[session.pool], session), frame);
}

bool MemcachedTextDialect::to_one(Session& session, link::Backend& backend, const char* frame) {
  link::Link* link = nullptr;
  const auto use = request_.size > limits::kReadBytes ? Use::kLarge : Use::kAny;
  switch (relay_.links.pick(session, backend, use, link)) {
    case Pick::kWait: return false;
    case Pick::kUnavailable: return refuse(session, backend, request_.noreply);
    case Pick::kLink: break;
  }
  const std::string_view bytes = forwarded_form(frame);
  relay_.requests.forward(session, *link, bytes.data(), bytes.size(), traits());
  return true;
}

// A meta reply names neither key nor opaque unless the request asks for one. So the commands that
// return data do ask; the ReplyGuard compares the flag and removes it. A command with an unknown
// flag gets a lent connection, as a value could pass for the reply to a text fence.
bool MemcachedTextDialect::send_meta(Session& session, const char* frame) {
  link::Backend& backend = relay_.backends.for_key(relay_.pools[session.pool], request_.key());
  link::Link* link = nullptr;
  const auto use = request_.has_foreign_flag ? Use::kLarge : Use::kAny;
  switch (relay_.links.pick(session, backend, use, link)) {
    case Pick::kWait: return false;
    case Pick::kUnavailable: return refuse(session, backend, false);
    case Pick::kLink: break;
  }
  if (request_.has_foreign_flag) link->fences.ran_unknown = true;
  RequestTraits checked = traits();
  const char flag = flag_to_add(request_);
  std::string_view bytes;
  if (flag == 0) {
    bytes = forwarded_form(frame);
  } else {
    text_.clear();
    wire::append_canonical(request_, text_);
    text_.replace(text_.size() - 2, 2, {' ', flag});
    if (flag == 'O') base::append_number(text_, ++last_opaque_);
    bytes = text_.append("\r\n");
    checked.detail = static_cast<unsigned char>(flag);
  }
  relay_.requests.forward(session, *link, bytes.data(), bytes.size(), checked);
  return true;
}

/// Returns true if the command at hand, which goes to all backends, has words that are passed on
/// unchecked, or a reply that shows keys as they are.
bool MemcachedTextDialect::needs_fences() const {
  if (request_.verb != TextVerb::kStats) return request_.verb == TextVerb::kAdmin;
  std::string topic;
  for (const std::string_view word : request_.words)
    topic.append(topic.empty() ? "" : " ").append(word);
  return !wire::is_plain_stats_topic(topic);
}

bool MemcachedTextDialect::to_all(Session& session, JoinKind kind, const char* frame) {
  const auto& members = relay_.pools[session.pool].plan->members;
  const bool is_fenced = needs_fences();
  if (is_fenced && session.side != nullptr) {  // a lent connection would not hold the reply
    session.wait = Wait::kAnswered;
    return false;
  }
  if (members.size() == 1) {
    if (!is_fenced) return to_any(session, frame);
    kind = JoinKind::kTextFirst;  // the reply passes as it is
  }
  Broadcast broadcast(relay_);
  switch (broadcast.pick(session, may_write())) {
    case Pick::kWait: return false;
    case Pick::kUnavailable: return refuse(session, broadcast.first(), request_.noreply);
    case Pick::kLink: break;
  }
  Join& join = broadcast.open(session, kind, may_write(), request_.noreply);
  if (!request_.words.empty()) join.memory.keys = request_.words[0];
  broadcast.send(session, join, forwarded_form(frame), is_fenced);
  return true;
}

// A retrieval of many keys: a line for each backend that owns some of them, or several if they
// would get long; one reply, in the order of the keys.
bool MemcachedTextDialect::retrieve(Session& session, std::string_view head,
                                    const std::vector<std::string_view>& keys) {
  PoolRuntime& pool = relay_.pools[session.pool];
  part_of_.resize(relay_.pools.plan().backends.size(), kNoPart);
  part_of_key_.clear();
  part_count_ = 0;
  const size_t longest = longest_line(head);
  for (const std::string_view key : keys) {
    link::Backend& backend = relay_.backends.for_key(pool, key);
    uint32_t& part = part_of_[backend.number()];
    if (part == kNoPart || parts_[part].line.size() + key.size() > longest) {
      part = static_cast<uint32_t>(part_count_++);
      if (parts_.size() < part_count_) parts_.emplace_back();
      parts_[part].backend = &backend;
      parts_[part].line.assign(head);
    }
    parts_[part].line.append(1, ' ').append(key);
    part_of_key_.push_back(static_cast<uint16_t>(part));
  }
  for (size_t i = 0; i < part_count_; ++i) part_of_[parts_[i].backend->number()] = kNoPart;
  if (part_count_ > UINT16_MAX) return say(session, "SERVER_ERROR too many keys in one line");

  for (size_t i = 0; i < part_count_; ++i) {
    Part& part = parts_[i];
    part.line.append("\r\n");
    const auto use = part_count_ == 1 ? Use::kAny : Use::kShared;
    switch (relay_.links.pick(session, *part.backend, use, part.link)) {
      case Pick::kWait: return false;
      case Pick::kUnavailable: return refuse(session, *part.backend, false);
      case Pick::kLink: break;
    }
  }
  if (part_count_ == 1) {
    relay_.requests.forward(session, *parts_[0].link, parts_[0].line.data(), parts_[0].line.size(),
                            {});
    return true;
  }
  Join& join =
      relay_.joins.open(session, JoinKind::kTextValues, static_cast<uint32_t>(part_count_), false);
  join.memory.order.assign(part_of_key_.begin(), part_of_key_.end());
  for (const std::string_view key : keys) {
    join.memory.keys.append(key);
    join.memory.key_sizes.push_back(static_cast<uint8_t>(key.size()));
  }
  for (uint32_t i = 0; i < part_count_; ++i) {
    relay_.requests.append(*parts_[i].link, parts_[i].line);
    relay_.joins.forward_fragment(session, *parts_[i].link, join, i, false);
  }
  return true;
}

bool MemcachedTextDialect::refuse(Session& session, const link::Backend& backend, bool silently) {
  if (silently) return true;
  text_.clear();
  wire::append_text_unavailable(backend.label(), text_);
  relay_.output.reply_own_error(session, text_);
  return true;
}

// --- replies ---

bool MemcachedTextDialect::shape(const link::Pending& pending, char* bytes, size_t size) {
  return !wire::hides_quiet_reply(static_cast<TextVerb>(pending.opcode),
                                  wire::classify_text_reply({bytes, size}));
}

void MemcachedTextDialect::append_end(std::string& out, const link::Backend& backend,
                                      const link::Pending&, RequestEnd end) {
  switch (end) {
    case RequestEnd::kNotExecuted: return wire::append_text_unavailable(backend.label(), out);
    case RequestEnd::kTimedOut:
      out.append("SERVER_ERROR backend ").append(backend.label()).append(" timed out\r\n");
      return;
    case RequestEnd::kUnknown: return wire::append_text_indeterminate(backend.label(), out);
  }
}

void MemcachedTextDialect::render_join(const Session&, const Join& join, base::ByteChain& out) {
  text_.clear();
  std::vector<std::string_view> replies;  // of a get all are needed
  if (join.kind != JoinKind::kTextValues) replies = replies_of(join);
  const Fragment* failed = join.first_without_reply();
  if (failed != nullptr && (replies.empty() || failed->end == FragmentEnd::kUnknown)) {
    append_end(text_, relay_.backends[failed->backend], {}, failed->request_end());
  } else if (join.is_too_large()) {
    text_ = "SERVER_ERROR reply is larger than max_split\r\n";
  } else {
    bool fits = true;
    switch (join.kind) {
      case JoinKind::kTextValues: fits = render_values(join); break;
      case JoinKind::kTextStats: fits = render_stats(join.memory.keys, replies); break;
      default:
        text_ = telling_reply(replies);
        if (failed == nullptr || text_ != kOk) break;
        text_.clear();
        wire::append_text_in_part(relay_.backends[failed->backend].label(), text_);
        break;
    }
    if (!fits) text_ = "SERVER_ERROR the backends' replies do not fit together\r\n";
  }
  out.append(relay_.chunks, text_);
}

bool MemcachedTextDialect::render_values(const Join& join) {
  struct Reader {
    wire::ValueCursor cursor;
    wire::ValueBlock block;
    bool has_block;
  };
  std::vector<Reader> readers;
  for (const Fragment& fragment : join.memory.fragments) {
    Reader& reader = readers.emplace_back(
        Reader{.cursor = wire::ValueCursor(fragment.reply), .block = {}, .has_block = false});
    reader.has_block = reader.cursor.next(reader.block);
  }
  std::string_view keys = join.memory.keys;
  for (size_t i = 0; i < join.memory.order.size(); ++i) {
    const std::string_view key = keys.substr(0, join.memory.key_sizes[i]);
    keys.remove_prefix(key.size());
    Reader& reader = readers[join.memory.order[i]];
    if (!reader.has_block || reader.block.key != key) continue;  // a miss
    text_.append(reader.block.bytes);
    reader.has_block = reader.cursor.next(reader.block);
  }
  for (const Reader& reader : readers) {
    if (reader.has_block) return false;
    if (reader.cursor.rest() == "END\r\n") continue;
    text_ = reader.cursor.rest();  // an error in place of the END
    return true;
  }
  text_.append("END\r\n");
  return true;
}

bool MemcachedTextDialect::render_stats(std::string_view topic,
                                        const std::vector<std::string_view>& replies) {
  const bool all_list = std::ranges::all_of(replies, [](std::string_view reply) {
    const wire::TextReplyKind kind = wire::classify_text_reply(reply);
    return kind == wire::TextReplyKind::kStats || kind == wire::TextReplyKind::kEnd;
  });
  if (!all_list) {  // "stats detail on": OK
    text_ = telling_reply(replies);
    return true;
  }
  StatsSum sum(topic);
  PrefixSum prefixes;
  for (std::string_view rest : replies) {
    while (!rest.empty() && rest != "END\r\n") {
      const std::string_view line = rest.substr(0, rest.find("\r\n"));
      rest.remove_prefix(line.size() + 2);
      if (prefixes.add(line)) continue;
      constexpr std::string_view kStat = "STAT ";
      const size_t space = line.find(' ', kStat.size());
      if (!line.starts_with(kStat) || space == std::string_view::npos) {
        text_.assign(line).append("\r\n");  // an error
        return wire::classify_text_reply(line) == wire::TextReplyKind::kError;
      }
      sum.add(line.substr(kStat.size(), space - kStat.size()), line.substr(space + 1));
    }
  }
  for (const auto& line : sum.lines()) {
    text_.append("STAT ").append(line.name).append(1, ' ').append(line.value).append("\r\n");
  }
  prefixes.append(text_);
  text_.append("END\r\n");
  return true;
}

}  // namespace quorate::relay
