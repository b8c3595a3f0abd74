#include "proxy/redis/data/config_secrets.h"

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

// A server repeats the name as the client has spelled it. The endings also cover the settings of
// Valkey ("primaryauth") and of modules.
bool names_secret(std::string_view setting) {
  const std::string name = base::lower(setting.substr(0, setting.find('\0')));
  return name.ends_with("pass") || name.ends_with("auth") || name.ends_with("password") ||
         name.ends_with("passwd") || name.ends_with("secret");
}

}  // namespace

std::string without_secrets(std::string_view reply, const OwnSettings& own) {
  constexpr const char* kMalformed = "-ERR the backend's reply to CONFIG GET is malformed\r\n";
  wire::RespCursor cursor(reply);
  wire::RespElement head;
  if (!cursor.read(head)) return kMalformed;
  if (head.is_error() || head.type == '+') return std::string(reply);
  const bool is_map = head.type == '%';
  if (!is_map && (!head.is_array() || head.count % 2 != 0)) return kMalformed;
  std::string masked;
  wire::append_header(masked, head.type, head.count);
  for (int64_t left = is_map ? head.count : head.count / 2; left > 0; --left) {
    wire::RespElement name;
    wire::RespElement value;
    if (!cursor.read(name) || !name.is_bulk() || !cursor.read(value)) return kMalformed;
    if (!value.is_bulk() && !value.is_nil()) return kMalformed;
    wire::append_bulk(masked, name.text);
    if (value.is_nil()) {
      wire::append_null(masked, is_map);
    } else if (const auto found = own.find(base::lower(name.text)); found != own.end()) {
      wire::append_bulk(masked, found->second);
    } else {
      const bool is_secret = !value.text.empty() && names_secret(name.text);
      wire::append_bulk(masked, is_secret ? "******" : value.text);
    }
  }
  return masked;
}

}  // namespace quorate::redis
