// Collects and encodes batches. Their replies are decoded in acceptor_decode.cpp.
#include "backends/redis/quorum/batches.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <utility>

#include "backends/redis/quorum/request_writer.h"
#include "backends/wire/command_traits.h"

namespace quorate::redis::acceptor {
namespace {

/// The name of the fence's field for a slot's watermark, such as "g12".
class WatermarkField : public StackText<8> {
 public:
  explicit WatermarkField(uint16_t slot) {
    text_[0] = 'g';
    end_ = std::to_chars(text_ + 1, text_ + sizeof text_, slot).ptr;
  }
};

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
  return it.base_type == Type::kNone ? WriteKind::kAdd : WriteKind::kUpdate;
}

std::optional<WriteKind> kind_of_delta(const Delta& it, std::string_view key) {
  if (it.base >= it.version) return std::nullopt;
  if (it.mark.starts_with('L')) return WriteKind::kLock;
  if (it.largest_whole != 0) return std::nullopt;
  if (it.body == Body::kNothing) return WriteKind::kNothing;
  return it.body == Body::kCommand ? kind_of_command(it, key) : std::nullopt;
}

size_t group_of(WriteKind kind) {
  return kind == WriteKind::kString ? 0 : kind == WriteKind::kUpdate ? 1 : 2;
}

uint32_t hash_of_key(std::string_view key) {
  return static_cast<uint32_t>(std::hash<std::string_view>()(key));
}

class BatchEncoder : public RequestWriter {
 public:
  using RequestWriter::RequestWriter;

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
    const char type = static_cast<char>(it.base_type);
    const bool keeps_type = kind == WriteKind::kLock || kind == WriteKind::kUpdate;
    if (kind == WriteKind::kLock) {
      add_meta(it.version, {&type, 1}, it.base_type == Type::kNone ? 0 : it.expires_at_ms, it.mark);
    } else if (kind == WriteKind::kNothing) {
      add_meta(it.version, "?", it.expires_at_ms, it.mark.empty() ? ":1" : it.mark);
    } else {
      add_meta(it.version, {keeps_type ? &type : "?", 1}, it.expires_at_ms, it.mark);
    }
    add(target_.key);
    char base[kLongestMetaHead];
    add({base, write_meta_head(base, it.base)}, {&type, keeps_type ? 1u : 0u});
    if (kind == WriteKind::kLock || kind == WriteKind::kNothing) return;
    const KeyCommand command = split_command(it.arguments);
    add(command.name);
    out_.append(command.rest);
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
    return Reads::replies(commands, commands_with_slot);
  }

 private:
  /// Adds the meta's key, and the meta.
  void add_meta(const Version& version, std::string_view type, int64_t expires_at_ms,
                std::string_view reply) {
    add_meta_key();
    char text[kLongestMetaFields];
    add({text, write_meta_fields(text, version, type, expires_at_ms)}, reply);
  }
};

}  // namespace

void encode_raise_generation(cluster::PoolSerial pool, const cluster::Nonce& incarnation,
                             std::string& out) {
  const Target target{pool, 0, incarnation, {}};
  RequestWriter(target, out).about_slot(Script::kRaiseGeneration, 0);
}

std::optional<WriteKind> Writes::kind_of(const Request& request) {
  if (const auto* full = std::get_if<Full>(&request.what)) return kind_of_full(*full);
  const auto* delta = std::get_if<Delta>(&request.what);
  return delta != nullptr ? kind_of_delta(*delta, request.target.key) : std::nullopt;
}

bool Writes::has_room_for(const Target& target) const {
  return empty() ||
         (list_.writes.size() < kMax && size_ < kMaxBytes && pool_ == target.pool &&
          list_.incarnation == target.incarnation &&
          !std::ranges::contains(list_.writes, hash_of_key(target.key), &BatchedWrite::key_hash));
}

void Writes::add(const Request& request, Kind kind, uint64_t id) {
  const Target& target = request.target;
  BatchedWrite write{
      .id = id, .key_hash = hash_of_key(target.key), .slot = target.slot, .kind = kind};
  std::string& bytes = bytes_[group_of(kind)];
  const size_t begin = bytes.size();
  BatchEncoder encoder(target, bytes);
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
  insert(target, write, last_bytes_.size());
}

void Writes::add_last_of(const Writes& other, const Target& target, uint64_t id) {
  BatchedWrite write = other.last_;
  write.id = id;
  bytes_[group_of(write.kind)].append(other.last_bytes_);
  insert(target, write, other.last_bytes_.size());
}

void Writes::insert(const Target& target, const BatchedWrite& write, size_t size) {
  size_ += size;
  pool_ = target.pool;
  list_.incarnation = target.incarnation;
  const size_t place = write.kind == Kind::kString   ? strings_++
                       : write.kind == Kind::kUpdate ? strings_ + updates_++
                                                     : list_.writes.size();
  list_.writes.insert(list_.writes.begin() + static_cast<ptrdiff_t>(place), write);
}

WriteList Writes::close(std::string& out, std::vector<BatchedWrite> spare) {
  const Target target{pool_, 0, list_.incarnation, {}};
  BatchEncoder(target, out).begin_batch(list_, std::exchange(strings_, 0));
  size_ = updates_ = 0;
  for (std::string& bytes : bytes_) {
    out.append(bytes);
    bytes.clear();
    if (bytes.capacity() > 4 * kMaxBytes) bytes.shrink_to_fit();  // a key may be very long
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
  return BatchEncoder(target, out).add_reads(reads_, bytes_);
}

uint8_t Reads::replies(size_t commands, size_t commands_with_slot) {
  return static_cast<uint8_t>(2 + (commands > 0 ? 1 + 2 * commands : 0) +
                              (commands_with_slot > 0 ? 1 : 0));
}

}  // namespace quorate::redis::acceptor
