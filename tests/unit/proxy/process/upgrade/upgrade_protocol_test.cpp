#include <doctest/doctest.h>

#include <string>
#include <variant>

#include "proxy/process/upgrade/protocol.h"

namespace quorate::process::upgrade {
namespace {

session::MovedClient client_with_every_field() {
  return {.pool = "p",
          .listener = "l",
          .id = 2,
          .age_s = 3,
          .idle_s = 4,
          .flavor = link::Flavor::kResp3,
          .selection = link::kNoTouch | 5,
          .failed_logins = 6,
          .flavor_known = true,
          .authenticated = true,
          .replies_off = true,
          .skip_next_reply = true,
          .has_written = true,
          .has_uncounted_write = true,
          .user = "u",
          .name = "n",
          .library_name = "b",
          .library_version = "v",
          .no_evict = true,
          .follows_redirects = true,
          .unread = "r",
          .tls = "t"};
}

std::string format_in_hex(const Message& message) {
  std::string text;
  for (const char byte : encode(message)) {
    for (const int shift : {4, 0}) text += "0123456789abcdef"[(byte >> shift) & 15];
  }
  return text;
}

TEST_CASE("a moved client arrives with every field, and no part of its message is accepted") {
  const std::string bytes = encode(client_with_every_field());
  CHECK(std::get<session::MovedClient>(decode(bytes).value()) == client_with_every_field());
  for (size_t size = 0; size < bytes.size(); ++size)
    CHECK_FALSE(decode(bytes.substr(0, size)).ok());
  CHECK_FALSE(decode(bytes + "x").ok());
}

TEST_CASE("a moved client keeps QUORATE RAW") {
  session::MovedClient client = client_with_every_field();
  client.is_raw = true;
  CHECK(std::get<session::MovedClient>(decode(encode(client)).value()) == client);
}

TEST_CASE("a moved client keeps each part of the state of format 2") {
  session::MovedClient client = client_with_every_field();
  SUBCASE("an announcement") {
    client.step = session::MovedClient::Step::kAnnouncement;
    client.topics = {.of_pool = 7, .of_sentinel = 8};
    client.unread.resize(session::MovedClient::kMaxBytes + 1);
  }
  SUBCASE("WATCH") { client.watch_lost = true; }
  SUBCASE("REDIRECT") { client.is_redirect_target = true; }
  SUBCASE("tracking") {
    client.tracking =
        session::MovedClient::Tracking{true, false, true, false, true, false, 9, {"a"}};
  }
  CHECK(std::get<session::MovedClient>(decode(encode(client)).value()) == client);
}

TEST_CASE("a handover message beyond its bounds is refused") {
  session::MovedClient client = client_with_every_field();
  SUBCASE("an unknown mode") { client.selection = 1U << 30; }
  SUBCASE("no database") { client.selection = link::kOpenDatabase; }
  SUBCASE("too many bytes") { client.unread.resize(session::MovedClient::kMaxBytes + 1); }
  CHECK_FALSE(decode(encode(client)).ok());
  CHECK_FALSE(decode(encode(Hello{.pid = 0})).ok());
  CHECK_FALSE(decode(encode(Offer{.backends = {{"b", UINT32_MAX}}})).ok());
}

TEST_CASE("handover format 1 stays as the releases before this one write it") {
  CHECK(format_in_hex(Hello{1, 1, 2, "r"}) == "0101000100020000000100000072");
  CHECK(format_in_hex(Socket{"k", true}) == "02010000006b01");
  CHECK(format_in_hex(Offer{2, "t", {}, {}, false, "m", {"s"}, {}, {{"b", 3}}}) ==
        "0402000100000074000000000000000000010000006d0100000001000000730000000001000000010000006203"
        "000000");
  CHECK(format_in_hex(Script{"p", "b"}) == "0801000000700100000062");
  CHECK(format_in_hex(Commit{2, {{"p", 3, true}}, true}) ==
        "09020000000000000001000000010000007003000000000000000101");
  CHECK(format_in_hex(client_with_every_field()) ==
        "0b0100000070010000006c02000000000000000300000004000000010500010006010101010101"
        "0100000075010000006e01000000620100000076010101000000720100000074");
  CHECK(format_in_hex(Received{}) == "0c");
}

}  // namespace
}  // namespace quorate::process::upgrade
