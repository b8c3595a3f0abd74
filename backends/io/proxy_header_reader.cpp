#include "backends/io/proxy_header_reader.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

namespace quorate::io {

void ProxyHeaderReader::set_limits(uint32_t max_connections, base::Duration timeout) {
  max_connections_ = std::max(max_connections, 1U);
  timeout_ms_ = static_cast<uint64_t>(timeout / std::chrono::milliseconds(1));
}

void ProxyHeaderReader::accept(Stream& stream, Done done, Failed failed) {
  constexpr uint64_t kBetweenTicksMs = 100;
  if (timer_ == nullptr) {
    uv_timer_init(loop_, timer_ = new uv_timer_t);
    timer_->data = this;
  }
  while (connections_.size() >= max_connections_)
    fail(connections_.front(), "too many connections wait for their PROXY protocol header");
  connections_.push_back({&stream, std::move(done), std::move(failed), uv_now(loop_)});
  connections_.back().self = std::prev(connections_.end());
  stream.owner = &connections_.back();
  stream.set_listener(*this);
  stream.want_reading(true);
  if (uv_is_active(reinterpret_cast<uv_handle_t*>(timer_)) != 0) return;
  uv_timer_start(
      timer_, [](uv_timer_t* timer) { static_cast<ProxyHeaderReader*>(timer->data)->tick(); },
      kBetweenTicksMs, kBetweenTicksMs);
}

void ProxyHeaderReader::close() {
  while (!connections_.empty()) drop(connections_.front());
  if (timer_ == nullptr) return;
  uv_close(reinterpret_cast<uv_handle_t*>(std::exchange(timer_, nullptr)),
           [](uv_handle_t* gone) { delete reinterpret_cast<uv_timer_t*>(gone); });
}

void ProxyHeaderReader::on_read(Stream& stream, const char* bytes, size_t count) {
  using Status = wire::ProxyHeaderParser::Status;
  auto& connection = *static_cast<Connection*>(stream.owner);
  std::string_view rest(bytes, count);
  const Status status = connection.parser.feed(rest);
  if (status == Status::kIncomplete) return;
  if (status == Status::kMalformed) {
    return fail(
        connection,
        "this address is in proxy_protocol_from, and has sent no valid PROXY protocol header");
  }
  const std::string early(rest);  // deliver() writes to the buffer that has `rest`
  const Connection finished = std::move(connection);
  connections_.erase(finished.self);
  stream.want_reading(false);
  stream.owner = nullptr;
  stream.set_listener(next_);
  finished.done(stream, finished.parser.client());
  stream.deliver(early);
}

void ProxyHeaderReader::on_end(Stream& stream, int) {
  drop(*static_cast<Connection*>(stream.owner));
}

void ProxyHeaderReader::fail(Connection& connection, std::string_view why) {
  connection.failed(*connection.stream, why);
  drop(connection);
}

void ProxyHeaderReader::drop(Connection& connection) {
  connection.stream->close();
  connections_.erase(connection.self);
}

void ProxyHeaderReader::tick() {
  while (!connections_.empty() && uv_now(loop_) - connections_.front().accepted_ms >= timeout_ms_)
    fail(connections_.front(), "no PROXY protocol header has arrived within handshake_timeout");
  if (connections_.empty()) uv_timer_stop(timer_);
}

}  // namespace quorate::io
