#include "proxy/admin/http_server.h"

#ifdef QUORATE_LLHTTP
#include <llhttp.h>
#else
#include <http_parser.h>
#endif

#include <algorithm>
#include <chrono>
#include <ctime>
#include <utility>
#include <vector>

#include "backends/tls/profile.h"
#include "consensus/base/assert.h"
#include "consensus/base/limits.h"
#include "consensus/base/release.h"
#include "consensus/base/text.h"
#include "consensus/base/time.h"
#include "proxy/common/clock.h"

namespace quorate::admin {

namespace {

// llhttp is the successor of http_parser, which nobody maintains. Debian 12 has only http_parser.
// parse() returns the number of bytes that it has read, or nullopt if they are not HTTP. It stops
// where a callback returns pause_parser(), and the next call goes on there.
#ifdef QUORATE_LLHTTP
using Parser = llhttp_t;
using ParserCallbacks = llhttp_settings_t;

void init_parser(Parser& parser, const ParserCallbacks& callbacks) {
  llhttp_init(&parser, HTTP_REQUEST, &callbacks);
}
int pause_parser(Parser&) { return HPE_PAUSED; }
bool keeps_alive(const Parser& parser) { return llhttp_should_keep_alive(&parser) != 0; }
const char* method_of(const Parser& parser) {
  return llhttp_method_name(static_cast<llhttp_method>(parser.method));
}

std::optional<size_t> parse(Parser& parser, const ParserCallbacks&, std::string_view bytes) {
  llhttp_resume(&parser);
  const llhttp_errno error = llhttp_execute(&parser, bytes.data(), bytes.size());
  if (error == HPE_PAUSED) return static_cast<size_t>(llhttp_get_error_pos(&parser) - bytes.data());
  return error == HPE_OK ? std::optional(bytes.size()) : std::nullopt;
}
#else
using Parser = http_parser;
using ParserCallbacks = http_parser_settings;

void init_parser(Parser& parser, const ParserCallbacks&) {
  http_parser_init(&parser, HTTP_REQUEST);
}
int pause_parser(Parser& parser) {
  http_parser_pause(&parser, 1);
  return 0;
}
bool keeps_alive(const Parser& parser) { return http_should_keep_alive(&parser) != 0; }
const char* method_of(const Parser& parser) {
  return http_method_str(static_cast<http_method>(parser.method));
}

std::optional<size_t> parse(Parser& parser, const ParserCallbacks& callbacks,
                            std::string_view bytes) {
  http_parser_pause(&parser, 0);
  const size_t parsed = http_parser_execute(&parser, &callbacks, bytes.data(), bytes.size());
  const http_errno error = HTTP_PARSER_ERRNO(&parser);
  return error == HPE_OK || error == HPE_PAUSED ? std::optional(parsed) : std::nullopt;
}
#endif

constexpr io::HandshakeLimits kAdminHandshakes{.max = limits::kAdminConnections,
                                               .timeout = std::chrono::seconds(10)};
constexpr std::string_view kOnlyHttps =
    "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: 40\r\n"
    "Connection: close\r\n\r\nThis port speaks only TLS: use https://\n";
static_assert(kOnlyHttps.ends_with(kOnlyTls) && kOnlyTls.size() == 40);

std::string_view reason(int status) {
  switch (status) {
    case 200: return "OK";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 409: return "Conflict";
    case 413: return "Payload Too Large";
    case 503: return "Service Unavailable";
    case 504: return "Gateway Timeout";
    default: return "Error";
  }
}

/// Returns the CPU time that the calling thread has used since it started. It stands still while
/// the thread waits.
base::Duration thread_time() {
  timespec used{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return std::chrono::seconds(used.tv_sec) + std::chrono::nanoseconds(used.tv_nsec);
}

void note_destination(io::Stream& stream, HttpRequest& request) {
  sockaddr_in6 own{};
  auto* address = reinterpret_cast<sockaddr*>(&own);
  int size = sizeof own;
  char text[INET6_ADDRSTRLEN] = {};
  if (uv_tcp_getsockname(reinterpret_cast<uv_tcp_t*>(stream.handle()), address, &size) != 0) return;
  uv_ip_name(address, text, sizeof text);
  request.to = text;
  request.to_port = ntohs(own.sin6_port);  // IPv4 has its port at the same place
}

}  // namespace

struct HttpServer::Connection {
  uint64_t id = 0;
  io::Stream* stream = nullptr;
  Parser parser{};
  HttpRequest request;
  std::string url;
  std::string header_name;
  std::string header_value;
  bool has_value = false;   // true also for an empty value
  size_t received = 0;      // bytes of the current request
  size_t header_bytes = 0;  // of its headers
  bool complete = false;    // parsing pauses while a request waits for its response
  bool keep_alive = false;
  std::string tls_scope;  // Profile::ticket_scope() of the handshake; empty without TLS
  std::optional<tls::Certificate> certificate;
  std::string unparsed;
  std::string output;

  /// Returns false if the headers are too long. llhttp has no such bound of its own.
  bool count_header_bytes(size_t count) {
    header_bytes += count;
    return header_bytes <= limits::kAdminRequestBytes;
  }
  void finish_header() {
    if (std::exchange(has_value, false)) {
      // A repeated header is a list (RFC 9110, 5.3): a second Host does not hide the first.
      const auto [header, is_new] = request.headers.try_emplace(base::lower(header_name));
      header->second.append(is_new ? "" : ", ").append(header_value);
    }
    header_name.clear();
    header_value.clear();
  }
  void begin_request() {
    base::release(request.body);
    request = {};
    url.clear();
    header_name.clear();
    header_value.clear();
    has_value = false;
    received = header_bytes = 0;
    complete = false;
  }

  /// Returns the most bytes that the current request may have.
  size_t limit() const {
    const bool has_report = parser.method == HTTP_POST && url == "/api/v1/drills";
    return limits::kAdminRequestBytes + (has_report ? limits::kMaxReportBytes : 0);
  }

  static Connection& of(Parser* parser) { return *static_cast<Connection*>(parser->data); }
  static const ParserCallbacks& callbacks();
};

const ParserCallbacks& HttpServer::Connection::callbacks() {
  static const ParserCallbacks settings = [] {
    ParserCallbacks hooks{};
    hooks.on_url = [](Parser* source, const char* at, size_t length) {
      of(source).url.append(at, length);
      return 0;
    };
    hooks.on_header_field = [](Parser* source, const char* at, size_t length) {
      Connection& connection = of(source);
      if (connection.has_value) connection.finish_header();
      connection.header_name.append(at, length);
      return connection.count_header_bytes(length) ? 0 : -1;
    };
    hooks.on_header_value = [](Parser* source, const char* at, size_t length) {
      of(source).has_value = true;
      of(source).header_value.append(at, length);
      return of(source).count_header_bytes(length) ? 0 : -1;
    };
    hooks.on_headers_complete = [](Parser* source) {
      of(source).finish_header();
      return 0;
    };
    hooks.on_body = [](Parser* source, const char* at, size_t length) {
      of(source).request.body.append(at, length);
      return 0;
    };
    hooks.on_message_complete = [](Parser* source) {
      Connection& connection = of(source);
      connection.complete = true;
      connection.keep_alive = keeps_alive(*source);
      return pause_parser(*source);
    };
    return hooks;
  }();
  return settings;
}

HttpServer::HttpServer(uv_loop_t* loop, io::ReadBuffer& buffer, Handler handler)
    : loop_(loop),
      buffer_(buffer),
      handler_(std::move(handler)),
      handshakes_(loop, tls::Party::kAdmin, kAdminHandshakes) {}

HttpServer::~HttpServer() { ASSERT(connections_.empty() && listener_ == nullptr); }

void HttpServer::set_tls(tls::Choice choice) {
  tls_ = std::move(choice);
  drop_outdated();
}

int HttpServer::listen(int descriptor) {
  listener_ = new uv_tcp_t;
  uv_tcp_init(loop_, listener_);
  listener_->data = this;
  const int status = uv_tcp_open(listener_, descriptor);
  if (status != 0) return status;
  return uv_listen(reinterpret_cast<uv_stream_t*>(listener_), 64,
                   [](uv_stream_t* handle, int error) {
                     if (error == 0) static_cast<HttpServer*>(handle->data)->accept();
                   });
}

void HttpServer::stop_listening() {
  if (listener_ == nullptr) return;
  uv_close(reinterpret_cast<uv_handle_t*>(std::exchange(listener_, nullptr)),
           [](uv_handle_t* handle) { delete reinterpret_cast<uv_tcp_t*>(handle); });
}

void HttpServer::wind_down() {
  stop_listening();
  winds_down_ = true;
  drop_outdated();
}

bool HttpServer::is_outdated(const Connection& connection) const {
  return winds_down_ || (tls_ && connection.tls_scope.empty()) ||
         (connection.certificate && !has_valid_certificate(connection));
}

bool HttpServer::has_valid_certificate(const Connection& connection) const {
  return connection.certificate && tls_ && connection.tls_scope == tls_.profile->ticket_scope() &&
         common::calendar_now() <= connection.certificate->not_after;
}

/// The other outdated connections close after their next response.
void HttpServer::drop_outdated() {
  std::vector<Connection*> idle;
  for (const auto& [id, connection] : connections_) {
    const bool is_between_requests = connection->received == 0 && connection->unparsed.empty() &&
                                     !connection->stream->is_writing();
    if (is_outdated(*connection) && connection->keep_alive && is_between_requests)
      idle.push_back(connection.get());
  }
  for (Connection* connection : idle) drop(*connection);
}

void HttpServer::close() {
  stop_listening();
  handshakes_.close();
  timer_.close();
  while (!connections_.empty()) drop(*connections_.begin()->second);
}

void HttpServer::accept() {
  io::Stream* stream = io::Stream::tcp(loop_, *this, buffer_);
  if (uv_accept(reinterpret_cast<uv_stream_t*>(listener_), stream->handle()) != 0) {
    return stream->close();
  }
  stream->tune(0);
  if (!tls_) return admit(*stream, {}, {});
  handshakes_.accept(
      *stream, tls_, kOnlyHttps,
      [this, scope = tls_.profile->ticket_scope()](io::Stream& secured, const tls::Peer& peer) {
        admit(secured, scope, peer.certificate);
      });
}

void HttpServer::admit(io::Stream& stream, std::string tls_scope,
                       std::optional<tls::Certificate> certificate) {
  if (connections_.size() >= limits::kAdminConnections) make_room();
  auto connection = std::make_unique<Connection>();
  connection->id = ++last_id_;
  connection->stream = &stream;
  connection->tls_scope = std::move(tls_scope);
  connection->certificate = std::move(certificate);
  init_parser(connection->parser, Connection::callbacks());
  connection->parser.data = connection.get();
  stream.owner = connection.get();
  connections_.emplace(connection->id, std::move(connection));
  stream.want_reading(true);
}

/// Closes the oldest idle connection. If no connection is idle, closes the oldest connection, whose
/// client may have stopped reading.
void HttpServer::make_room() {
  const auto idle = std::ranges::find_if(connections_, [](const auto& entry) {
    return !entry.second->complete && !entry.second->stream->is_writing();
  });
  drop(*(idle != connections_.end() ? idle : connections_.begin())->second);
}

/// One long request is read at a time, so that anonymous clients cannot hold a report's size for
/// each connection. The newer request wins, because the older one may have stalled.
void HttpServer::drop_other_long_request(const Connection& connection) {
  const auto other = std::ranges::find_if(connections_, [&](const auto& entry) {
    return entry.first != connection.id && entry.second->received > limits::kAdminRequestBytes;
  });
  if (other != connections_.end()) drop(*other->second);
}

/// Clients that do not read must not hold a large page for each of their connections. The newest
/// connections keep their responses.
void HttpServer::drop_unread_responses() {
  constexpr size_t kMaxUnreadBytes = size_t{32} << 20;
  std::vector<Connection*> beyond;
  size_t bytes = 0;
  for (auto entry = connections_.rbegin(); entry != connections_.rend(); ++entry) {
    Connection& connection = *entry->second;
    if (bytes > kMaxUnreadBytes && !connection.output.empty()) beyond.push_back(&connection);
    bytes += connection.output.size();
  }
  for (Connection* connection : beyond) drop(*connection);
}

void HttpServer::drop(Connection& connection) {
  scheduler_.remove(connection.id);
  connection.stream->close();
  connections_.erase(connection.id);
}

void HttpServer::on_read(io::Stream& stream, const char* bytes, size_t count) {
  auto& connection = *static_cast<Connection*>(stream.owner);
  connection.unparsed.append(bytes, count);
  const bool waits = connection.complete || stream.is_writing();
  if (waits && connection.unparsed.size() > limits::kAdminRequestBytes) return drop(connection);
  dispatch(connection);
}

void HttpServer::on_end(io::Stream& stream, int) { drop(*static_cast<Connection*>(stream.owner)); }

void HttpServer::on_written(io::Stream& stream, size_t) {
  auto& connection = *static_cast<Connection*>(stream.owner);
  if (connection.output.empty()) return dispatch(connection);  // TLS has sent bytes of its own
  base::release(connection.output);
  if (!connection.keep_alive) return drop(connection);
  dispatch(connection);
}

// Parses one request and calls the handler. The next request waits until the response is sent.
void HttpServer::dispatch(Connection& connection) {
  if (connection.complete || connection.stream->is_writing() || connection.unparsed.empty()) return;
  const auto parsed = parse(connection.parser, Connection::callbacks(), connection.unparsed);
  if (!parsed || connection.parser.upgrade != 0) return drop(connection);
  connection.received += *parsed;
  if (connection.received > connection.limit()) return drop(connection);
  if (connection.received > limits::kAdminRequestBytes) drop_other_long_request(connection);
  connection.unparsed.erase(0, *parsed);
  if (!connection.complete) return;

  HttpRequest& request = connection.request;
  request.method = method_of(connection.parser);
  request.from = connection.stream->peer_ip("?");
  note_destination(*connection.stream, request);
  if (has_valid_certificate(connection)) request.certificate = connection.certificate;
  const size_t question = connection.url.find('?');
  request.path = connection.url.substr(0, question);
  if (question != std::string::npos) request.query = connection.url.substr(question + 1);
  if ((request.method == "GET" || request.method == "HEAD") && request.path != "/livez") {
    scheduler_.add(connection.id, request.path);
    return give_turn();
  }
  handler_(request,
           [this, id = connection.id](const HttpResponse& response) { respond(id, response); });
}

void HttpServer::give_turn() {
  if (const std::optional<uint64_t> turn = scheduler_.begin(common::monotonic_now())) {
    handler_(connections_.at(*turn)->request,
             [this, id = *turn, began = thread_time()](const HttpResponse& response) {
               respond(id, response);
               scheduler_.end(id, thread_time() - began, common::monotonic_now());
               set_timer();
             });
  }
  set_timer();
}

void HttpServer::set_timer() {
  const base::Instant deadline = scheduler_.next_deadline();
  if (deadline == base::kNever) return;
  // With 0 ms, libuv may run the timer again before it reads any socket.
  constexpr base::Duration kSoonest = std::chrono::milliseconds(1);
  timer_.start(std::max(deadline - common::monotonic_now(), kSoonest), [this] { give_turn(); });
}

void HttpServer::respond(uint64_t connection_id, const HttpResponse& response) {
  drop_unread_responses();
  const auto found = connections_.find(connection_id);
  if (found == connections_.end()) return;
  Connection& connection = *found->second;
  if (!connection.complete) return;
  if (is_outdated(connection)) connection.keep_alive = false;
  const bool head = connection.request.method == "HEAD";
  connection.output = "HTTP/1.1 " + std::to_string(response.status) + " ";
  connection.output.append(reason(response.status)).append("\r\nContent-Type: ");
  connection.output.append(response.content_type).append("\r\nContent-Length: ");
  connection.output.append(std::to_string(response.body.size()));
  connection.output.append("\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff");
  connection.output.append("\r\nContent-Security-Policy: ").append(response.policy);
  connection.output.append("\r\nX-Frame-Options: DENY\r\nReferrer-Policy: same-origin");
  connection.output.append("\r\nCross-Origin-Resource-Policy: same-origin");
  connection.output.append(connection.keep_alive ? "\r\n\r\n" : "\r\nConnection: close\r\n\r\n");
  if (!head) connection.output.append(response.body);
  connection.begin_request();
  const uv_buf_t buffer =
      uv_buf_init(connection.output.data(), static_cast<unsigned>(connection.output.size()));
  if (connection.stream->start_write(&buffer, 1, false) != 0) drop(connection);
}

}  // namespace quorate::admin
