// What an inspection says about the TLS of a server.
#include <fmt/chrono.h>
#include <fmt/format.h>

#include <ctime>
#include <string>

#include "consensus/base/error.h"
#include "proxy/client/blocking_socket.h"
#include "proxy/client/endpoints.h"
#include "proxy/control/inspection/io/inspect_backend.h"

namespace quorate::control {
namespace {

bool shakes_hands(config::Address address, base::Duration timeout) {
  address.tls = client::unverified_tls();
  const auto socket = client::BlockingSocket::connect(address, timeout);
  return socket.ok() || base::tells_of(socket.error().text, base::ErrorKind::kTlsCertificate);
}

bool answers_in_plain_text(config::Address address, base::Duration timeout) {
  address.tls = {};
  auto socket = client::BlockingSocket::connect(address, timeout);
  std::string first;
  // Both protocols reply with text, if only with an error. An alert begins with a control byte.
  return socket.ok() && !socket.value().send("PING\r\n") && !socket.value().receive(1, first) &&
         first[0] > ' ';
}

std::string advice_on_tls(const config::Address& address, base::Duration timeout) {
  if (address.tls) {
    return answers_in_plain_text(address, timeout)
               ? "the server has no TLS on this port: name its TLS port, or set tls = \"none\""
               : "";
  }
  return !answers_in_plain_text(address, timeout) && shakes_hands(address, timeout)
             ? "the server has TLS on this port: set backend_tls"
             : "";
}

}  // namespace

/// A server that has not answered in time would not answer further questions either.
void add_advice_on_tls(const config::Address& address, base::Duration timeout, Inspection& found) {
  const bool is_silent =
      !address.tls && base::tells_of(found.problem, base::ErrorKind::kNoAnswerWithin);
  if (found.ok() || !found.version.empty() || is_silent) return;
  const std::string advice = advice_on_tls(address, timeout);
  if (!advice.empty()) found.problem += "; " + advice;
}

std::string tls_text(const tls::Peer& peer) {
  if (peer.version.empty()) return "-";
  const std::string agreed = peer.version + " " + peer.cipher;
  if (!peer.certificate) return agreed + ", not verified";
  const std::time_t expiry = peer.certificate->not_after.time_since_epoch().count();
  return fmt::format("{}, expires {:%F}", agreed, fmt::gmtime(expiry));
}

}  // namespace quorate::control
