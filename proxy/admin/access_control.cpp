#include "proxy/admin/access_control.h"

#include <fmt/format.h>

#include <algorithm>

#include "backends/tls/profile.h"
#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "proxy/admin/audit.h"
#include "proxy/admin/token.h"
#include "proxy/config/address.h"
#include "proxy/config/choices.h"
#include "proxy/config/host_pattern.h"

namespace quorate::admin {

namespace {

/// How far the time in a signature may be from this host's clock.
constexpr uint64_t kSignatureSeconds = 300;

std::string_view authorization_of(const HttpRequest& request) {
  const auto header = request.headers.find("authorization");
  if (header == request.headers.end()) return {};
  return header->second;
}

std::optional<uint64_t> time_of_signature(std::string_view authorization) {
  if (!authorization.starts_with(kSigned)) return std::nullopt;
  authorization.remove_prefix(kSigned.size());
  return base::parse_integer<uint64_t>(base::cut_at(authorization, ' '));
}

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

std::optional<Operator> AccessControl::operator_of_certificate(const HttpRequest& request) const {
  const auto site = request.headers.find("sec-fetch-site");
  if (site != request.headers.end() && site->second != "same-origin") return std::nullopt;
  if (!request.certificate || !settings_.tls) return std::nullopt;
  const tls::Certificate& certificate = *request.certificate;
  const bool takes_san =
      settings_.tls.profile->options().user_from == tls::UserFrom::kAlternativeName;
  const auto proves = [&](const std::string& name) {
    if (name.empty()) return false;
    if (!takes_san) return certificate.common_name == name;
    return std::ranges::contains(certificate.dns_names, name) ||
           std::ranges::contains(certificate.other_names, name);
  };
  for (const std::string& name : settings_.operators) {
    if (proves(name)) return Operator{name, true};
  }
  for (const config::OperatorSettings& one : settings_.operators_with_roles) {
    if (one.token.empty() && proves(one.name)) return Operator{one.name, true, one.role};
  }
  return std::nullopt;
}

std::optional<Operator> AccessControl::operator_of_token(const HttpRequest& request,
                                                         std::optional<uint64_t> signed_at) const {
  const std::string head =
      request.method + ' ' + request.path + (request.query.empty() ? "" : "?") + request.query;
  for (const config::OperatorSettings& one : settings_.operators_with_roles) {
    for (const std::string& token : config::tokens_in(one.token)) {
      const std::string right = signed_at
                                    ? signed_authorization(token, *signed_at, head, request.body)
                                    : "Bearer " + token;
      if (same_token(authorization_of(request), right)) return Operator{one.name, true, one.role};
    }
  }
  return std::nullopt;
}

std::optional<Operator> AccessControl::authenticate(const HttpRequest& request,
                                                    const std::string& token,
                                                    uint64_t unix_seconds) {
  auto certified = operator_of_certificate(request);
  if (certified && certified->role == config::OperatorRole::kAll) return certified;
  const std::string_view given = authorization_of(request);
  // The token has 256 random bits, so guesses need no delay.
  if (same_token(given, "Bearer " + token) ||
      same_token(given, authorization_for(token, request.to, request.to_port))) {
    constexpr size_t kLongestUser = 100;
    const auto user = request.headers.find("quorate-user");
    if (user == request.headers.end()) return Operator{"token"};
    const std::string word = user->second.substr(0, user->second.find(' '));
    return Operator{"token:" + base::printable(word, kLongestUser)};
  }
  const std::optional<uint64_t> signed_at = time_of_signature(given);
  if (auto named = operator_of_token(request, signed_at)) {
    const uint64_t time = signed_at.value_or(unix_seconds);
    if (std::max(time, unix_seconds) - std::min(time, unix_seconds) <= kSignatureSeconds)
      return named;
    refusals_.add("token", request.from,
                  "the signature of " + named->name + " is too old, or the clocks differ");
    return std::nullopt;
  }
  if (certified) return certified;
  if (request.certificate) {
    refusals_.add("operator", request.from,
                  request.certificate->subject + " may not use " + request.path);
  } else {
    refusals_.add("token", request.from, "no valid token for " + request.path);
  }
  return std::nullopt;
}

std::string AccessControl::refuse_role(const HttpRequest& request, const Operator& who,
                                       config::OperatorRole needed, std::string_view what) {
  std::string why = fmt::format("{} has the role {}, but {} needs the role {}", who.name,
                                config::choice_text(who.role), what, config::choice_text(needed));
  const auto record = request.method == "POST" ? audit_request(request, who.name) : std::nullopt;
  refusals_.add("role", request.from,
                why + ": " + (record ? without_logins(record->what) : request.path));
  return why;
}

}  // namespace quorate::admin
