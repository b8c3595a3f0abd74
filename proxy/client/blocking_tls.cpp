#include "proxy/client/blocking_tls.h"

#include "backends/tls/handshake.h"
#include "backends/tls/tally.h"
#include "proxy/client/blocking_socket.h"

namespace quorate::client {

std::optional<base::Error> BlockingTls::shake_hands(const tls::Choice& choice, tls::Party party,
                                                    const std::string& host, const Send& send,
                                                    const Receive& receive) {
  using Outcome = tls::Handshake::Outcome;
  tls::Handshake handshake(choice, party, host);
  for (Outcome outcome = Outcome::kGoesOn; outcome != Outcome::kDone;) {
    std::optional<base::Error> problem;
    if (handshake.can_step()) {
      outcome = handshake.step();
      problem = send(handshake.take_output());
    } else {
      std::string bytes;
      problem = receive(bytes);
      handshake.add_input(bytes);
    }
    if (outcome == Outcome::kFailed) {
      tls::Tally::of_process().add_failure(party, handshake.failure(), host);
      return base::error_of(base::ErrorKind::kTls, {handshake.failure().why});
    }
    if (problem)
      return base::error_of(base::ErrorKind::kTls, {problem->text + " in the handshake"});
  }
  tls::Tally::of_process().add_handshake(party, false);
  records_ = std::make_unique<tls::Records>(handshake.keys());
  peer_ = handshake.peer();
  open(handshake.input());
  return std::nullopt;
}

std::optional<base::Error> BlockingTls::seal(std::string_view bytes, const Send& send) {
  const auto out = std::make_unique_for_overwrite<char[]>(tls::Records::kSealedBytes);
  const iovec piece{const_cast<char*>(bytes.data()), bytes.size()};
  for (size_t done = 0; done < bytes.size();) {
    const auto [taken, size] = records_->seal({&piece, 1}, done, out.get());
    if (auto problem = send({out.get(), size})) return problem;
    done += taken;
  }
  return std::nullopt;
}

void BlockingTls::send_close_notify(const Send& send) {
  char alert[tls::Records::kCloseNotifyBytes];
  send({alert, records_->seal_close_notify(alert)});
}

void BlockingTls::open(std::string_view bytes) {
  const size_t before = plain_.size();
  plain_.resize(before + bytes.size() + tls::kMaxRecordBytes);
  plain_.resize(before + records_->open(bytes, plain_.data() + before));
}

std::optional<base::Error> BlockingTls::end() const {
  if (records_->failure() != nullptr)
    return base::error_of(base::ErrorKind::kTls, {records_->failure()->why});
  if (records_->has_ended()) return connection_closed();
  return std::nullopt;
}

}  // namespace quorate::client
