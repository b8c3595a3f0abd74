// Parses the login of a memcached client.
//
//   text     set <any key> <flags> <time> <bytes>\r\n<user> <password>\r\n   (memcached -Y)
//   binary   SASL_AUTH, mechanism PLAIN: [authorization id] NUL user NUL password
//
// The dialects call these functions for clients that have not logged in yet.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

namespace quorate::wire {

struct TextLogin {
  size_t size = 0;          ///< bytes consumed; 0 if more bytes are needed
  std::string_view answer;  ///< the error reply; if empty, check `user` and `password`
  bool closes = false;      ///< the line is too long: close the connection
  std::string_view user;
  std::string_view password;
};

/// Parses the only request that is accepted before a login. The result points into the bytes.
TextLogin read_text_login(const char* begin, const char* end);

struct PlainLogin {
  std::string_view user;
  std::string_view password;
};
std::optional<PlainLogin> read_sasl_plain(std::string_view data);

}  // namespace quorate::wire
