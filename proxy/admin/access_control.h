// AccessControl: decides which requests the admin port answers, and counts the others.
//
// A web page can point its own DNS name at this port and then read the answers (DNS rebinding). The
// browser still sends that name as Host. So Host must be an IP address, "localhost", or a name from
// the configuration or from the port's certificate.
//
// A web page can also send requests to this port under its true name. The browser then names that
// page in Origin. So Origin must be absent, or name this port as Host does.
//
// A browser shows its client certificate also for the page of another site. So a certificate is no
// operator if Sec-Fetch-Site tells of such a page.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/admin/http_server.h"
#include "proxy/common/refusals.h"
#include "proxy/config/settings.h"

namespace quorate::admin {

/// The Authorization of a client that has no token, and asks as the operator of its certificate.
inline constexpr std::string_view kByCertificate = "Certificate";

struct Operator {
  /// A name from [admin]; or "token:" and the unproven name in the header Quorate-User.
  std::string name;
  bool is_named = false;  ///< the name is from [admin], and is proved
  config::OperatorRole role = config::OperatorRole::kAll;
};

class AccessControl {
 public:
  /// `settings` must outlive this object; a reload may change them.
  explicit AccessControl(const config::AdminSettings& settings) : settings_(settings) {}

  /// Returns false if the page may not be shown under the request's Host.
  bool accepts_host(const HttpRequest& request);
  /// Returns false if a page of another site has caused the request.
  bool accepts_origin(const HttpRequest& request);
  /// Returns nullopt unless the request proves an operator's certificate, an operator's token, or
  /// `token`, which is the proxy's own (token.h).
  std::optional<Operator> authenticate(const HttpRequest& request, const std::string& token,
                                       uint64_t unix_seconds);
  /// Returns the reason to refuse `who`, and logs it. `what` is the part of the request that needs
  /// the role `needed`.
  std::string refuse_role(const HttpRequest& request, const Operator& who,
                          config::OperatorRole needed, std::string_view what);
  const common::Refusals& refusals() const { return refusals_; }

 private:
  bool is_open_page(const HttpRequest& request) const;
  std::optional<Operator> operator_of_certificate(const HttpRequest& request) const;
  /// `signed_at` is the time that the request's signature names, if it has one.
  std::optional<Operator> operator_of_token(const HttpRequest& request,
                                            std::optional<uint64_t> signed_at) const;

  const config::AdminSettings& settings_;
  common::Refusals refusals_{"admin request refused",
                             {"host", "origin", "token", "operator", "role"}};
};

}  // namespace quorate::admin
