// Tests the memcached codecs against a real memcached. Each request is sent directly and through a
// minimal relay built from the codecs (frame, answer or forward, read one reply, hide quiet
// replies).
//
// Sessions with only forwarded requests use one server per path, so both servers have the same
// state. The replies must be equal byte for byte. The codec's own replies are compared with the
// server's. If the codec closes the connection, its reply must be a prefix of the server's reply.
// Known deviations are described where the test skips them.
#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <doctest/doctest.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/memcached/memcached_binary.h"
#include "backends/wire/memcached/memcached_reply.h"
#include "backends/wire/memcached/memcached_text.h"
#include "consensus/base/random.h"
#include "tests/integration/memcached/memcached_server.h"

using namespace quorate;
using namespace quorate::wire;
using quorate::test::MemcachedServer;

namespace {

struct Outcome {
  std::string bytes;
  bool closed = false;
  bool answered = false;  // the codec replied itself
  bool forwarded = false;
  bool unfinished = false;  // a data block to be dropped has not ended
};

/// A backend connection that is never closed, so that a miscounted reply breaks later requests.
class Backend {
 public:
  explicit Backend(const MemcachedServer& server) : descriptor_(server.connect()) {}
  Backend(const Backend&) = delete;
  Backend& operator=(const Backend&) = delete;
  ~Backend() { close(descriptor_); }

  template <class Scanner>
  std::string ask(std::string_view request, Scanner& scanner) {
    test::send_all(descriptor_, request);
    std::string reply;
    std::string bytes;
    while (true) {
      REQUIRE(test::receive(descriptor_, bytes));
      const auto progress = scanner.feed(bytes.data(), bytes.data() + bytes.size());
      REQUIRE(!progress.broken);
      reply.append(bytes, 0, progress.consumed);
      bytes.erase(0, progress.consumed);
      if (!progress.done) continue;
      REQUIRE_MESSAGE(bytes.empty(), "a reply that nobody asked for: " << bytes);
      return reply;
    }
  }

 private:
  int descriptor_;
};

// --- text ---

void forward(const TextRequest& request, std::string_view frame, Backend& backend,
             Outcome& outcome) {
  std::string forwarded;
  append_canonical(request, forwarded);
  const std::string_view line = frame.substr(0, request.line_size);
  if (request.as_is) CHECK(forwarded == line);
  if (is_storage(request.verb)) {
    forwarded.append(frame.substr(request.line_size, static_cast<size_t>(request.value_size) + 2));
  }
  TextReplyScanner scanner;
  const std::string reply = backend.ask(forwarded, scanner);
  outcome.forwarded = true;
  const bool is_hidden =
      request.noreply || (request.quiet && hides_quiet_reply(request.verb, scanner.kind()));
  if (!is_hidden) outcome.bytes += reply;
}

/// Returns false if the block does not end at its declared length. Drops a refused data block.
bool drop(const TextRequest& request, std::string_view bytes, size_t& at, Outcome& outcome) {
  TextDataScanner scanner(request.value_size);
  const std::string_view rest = bytes.substr(at);
  const auto progress = scanner.feed(rest.data(), rest.data() + rest.size());
  const std::string_view dropped = rest.substr(0, progress.consumed);
  const auto lines = std::count(dropped.begin(), dropped.end(), '\n');
  for (auto i = lines; request.echoes && i > 0; --i) outcome.bytes += "ERROR\r\n";
  at += progress.consumed;
  outcome.unfinished = !progress.done;
  return !progress.broken;
}

Outcome relay_text(std::string_view bytes, Backend& backend) {
  Outcome outcome;
  TextRequest request;
  for (size_t at = 0; at < bytes.size();) {
    const std::string_view rest = bytes.substr(at);
    const MemcachedStatus status =
        frame_text_request(rest.data(), rest.data() + rest.size(), {}, request);
    if (status == MemcachedStatus::kIncomplete) break;
    REQUIRE(status != MemcachedStatus::kLarge);
    REQUIRE(request.size > 0);
    at += request.size;
    if (status == MemcachedStatus::kComplete) {
      if (request.verb == TextVerb::kQuit) {
        outcome.closed = true;
        break;
      }
      if (request.verb == TextVerb::kShutdown) {
        outcome.answered = true;
        (outcome.bytes += admin_refusal(request)) += "\r\n";
        continue;
      }
      forward(request, rest.substr(0, request.size), backend, outcome);
      continue;
    }
    outcome.answered = true;
    if (!request.answer.empty()) (outcome.bytes += request.answer) += "\r\n";
    outcome.closed = request.closes;
    if (request.swallows) outcome.closed |= !drop(request, bytes, at, outcome);
    if (outcome.closed) break;
  }
  return outcome;
}

class Generator {
 public:
  explicit Generator(uint64_t seed) : random_(seed) {}

  std::string text_request() {
    const std::string verb =
        pick({"get",       "gets", "gat",  "gats", "set",    "add",   "replace",   "append",
              "prepend",   "cas",  "incr", "decr", "delete", "touch", "flush_all", "version",
              "verbosity", "mg",   "ms",   "md",   "ma",     "mn",    "me",        "quit",
              "shutdown",  "bget", "foo",  "GET",  "x",      "mz",    "stats"});
    std::vector<std::string> words = {verb};
    if (random_.chance_ppm(10'000)) words[0] += pick({"x", " ", "\t", "\r"});
    if (verb == "mg" || verb == "md" || verb == "ma" || verb == "ms" || verb == "me") {
      return meta_request(verb, words);
    }
    std::string value;
    if (verb == "get" || verb == "gets" || verb == "bget") {
      add_keys(words);
    } else if (verb == "gat" || verb == "gats") {
      words.push_back(time());
      add_keys(words);
    } else if (verb == "set" || verb == "add" || verb == "replace" || verb == "append" ||
               verb == "prepend" || verb == "cas") {
      words.insert(words.end(), {key(), number(), time()});
      value = add_value(words);
      if (verb == "cas") words.push_back(number());
    } else if (verb == "incr" || verb == "decr" || verb == "touch") {
      words.insert(words.end(), {key(), verb == "touch" ? time() : number()});
    } else if (verb == "delete") {
      words.push_back(key());
      if (random_.chance_ppm(200'000)) words.push_back(pick({"0", "5", "00"}));
    } else if (verb == "flush_all") {
      if (random_.chance_ppm(500'000)) words.push_back(pick({"0", "-1", "x", "+0"}));
    } else if (verb == "verbosity") {
      words.push_back(pick({"0", "00", "x"}));
    } else if (verb == "stats") {
      words.push_back(pick({"foo", "detail", "detail foo", "cachedump_"}));
    }
    if (random_.chance_ppm(150'000)) words.push_back("noreply");
    mangle(words, {"foo", "noreply", "0", "x y", "HTTP/1"});
    return line(words) + value;
  }

  bool flip(uint32_t ppm) { return random_.chance_ppm(ppm); }
  uint64_t below(uint64_t bound) { return random_.below(bound); }

  std::string pick(std::vector<std::string> choices) {
    return choices[random_.below(choices.size())];
  }

 private:
  std::string key() {
    switch (random_.below(40)) {
      case 0: return std::string(251, 'k');
      case 1: return std::string(250, 'k');
      case 2: return "a\tb";
      case 3: return "a\rb";
      case 4: return "\x01\xff";
      default: return "key" + std::to_string(random_.below(6));
    }
  }

  std::string number() {
    switch (random_.below(24)) {
      case 0: return "x";
      case 1: return "";
      case 2: return "+1";
      case 3: return "-1";
      case 4: return "007";
      case 5: return "4294967296";
      case 6: return "99999999999";
      case 7: return "18446744073709551615";
      case 8: return "18446744073709551616";
      case 9: return "1\tx";
      case 10: return "\v2";
      case 11: return "3\r";
      case 12: return "-18446744073709551615";
      case 13: return "9223372036854775808";
      default: return std::to_string(random_.below(3));
    }
  }

  /// Returns a time that does not expire during the test: the servers' clocks tick separately.
  std::string time() {
    switch (random_.below(16)) {
      case 0: return "x";
      case 1: return "-1";
      case 2: return "+1000";
      case 3: return "0001000";
      case 4: return "4294967296";
      case 5: return "99999999999";
      case 6: return "18446744073709551616";
      case 7: return "1000\tx";
      default: return pick({"0", "1000"});
    }
  }

  void add_keys(std::vector<std::string>& words) {
    const uint64_t count = random_.chance_ppm(100'000) ? random_.below(60) : 1 + random_.below(3);
    for (uint64_t i = 0; i < count; ++i) words.push_back(key());
  }

  /// Returns a data block, and appends its length to `words`.
  std::string add_value(std::vector<std::string>& words) {
    std::string value;
    const uint64_t size = random_.below(12);
    for (uint64_t i = 0; i < size; ++i) value += pick({"x", "y", "1", "2", "\n", "\r\n"});
    words.push_back(random_.chance_ppm(40'000) ? number() : std::to_string(value.size()));
    if (random_.chance_ppm(30'000)) value += "zz";
    return value + (random_.chance_ppm(980'000) ? "\r\n" : "\n");
  }

  std::string meta_request(const std::string& verb, std::vector<std::string>& words) {
    const bool base64 = random_.chance_ppm(150'000);
    words.push_back(base64 ? pick({"Zm9v", "a2V5MQ==", "Zm9", "Zm9v!!Zg==", "A==A", "YSBi"})
                           : key());
    if (base64 && random_.chance_ppm(900'000)) words.push_back("b");
    std::string value;
    if (verb == "ms") value = add_value(words);
    if (verb == "ms" && words[2] == "b") std::swap(words[2], words[3]);
    const uint64_t count = random_.chance_ppm(50'000) ? random_.below(25) : random_.below(5);
    bool creates = false;
    for (uint64_t i = 0; i < count; ++i) {
      // Flags t and l are left out because the servers' clocks tick separately. Flags of newer
      // servers are left out because 1.6.18 refuses them on both paths.
      std::string flag = pick({"k",
                               "v",
                               "c",
                               "f",
                               "s",
                               "h",
                               "u",
                               "q",
                               "I",
                               "O",
                               "O1",
                               "Oabc",
                               "T0",
                               "T1000",
                               "N0",
                               "N1000",
                               "R0",
                               "F",
                               "C",
                               "J",
                               "D",
                               "MI",
                               "MS",
                               "ME",
                               "MA",
                               "MZ",
                               "M",
                               "M+",
                               "5",
                               "kk",
                               "\x7f",
                               "O" + std::string(31, 'o'),
                               "O" + std::string(30, 'o'),
                               "P1",
                               "Lx"});
      if (flag == "F" || flag == "C" || flag == "J" || flag == "D") flag += number();
      creates |= flag[0] == 'N';
      // memcached replies to a quiet ma that creates its key. The relay cannot detect that case.
      if (verb == "ma" && flag == "q" && creates) continue;
      if (verb == "ma" && flag[0] == 'N' &&
          std::find(words.begin(), words.end(), "q") != words.end()) {
        continue;
      }
      words.push_back(flag);
    }
    mangle(words, {"0", "v v", "5"});
    return line(words) + value;
  }

  void mangle(std::vector<std::string>& words, const std::vector<std::string>& more) {
    if (random_.chance_ppm(30'000) && words.size() > 1) words.pop_back();
    if (random_.chance_ppm(30'000)) words.push_back(pick(more));
    if (random_.chance_ppm(5'000)) words.back() += std::string(1, '\0') + "tail";
  }

  std::string line(const std::vector<std::string>& words) {
    std::string out;
    if (random_.chance_ppm(10'000)) out += pick({" ", "  "});
    for (size_t i = 0; i < words.size(); ++i) {
      if (i > 0) out += random_.chance_ppm(20'000) ? "  " : " ";
      out += words[i];
    }
    if (random_.chance_ppm(20'000)) out += " ";
    return out + (random_.chance_ppm(950'000) ? "\r\n" : "\n");
  }

  base::Random random_;
};

/// Returns true if the reply shows item ages or memory details, which differ between servers.
bool shows_ages(std::string_view bytes) { return bytes.find("ME ") != std::string_view::npos; }

/// Returns true for a malformed line that memcached accepts as a storage command, while the codec
/// closes the connection: a length that overflows 32 bits, or a number in place of "noreply".
bool reads_otherwise(const TextRequest& request) {
  if (!is_storage(request.verb) || !request.closes) return false;
  const size_t length_at = request.verb == TextVerb::kMetaSet ? 1 : 3;
  if (request.words.size() <= length_at) return false;
  if (request.words.back() != "noreply" && std::isdigit(request.words.back().back()) != 0 &&
      request.words.size() == (request.verb == TextVerb::kCas ? 6 : 5)) {
    return true;
  }
  const long long length = std::atoll(std::string(request.words[length_at]).c_str());
  return length > INT32_MAX - 2 || length < INT32_MIN;
}

bool is_all_errors(std::string_view bytes) {
  while (bytes.starts_with("ERROR\r\n")) bytes.remove_prefix(7);
  return bytes.empty();
}

bool starts_as(std::string_view whole, std::string_view beginning) {
  return whole.substr(0, beginning.size()) == beginning;
}

}  // namespace

TEST_CASE("text: through the relay a client sees what the server says") {
  const MemcachedServer direct;
  const MemcachedServer behind;
  const MemcachedServer scratch;  // for requests that only the server would execute
  Backend backend(behind);
  Generator generator(20231);
  int compared = 0;
  int answered = 0;
  for (int session = 0; session < 30'000; ++session) {
    const std::string bytes = generator.text_request();
    CAPTURE(session);
    CAPTURE(bytes);
    // A dry run shows whether the codec replies itself, as its replies do not depend on state.
    TextRequest request;
    const MemcachedStatus status =
        frame_text_request(bytes.data(), bytes.data() + bytes.size(), {}, request);
    if (status != MemcachedStatus::kComplete || request.size != bytes.size()) {
      if (status == MemcachedStatus::kComplete) continue;  // the rest belongs to another request
      const Outcome outcome = relay_text(bytes, backend);
      // The server sends no reply until it has dropped the whole block.
      if (outcome.forwarded || (outcome.unfinished && !outcome.closed)) continue;
      ++answered;
      if (reads_otherwise(request)) continue;
      if (outcome.closed) {
        // The server waits for the whole data block before it reports a bad ending.
        CHECK(starts_as(scratch.say(bytes + "zzzz\r\n"), outcome.bytes));
      } else if (request.swallows && request.noreply) {
        // The server sends no reply to the command, but ERROR for its data. The codec sends nothing
        // after noreply.
        CHECK(is_all_errors(scratch.say(bytes)));
        CHECK(is_all_errors(outcome.bytes));
      } else {
        CHECK(scratch.say(bytes) == outcome.bytes);
      }
      continue;
    }
    if (request.verb == TextVerb::kStats && request.words.empty()) continue;  // stats differ
    const Outcome outcome = relay_text(bytes, backend);
    const std::string said = direct.say(bytes);
    if (shows_ages(said)) {
      CHECK(shows_ages(outcome.bytes));
      continue;
    }
    ++compared;
    CHECK(said == outcome.bytes);
  }
  CHECK(compared > 10'000);
  CHECK(answered > 3'000);
}

TEST_CASE("text: a canonical form draws the same reply as what it stands for") {
  const MemcachedServer server;
  const struct {
    std::string_view original;
    std::string_view question;
  } cases[] = {
      {"set a\tb 4294967297 0 +2 foo\nhi\r\n", "get a\tb\r\n"},
      {"ms Zm9v!!Zg== 2 b F4294967297 kx\r\nhi\r\n", "mg foof v f k\r\n"},
      {"  set   k 007 -0 2\r\nhi\r\n", "gets k\r\n"},
  };
  for (const auto& each : cases) {
    TextRequest request;
    REQUIRE(frame_text_request(each.original.data(), each.original.data() + each.original.size(),
                               {}, request) == MemcachedStatus::kComplete);
    std::string canonical;
    append_canonical(request, canonical);
    canonical += "hi\r\n";
    // Each path gets a fresh server, so that even the CAS values are equal.
    const MemcachedServer other;
    const MemcachedServer fresh;
    CHECK(fresh.say(each.original) == other.say(canonical));
    CHECK(fresh.say(each.question) == other.say(each.question));
  }
}

TEST_CASE("text: long retrievals and large values") {
  const MemcachedServer server;
  CHECK(server.say("set some-key 0 0 2\r\nhi\r\n") == "STORED\r\n");
  std::string line = "get";
  while (line.size() < 100'000) line += " some-key missing";
  line += "\r\n";
  TextRequest request;
  REQUIRE(frame_text_request(line.data(), line.data() + limits::kReadBytes, {}, request) ==
          MemcachedStatus::kLarge);
  std::vector<std::string_view> keys = request.keys;
  TextKeyScanner scanner(request);
  const auto progress = scanner.feed(line.data() + request.size, line.data() + line.size(), keys);
  REQUIRE(progress.done);
  std::string forwarded;
  append_retrieval(request, forwarded);
  for (const std::string_view key : keys) (forwarded += ' ') += key;
  CHECK(forwarded + "\r\n" == line);
  const std::string reply = server.say(line);
  ValueCursor cursor(reply);
  ValueBlock block;
  size_t hits = 0;
  while (cursor.next(block)) ++hits;
  CHECK(hits == keys.size() / 2);
  CHECK(cursor.rest() == "END\r\n");
}

TEST_CASE("text: every list of statistics has an end that is found") {
  const MemcachedServer server;
  Backend backend(server);
  for (const std::string_view topic :
       {"", " items", " slabs", " settings", " sizes", " conns", " detail on", " detail dump",
        " detail off", " detail", " reset", " foo"}) {
    CAPTURE(topic);
    TextReplyScanner scanner;
    const std::string line = "stats" + std::string(topic) + "\r\n";
    TextRequest request;
    REQUIRE(frame_text_request(line.data(), line.data() + line.size(), {}, request) ==
            MemcachedStatus::kComplete);
    CHECK(!backend.ask(line, scanner).empty());
  }
  TextReplyScanner scanner;
  CHECK(backend.ask("mn\r\n", scanner) == "MN\r\n");
}

// --- binary ---

namespace {

std::string packet(uint8_t opcode, std::string_view extras, std::string_view key,
                   std::string_view value, uint64_t cas) {
  std::string out;
  const auto put = [&out](uint64_t number, int size) {
    for (int i = size - 1; i >= 0; --i) out += static_cast<char>(number >> (8 * i));
  };
  put(kBinaryRequestMagic, 1);
  put(opcode, 1);
  put(key.size(), 2);
  put(extras.size(), 1);
  put(0, 3);
  put(extras.size() + key.size() + value.size(), 4);
  put(0x01020304, 4);
  put(cas, 8);
  return ((out += extras) += key) += value;
}

Outcome relay_binary(std::string_view bytes, Backend& backend) {
  Outcome outcome;
  for (size_t at = 0; at < bytes.size();) {
    const std::string_view rest = bytes.substr(at);
    BinaryRequest request;
    const MemcachedStatus status =
        frame_binary_request(rest.data(), rest.data() + rest.size(), {}, request);
    if (status == MemcachedStatus::kIncomplete) break;
    at += request.size;
    if (status == MemcachedStatus::kAnswered) {
      outcome.answered = true;
      if (request.answer != BinaryStatusCode::kOk) {
        append_binary_reply(request.opcode, request.opaque, request.answer,
                            binary_status_text(request.answer), outcome.bytes);
      }
      outcome.closed = request.closes;
      if (outcome.closed) break;
      at += static_cast<size_t>(request.swallow);
      continue;
    }
    if (request.loud == BinaryOpcode::kQuit) {
      if (!request.quiet) {
        append_binary_reply(request.opcode, request.opaque, BinaryStatusCode::kOk, {},
                            outcome.bytes);
      }
      outcome.closed = true;
      break;
    }
    std::string forwarded;
    append_loud(request, forwarded);
    forwarded += rest.substr(request.value_offset, static_cast<size_t>(request.value_size));
    if (request.as_is) CHECK(forwarded == rest.substr(0, request.size));
    BinaryReplyScanner scanner;
    std::string reply = backend.ask(forwarded, scanner);
    const BinaryReplyHeader header = read_binary_reply_header(reply.data());
    CHECK(header.opaque == request.opaque);
    set_reply_opcode(reply.data(), request.opcode);
    if (!hides_reply(request.opcode, header.status)) outcome.bytes += reply;
  }
  return outcome;
}

std::string binary_request(Generator& generator) {
  const auto opcode = static_cast<uint8_t>(generator.below(0x28));
  const std::string key =
      generator.flip(20'000) ? std::string(251, 'k') : "key" + std::to_string(generator.below(4));
  const std::string value = generator.pick({"", "1", "12", "value"});
  const uint64_t cas = generator.flip(100'000) ? generator.below(50) : 0;
  std::string extras;
  switch (generator.below(6)) {
    case 0: break;
    case 1: extras = std::string(4, '\0'); break;
    case 2: extras = std::string(8, '\0'); break;
    case 3: extras = std::string(7, '\0') + '\1' + std::string(12, '\0'); break;
    case 4: extras = std::string(7, '\0') + '\2' + std::string(8, '\0') + "\xff\xff\xff\xff"; break;
    default: extras = std::string(3, '\0') + "\5" + std::string(4, '\0'); break;
  }
  // The request usually has the right shape for its opcode, and sometimes a random shape.
  BinaryRequest framed;
  for (const std::string& k : {key, std::string{}}) {
    for (const std::string& v : {value, std::string{}}) {
      std::string bytes = packet(opcode, extras, k, v, cas);
      if (frame_binary_request(bytes.data(), bytes.data() + bytes.size(), {}, framed) ==
          MemcachedStatus::kComplete) {
        return bytes;
      }
    }
  }
  return packet(opcode, extras, key, value, cas);
}

}  // namespace

TEST_CASE("binary: through the relay a client sees what the server says") {
  const MemcachedServer direct;
  const MemcachedServer behind;
  const MemcachedServer scratch;
  Backend backend(behind);
  Generator generator(20232);
  int compared = 0;
  int answered = 0;
  for (int session = 0; session < 30'000; ++session) {
    const std::string bytes = binary_request(generator);
    CAPTURE(session);
    CAPTURE(static_cast<int>(bytes[1]));
    BinaryRequest request;
    const MemcachedStatus status =
        frame_binary_request(bytes.data(), bytes.data() + bytes.size(), {}, request);
    REQUIRE(status != MemcachedStatus::kIncomplete);
    const bool sasl = request.loud == BinaryOpcode::kSaslList ||
                      request.loud == BinaryOpcode::kSaslAuth ||
                      request.loud == BinaryOpcode::kSaslStep;
    // Statistics differ between servers.
    if (request.loud == BinaryOpcode::kStat && request.key.empty()) continue;
    const Outcome outcome = relay_binary(bytes, backend);
    if (status == MemcachedStatus::kAnswered) {
      ++answered;
      // memcached drops too many bytes after an unknown command with extras or a key, and too few
      // after GAT, TOUCH and STAT with a value. The codec replies itself or closes the connection.
      const bool has_key = bytes[2] != 0 || bytes[3] != 0 || bytes[4] != 0;
      const bool takes_rest =
          request.loud == BinaryOpcode::kGat || request.loud == BinaryOpcode::kGatK ||
          request.loud == BinaryOpcode::kTouch || request.loud == BinaryOpcode::kStat;
      if ((request.answer == BinaryStatusCode::kUnknownCommand && has_key) || takes_rest) continue;
      CHECK(scratch.say(bytes) == outcome.bytes);
      continue;
    }
    ++compared;
    CHECK((sasl ? scratch : direct).say(bytes) == outcome.bytes);
  }
  CHECK(compared > 4'000);
  CHECK(answered > 4'000);
}

TEST_CASE("binary: every list of statistics has an end that is found") {
  const MemcachedServer server;
  Backend backend(server);
  for (const std::string_view topic :
       {"", "items", "slabs", "settings", "sizes", "detail on", "detail dump", "reset", "foo"}) {
    CAPTURE(topic);
    BinaryReplyScanner scanner;
    backend.ask(packet(0x10, "", topic, "", 0), scanner);
  }
  BinaryReplyScanner scanner;
  CHECK(backend.ask(packet(0x0A, "", "", "", 0), scanner).size() == kBinaryHeaderBytes);
}
