// RequestWriter: the words of an acceptor request, for the encoders of single requests and of
// batches.
#pragma once

#include <algorithm>
#include <charconv>
#include <string>
#include <string_view>

#include "backends/redis/quorum/acceptor.h"
#include "backends/wire/resp_write.h"

namespace quorate::redis::acceptor {

/// A text of at most `kSize` bytes that needs no allocation. A derived class writes it.
template <size_t kSize>
class StackText {
 public:
  operator std::string_view() const { return {text_, end_}; }  // NOLINT

 protected:
  char text_[kSize];
  char* end_;
};

/// The decimal text of a number, for use as a temporary.
class Digits : public StackText<24> {
 public:
  explicit Digits(int64_t number) { end_ = std::to_chars(text_, text_ + sizeof text_, number).ptr; }
  explicit Digits(uint64_t number) {
    end_ = std::to_chars(text_, text_ + sizeof text_, number).ptr;
  }
};

class NonceText {
 public:
  explicit NonceText(const cluster::Nonce& nonce) : size_(nonce ? sizeof text_ : 0) {
    if (size_ == 0) return;
    write(text_, nonce.high);
    write(text_ + 16, nonce.low);
  }
  operator std::string_view() const { return {text_, size_}; }  // NOLINT

 private:
  static void write(char* out, uint64_t bits) {
    for (int i = 15; i >= 0; --i, bits >>= 4) out[i] = "0123456789abcdef"[bits & 15];
  }
  char text_[32];
  size_t size_;
};

class VersionText : public StackText<64> {
 public:
  explicit VersionText(const Version& version) { end_ = base::write_text(text_, version); }
};

class FenceKey : public StackText<24> {
 public:
  explicit FenceKey(cluster::PoolSerial pool) {
    kFencePrefix.copy(text_, kFencePrefix.size());
    end_ = std::to_chars(text_ + kFencePrefix.size(), text_ + sizeof text_, number(pool)).ptr;
  }
};

inline constexpr size_t kLongestMetaHead = 64 + 2;
inline constexpr size_t kLongestMetaFields = kLongestMetaHead + 2 + 20 + 2;

/// Writes "aT:S:C|", and returns its end.
inline char* write_meta_head(char* out, const Version& version) {
  *out++ = 'a';
  out = base::write_text(out, version);
  *out++ = '|';
  return out;
}

/// Writes "aT:S:C|t|exp|", the meta without its reply, and returns its end.
inline char* write_meta_fields(char* out, const Version& version, std::string_view type,
                               int64_t expires_at_ms) {
  out = std::ranges::copy(type, write_meta_head(out, version)).out;
  *out++ = '|';
  out = std::to_chars(out, out + 20, expires_at_ms).ptr;
  *out++ = '|';
  return out;
}

class RequestWriter {
 public:
  RequestWriter(const Target& target, std::string& out) : target_(target), out_(out) {}

  /// Begins a script about the target's slot. So many arguments must follow.
  void about_slot(Script script, size_t arguments) {
    begin(script, 1, 2 + arguments);
    add(FenceKey(target_.pool));
    add_slot();
  }

 protected:
  /// Adds one bulk: `head`, followed by `tail`. The string grows once, which costs half as much as
  /// the four appends of append_bulk().
  void add(std::string_view head, std::string_view tail = {}) {
    const size_t size = head.size() + tail.size();
    if (size > 999) {
      begin_bulk(size);
      out_.append(head).append(tail).append("\r\n");
      return;
    }
    const size_t digits = size >= 100 ? 3 : size >= 10 ? 2 : 1;
    const size_t begin = out_.size();
    out_.append(digits + size + 5, '\n');
    char* at = out_.data() + begin;
    *at++ = '$';
    if (size >= 100) *at++ = static_cast<char>('0' + size / 100);
    if (size >= 10) *at++ = static_cast<char>('0' + size / 10 % 10);
    *at++ = static_cast<char>('0' + size % 10);
    *at = '\r';
    *copy(tail, copy(head, at + 2)) = '\r';
  }
  /// Not inlined: for a bounded size, gcc uses an instruction that is slow for a few bytes.
  [[gnu::noinline]] static char* copy(std::string_view from, char* to) {
    return std::ranges::copy(from, to).out;
  }
  void add_term(const Term& term) {
    char text[48];
    add({text, static_cast<size_t>(base::write_text(text, term) - text)});
  }
  void add_version(const Version& version) {
    add_term(version.term);
    add(Digits(version.counter));
  }
  void begin_bulk(size_t size) { wire::append_header(out_, '$', static_cast<int64_t>(size)); }
  void begin_plain(std::string_view command, size_t arguments) {
    wire::append_array(out_, 1 + arguments);
    add(command);
  }
  void add_meta_key() { add(kMetaPrefix, target_.key); }
  void begin(Script script, size_t keys, size_t arguments) {
    wire::append_array(out_, 3 + keys + arguments);
    out_.append("$7\r\nEVALSHA\r\n$40\r\n").append(sha1_of(script)).append("\r\n");
    add(Digits(uint64_t{keys}));
  }
  void add_slot() {
    add(Digits(uint64_t{target_.slot}));
    add(NonceText(target_.incarnation));
  }

  const Target& target_;
  std::string& out_;
};

}  // namespace quorate::redis::acceptor
