#include "proxy/peer/pieces.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <numeric>

#include "consensus/base/bytes.h"
#include "pair.h"
#include "proxy/peer/peer_budget.h"

using namespace quorate;
using namespace quorate::peer;

namespace {

using Step = PieceReader::Step;

std::string piece(uint8_t lane, FrameKind kind, uint32_t left, std::string_view bytes) {
  std::string made;
  base::put(made, lane);
  base::put(made, static_cast<uint8_t>(kind));
  base::put(made, left);
  return made.append(bytes);
}

/// Returns `size` bytes in distinct pieces, cut as a sender would cut them.
std::vector<std::string> cut(size_t size, char seed) {
  std::vector<std::string> pieces;
  for (size_t at = 0; at < size; at += kPieceBytes) {
    std::string one(std::min(kPieceBytes, size - at), seed);
    one[0] = static_cast<char>(pieces.size());
    pieces.push_back(std::move(one));
  }
  return pieces;
}

std::string joined(const std::vector<std::string>& pieces) {
  return std::accumulate(pieces.begin(), pieces.end(), std::string());
}

void send(Connection& from, FrameKind kind, std::vector<std::string> pieces) {
  const std::string first = std::move(pieces.front());
  pieces.erase(pieces.begin());
  REQUIRE(from.send_in_turn(kind, first, std::move(pieces), {}));
}

}  // namespace

TEST_CASE("long messages arrive whole however bytes are cut, and small frames overtake them") {
  for (const size_t bytes : {size_t{999}, kPieceBytes, size_t{1} << 20}) {
    Pair pair(member_options(1), member_options(2));
    pair.settle();
    const auto large = cut(size_t{9} << 20, 'l');
    const auto middle = cut(kPieceBytes * 3 + 1, 'm');
    send(pair.dialer, FrameKind::kForward, large);
    send(pair.dialer, FrameKind::kForward, middle);
    pair.dialer.send(FrameKind::kMember, "heartbeat", pair.now);
    CHECK(pair.dialer.send_in_turn(FrameKind::kForward, "small", {}, pair.now));
    CHECK(pair.dialer.queued_bytes() < size_t{512} << 10);
    pair.settle(bytes);
    CHECK(pair.at_listener == std::vector<Received>{{FrameKind::kMember, "heartbeat"},
                                                    {FrameKind::kForward, "small"},
                                                    {FrameKind::kForward, joined(middle)},
                                                    {FrameKind::kForward, joined(large)}});
    CHECK(pair.dialer.waiting_bytes() == 0);
  }
}

TEST_CASE("more long messages than there are lanes wait for one, and none is lost") {
  Pair pair(member_options(1), member_options(2));
  pair.settle();
  std::vector<std::string> sent;
  for (size_t number = 0; number < 3 * kLanes; ++number) {
    const auto pieces =
        cut(kPieceBytes * (2 + number % 5) + number, static_cast<char>('a' + number));
    sent.push_back(joined(pieces));
    send(pair.listener, FrameKind::kForwardReply, pieces);
  }
  pair.settle(50'000);
  std::vector<std::string> received;
  for (const Received& one : pair.at_dialer) received.push_back(one.payload);
  std::ranges::sort(sent);
  std::ranges::sort(received);
  CHECK(received == sent);
}

TEST_CASE("long messages beyond the room of the lanes travel one by one, beside short ones") {
  Pair pair(member_options(1), member_options(2));
  pair.settle();
  pair.dialer.limit_lanes(size_t{2} << 20);
  const auto first = cut(size_t{4} << 20, 'f');
  const auto modest = cut(kPieceBytes * 3, 'm');
  const auto second = cut(size_t{1} << 20, 's');
  for (const auto& message : {first, modest, second})
    send(pair.dialer, FrameKind::kForward, message);
  pair.settle();
  CHECK(pair.at_listener == std::vector<Received>{{FrameKind::kForward, joined(modest)},
                                                  {FrameKind::kForward, joined(first)},
                                                  {FrameKind::kForward, joined(second)}});
}

TEST_CASE("a long reply without room keeps only its first piece, and a command stays whole") {
  using Pieces = std::vector<std::string>;
  const std::string large(100'000, 'x');
  PieceReader reader;
  REQUIRE(reader.add(piece(0, FrameKind::kForwardReply, 200'001, "head")) == Step::kMore);
  REQUIRE(reader.add(piece(0, FrameKind::kForwardReply, 100'001, large)) == Step::kMore);
  REQUIRE(reader.add(piece(1, FrameKind::kForward, 100'000, "command")) == Step::kMore);
  REQUIRE(reader.add(piece(2, FrameKind::kForwardReply, 1, "short")) == Step::kMore);
  reader.drop_replies_above(1000);
  REQUIRE(reader.add(piece(0, FrameKind::kForwardReply, 1, large)) == Step::kMore);
  CHECK(reader.held_bytes() < 1000);
  REQUIRE(reader.add(piece(0, FrameKind::kForwardReply, 0, "z")) == Step::kWhole);
  CHECK(reader.take().pieces == Pieces{"head", ""});
  REQUIRE(reader.add(piece(1, FrameKind::kForward, 0, large)) == Step::kWhole);
  CHECK(reader.take().pieces == Pieces{"command", large});
  REQUIRE(reader.add(piece(2, FrameKind::kForwardReply, 0, "z")) == Step::kWhole);
  CHECK(reader.take().pieces == Pieces{"short", "z"});
  REQUIRE(reader.add(piece(0, FrameKind::kForwardReply, 1, "next")) == Step::kMore);
  REQUIRE(reader.add(piece(0, FrameKind::kForwardReply, 0, "z")) == Step::kWhole);
  CHECK(reader.take().pieces == Pieces{"next", "z"});
}

TEST_CASE("a reply for which the queue has no room waits, and the connection goes on") {
  Pair pair(member_options(1), member_options(2), {.queue_bytes = 1000});
  pair.settle();
  for (int number = 0; number < 100; ++number) {
    CHECK(
        pair.listener.send_in_turn(FrameKind::kForwardReply, std::string(400, 'r'), {}, pair.now));
  }
  CHECK(pair.listener.queued_bytes() + pair.listener.waiting_bytes() >= 40'000);
  pair.settle();
  CHECK(pair.at_dialer.size() == 100);
  CHECK(pair.listener.established());
}

TEST_CASE("the messages in all lanes together are no longer than one may be") {
  PieceReader reader;
  CHECK(reader.add(piece(0, FrameKind::kForward, kMaxMessageBytes - 3, "a")) == Step::kMore);
  CHECK(reader.add(piece(1, FrameKind::kForward, 0, "ab")) == Step::kWhole);
  CHECK(reader.add(piece(1, FrameKind::kForward, 1, "a")) == Step::kMore);
  CHECK(reader.held_bytes() > 2 * sizeof(std::string));
  CHECK(reader.add(piece(2, FrameKind::kForward, 1, "a")) == Step::kWrong);
}

TEST_CASE("beyond the budget the largest holder is closed, a restricted one before a member") {
  PeerBudget small;
  small.set(1, 10'000, false);
  small.set(2, 25'000, false);
  CHECK(small.to_close(120'000) == std::nullopt);
  CHECK(small.to_close(100'000) == 2);

  PeerBudget budget;
  budget.set(1, kMaxMessageBytes, false);
  budget.set(2, 1000, true);
  CHECK_FALSE(budget.to_close());
  budget.set(3, kMaxHeldBytes - kMaxMessageBytes, true);
  CHECK(budget.to_close() == 3U);
  budget.remove(3);
  budget.set(4, kMaxHeldBytes - kMaxMessageBytes, false);
  CHECK(budget.to_close() == 1U);
  budget.set(1, 0, false);
  CHECK_FALSE(budget.to_close());
  for (uint64_t id = 1; id <= kMaxRestrictedConnections; ++id)
    REQUIRE(budget.admit(10 + id, "", 1));
  CHECK_FALSE(budget.admit(5, "", 1));
}

TEST_CASE("a message is whole with its last piece, whatever comes on other lanes meanwhile") {
  PieceReader reader;
  CHECK(reader.add(piece(0, FrameKind::kForward, 3, "ab")) == Step::kMore);
  CHECK(reader.add(piece(7, FrameKind::kForwardReply, 1, "x")) == Step::kMore);
  CHECK(reader.add(piece(3, FrameKind::kForward, 0, "alone")) == Step::kWhole);
  CHECK(reader.take().pieces == std::vector<std::string>{"alone"});
  CHECK(reader.add(piece(0, FrameKind::kForward, 1, "cd")) == Step::kMore);
  CHECK(reader.add(piece(7, FrameKind::kForwardReply, 0, "y")) == Step::kWhole);
  const PieceReader::Message reply = reader.take();
  CHECK(reply.kind == FrameKind::kForwardReply);
  CHECK(reply.pieces == std::vector<std::string>{"x", "y"});
  CHECK(reader.add(piece(0, FrameKind::kForward, 0, "e")) == Step::kWhole);
  CHECK(joined(reader.take().pieces) == "abcde");
}

TEST_CASE("pieces that cannot be are told from others") {
  const std::string good = piece(1, FrameKind::kForward, 5, "abc");
  for (size_t size = 0; size <= kPieceHeaderBytes; ++size) {
    CHECK(PieceReader().add(std::string_view(good).substr(0, size)) == Step::kWrong);
  }
  CHECK(PieceReader().add(piece(kLanes, FrameKind::kForward, 5, "abc")) == Step::kWrong);
  CHECK(PieceReader().add(piece(1, FrameKind::kMember, 5, "abc")) == Step::kWrong);
  CHECK(PieceReader().add(piece(1, FrameKind::kPiece, 5, "abc")) == Step::kWrong);
  CHECK(PieceReader().add(piece(1, FrameKind::kForward, kMaxMessageBytes, "a")) == Step::kWrong);
  CHECK(PieceReader().add(piece(1, FrameKind::kForward, kMaxMessageBytes - 1, "a")) == Step::kMore);
  // Later pieces must match the announced message.
  const auto after_good = [&](const std::string& next) {
    PieceReader reader;
    REQUIRE(reader.add(good) == Step::kMore);
    return reader.add(next);
  };
  CHECK(after_good(piece(1, FrameKind::kForward, 5, "a")) == Step::kWrong);
  CHECK(after_good(piece(1, FrameKind::kForward, 3, "a")) == Step::kWrong);
  CHECK(after_good(piece(1, FrameKind::kForward, 0, "abcdef")) == Step::kWrong);
  CHECK(after_good(piece(1, FrameKind::kForwardReply, 4, "a")) == Step::kWrong);
  CHECK(after_good(piece(1, FrameKind::kForward, 4, "a")) == Step::kMore);
}

TEST_CASE("a piece that cannot be ends the connection; what was not whole is never seen") {
  Pair pair(member_options(1), member_options(2));
  pair.settle();
  pair.dialer.send(FrameKind::kPiece, piece(0, FrameKind::kForward, 9, "abc"), {});
  pair.listener.on_bytes(Pair::take(pair.dialer, 1000), {});
  CHECK_FALSE(pair.listener.next_frame());
  CHECK(pair.listener.established());
  pair.dialer.send(FrameKind::kPiece, piece(0, FrameKind::kForward, 9, "abc"), {});
  pair.listener.on_bytes(Pair::take(pair.dialer, 1000), {});
  CHECK_FALSE(pair.listener.next_frame());
  CHECK(pair.listener.problem() == "sent pieces that do not fit together");
}
