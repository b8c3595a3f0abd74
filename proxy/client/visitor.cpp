#include "proxy/client/visitor.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <utility>

#include "backends/redis/handshake.h"
#include "consensus/base/assert.h"
#include "proxy/client/endpoints.h"

namespace quorate::client {

// Freed when its timer is closed, so a callback that ends the visit does not free it.
struct Visitor::Visit {
  struct Question {
    size_t count;
    OnReplies on_replies;
  };

  Visitor* visitor;
  VisitId id;
  link::ReplyFramer framer;
  OnFailure on_failure;
  uv_timer_t timer{};
  io::Stream* stream = nullptr;
  bool cannot_write = false;
  std::string unsent;
  std::deque<Question> questions;
  OnBytes on_reply;
  OnBytes on_bytes;
  std::string unread;
  std::string reply;  // the pieces of the current reply
  Replies replies;    // the replies to the first question
  size_t held = 0;    // the bytes in `reply` and `replies`
  size_t max_held = kMaxVisitBytes;
};

Visitor::Visitor(uv_loop_t* loop, io::ReadBuffer& buffer)
    : loop_(loop), dialer_(loop, *this, buffer) {}

Visitor::~Visitor() { ASSERT(visits_.empty()); }

VisitId Visitor::open(const relay::BackendPlan& server, link::Flavor flavor, base::Duration timeout,
                      OnFailure on_failure) {
  const VisitId id{++last_id_};
  auto* visit = new Visit{this, id, link::ReplyFramer(flavor), std::move(on_failure)};
  visits_[id] = visit;
  uv_timer_init(loop_, &visit->timer);
  visit->timer.data = visit;
  fail_after(*visit, timeout);
  dialer_.dial_backend(
      endpoint_of(server), timeout,
      [this, id](io::Stream* stream, const std::string& why) { on_dialed(id, stream, why); });
  return id;
}

VisitId Visitor::open_redis(const relay::BackendPlan& server, base::Duration timeout,
                            OnFailure on_failure) {
  const VisitId id = open(server, link::Flavor::kResp2, timeout, std::move(on_failure));
  const link::Greeting greeting =
      redis::greeting(link::Flavor::kResp2, {.user = server.user, .password = server.password});
  ask(id, greeting.bytes, greeting.replies, [this, id](const Replies& replies) {
    for (const std::string& reply : replies) {
      const auto verdict = redis::judge_greeting_reply(link::Flavor::kResp2, reply);
      if (!verdict.refusal.empty()) return fail(*find(id), verdict.refusal);
    }
  });
  return id;
}

void Visitor::ask(VisitId id, std::string_view requests, size_t count, OnReplies on_replies) {
  ASSERT(count > 0);
  Visit* visit = find(id);
  if (visit == nullptr) return;
  visit->questions.push_back({count, std::move(on_replies)});
  visit->unsent.append(requests);
  write(*visit);
}

void Visitor::listen(VisitId id, OnBytes on_reply) {
  if (Visit* visit = find(id)) visit->on_reply = std::move(on_reply);
}

void Visitor::listen_to_bytes(VisitId id, OnBytes on_bytes) {
  if (Visit* visit = find(id)) visit->on_bytes = std::move(on_bytes);
}

void Visitor::set_max_bytes(VisitId id, size_t bytes) {
  if (Visit* visit = find(id)) visit->max_held = bytes;
}

void Visitor::set_timeout(VisitId id, base::Duration timeout) {
  Visit* visit = find(id);
  if (visit != nullptr && !visit->cannot_write) fail_after(*visit, timeout);
}

void Visitor::end(VisitId id) {
  Visit* visit = find(id);
  if (visit == nullptr) return;
  visits_.erase(id);
  if (visit->stream != nullptr) visit->stream->close();
  uv_close(reinterpret_cast<uv_handle_t*>(&visit->timer),
           [](uv_handle_t* handle) { delete static_cast<Visit*>(handle->data); });
}

void Visitor::close() {
  dialer_.close();
  while (!visits_.empty()) end(visits_.begin()->first);
}

Visitor::Visit* Visitor::find(VisitId id) const {
  const auto found = visits_.find(id);
  return found != visits_.end() ? found->second : nullptr;
}

void Visitor::fail(Visit& visit, const std::string& why) {
  end(visit.id);
  visit.on_failure(why);
}

void Visitor::fail_after(Visit& visit, base::Duration wait) {
  const auto ms = std::chrono::ceil<std::chrono::milliseconds>(wait).count();
  uv_update_time(visit.timer.loop);
  uv_timer_start(
      &visit.timer,
      [](uv_timer_t* timer) {
        auto& late = *static_cast<Visit*>(timer->data);
        late.visitor->fail(late, late.cannot_write ? "cannot write" : "no answer in time");
      },
      static_cast<uint64_t>(std::max<int64_t>(ms, 0)), 0);
}

void Visitor::on_dialed(VisitId id, io::Stream* stream, const std::string& why) {
  Visit* visit = find(id);
  if (visit == nullptr) {
    if (stream != nullptr) stream->close();
    return;
  }
  if (stream == nullptr) return fail(*visit, why);
  visit->stream = stream;
  stream->owner = visit;
  stream->tune(0);
  stream->want_reading(true);
  write(*visit);
}

void Visitor::write(Visit& visit) {
  if (visit.stream == nullptr || visit.stream->is_writing() || visit.unsent.empty()) return;
  std::string bytes = std::exchange(visit.unsent, {});
  uv_buf_t buffer = uv_buf_init(bytes.data(), static_cast<unsigned>(bytes.size()));
  const ssize_t written = visit.stream->try_write(&buffer, 1);
  if (written >= 0) {
    buffer = uv_buf_init(buffer.base + written, static_cast<unsigned>(buffer.len - written));
    if (buffer.len == 0 || visit.stream->start_write(&buffer, 1, true) == 0) return;
  }
  visit.cannot_write = true;
  fail_after(visit, {});
}

void Visitor::on_written(io::Stream& stream, size_t) { write(*static_cast<Visit*>(stream.owner)); }

void Visitor::on_end(io::Stream& stream, int status) {
  fail(*static_cast<Visit*>(stream.owner), why_server_ended(stream, status));
}

void Visitor::on_read(io::Stream& stream, const char* bytes, size_t count) {
  auto& visit = *static_cast<Visit*>(stream.owner);
  const std::string input = std::move(visit.unread.append(bytes, count));
  visit.unread.clear();
  visit.framer.begin_bytes(input.data(), input.data() + input.size());
  while (is_open(visit.id)) {
    if (visit.on_bytes && visit.questions.empty()) {
      if (!visit.framer.unread().empty()) visit.on_bytes(visit.framer.unread());
      return;
    }
    link::ReplyPiece piece;
    const link::ReadResult result = visit.framer.scan_piece(piece, false);
    if (result == link::ReadResult::kPiece) {
      take(visit, piece);
      continue;
    }
    visit.unread = visit.framer.unread();
    if (result == link::ReadResult::kBroken || visit.unread.size() > kMaxVisitBytes) {
      fail(visit, "breaks the protocol");
    }
    return;
  }
}

void Visitor::take(Visit& visit, const link::ReplyPiece& piece) {
  visit.held += piece.size;
  if (visit.held > visit.max_held) return fail(visit, "sends a reply that is too long");
  visit.reply.append(piece.view());
  if (!piece.last) return;
  std::string reply = std::exchange(visit.reply, {});
  if (visit.questions.empty()) {
    visit.held = 0;
    return visit.on_reply ? visit.on_reply(reply) : fail(visit, "sends a reply to no request");
  }
  visit.replies.push_back(std::move(reply));
  if (visit.replies.size() < visit.questions.front().count) return;
  const OnReplies on_replies = std::move(visit.questions.front().on_replies);
  visit.questions.pop_front();
  visit.held = 0;
  on_replies(std::exchange(visit.replies, {}));
}

}  // namespace quorate::client
