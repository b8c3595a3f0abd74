// Encodes requests as commands: EVALSHA of our scripts, or a pipeline of plain reads.
#include <algorithm>
#include <array>
#include <charconv>
#include <functional>
#include <span>

#include "backends/redis/acceptor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"

namespace quorate::redis::acceptor {
namespace {

/// The decimal text of a number, for use as a temporary.
class Digits {
 public:
  explicit Digits(int64_t number) : end_(std::to_chars(text_, text_ + sizeof text_, number).ptr) {}
  explicit Digits(uint64_t number) : end_(std::to_chars(text_, text_ + sizeof text_, number).ptr) {}
  operator std::string_view() const {
    return {text_, static_cast<size_t>(end_ - text_)};
  }  // NOLINT

 private:
  char text_[24];
  char* end_;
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

class VersionText {
 public:
  explicit VersionText(const Version& version) : end_(base::write_text(text_, version)) {}
  operator std::string_view() const {
    return {text_, static_cast<size_t>(end_ - text_)};
  }  // NOLINT

 private:
  char text_[64];
  char* end_;
};

/// The name of the fence's field for a slot's floor, such as "g12".
class FloorField {
 public:
  explicit FloorField(uint16_t slot) {
    text_[0] = 'g';
    end_ = std::to_chars(text_ + 1, text_ + sizeof text_, slot).ptr;
  }
  operator std::string_view() const {
    return {text_, static_cast<size_t>(end_ - text_)};
  }  // NOLINT

 private:
  char text_[8];
  char* end_;
};

class FenceKey {
 public:
  explicit FenceKey(cluster::PoolSerial pool) {
    kFencePrefix.copy(text_, kFencePrefix.size());
    end_ = std::to_chars(text_ + kFencePrefix.size(), text_ + sizeof text_, number(pool)).ptr;
  }
  operator std::string_view() const {
    return {text_, static_cast<size_t>(end_ - text_)};
  }  // NOLINT

 private:
  char text_[24];
  char* end_;
};

bool is_put(const Full& full) { return full.form == Form::kString && !full.is_about_lock; }

/// Returns true for a string that ends a lock. It goes by the script `locking`, as a lock does.
bool is_confirm(const Full& full) {
  return full.form == Form::kString && full.is_about_lock && !full.recorded.starts_with('L');
}

bool is_lock(const Delta& delta) {
  return delta.mark.starts_with('L') && delta.base < delta.version;
}

/// The facts about a write that decide whether it can join a batch.
struct Batchable {
  const Version& version;
  size_t size;
  bool is_about_lock;
};

/// REQUIRES: Writes::takes(request).
Batchable batchable(const Request& request) {
  if (const auto* full = std::get_if<Full>(&request.what)) {
    return {full->version, full->payload.size(), full->is_about_lock};
  }
  return {std::get<Delta>(request.what).version, 0, true};
}

class Encoder {
 public:
  Encoder(const Target& target, std::string& out) : target_(target), out_(out) {}

  void operator()(const Admit& it) {
    begin(Script::kAdmit, 1, 5);
    add(FenceKey(target_.pool));
    add(kFormat);
    add(NonceText(it.cluster));
    add(NonceText(it.expected));
    add(NonceText(it.next));
    add(Digits(uint64_t{it.keeps}));
  }
  void operator()(const Install& it) {
    about_staging(Script::kInstall, 2);
    add_term(it.term);
    add(Digits(uint64_t{it.joined}));
  }
  void operator()(const Full& it) {
    if (is_put(it)) {
      const Writes::Place alone{target_.slot, it.version.counter};
      begin_puts(it.version.term, {&alone, 1});
      return put(it);
    }
    if (is_confirm(it)) {
      begin_locking(it.version.term, 1);
      return confirm(it);
    }
    about_key(Script::kFull, 5);
    add_version(it.version);
    add(std::string_view(it.form == Form::kDeleted ? "D" : it.form == Form::kString ? "S" : "R"));
    add_rest_of_meta(it);
    add(it.payload);
  }
  /// Begins a batch of strings. The arguments of one put() must follow for each place.
  void begin_puts(const Term& term, std::span<const Writes::Place> places) {
    begin(Script::kPut, 1, 4 + 7 * places.size());
    add(FenceKey(target_.pool));
    add(NonceText(target_.incarnation));
    add_term(term);
    add(Digits(uint64_t{places.size()}));
    add(Digits(places[0].counter));
    for (const Writes::Place& place : places) add(Digits(uint64_t{place.slot}));
    for (const Writes::Place& place : places) {
      add(Digits(uint64_t{place.slot}));
      add_high_water({term, place.counter});
    }
  }
  void put(const Full& it) {
    add(target_.key);
    add(it.payload);
    add_meta_key();
    const VersionText version(it.version);
    const Digits expiry(it.expires_at_ms);
    const std::string_view text = version;
    begin_bulk(2 + text.size() + rest_of_meta_size(it, expiry));
    out_.append("a").append(text).append("|");
    end_rest_of_meta(it, expiry);
  }
  /// Begins a batch about locks. The arguments of `count` calls of lock() or confirm() must follow.
  void begin_locking(const Term& term, size_t count) {
    begin(Script::kLocking, 1, 2 + 6 * count);
    add(FenceKey(target_.pool));
    add(NonceText(target_.incarnation));
    add_term(term);
  }
  void lock(const Delta& it) {
    add_place(it.version);
    add(VersionText(it.base));
    const Digits digits(it.expires_at_ms);
    const std::string_view expiry = digits;
    begin_bulk(expiry.size() + 1 + it.mark.size());
    out_.append(expiry).append("|").append(it.mark).append("\r\n");
    add("");
  }
  void confirm(const Full& it) {
    add_place(it.version);
    add("");
    add_rest_of_meta(it);
    add(it.payload);
  }
  void operator()(const Delta& it) {
    if (is_lock(it)) {
      begin_locking(it.version.term, 1);
      return lock(it);
    }
    if (it.body == Body::kEffects) {
      begin_delta(Script::kReplay, it, 0);
      out_.append(it.arguments);
      return;
    }
    ASSERT(it.argument_count <= kMaxArguments);
    const bool runs = it.body != Body::kNothing && it.body != Body::kCommand;
    const Script plain = it.largest_whole == 0 ? Script::kDelta : Script::kSingle;
    begin_delta(runs ? Script::kRun : plain, it, runs ? 3 : 1);
    if (runs) {
      add(Digits(uint64_t{it.shown_keys}));
      add(std::string_view(it.body == Body::kTransaction ? "T"
                           : it.body == Body::kScript    ? "S"
                                                         : "R"));
    } else {
      const char letter = letter_of(it.reply);
      add(it.mark.empty() ? std::string_view(&letter, 1) : it.mark);
    }
    out_.append(it.arguments);
    if (runs) add(Digits(it.now_us));
  }
  void operator()(const Read& it) {
    switch (it.form) {
      case ReadForm::kMeta: add_get_meta(); break;
      case ReadForm::kString:
        wire::append_array(out_, 3);
        add("MGET");
        add_meta_key();
        add(target_.key);
        break;
      case ReadForm::kCommand:
        // MULTI cannot be used: a server that is out of memory would refuse even the reads.
        // Instead, the meta and the fence are read twice, to detect a concurrent write.
        wire::append_array(out_, 3);
        add("HGET");
        add(FenceKey(target_.pool));
        add(Digits(uint64_t{target_.slot}));
        add_get_meta();
        wire::append_array(out_, 2);
        add("EXISTS");
        add(target_.key);
        wire::append_array(out_, it.argument_count);
        out_.append(it.arguments);
        add_get_meta();
        break;
    }
    // The fence only rises, so a fence that is read last is valid for the earlier reads.
    wire::append_array(out_, 5);
    add("HMGET");
    add(FenceKey(target_.pool));
    add("i");
    add(Digits(uint64_t{target_.slot}));
    add(FloorField(target_.slot));
  }
  void operator()(const Adopt& it) {
    begin(Script::kAdopt, 4, 2 + 5);
    add(FenceKey(target_.pool));
    add_meta_key();
    add(target_.key);
    add_staging_key();
    add_slot();
    add_version(it.version);
    add(Digits(it.copy));
    add(Digits(it.elements));
    add_rest_of_meta(it);
  }
  void operator()(const DumpAt& it) {
    about_key(Script::kDumpAt, 2);
    add(VersionText(it.version));
    add(Digits(it.largest));
  }
  void operator()(const Part& it) {
    about_key(Script::kPart, 3);
    add(VersionText(it.version));
    add(it.cursor);
    add(Digits(uint64_t{it.count}));
  }
  void operator()(const Stage& it) {
    about_staging(Script::kStage, 4 + it.element_count);
    add_term(it.term);
    add(Digits(it.copy));
    const char type = static_cast<char>(it.type);
    add({&type, 1});
    add(Digits(it.offset));
    out_.append(it.elements);
  }
  void operator()(const RaiseFloor& it) {
    about_slot(Script::kRaiseFloor, 2);
    add_term(it.term);
    add(Digits(it.counter));
  }
  void operator()(const Forget& it) {
    about_key(Script::kForget, 1);
    add_term(it.term);
  }
  void operator()(const Purge& it) {
    if (target_.key.empty()) {
      about_slot(Script::kPurge, 1);
    } else {
      about_key(Script::kPurge, 1);
    }
    add_term(it.term);
  }
  void operator()(const Scan& it) {
    about_slot(Script::kScan, 3);
    add(it.cursor);
    add(Digits(uint64_t{it.count}));
    add(kMetaPrefix);
  }

 private:
  void add(std::string_view bulk) { wire::append_bulk(out_, bulk); }
  void add_term(const Term& term) {
    char text[48];
    add({text, static_cast<size_t>(base::write_text(text, term) - text)});
  }
  void add_version(const Version& version) {
    add_term(version.term);
    add(Digits(version.counter));
  }
  void add_place(const Version& version) {
    add(Digits(uint64_t{target_.slot}));
    add(target_.key);
    add(Digits(version.counter));
  }
  /// `more`: the number of further arguments, besides Delta::arguments.
  void begin_delta(Script script, const Delta& it, size_t more) {
    about_key(script, 5 + more + it.argument_count);
    add_version(it.version);
    add(VersionText(it.base));
    add(Digits(it.expires_at_ms));
    add(Digits(it.largest_whole));
  }
  void begin_bulk(size_t size) { wire::append_header(out_, '$', static_cast<int64_t>(size)); }
  /// Adds "type|expiry|reply", the part of a meta after the version.
  template <class State>
  void add_rest_of_meta(const State& it) {
    const Digits expiry(it.expires_at_ms);
    begin_bulk(rest_of_meta_size(it, expiry));
    end_rest_of_meta(it, expiry);
  }
  /// Appends "type|expiry|reply" and ends the open bulk.
  template <class State>
  void end_rest_of_meta(const State& it, std::string_view expiry) {
    out_.push_back(static_cast<char>(it.type));
    out_.append("|").append(expiry).append("|").append(it.recorded).append("\r\n");
  }
  template <class State>
  static size_t rest_of_meta_size(const State& it, std::string_view expiry) {
    return 3 + expiry.size() + it.recorded.size();
  }
  /// Adds "T:S|C", the form that the fence stores.
  void add_high_water(const Version& version) {
    char text[64];
    char* end = base::write_text(text, version.term);
    *end++ = '|';
    end = std::to_chars(end, text + sizeof text, version.counter).ptr;
    add({text, static_cast<size_t>(end - text)});
  }
  void add_get_meta() {
    wire::append_array(out_, 2);
    add("GET");
    add_meta_key();
  }
  void add_staging_key() {
    const Digits slot(uint64_t{target_.slot});
    const std::string_view digits = slot;
    begin_bulk(kStagingPrefix.size() + digits.size());
    out_.append(kStagingPrefix).append(digits).append("\r\n");
  }
  void add_meta_key() {
    begin_bulk(kMetaPrefix.size() + target_.key.size());
    out_.append(kMetaPrefix).append(target_.key).append("\r\n");
  }
  void begin(Script script, size_t keys, size_t arguments) {
    wire::append_array(out_, 3 + keys + arguments);
    out_.append("$7\r\nEVALSHA\r\n$40\r\n").append(sha1_of(script)).append("\r\n");
    add(Digits(uint64_t{keys}));
  }
  void about_slot(Script script, size_t arguments) {
    begin(script, 1, 2 + arguments);
    add(FenceKey(target_.pool));
    add_slot();
  }
  void about_staging(Script script, size_t arguments) {
    begin(script, 2, 2 + arguments);
    add(FenceKey(target_.pool));
    add_staging_key();
    add_slot();
  }
  void about_key(Script script, size_t arguments) {
    begin(script, 3, 2 + arguments);
    add(FenceKey(target_.pool));
    add_meta_key();
    add(target_.key);
    add_slot();
  }
  void add_slot() {
    add(Digits(uint64_t{target_.slot}));
    add(NonceText(target_.incarnation));
  }

  const Target& target_;
  std::string& out_;
};

struct Questions {
  using Question = Expected::Question;
  Question operator()(const Admit&) const { return Question::kAdmit; }
  Question operator()(const Install&) const { return Question::kInstall; }
  Question operator()(const Full& it) const {
    return is_put(it) || is_confirm(it) ? Question::kWrite : Question::kFull;
  }
  Question operator()(const Delta& it) const {
    return is_lock(it) ? Question::kLock : Question::kDelta;
  }
  Question operator()(const Read& it) const {
    constexpr std::array kForms = {Question::kReadMeta, Question::kReadString,
                                   Question::kReadCommand};
    return kForms[static_cast<size_t>(it.form)];
  }
  Question operator()(const Adopt&) const { return Question::kAdopt; }
  Question operator()(const DumpAt&) const { return Question::kDumpAt; }
  Question operator()(const Part&) const { return Question::kPart; }
  Question operator()(const Stage&) const { return Question::kStage; }
  Question operator()(const RaiseFloor&) const { return Question::kRaiseFloor; }
  Question operator()(const Forget&) const { return Question::kForget; }
  Question operator()(const Purge&) const { return Question::kPurge; }
  Question operator()(const Scan&) const { return Question::kScan; }
};

}  // namespace

char letter_of(ReplyFrom reply) { return "N2VF"[static_cast<size_t>(reply)]; }

Expected expected_of(const Request& request) {
  Expected expected;
  expected.question = std::visit(Questions{}, request.what);
  if (const auto* read = std::get_if<Read>(&request.what)) {
    expected.replies = read->form == ReadForm::kCommand ? 6 : 2;
    expected.configuration = read->configuration;
    expected.term = read->term;
    expected.incarnation = request.target.incarnation;
  }
  return expected;
}

void encode(const Request& request, std::string& out) {
  std::visit(Encoder(request.target, out), request.what);
}

bool only_reads(const Request& request) {
  return std::holds_alternative<Read>(request.what) ||
         std::holds_alternative<DumpAt>(request.what) ||
         std::holds_alternative<Part>(request.what) || std::holds_alternative<Scan>(request.what);
}

bool Writes::takes(const Request& request) {
  if (const auto* full = std::get_if<Full>(&request.what)) {
    return (is_put(*full) || is_confirm(*full)) && full->payload.size() <= kMostBytes;
  }
  const auto* delta = std::get_if<Delta>(&request.what);
  return delta != nullptr && is_lock(*delta);
}

bool Writes::has_room_for(const Request& request) const {
  const size_t count = size();
  if (count == 0) return true;
  const Batchable write = batchable(request);
  const auto has_key = [&] {
    const auto hashes = std::span(key_hashes_).first(count);
    return std::ranges::count(hashes, std::hash<std::string_view>()(request.target.key)) != 0;
  };
  return count < kMost && bytes_.size() + write.size <= kMostBytes &&
         is_about_locks_ == write.is_about_lock && pool_ == request.target.pool &&
         incarnation_ == request.target.incarnation && term_ == write.version.term &&
         places_[count - 1].counter < write.version.counter && !(is_about_locks_ && has_key());
}

void Writes::add(const Request& request) {
  const Batchable write = batchable(request);
  const size_t index = shape_.size++;
  pool_ = request.target.pool;
  incarnation_ = request.target.incarnation;
  term_ = write.version.term;
  is_about_locks_ = write.is_about_lock;
  places_[index] = {request.target.slot, write.version.counter};
  Encoder encoder(request.target, bytes_);
  if (!is_about_locks_) return encoder.put(std::get<Full>(request.what));
  key_hashes_[index] = std::hash<std::string_view>()(request.target.key);
  if (const auto* full = std::get_if<Full>(&request.what)) return encoder.confirm(*full);
  shape_.locks |= uint64_t{1} << index;
  encoder.lock(std::get<Delta>(request.what));
}

void Writes::encode(std::string& out) const {
  const Target target{pool_, 0, incarnation_, {}};
  Encoder encoder(target, out);
  if (is_about_locks_) {
    encoder.begin_locking(term_, size());
  } else {
    encoder.begin_puts(term_, std::span(places_).first(size()));
  }
  out.append(bytes_);
}

void append_meta(const Meta& meta, std::string& out) {
  out.push_back('a');
  out.append(VersionText(meta.version));
  out.push_back('|');
  out.push_back(static_cast<char>(meta.type));
  out.push_back('|');
  out.append(Digits(meta.expires_at_ms));
  out.push_back('|');
  out.append(meta.reply);
}

std::string to_text(const cluster::Nonce& nonce) { return std::string(NonceText(nonce)); }

std::string fence_key(cluster::PoolSerial pool) { return std::string(FenceKey(pool)); }

}  // namespace quorate::redis::acceptor
