// AccessControl: decides which requests the admin port answers, and counts the others.
//
// A web page can point its own DNS name at this port and then read the answers (DNS rebinding). The
// browser still sends that name as Host. So Host must be an IP address, "localhost", or a name from
// the configuration or from the port's certificate.
//
// A web page can also send requests to this port under its true name. The browser then names that
// page in Origin. So Origin must be absent, or name this port as Host does.
#pragma once

#include <string>

#include "proxy/admin/http_server.h"
#include "proxy/common/refusals.h"
#include "proxy/config/settings.h"

namespace quorate::admin {

class AccessControl {
 public:
  /// `settings` must outlive this object; a reload may change them.
  explicit AccessControl(const config::AdminSettings& settings) : settings_(settings) {}

  /// Returns false if the page may not be shown under the request's Host.
  bool accepts_host(const HttpRequest& request);
  /// Returns false if a page of another site has caused the request.
  bool accepts_origin(const HttpRequest& request);
  /// Returns false if the request carries neither `token` nor its authorization_for().
  bool accepts_token(const HttpRequest& request, const std::string& token);
  const common::Refusals& refusals() const { return refusals_; }

 private:
  bool is_open_page(const HttpRequest& request) const;

  const config::AdminSettings& settings_;
  common::Refusals refusals_{"admin request refused", {"host", "origin", "token"}};
};

}  // namespace quorate::admin
