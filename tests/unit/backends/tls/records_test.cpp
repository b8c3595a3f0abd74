// Records against an attacker on the wire, and against another end that has the keys.
#include "backends/tls/records.h"

#include <doctest/doctest.h>

#include <string>
#include <string_view>
#include <vector>

#include "tests/unit/backends/tls/forger.h"

namespace quorate::tls {
namespace {

using namespace std::string_literals;

std::string sealed_by(Records& records, std::string plain) {
  std::string out(Records::kSealedBytes, '\0');
  const iovec piece{plain.data(), plain.size()};
  out.resize(records.seal({&piece, 1}, 0, out.data()).size);
  return out;
}

std::string opened_by(Records& records, std::string_view bytes) {
  std::vector<char> out(bytes.size() + kMaxRecordBytes);
  return {out.data(), records.open(bytes, out.data())};
}

TEST_CASE("no changed, repeated, lost or reflected record gives a byte") {
  for (const Version version : {Version::k12, Version::k13}) {
    for (const Cipher cipher : {Cipher::kAes128Gcm, Cipher::kAes256Gcm, Cipher::kChaCha20}) {
      const Keys server = test_keys({version, cipher}, true);
      Records client(test_keys({version, cipher}, false));
      const std::string first = sealed_by(client, "first");
      const std::string second = sealed_by(client, "second");
      const auto read = [&server](const std::string& bytes, bool fails) {
        Records records(server);
        std::string plain = opened_by(records, bytes);
        CHECK((records.failure() != nullptr) == fails);
        return plain;
      };
      CHECK(read(first + second, false) == "firstsecond");
      CHECK(read(first + first + second, true) == "first");
      CHECK(read(second + first, true).empty());
      Records own(server);
      CHECK(read(sealed_by(own, "reflected"), true).empty());
      for (size_t bit = 0; bit < 8 * first.size(); ++bit) {
        std::string changed = first + second + std::string(kMaxRecordBytes, 'x');
        changed[bit / 8] = static_cast<char>(changed[bit / 8] ^ 1 << bit % 8);
        CHECK(read(changed, true).empty());
      }
    }
  }
}

TEST_CASE("an end that has the keys must still keep the rules of TLS 1.3") {
  const std::string update = "\x18\0\0\1\0"s;
  const auto why_after = [](const std::vector<std::string>& contents, int times = 1) {
    Records records(test_keys({}, true));
    Forger forger(test_keys({}, false));
    std::string bytes;
    for (int i = 0; i < times; ++i) {
      for (const std::string& content : contents) {
        bytes += forger.record(content);
        if (content.ends_with("\0\x16"s)) forger.update();
      }
    }
    opened_by(records, bytes);
    return records.failure() != nullptr ? records.failure()->why : "";
  };
  CHECK(why_after({"data\x17\0\0\0"s, "\x17", update + "\x16", "more\x17"}).empty());
  CHECK(why_after({"\x18\x16", "\0\0\1\0\x16"s, "more\x17"}).empty());
  CHECK(why_after({"\x18\x16", "data\x17"}) == "a handshake message is incomplete");
  CHECK(why_after({update + update + "\x16"}) == "a KeyUpdate is invalid, or too early");
  CHECK(why_after({update + "\x16", "x\x17"}, 65) == "a KeyUpdate is invalid, or too early");
  CHECK(why_after({"\4\0\0\1x\x16"s}) == "a handshake message is unexpected");
  CHECK(why_after({"\0\0\0"s}) == "a record has an unexpected type");
  CHECK(why_after({"\x17"}, 32).empty());
  CHECK(why_after({"\x17"}, 33) == "too many records in a row are empty");
  CHECK(why_after({"\1\x5a\x15"}, 4).empty());
  CHECK(why_after({"\1\x5a\x15", "\x17"}, 5) == "too many records in a row are warnings");
  CHECK(why_after({"\1\x5a\x15", "\x17", "data\x17"}, 100).empty());
  CHECK(why_after({"\1\x14"}) == "a record has an unexpected type");
  CHECK(why_after({std::string(kMaxPlainBytes + 1, 'x') + "\x17"}) == "a record is too long");
  CHECK(why_after({"\2\x74\x15"}).starts_with("the other end needs a client certificate"));
}

TEST_CASE("data behind close_notify is dropped") {
  Records records(test_keys({}, true));
  Forger forger(test_keys({}, false));
  std::string bytes = forger.record("a\x17");
  bytes += forger.record("\1\0\x15"s);
  bytes += forger.record("b\x17");
  CHECK(opened_by(records, bytes) == "a");
  CHECK(records.has_ended());
  CHECK(records.failure() == nullptr);
}

TEST_CASE("a key of TLS 1.3 is replaced before it has sealed too much") {
  Keys sending = test_keys({}, true);
  Keys receiving = test_keys({}, false);
  sending.writing.sequence = receiving.reading.sequence = Records::kRecordsPerKey - 1;
  Records sender(sending);
  Records receiver(receiving);
  std::vector<size_t> sizes;
  for (int i = 0; i < 3; ++i) {
    const std::string bytes = sealed_by(sender, "x");
    CHECK(opened_by(receiver, bytes) == "x");
    sizes.push_back(bytes.size());
  }
  CHECK(sizes == std::vector<size_t>{23, 27 + 23, 23});
}

TEST_CASE("a refused record ends the connection also in the next process") {
  Records client(test_keys({}, false));
  Records server(test_keys({}, true));
  std::string bytes = sealed_by(client, "SET");
  bytes += sealed_by(client, "SELECT");
  bytes.back() ^= 1;
  CHECK(opened_by(server, bytes) == "SET");
  const auto moved = Records::restore(server.save());
  CHECK(opened_by(*moved, sealed_by(client, "DEL")).empty());
  CHECK(moved->failure() != nullptr);
}

TEST_CASE("a damaged saved state is refused") {
  const std::string saved = Records(test_keys({}, true)).save();
  CHECK(Records::restore(saved) != nullptr);
  CHECK(Records::restore("") == nullptr);
  CHECK(Records::restore(saved.substr(0, saved.size() - 1)) == nullptr);
  CHECK(Records::restore('\2' + saved.substr(1)) == nullptr);
  CHECK(Records::restore(saved + "no record") == nullptr);
}

}  // namespace
}  // namespace quorate::tls
