#include "tests/conversation/relay/sync_answers.h"

namespace quorate::conversation {

namespace {

/// Returns the size of the first reply; 0 if it is not whole.
size_t first_reply_size(link::Flavor flavor, std::string_view bytes) {
  const auto scan = [bytes](auto scanner) {
    const auto progress = scanner.feed(bytes.data(), bytes.data() + bytes.size());
    return progress.done ? progress.consumed : 0;
  };
  if (flavor == link::Flavor::kMemcachedText) return scan(wire::TextReplyScanner());
  if (flavor == link::Flavor::kMemcachedBinary) return scan(wire::BinaryReplyScanner());
  return scan(wire::ReplyScanner());
}

}  // namespace

std::string reply_to(const link::SyncMarker& marker, std::string_view server_version) {
  std::string reply;
  marker.append_mark(server_version, reply);
  if (marker.form == link::SyncForm::kUnknownCommand) {
    reply.insert(0, "-ERR unknown command '").append("'\r\n");
  }
  return reply;
}

void SyncAnswers::take_from(simulation::Socket& socket, std::string_view server_version) {
  const auto& markers = socket.link->sync.in_flight;
  for (uint32_t i = 0; i < markers.size(); ++i) {
    const link::SyncMarker& marker = markers[i];
    if (marker.end <= taken_until_) continue;
    std::string request;
    marker.append_request(request);
    const size_t at = socket.from_relay.find(request);
    if (at == std::string::npos || marker.end > socket.link->requests().sent()) break;
    socket.from_relay.erase(at, request.size());
    taken_until_ = marker.end;
    owed_.push_back({marker.position, reply_to(marker, server_version)});
  }
  if (unfinished_.empty()) append_due(socket.to_relay);
}

std::string SyncAnswers::mix_into(link::Flavor flavor, std::string_view bytes) {
  std::string out;
  size_t said = unfinished_.size();
  unfinished_.append(bytes);
  while (const size_t size = first_reply_size(flavor, unfinished_)) {
    out.append(unfinished_, said, size - said);
    if (!unfinished_.starts_with('>')) ++replies_;
    unfinished_.erase(0, size);
    said = 0;
    append_due(out);
  }
  return out.append(unfinished_, said);
}

void SyncAnswers::append_due(std::string& out) {
  for (; !owed_.empty() && owed_.front().position <= replies_; owed_.pop_front()) {
    out.append(owed_.front().reply);
  }
}

}  // namespace quorate::conversation
