#include "proxy/redis/blocking/write_marks.h"

#include <string>
#include <string_view>

#include "backends/redis/server_release.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"

namespace quorate::redis {

void WriteMarks::send(Session& session) {
  // The reply of Redis 7.0 to FUNCTION DUMP, if it has no functions: a version and a checksum.
  constexpr std::string_view kNoFunctions("\x0a\x00\x5d\x9b\x5c\x40\x0f\x7f\xa2\xda", 10);
  link::Link& pin = *session.pin;
  std::string mark;
  if (is_implied(relay_.backends.of(pin))) {
    wire::append_command(mark, {wire::own_spelling("PING")});
    return relay_.requests.forward_quietly(session, pin, mark, session.database);
  }
  if (!session.has_written) return;
  wire::append_command(mark, {"FUNCTION", "RESTORE", kNoFunctions});
  relay_.requests.send(
      pin, mark, *this,
      {.owner = session.id, .detail = session.database, .arrival = relay_.turn.now()});
}

bool WriteMarks::is_implied(const link::Backend& backend) {
  constexpr uint32_t kLastRelease = 700;
  return release_in(backend.server_version) <= kLastRelease;
}

void WriteMarks::on_reply(link::Link& link, link::Pending& mark, const link::ReplyPiece& piece) {
  Session* session = relay_.clients.find_live(mark.owner);
  const std::string_view reply = piece.view();
  if (!piece.first || !reply.starts_with('-') || session == nullptr || session->pin != &link)
    return;
  std::string error(reply.substr(0, reply.find('\r')));
  error += " (quorate needs FUNCTION RESTORE at this backend to wait for a write)\r\n";
  rounds_.end_early(*session, error);
}

}  // namespace quorate::redis
