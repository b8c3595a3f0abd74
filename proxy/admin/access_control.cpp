#include "proxy/admin/access_control.h"

#include <algorithm>
#include <utility>

#include "backends/tls/profile.h"
#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "proxy/admin/token.h"
#include "proxy/config/address.h"
#include "proxy/config/host_pattern.h"

namespace quorate::admin {

namespace {

std::string_view without_port(std::string_view host) {
  const size_t last = host.find_last_not_of("0123456789");
  if (last != std::string_view::npos && host[last] == ':') host = host.substr(0, last);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return host;
}

}  // namespace

bool AccessControl::is_open_page(const HttpRequest& request) const {
  // Health checkers send any Host, and these replies reveal nothing about the pools.
  if (request.path == "/livez" || (request.path == "/readyz" && request.query.empty())) return true;
  // Prometheus may use any name for a non-loopback port, until the operator sets admin.hosts.
  return request.path == "/metrics" && settings_.hosts.empty() &&
         !config::is_loopback(*settings_.listen);
}

bool AccessControl::accepts_host(const HttpRequest& request) {
  const auto header = request.headers.find("host");
  if (header == request.headers.end()) return true;  // a browser always sends Host
  const std::string_view host = without_port(header->second);
  if (is_open_page(request) || config::is_ip_address(host) ||
      config::matches_host({"localhost", settings_.listen->host}, host) ||
      config::matches_host(settings_.hosts, host) ||
      (settings_.tls && settings_.tls.profile->covers(std::string(host)))) {
    return true;
  }
  refusals_.add("host", request.from, "not in admin.hosts: " + header->second);
  return false;
}

bool AccessControl::accepts_origin(const HttpRequest& request) {
  const auto origin = request.headers.find("origin");
  if (origin == request.headers.end()) return true;
  // Without TLS, the scheme is still https behind a server that ends TLS.
  const auto host = request.headers.find("host");
  if (host != request.headers.end() &&
      ((!settings_.tls && base::equal_ignoring_case(origin->second, "http://" + host->second)) ||
       base::equal_ignoring_case(origin->second, "https://" + host->second))) {
    return true;
  }
  refusals_.add("origin", request.from, "sent by a page of another site: " + origin->second);
  return false;
}

std::string AccessControl::operator_in(const HttpRequest& request) const {
  const auto site = request.headers.find("sec-fetch-site");
  if (site != request.headers.end() && site->second != "same-origin") return {};
  if (!request.certificate || !settings_.tls) return {};
  const tls::Certificate& certificate = *request.certificate;
  const bool takes_san =
      settings_.tls.profile->options().user_from == tls::UserFrom::kAlternativeName;
  const auto found = std::ranges::find_if(settings_.operators, [&](const std::string& name) {
    if (!takes_san) return certificate.common_name == name;
    return std::ranges::count(certificate.dns_names, name) != 0 ||
           std::ranges::count(certificate.other_names, name) != 0;
  });
  return found == settings_.operators.end() ? "" : *found;
}

std::optional<Operator> AccessControl::authenticate(const HttpRequest& request,
                                                    const std::string& token) {
  if (std::string name = operator_in(request); !name.empty())
    return Operator{std::move(name), true};
  const auto header = request.headers.find("authorization");
  // The token has 256 random bits, so guesses need no delay.
  if (header != request.headers.end() &&
      (same_token(header->second, "Bearer " + token) ||
       same_token(header->second, authorization_for(token, request.to, request.to_port)))) {
    constexpr size_t kLongestUser = 100;
    const auto user = request.headers.find("quorate-user");
    if (user == request.headers.end()) return Operator{"token"};
    const std::string word = user->second.substr(0, user->second.find(' '));
    return Operator{"token:" + base::printable(word, kLongestUser)};
  }
  if (request.certificate) {
    refusals_.add("operator", request.from,
                  request.certificate->subject + " may not use " + request.path);
  } else {
    refusals_.add("token", request.from, "no valid token for " + request.path);
  }
  return std::nullopt;
}

}  // namespace quorate::admin
