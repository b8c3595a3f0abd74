// Encodes requests as commands: EVALSHA of our scripts, or a pipeline of plain reads.
#include <algorithm>
#include <array>
#include <charconv>
#include <functional>
#include <optional>
#include <span>
#include <utility>

#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/quorum/batches.h"
#include "backends/wire/command_traits.h"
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

constexpr size_t kLongestMetaHead = 64 + 2;
constexpr size_t kLongestMetaFields = kLongestMetaHead + 2 + 20 + 2;

/// Writes "aT:S:C|", and returns its end.
char* write_meta_head(char* out, const Version& version) {
  *out++ = 'a';
  out = base::write_text(out, version);
  *out++ = '|';
  return out;
}

/// Writes "aT:S:C|t|exp|", the meta without its reply, and returns its end.
char* write_meta_fields(char* out, const Version& version, std::string_view type,
                        int64_t expires_at_ms) {
  out = std::ranges::copy(type, write_meta_head(out, version)).out;
  *out++ = '|';
  out = std::to_chars(out, out + 20, expires_at_ms).ptr;
  *out++ = '|';
  return out;
}

using WriteKind = Writes::Kind;

/// A command whose first argument is its key.
struct KeyCommand {
  std::string_view name, key;
  std::string_view rest;  ///< bulks
};

KeyCommand split_command(std::string_view arguments) {
  wire::RespCursor cursor(arguments);
  wire::RespElement name;
  wire::RespElement key;
  if (!cursor.read(name) || !cursor.read(key)) return {};
  return {name.text, key.text, cursor.rest()};
}

std::optional<WriteKind> kind_of_full(const Full& it) {
  if (it.payload.size() > Writes::kMaxBytes) return std::nullopt;
  if (it.form == Form::kString && !it.is_about_lock) return WriteKind::kString;
  if (it.recorded.starts_with('L')) return std::nullopt;
  if (it.form == Form::kString) return WriteKind::kConfirm;
  return it.form == Form::kDeleted ? std::optional(WriteKind::kDelete) : std::nullopt;
}

std::optional<WriteKind> kind_of_command(const Delta& it, std::string_view key) {
  using enum wire::RedisCommand;
  if (it.argument_count > UINT8_MAX || it.arguments.size() > Writes::kMaxBytes) return std::nullopt;
  const KeyCommand command = split_command(it.arguments);
  const wire::CommandSpec* spec = wire::find_command(command.name);
  if (spec == nullptr || command.key != key || !spec->flags.has(wire::CommandFlag::kWrite)) {
    return std::nullopt;
  }
  const wire::CommandTraits& traits = wire::traits_of(spec->id);
  const bool has_short_reply = traits.reply.with_options == wire::kIntegerReply ||
                               traits.reply.with_options == wire::kStatusReply ||
                               spec->id == kZadd || spec->id == kZincrby;
  const bool has_offset = spec->id == kSetbit || spec->id == kSetrange;
  if (traits.quorum_class != wire::QuorumClass::kDelta || !has_short_reply || has_offset) {
    return std::nullopt;
  }
  if (!spec->flags.has(wire::CommandFlag::kDenyoom)) return WriteKind::kRemove;
  return it.reply == ReplyFrom::kField ? WriteKind::kAddToField : WriteKind::kAdd;
}

std::optional<WriteKind> kind_of_delta(const Delta& it, std::string_view key) {
  if (it.base >= it.version) return std::nullopt;
  if (it.mark.starts_with('L')) return WriteKind::kLock;
  if (it.largest_whole != 0 || it.mark.find('%') != std::string_view::npos) return std::nullopt;
  if (it.body == Body::kNothing) return WriteKind::kNothing;
  return it.body == Body::kCommand ? kind_of_command(it, key) : std::nullopt;
}

uint32_t hash_of_key(std::string_view key) {
  return static_cast<uint32_t>(std::hash<std::string_view>()(key));
}

uint8_t replies_to_reads(size_t commands, size_t commands_with_slot) {
  return static_cast<uint8_t>(2 + (commands > 0 ? 1 + 2 * commands : 0) +
                              (commands_with_slot > 0 ? 1 : 0));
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
    about_key(Script::kFull, 5);
    add_version(it.version);
    add(std::string_view(it.form == Form::kDeleted ? "D" : it.form == Form::kString ? "S" : "R"));
    add_rest_of_meta(it);
    add(it.payload);
  }
  /// Begins a batch. The bytes of add_write() must follow for each write.
  void begin_batch(const WriteList& list, size_t strings) {
    std::array<char, 2 * Writes::kMax> shapes;
    std::array<char, 6 * Writes::kMax> slots;
    char* shapes_end = shapes.data();
    char* slots_end = slots.data();
    size_t words = 0;
    size_t listed = 0;
    const auto is_listed = [&list](const BatchedWrite& write) {
      return list.generation && !write.is_term_known;
    };
    for (const BatchedWrite& write : list.writes) {
      *shapes_end++ = static_cast<char>(write.kind);
      *shapes_end++ = static_cast<char>(write.words);
      slots_end = std::to_chars(slots_end, slots_end + 5, write.slot).ptr;
      *slots_end++ = ' ';
      words += 4u + write.words;
      listed += is_listed(write) ? 1u : 0u;
    }
    begin(Script::kBatch, 1, 6 + 2 * listed + words);
    add(FenceKey(target_.pool));
    add(NonceText(target_.incarnation));
    list.generation ? add(Digits(*list.generation)) : add(std::string_view());
    add(Digits(uint64_t{strings}));
    add(std::string_view(shapes.data(), shapes_end));
    add(std::string_view(slots.data(), slots_end));
    add(Digits(uint64_t{listed}));
    for (const BatchedWrite& write : list.writes) {
      if (is_listed(write)) add(Digits(uint64_t{write.slot}));
    }
    for (const BatchedWrite& write : list.writes) {
      if (!is_listed(write)) continue;
      char text[48];
      char* end = base::write_text(text, write.version.term);
      *end++ = '|';
      add({text, end});
    }
  }
  void add_write(const Full& it) {
    const char type = static_cast<char>(it.type);
    add_meta(it.version, {&type, 1}, it.expires_at_ms, it.recorded);
    add(target_.key);
    add(it.payload);
  }
  void add_write(const Delta& it, WriteKind kind) {
    if (kind == WriteKind::kLock) {
      const char type = static_cast<char>(it.base_type);
      add_meta(it.version, {&type, 1}, it.base_type == Type::kNone ? 0 : it.expires_at_ms, it.mark);
    } else if (kind == WriteKind::kNothing) {
      add_meta(it.version, "%s", it.expires_at_ms, it.mark.empty() ? ":1" : it.mark);
    } else {
      add_meta(it.version, "%s", it.expires_at_ms, ":%d");
    }
    add(target_.key);
    char base[kLongestMetaHead];
    add({base, write_meta_head(base, it.base)});
    if (kind == WriteKind::kLock || kind == WriteKind::kNothing) return;
    const KeyCommand command = split_command(it.arguments);
    add(command.name);
    out_.append(command.rest);
  }
  void raise_generation() { about_slot(Script::kRaiseGeneration, 0); }
  void operator()(const Delta& it) {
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
    Reads reads;
    reads.add({target_, it}, 0);
    reads.encode(out_);
  }
  /// Returns the number of replies. `bytes` holds the key and the arguments of each read.
  ///
  /// MULTI cannot be used: a server that is out of memory would refuse even the reads. Instead, a
  /// command's meta and slot are read twice, to detect a concurrent write.
  uint8_t add_reads(std::span<const BatchedRead> reads, std::string_view bytes) {
    size_t strings = 0;
    size_t commands = 0;
    size_t with_slot = 0;
    size_t commands_with_slot = 0;
    for (const BatchedRead& read : reads) {
      strings += read.form == ReadForm::kString ? 1u : 0u;
      commands += read.form == ReadForm::kCommand ? 1u : 0u;
      with_slot += read.reads_slot() ? 1u : 0u;
      commands_with_slot += read.form == ReadForm::kCommand && read.reads_slot() ? 1u : 0u;
    }
    const auto for_each = [&](auto visit) {
      const char* at = bytes.data();
      for (const BatchedRead& read : reads) {
        visit(read, std::string_view(at, read.key_size));
        at += read.key_size + read.arguments_size;
      }
    };
    if (commands_with_slot > 0) {
      begin_plain("HMGET", 1 + commands_with_slot);
      add(FenceKey(target_.pool));
      for (const BatchedRead& read : reads) {
        if (read.form == ReadForm::kCommand && read.reads_slot()) add(Digits(uint64_t{read.slot}));
      }
    }
    begin_plain("MGET", reads.size() + strings);
    for_each([this](const BatchedRead& read, std::string_view key) {
      add(kMetaPrefix, key);
      if (read.form == ReadForm::kString) add(key);
    });
    if (commands > 0) {
      for_each([this](const BatchedRead& read, std::string_view key) {
        if (read.form != ReadForm::kCommand) return;
        begin_plain("EXISTS", 1);
        add(key);
        wire::append_array(out_, read.argument_count);
        out_.append(key.data() + key.size(), read.arguments_size);
      });
      begin_plain("MGET", commands);
      for_each([this](const BatchedRead& read, std::string_view key) {
        if (read.form == ReadForm::kCommand) add(kMetaPrefix, key);
      });
    }
    // The fence only rises, so a fence that is read last is valid for the earlier reads.
    begin_plain("HMGET", 3 + 2 * with_slot);
    add(FenceKey(target_.pool));
    add("i");
    add("n");
    for (const BatchedRead& read : reads) {
      if (!read.reads_slot()) continue;
      add(Digits(uint64_t{read.slot}));
      add(WatermarkField(read.slot));
    }
    return replies_to_reads(commands, commands_with_slot);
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
    about_slot(Script::kScan, 4);
    add(it.cursor);
    add(Digits(uint64_t{it.count}));
    add(kMetaPrefix);
    add(std::string_view(it.with_sizes ? "1" : "0"));
  }
  void operator()(const ReadFences& it) {
    begin_plain("HMGET", 1 + it.slots.count);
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
    begin_plain("MGET", it.keys.count);
    wire::RespCursor keys(it.keys.bytes);
    for (wire::RespElement key; keys.read(key);) add(kMetaPrefix, key.text);
    begin_plain("EXISTS", it.keys.count);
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
    about_slot(Script::kRaiseWatermark, 3 + it.tombstones.count);
    add_term(it.term);
    add(Digits(it.counter));
    add(Digits(uint64_t{it.only_drops}));
    out_.append(it.tombstones.bytes);
  }

 private:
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
  /// Adds the meta's key, and the meta.
  void add_meta(const Version& version, std::string_view type, int64_t expires_at_ms,
                std::string_view reply) {
    add_meta_key();
    char text[kLongestMetaFields];
    add({text, write_meta_fields(text, version, type, expires_at_ms)}, reply);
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
  void add_get_incarnation() { wire::append_command(out_, {"HGET", FenceKey(target_.pool), "i"}); }
  void begin_plain(std::string_view command, size_t arguments) {
    wire::append_array(out_, 1 + arguments);
    add(command);
  }
  void add_staging_key() {
    const Digits slot(uint64_t{target_.slot});
    const std::string_view digits = slot;
    begin_bulk(kStagingPrefix.size() + digits.size());
    out_.append(kStagingPrefix).append(digits).append("\r\n");
  }
  void add_meta_key() { add(kMetaPrefix, target_.key); }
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
  Question operator()(const Full&) const { return Question::kFull; }
  Question operator()(const Delta&) const { return Question::kDelta; }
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
  expected.question =
      Writes::kind_of(request) ? Expected::Question::kWrite : std::visit(Questions{}, request.what);
  if (const auto* read = std::get_if<Read>(&request.what)) {
    const size_t commands = read->form == ReadForm::kCommand ? 1 : 0;
    expected.replies = replies_to_reads(commands, commands);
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
  const auto kind = Writes::kind_of(request);
  if (!kind) return std::visit(Encoder(request.target, out), request.what);
  Writes writes;
  writes.add(request, *kind, 0);
  writes.close(out);
}

bool only_reads(const Request& request) {
  return is_one_of<Read, DumpAt, Part, Scan, ReadFences, ListKeys, ReadMetas, DumpKeys>(request);
}

void encode_raise_generation(cluster::PoolSerial pool, const cluster::Nonce& incarnation,
                             std::string& out) {
  const Target target{pool, 0, incarnation, {}};
  Encoder(target, out).raise_generation();
}

std::optional<WriteKind> Writes::kind_of(const Request& request) {
  if (const auto* full = std::get_if<Full>(&request.what)) return kind_of_full(*full);
  const auto* delta = std::get_if<Delta>(&request.what);
  return delta != nullptr ? kind_of_delta(*delta, request.target.key) : std::nullopt;
}

bool Writes::has_room_for(const Target& target) const {
  return empty() ||
         (list_.writes.size() < kMax && string_bytes_.size() + other_bytes_.size() < kMaxBytes &&
          pool_ == target.pool && list_.incarnation == target.incarnation &&
          std::ranges::count(list_.writes, hash_of_key(target.key), &BatchedWrite::key_hash) == 0);
}

void Writes::add(const Request& request, Kind kind, uint64_t id) {
  const Target& target = request.target;
  BatchedWrite write{
      .id = id, .key_hash = hash_of_key(target.key), .slot = target.slot, .kind = kind};
  std::string& bytes = bytes_for(kind);
  const size_t begin = bytes.size();
  Encoder encoder(target, bytes);
  if (const auto* delta = std::get_if<Delta>(&request.what)) {
    write.version = delta->version;
    if (kind != Kind::kLock && kind != Kind::kNothing) {
      write.words = static_cast<uint8_t>(delta->argument_count - 1);
    }
    encoder.add_write(*delta, kind);
  } else {
    write.version = std::get<Full>(request.what).version;
    encoder.add_write(std::get<Full>(request.what));
  }
  last_ = write;
  last_bytes_ = std::string_view(bytes).substr(begin);
  insert(target, write);
}

void Writes::add_last_of(const Writes& other, const Target& target, uint64_t id) {
  BatchedWrite write = other.last_;
  write.id = id;
  bytes_for(write.kind).append(other.last_bytes_);
  insert(target, write);
}

void Writes::insert(const Target& target, const BatchedWrite& write) {
  pool_ = target.pool;
  list_.incarnation = target.incarnation;
  const size_t place = write.kind == Kind::kString ? strings_++ : list_.writes.size();
  list_.writes.insert(list_.writes.begin() + static_cast<ptrdiff_t>(place), write);
}

WriteList Writes::close(std::string& out, std::vector<BatchedWrite> spare) {
  const Target target{pool_, 0, list_.incarnation, {}};
  Encoder(target, out).begin_batch(list_, std::exchange(strings_, 0));
  out.append(string_bytes_).append(other_bytes_);
  for (std::string* bytes : {&string_bytes_, &other_bytes_}) {
    bytes->clear();
    if (bytes->capacity() > 4 * kMaxBytes) bytes->shrink_to_fit();  // a key may be very long
  }
  spare.clear();
  return std::exchange(list_, {.writes = std::move(spare)});
}

bool Reads::takes(const Request& request) {
  const auto* read = std::get_if<Read>(&request.what);
  return read != nullptr && request.target.key.size() + read->arguments.size() <= kMaxBytes;
}

bool Reads::has_room_for(const Target& target) const {
  return reads_.empty() || (reads_.size() < kMax && bytes_.size() < kMaxBytes &&
                            pool_ == target.pool && incarnation_ == target.incarnation);
}

BatchedRead& Reads::add(const Request& request, uint64_t id) {
  const Target& target = request.target;
  const Read& read = std::get<Read>(request.what);
  pool_ = target.pool;
  incarnation_ = target.incarnation;
  bytes_.append(target.key).append(read.arguments);
  return reads_.emplace_back(
      BatchedRead{.id = id,
                  .term = read.term,
                  .configuration = read.configuration,
                  .key_size = static_cast<uint32_t>(target.key.size()),
                  .arguments_size = static_cast<uint32_t>(read.arguments.size()),
                  .argument_count = read.argument_count,
                  .slot = target.slot,
                  .form = read.form});
}

Request Reads::request_at(size_t index) const {
  std::string_view rest = bytes_;
  for (const BatchedRead& before : std::span(reads_).first(index)) {
    rest.remove_prefix(before.key_size + before.arguments_size);
  }
  const BatchedRead& read = reads_[index];
  return {{pool_, read.slot, incarnation_, rest.substr(0, read.key_size)},
          Read{read.form, read.configuration, read.term,
               rest.substr(read.key_size, read.arguments_size), read.argument_count}};
}

uint8_t Reads::encode(std::string& out) const {
  const Target target{pool_, 0, incarnation_, {}};
  return Encoder(target, out).add_reads(reads_, bytes_);
}

void append_meta(const Meta& meta, std::string& out) {
  char text[kLongestMetaFields];
  const char type = static_cast<char>(meta.type);
  char* end = write_meta_fields(text, meta.version, {&type, 1}, meta.expires_at_ms);
  out.append(std::string_view(text, end)).append(meta.reply);
}

std::string to_text(const cluster::Nonce& nonce) { return std::string(NonceText(nonce)); }

std::string fence_key(cluster::PoolSerial pool) { return std::string(FenceKey(pool)); }

}  // namespace quorate::redis::acceptor
