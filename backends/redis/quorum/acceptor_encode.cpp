// Encodes requests as commands: EVALSHA of our scripts, or a pipeline of plain reads.
#include <array>
#include <variant>

#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/quorum/batches.h"
#include "backends/redis/quorum/request_writer.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"

namespace quorate::redis::acceptor {
namespace {

class Encoder : public RequestWriter {
 public:
  using RequestWriter::RequestWriter;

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
      add(Digits(uint64_t{it.body == Body::kCommitGroup ? it.reply_room : it.shown_keys}));
      add(std::string_view(it.body == Body::kTransaction   ? "T"
                           : it.body == Body::kScript      ? "S"
                           : it.body == Body::kCommitGroup ? "G"
                                                           : "R"));
    } else {
      const char letter = letter_of(it.reply);
      add(it.mark.empty() || it.body != Body::kNothing ? std::string_view(&letter, 1) : it.mark);
    }
    out_.append(it.arguments);
    if (runs) add(Digits(it.now_us));
  }
  void operator()(const Read& it) {
    Reads reads;
    reads.add({target_, it}, 0);
    reads.encode(out_);
  }
  void operator()(const Adopt& it) {
    about_key_and_staging(Script::kAdopt, 6);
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
    about_key_and_staging(Script::kPiece, 5);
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
  /// `more`: the number of further arguments, besides Delta::arguments.
  void begin_delta(Script script, const Delta& it, size_t more) {
    about_key(script, 5 + more + it.argument_count);
    add_version(it.version);
    add(VersionText(it.base), it.body != Body::kNothing ? it.mark : std::string_view());
    add(Digits(it.expires_at_ms));
    add(Digits(it.largest_whole));
  }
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
  void add_staging_key() { add(kStagingPrefix, Digits(uint64_t{target_.slot})); }
  void about_staging(Script script, size_t arguments) {
    begin(script, 2, 2 + arguments);
    add(FenceKey(target_.pool));
    add_staging_key();
    add_slot();
  }
  void about_key_and_staging(Script script, size_t arguments) {
    begin(script, 4, 2 + arguments);
    add(FenceKey(target_.pool));
    add_meta_key();
    add(target_.key);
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
    expected.replies = Reads::replies(commands, commands);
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

void append_meta(const Meta& meta, std::string& out) {
  char text[kLongestMetaFields];
  const char type = static_cast<char>(meta.type);
  char* end = write_meta_fields(text, meta.version, {&type, 1}, meta.expires_at_ms);
  out.append(std::string_view(text, end)).append(meta.reply);
}

std::string to_text(const cluster::Nonce& nonce) { return std::string(NonceText(nonce)); }

std::string fence_key(cluster::PoolSerial pool) { return std::string(FenceKey(pool)); }

}  // namespace quorate::redis::acceptor
