#include "proxy/cli/drill/canary/connection.h"

#include <utility>

#include "backends/wire/resp_write.h"
#include "proxy/client/endpoints.h"
#include "proxy/common/clock.h"
#include "proxy/drill/canary/commands.h"

namespace quorate::canaries {

std::string redis_command(std::initializer_list<std::string_view> words) {
  std::string bytes;
  wire::append_command(bytes, words);
  return bytes;
}

base::Result<std::unique_ptr<Connection>, std::string> Connection::open(
    const config::Address& address, cluster::Protocol protocol, base::Duration timeout) {
  auto socket = client::BlockingSocket::connect(address, timeout);
  if (!socket) return base::Failure{socket.error()};
  return std::make_unique<Connection>(std::move(socket).value(), protocol, timeout);
}

Replies Connection::ask(const std::vector<std::string>& commands) {
  constexpr size_t kLargestReply = size_t{4} << 20;  // CLUSTER SLOTS of a scattered cluster
  const base::Instant deadline = common::monotonic_now() + timeout_;
  std::string bytes;
  for (const std::string& command : commands) bytes += command;
  std::string failure = socket_.send(bytes);
  bytes.clear();
  Replies replies;
  while (failure.empty() && replies.all.size() < commands.size()) {
    const auto size = canary::reply_size(protocol_, bytes);
    if (!size || bytes.size() > kLargestReply) return {std::move(replies.all), "bad reply"};
    if (*size != 0) {
      replies.all.push_back(bytes.substr(0, *size));
      bytes.erase(0, *size);
    } else if (common::monotonic_now() >= deadline) {
      failure = client::no_answer_within(timeout_);
    } else {
      failure = socket_.receive_more(bytes);
    }
  }
  if (!failure.empty()) {
    replies.problem = failure == client::no_answer_within(timeout_) ? "timeout" : "connection lost";
    if (client::is_tls_failure(failure)) replies.tls_failure = failure;
  } else if (!bytes.empty()) {
    return {{}, "bad reply"};  // with a reply too many, none can be trusted
  }
  return replies;
}

}  // namespace quorate::canaries
