#include "backends/codec/value_codec.h"

#include <doctest/doctest.h>

#include <set>
#include <string>

#include "consensus/base/random.h"

using namespace quorate;
using namespace quorate::codec;
using cluster::RolloutStage;

namespace {

constexpr std::string_view kKeyText =
    "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";  // the bytes 0 to 31
constexpr std::string_view kKeyId = "9620d7a8";
constexpr KeyPolicy kCompress{.compress = RolloutStage::kWrite};
constexpr KeyPolicy kEncrypt{.encrypt = RolloutStage::kStrict};

struct CodecScene {
  ValueCodec codec;
  Keyring keyring{{*parse_key(kKeyText)}};

  std::string encode(KeyPolicy policy, std::string_view value, std::string_view name = "k") {
    return std::string(codec.encode(policy, keyring, name, value));
  }
  /// Returns the value, or "!" and the error.
  std::string decode(KeyPolicy policy, std::string_view stored, std::string_view name = "k") {
    const auto value = codec.decode(policy.is_strict(), keyring, name, stored);
    return value ? std::string(value.value()) : "!" + describe(value.error(), stored);
  }
};

std::string text_of_size(size_t size) {
  std::string text;
  while (text.size() < size) text += "{\"id\":" + std::to_string(text.size() % 997) + "},";
  return text.substr(0, size);
}

}  // namespace

TEST_CASE("an encryption key is 32 bytes in base64, and its id is a part of an HMAC") {
  const auto key = parse_key(kKeyText);
  REQUIRE(key);
  CHECK(key->bytes[31] == 31);
  CHECK(to_string(key->id) == kKeyId);
  for (const std::string& wrong : {std::string(), std::string(44, 'A'), std::string(42, 'A') + "==",
                                   std::string(42, 'A') + " =", std::string(47, 'A') + "="}) {
    CHECK(!parse_key(wrong));
  }
}

TEST_CASE("each value comes back under each policy, also one that begins with the header") {
  CodecScene scene;
  for (const KeyPolicy policy :
       {kCompress, kEncrypt, KeyPolicy{.compress = RolloutStage::kRead},
        KeyPolicy{.encrypt = RolloutStage::kRead}, KeyPolicy{.encrypt = RolloutStage::kWrite}}) {
    for (const size_t size : {0, 1, 1023, 1024, 5000, 1 << 20, (1 << 20) + 1}) {
      const std::string text = text_of_size(size);
      for (const std::string& value :
           {text, std::string(kMagic) + text, scene.encode(kCompress, text),
            scene.encode(kEncrypt, text)}) {
        const std::string stored = scene.encode(policy, value);
        CHECK(stored.size() <= value.size() + kMaxOverhead);
        CHECK((format_of(stored) == Format::kEncrypted) == policy.encrypts());
        CHECK(bool{scene.decode(policy, stored) == value});
      }
    }
  }
}

TEST_CASE("a value is compressed if it has 1 KiB to 1 MiB, gets smaller, and is no number") {
  CodecScene scene;
  const auto is_compressed = [&](const std::string& value) {
    return format_of(scene.encode(kCompress, value)) == Format::kCompressed;
  };
  CHECK(!is_compressed(text_of_size(1023)));
  CHECK(is_compressed(text_of_size(1024)));
  CHECK(is_compressed(text_of_size(1 << 20)));
  CHECK(!is_compressed(text_of_size((1 << 20) + 1)));
  CHECK(!is_compressed("1." + std::string(2000, '0')));
  base::Random random(1);
  std::string noise;
  while (noise.size() < 4000) noise += static_cast<char>(random.below(256));
  CHECK(!is_compressed(noise + std::string(400, 'x')));
  CHECK(is_compressed(noise + std::string(800, 'x')));
}

TEST_CASE(
    "an encrypted value fails after any change of a bit or of its length, and at another key") {
  CodecScene scene;
  const std::string stored = scene.encode(kEncrypt, "the value");
  CHECK(stored.size() == 9 + 49);
  for (size_t i = 0; i < stored.size(); ++i) {
    for (int bit = 0; bit < 8; ++bit) {
      std::string changed = stored;
      changed[i] = static_cast<char>(changed[i] ^ 1 << bit);
      CHECK(scene.decode(kEncrypt, changed).starts_with("!cannot decrypt"));
    }
    CHECK(scene.decode(kEncrypt, stored.substr(0, i)).starts_with("!cannot decrypt"));
  }
  CHECK(scene.decode(kEncrypt, stored + "x").starts_with("!cannot decrypt"));
  CHECK(scene.decode(kEncrypt, stored, "k2").starts_with("!cannot decrypt"));
  CHECK(scene.decode(kEncrypt, stored) == "the value");
  scene.keyring.keys.clear();
  CHECK(scene.decode(kEncrypt, stored).ends_with(kKeyId));
}

TEST_CASE(
    "a compressed value with a changed bit behind its first four bytes gives no other value") {
  CodecScene scene;
  const std::string value = text_of_size(2000);
  const std::string stored = scene.encode(kCompress, value);
  for (size_t i = kMagic.size(); i < stored.size(); ++i) {
    for (int bit = 0; bit < 8; ++bit) {
      std::string changed = stored;
      changed[i] = static_cast<char>(changed[i] ^ 1 << bit);
      const std::string result = scene.decode(kCompress, changed);
      CHECK(bool{result.starts_with("!cannot") || result == value});
    }
    CHECK(scene.decode(kCompress, stored.substr(0, i)).starts_with("!cannot"));
  }
  CHECK(scene.decode(kCompress, stored + stored.substr(kHeaderBytes)).starts_with("!cannot"));
}

TEST_CASE("a frame that claims a huge size is refused") {
  CodecScene scene;
  using namespace std::string_literals;
  // A single segment with a checksum and a size of 8 bytes, and one block that repeats an x.
  const std::string frame = "\x28\xB5\x2F\xFD\xE4\0\0\0\0\0\1\0\0\x03\0\x10xCSUM"s;
  CHECK(scene.decode(kCompress, std::string(kMagic) + "\1" + frame) ==
        "!cannot decode the stored value");
}

TEST_CASE("no nonce repeats, within one codec or between two") {
  std::set<std::string> nonces;
  for (int codecs = 0; codecs < 2; ++codecs) {
    CodecScene scene;
    for (int i = 0; i < 2000; ++i) {
      const std::string stored = scene.encode(kEncrypt, "v");
      nonces.insert(stored.substr(kHeaderAndKeyIdBytes + Xaes::kNonceBytes / 2, 12));
      REQUIRE(scene.decode(kEncrypt, stored) == "v");
    }
  }
  CHECK(nonces.size() == 4000);
}
