// HttpServer: the admin port. Serves HTTP/1.1, or HTTPS, on the control loop.
// The handler gets a whole request and responds now or later. The server is small on purpose:
// responses are sent in order and never chunked, and all input has a size limit. GET requests wait
// for their turn (request_scheduler.h).
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "backends/io/stream.h"
#include "backends/io/tls_acceptor.h"
#include "backends/tls/certificate.h"
#include "backends/tls/choice.h"
#include "proxy/admin/request_scheduler.h"
#include "proxy/common/timer.h"

namespace quorate::admin {

/// The body of the response 400 to a plain request at a port with TLS.
inline constexpr std::string_view kOnlyTls = "This port speaks only TLS: use https://\n";

struct HttpRequest {
  std::string method;                          ///< "GET"
  std::string path;                            ///< "/metrics", without the query
  std::string query;                           ///< "verbose"
  std::map<std::string, std::string> headers;  ///< names in lower case
  std::string body;
  std::string from;  ///< the client's IP address
  std::string to;    ///< the IP address to which the client has connected
  uint16_t to_port = 0;
  /// The client's certificate, if the present CAs have verified it and it has not expired since.
  std::optional<tls::Certificate> certificate{};
};

struct HttpResponse {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body;
  /// The Content-Security-Policy; a string literal.
  std::string_view policy = "default-src 'none'; frame-ancestors 'none'";
};

/// Sends the response. May be called later, but only once. Does nothing if the client has gone.
using Respond = std::function<void(HttpResponse)>;
using Handler = std::function<void(const HttpRequest&, Respond)>;

class HttpServer : public io::Stream::Listener {
 public:
  HttpServer(uv_loop_t* loop, io::ReadBuffer& buffer, Handler handler);
  ~HttpServer() override;

  /// Applies to new connections. With TLS, a plain connection gets at most one more response.
  void set_tls(tls::Choice choice);
  /// Returns 0 or a libuv error.
  int listen(int descriptor);
  /// Accepts no more connections until the next listen(). Open connections stay.
  void stop_listening();
  /// Stops listening, and closes each connection once it has had a response and awaits none.
  void wind_down();
  bool is_unused() const { return connections_.empty() && handshakes_.count() == 0; }
  /// The loop must keep running until the handles are closed.
  void close();

  void on_read(io::Stream& stream, const char* bytes, size_t count) override;
  void on_end(io::Stream& stream, int status) override;
  void on_written(io::Stream& stream, size_t count) override;

 private:
  struct Connection;

  void accept();
  void admit(io::Stream& stream, std::string tls_scope,
             std::optional<tls::Certificate> certificate);
  bool has_valid_certificate(const Connection& connection) const;
  bool is_outdated(const Connection& connection) const;
  void drop_outdated();
  void make_room();
  void drop_other_long_request(const Connection& connection);
  void drop_unread_responses();
  void drop(Connection& connection);
  void dispatch(Connection& connection);
  void give_turn();
  void set_timer();
  void respond(uint64_t connection_id, const HttpResponse& response);

  uv_loop_t* loop_;
  io::ReadBuffer& buffer_;
  Handler handler_;
  tls::Choice tls_;
  io::TlsAcceptor handshakes_;
  uv_tcp_t* listener_ = nullptr;
  common::Timer timer_{loop_};
  bool winds_down_ = false;
  RequestScheduler scheduler_;
  uint64_t last_id_ = 0;
  std::map<uint64_t, std::unique_ptr<Connection>> connections_;
};

}  // namespace quorate::admin
