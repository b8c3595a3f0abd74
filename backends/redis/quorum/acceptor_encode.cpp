// Encodes requests as commands: EVALSHA of our scripts, or a pipeline of plain reads.
#include <algorithm>
#include <array>
#include <charconv>
#include <functional>
#include <optional>
#include <span>

#include "backends/redis/quorum/acceptor.h"
#include "backends/wire/resp_cursor.h"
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

/// The name of the fence's field for a slot's watermark, such as "g12".
class WatermarkField {
 public:
  explicit WatermarkField(uint16_t slot) {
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

constexpr size_t kLongestMetaHead = 64 + 3;
constexpr size_t kLongestMetaFields = kLongestMetaHead + 20 + 2;

/// Writes "aT:S:C|t", and returns its end.
char* write_meta_head(char* out, const Version& version, Type type) {
  *out++ = 'a';
  out = base::write_text(out, version);
  *out++ = '|';
  *out++ = static_cast<char>(type);
  return out;
}

/// Writes "aT:S:C|t|exp|", the meta without its reply, and returns its end.
char* write_meta_fields(char* out, const Meta& meta) {
  out = write_meta_head(out, meta.version, meta.type);
  *out++ = '|';
  out = std::to_chars(out, out + 20, meta.expires_at_ms).ptr;
  *out++ = '|';
  return out;
}

/// The facts about a write that decide which batch it can join.
struct Batchable {
  Writes::Kind kind;
  Version version;
  size_t size = 0;
};

std::optional<Batchable> batchable(const Full& it) {
  if (it.form != Form::kString) return std::nullopt;
  if (!it.is_about_lock) return Batchable{Writes::Kind::kStrings, it.version, it.payload.size()};
  if (it.recorded.starts_with('L')) return std::nullopt;
  return Batchable{Writes::Kind::kConfirms, it.version, it.payload.size()};
}

std::optional<Batchable> batchable(const Delta& it) {
  if (!it.mark.starts_with('L') || it.base >= it.version) return std::nullopt;
  return Batchable{Writes::Kind::kLocks, it.version};
}

std::optional<Batchable> batchable(const Request& request) {
  if (const auto* full = std::get_if<Full>(&request.what)) return batchable(*full);
  const auto* delta = std::get_if<Delta>(&request.what);
  return delta != nullptr ? batchable(*delta) : std::nullopt;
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
    if (const auto write = batchable(it)) return add_alone(*write, it);
    about_key(Script::kFull, 5);
    add_version(it.version);
    add(std::string_view(it.form == Form::kDeleted ? "D" : it.form == Form::kString ? "S" : "R"));
    add_rest_of_meta(it);
    add(it.payload);
  }
  /// Begins a batch. One add_write() must follow for each write.
  void begin_batch(Writes::Kind kind, const Term& term, std::span<const Writes::Place> places) {
    begin(kind == Writes::Kind::kStrings ? Script::kPut : Script::kLocking, 1,
          4 + 7 * places.size());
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
  void add_write(const Full& it) {
    add(target_.key);
    add(it.payload);
    add_meta({it.version, it.type, it.expires_at_ms, it.recorded});
  }
  void add_write(const Delta& lock) {
    add(target_.key);
    char base[kLongestMetaHead];
    add(std::string_view(base, write_meta_head(base, lock.base, lock.base_type)));
    const int64_t expiry = lock.base_type == Type::kNone ? 0 : lock.expires_at_ms;
    add_meta({lock.version, lock.base_type, expiry, lock.mark});
  }
  void operator()(const Delta& it) {
    if (const auto write = batchable(it)) return add_alone(*write, it);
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
    add(WatermarkField(target_.slot));
  }
  void operator()(const Adopt& it) {
    begin(Script::kAdopt, 4, 2 + 6);
    add(FenceKey(target_.pool));
    add_meta_key();
    add(target_.key);
    add_staging_key();
    add_slot();
    add_version(it.version);
    add(Digits(it.copy));
    add(Digits(it.elements));
    add_rest_of_meta(it);
    add(std::string_view(it.is_dump ? "1" : "0"));
  }
  void operator()(const DumpAt& it) {
    about_key(Script::kDumpAt, 3);
    add(VersionText(it.version));
    add(Digits(it.largest));
    add(Digits(it.largest_dump));
  }
  void operator()(const Part& it) {
    about_key(Script::kPart, 4);
    add(VersionText(it.version));
    add(it.cursor);
    add(Digits(uint64_t{it.count}));
    add(Digits(it.largest));
  }
  void operator()(const Piece& it) {
    begin(Script::kPiece, 4, 2 + 5);
    add(FenceKey(target_.pool));
    add_meta_key();
    add(target_.key);
    add_staging_key();
    add_slot();
    add(VersionText(it.version));
    add(it.cursor);
    add(Digits(uint64_t{it.size}));
    add_term(it.term);
    add(Digits(it.copy));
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
  void operator()(const Scan& it) {
    about_slot(Script::kScan, 3);
    add(it.cursor);
    add(Digits(uint64_t{it.count}));
    add(kMetaPrefix);
  }
  void operator()(const ReadFences& it) {
    wire::append_array(out_, 2 + it.slots.count);
    add("HMGET");
    add(FenceKey(target_.pool));
    out_.append(it.slots.bytes);
    add_get_incarnation();
  }
  void operator()(const ListKeys& it) {
    wire::append_command(out_, {"SCAN", it.cursor, "MATCH", std::string(kMetaPrefix) + "*", "COUNT",
                                Digits(uint64_t{it.count})});
    add_get_incarnation();
  }
  void operator()(const ReadMetas& it) {
    wire::append_array(out_, 1 + it.keys.count);
    add("MGET");
    wire::RespCursor keys(it.keys.bytes);
    for (wire::RespElement key; keys.read(key);) {
      begin_bulk(kMetaPrefix.size() + key.text.size());
      out_.append(kMetaPrefix).append(key.text).append("\r\n");
    }
    wire::append_array(out_, 1 + it.keys.count);
    add("EXISTS");
    out_.append(it.keys.bytes);
    add_get_incarnation();
  }
  void operator()(const DumpKeys& it) {
    about_slot(Script::kDumpKeys, 1 + it.keys.count);
    add(Digits(it.largest));
    out_.append(it.keys.bytes);
  }
  void operator()(const CopyKeys& it) {
    about_slot(Script::kCopyKeys, it.keys.count);
    out_.append(it.keys.bytes);
  }
  void operator()(const Purge& it) {
    about_slot(Script::kPurge, it.keys.count);
    out_.append(it.keys.bytes);
  }
  void operator()(const RaiseWatermark& it) {
    about_slot(Script::kRaiseWatermark, 2 + it.tombstones.count);
    add_term(it.term);
    add(Digits(it.counter));
    out_.append(it.tombstones.bytes);
  }

 private:
  /// Most bulks are short. For these, one append costs half as much as the four of append_bulk().
  void add(std::string_view bulk) {
    constexpr size_t kShort = 99;
    if (bulk.size() > kShort) return wire::append_bulk(out_, bulk);
    char text[kShort + 7];
    char* end = text;
    *end++ = '$';
    if (bulk.size() >= 10) *end++ = static_cast<char>('0' + bulk.size() / 10);
    *end++ = static_cast<char>('0' + bulk.size() % 10);
    end = std::copy_n("\r\n", 2, end);
    end = std::ranges::copy(bulk, end).out;
    out_.append(text, static_cast<size_t>(std::copy_n("\r\n", 2, end) - text));
  }
  void add_term(const Term& term) {
    char text[48];
    add({text, static_cast<size_t>(base::write_text(text, term) - text)});
  }
  void add_version(const Version& version) {
    add_term(version.term);
    add(Digits(version.counter));
  }
  template <class Write>
  void add_alone(const Batchable& write, const Write& it) {
    const Writes::Place place{target_.slot, write.version.counter};
    begin_batch(write.kind, write.version.term, {&place, 1});
    add_write(it);
  }
  /// Adds the meta's key, and the meta.
  void add_meta(const Meta& meta) {
    add_meta_key();
    char text[kLongestMetaFields];
    const std::string_view fields(text, write_meta_fields(text, meta));
    begin_bulk(fields.size() + meta.reply.size());
    out_.append(fields).append(meta.reply).append("\r\n");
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
    const Digits digits(it.expires_at_ms);
    const std::string_view expiry = digits;
    begin_bulk(3 + expiry.size() + it.recorded.size());
    out_.push_back(static_cast<char>(it.type));
    out_.append("|").append(expiry).append("|").append(it.recorded).append("\r\n");
  }
  /// Adds "T:S|C", the form that the fence stores.
  void add_high_water(const Version& version) {
    char text[64];
    char* end = base::write_text(text, version.term);
    *end++ = '|';
    end = std::to_chars(end, text + sizeof text, version.counter).ptr;
    add({text, static_cast<size_t>(end - text)});
  }
  void add_get_incarnation() { wire::append_command(out_, {"HGET", FenceKey(target_.pool), "i"}); }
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

template <class... What>
bool is_one_of(const Request& request) {
  return (std::holds_alternative<What>(request.what) || ...);
}

struct Questions {
  using Question = Expected::Question;
  Question operator()(const Admit&) const { return Question::kAdmit; }
  Question operator()(const Install&) const { return Question::kInstall; }
  Question operator()(const Full& it) const {
    return batchable(it) ? Question::kWrite : Question::kFull;
  }
  Question operator()(const Delta& it) const {
    return batchable(it) ? Question::kWrite : Question::kDelta;
  }
  Question operator()(const Read& it) const {
    constexpr std::array kForms = {Question::kReadMeta, Question::kReadString,
                                   Question::kReadCommand};
    return kForms[static_cast<size_t>(it.form)];
  }
  Question operator()(const Adopt&) const { return Question::kAdopt; }
  Question operator()(const DumpAt&) const { return Question::kDumpAt; }
  Question operator()(const Part&) const { return Question::kPart; }
  Question operator()(const Piece&) const { return Question::kPart; }
  Question operator()(const Stage&) const { return Question::kStage; }
  Question operator()(const Scan&) const { return Question::kScan; }
  Question operator()(const ReadFences&) const { return Question::kFences; }
  Question operator()(const ListKeys&) const { return Question::kKeys; }
  Question operator()(const ReadMetas&) const { return Question::kMetas; }
  Question operator()(const DumpKeys&) const { return Question::kList; }
  Question operator()(const CopyKeys&) const { return Question::kList; }
  Question operator()(const Purge&) const { return Question::kCount; }
  Question operator()(const RaiseWatermark&) const { return Question::kCount; }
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
  } else if (const auto* fences = std::get_if<ReadFences>(&request.what)) {
    expected.replies = 2;
    expected.elements = fences->slots.count;
  } else if (const auto* metas = std::get_if<ReadMetas>(&request.what)) {
    expected.replies = 3;
    expected.elements = metas->keys.count;
  } else if (expected.question == Expected::Question::kKeys) {
    expected.replies = 2;
  }
  expected.incarnation = request.target.incarnation;
  return expected;
}

void encode(const Request& request, std::string& out) {
  std::visit(Encoder(request.target, out), request.what);
}

bool only_reads(const Request& request) {
  return is_one_of<Read, DumpAt, Part, Scan, ReadFences, ListKeys, ReadMetas, DumpKeys>(request);
}

bool Writes::takes(const Request& request) {
  const auto write = batchable(request);
  return write && write->size <= kMaxBytes;
}

bool Writes::has_room_for(const Request& request) const {
  if (size_ == 0) return true;
  const Batchable write = *batchable(request);
  const auto has_key = [&] {
    const auto hashes = std::span(key_hashes_).first(size_);
    return std::ranges::count(hashes, std::hash<std::string_view>()(request.target.key)) != 0;
  };
  return size_ < kMax && bytes_.size() + write.size <= kMaxBytes && kind_ == write.kind &&
         pool_ == request.target.pool && incarnation_ == request.target.incarnation &&
         term_ == write.version.term && places_[size_ - 1].counter < write.version.counter &&
         (kind_ == Kind::kStrings || !has_key());
}

void Writes::add(const Request& request) {
  const Batchable write = *batchable(request);
  pool_ = request.target.pool;
  incarnation_ = request.target.incarnation;
  term_ = write.version.term;
  kind_ = write.kind;
  if (kind_ != Kind::kStrings)
    key_hashes_[size_] = std::hash<std::string_view>()(request.target.key);
  places_[size_++] = {request.target.slot, write.version.counter};
  Encoder encoder(request.target, bytes_);
  if (kind_ == Kind::kLocks) return encoder.add_write(std::get<Delta>(request.what));
  encoder.add_write(std::get<Full>(request.what));
}

void Writes::encode(std::string& out) const {
  const Target target{pool_, 0, incarnation_, {}};
  Encoder(target, out).begin_batch(kind_, term_, std::span(places_).first(size_));
  out.append(bytes_);
}

void append_meta(const Meta& meta, std::string& out) {
  char text[kLongestMetaFields];
  out.append(std::string_view(text, write_meta_fields(text, meta))).append(meta.reply);
}

std::string to_text(const cluster::Nonce& nonce) { return std::string(NonceText(nonce)); }

std::string fence_key(cluster::PoolSerial pool) { return std::string(FenceKey(pool)); }

}  // namespace quorate::redis::acceptor
