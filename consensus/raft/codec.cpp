#include "consensus/raft/codec.h"

#include <memory>

#include "consensus/base/fields.h"

namespace quorate::raft {
namespace {

using base::Is;

struct Format {
  using Reader = base::FieldReader<Format>;
  using Writer = base::FieldWriter<Format>;
  using Addresses = decltype(Configuration::addresses);

  // The smallest encodings of list elements.
  static constexpr size_t kIdBytes = 8;
  static constexpr size_t kLearnerBytes = kIdBytes + 1;
  static constexpr size_t kAddressBytes = kIdBytes + 4;
  static constexpr size_t kEntryBytes = 8 + 4 + 1;

  // ---- Configurations.

  static void fields(auto& io, Is<MemberId> auto& m) { io.unbounded(m); }
  static void fields(auto& io, Is<Learner> auto& m) { io(m.id, m.joining); }
  static void fields(auto& io, Is<Configuration> auto& m) {
    io.list(m.voters, kIdBytes);
    io.list(m.old_voters, kIdBytes);
    io.list(m.learners, kLearnerBytes);
    io(m.addresses);
    if constexpr (std::is_same_v<decltype(io), Reader&>) io.require(io.bad() || valid(m));
  }
  static void fields(Writer& io, Is<Addresses> auto& m) {
    io(static_cast<uint32_t>(m.size()));
    for (const auto& [id, address] : m) io(id, address);
  }
  static void fields(Reader& io, Is<Addresses> auto& m) {
    for (uint32_t left = io.count(kAddressBytes); left > 0; --left) {
      MemberId id{};
      io(id);
      // The ids must ascend, so that equal configurations have equal bytes.
      io.require(m.empty() || m.rbegin()->first < id);
      io(m[id]);
    }
  }

  // ---- Entries. A command has no length of its own: it takes the rest of its entry.

  static void fields(auto&, Is<Noop> auto&) {}
  static void fields(Writer& io, Is<Command> auto& m) { io.out() += m.bytes; }
  static void fields(Reader& io, Is<Command> auto& m) { m.bytes = io.rest(); }

  static void entries(Writer& io, const AppendEntries& m) {
    std::string& out = io.out();
    io(static_cast<uint32_t>(m.entries.size()));
    for (const EntryRef& entry : m.entries) {
      io(entry->term, uint32_t{0});  // the length is filled in below
      const size_t begin = out.size();
      io(entry->data);
      const auto length = static_cast<uint32_t>(out.size() - begin);
      std::memcpy(out.data() + begin - sizeof length, &length, sizeof length);
    }
  }
  static void entries(Reader& io, AppendEntries& m) {
    const uint32_t count = io.count(kEntryBytes);
    m.entries.reserve(count);
    Term previous = m.prev_log_term;
    for (uint32_t i = 0; i < count && !io.bad(); ++i) {
      auto entry = std::make_shared<Entry>();
      entry->index = m.prev_log_index + 1 + i;
      io(entry->term);
      io.require(entry->term > 0 && entry->term >= previous && entry->term <= m.term);
      io.accept(entry->data, decode_entry_data(io.bytes()));
      previous = entry->term;
      m.entries.push_back(std::move(entry));
    }
  }

  // ---- Messages.

  static void fields(auto& io, Is<PreVote> auto& m) {
    io(m.term, m.next_term, m.last_log_index, m.last_log_term);
  }
  static void fields(auto& io, Is<PreVoteResponse> auto& m) { io(m.term, m.next_term, m.granted); }
  static void fields(auto& io, Is<RequestVote> auto& m) {
    io(m.term, m.last_log_index, m.last_log_term, m.leadership_transfer);
  }
  static void fields(auto& io, Is<RequestVoteResponse> auto& m) { io(m.term, m.granted); }
  static void fields(auto& io, Is<AppendEntries> auto& m) {
    io(m.term, m.prev_log_index, m.prev_log_term, m.leader_commit);
    io.require(m.prev_log_term <= m.term);
    entries(io, m);
  }
  static void fields(auto& io, Is<AppendEntriesResponse> auto& m) { io(m.term, m.match_index); }
  static void fields(auto& io, Is<AppendEntriesRefused> auto& m) {
    io(m.term, m.prev_log_index, m.conflict_index, m.conflict_term);
  }
  static void fields(auto& io, Is<Heartbeat> auto& m) { io(m.term, m.commit_index, m.round); }
  static void fields(auto& io, Is<HeartbeatResponse> auto& m) { io(m.term, m.round); }
  static void fields(auto& io, Is<SnapshotHead> auto& m) {
    io(m.index, m.term, m.size, m.checksum);
  }
  static void fields(auto& io, Is<InstallSnapshot> auto& m) {
    io(m.term, m.snapshot, m.configuration, m.offset, m.data);
    io.require(m.snapshot.index > 0 && m.snapshot.term <= m.term);
    io.require(m.offset + m.data.size() <= m.snapshot.size);
  }
  static void fields(auto& io, Is<InstallSnapshotResponse> auto& m) {
    io(m.term, m.snapshot_index, m.next_offset, m.installed);
  }
  static void fields(auto& io, Is<TimeoutNow> auto& m) { io(m.term); }
  static void fields(auto& io, Is<ReadIndex> auto& m) {
    io(m.term);
    io.unbounded(m.request);
  }
  static void fields(auto& io, Is<ReadIndexResponse> auto& m) {
    bool has_index = m.index.has_value();
    Index index = m.index.value_or(0);
    io(m.term);
    io.unbounded(m.request);
    io(has_index, index);
    io.require(has_index || index == 0);
    if (has_index) io.assign(m.index, index);
  }
  static void fields(auto& io, Is<StaleTerm> auto& m) { io(m.term); }
};

}  // namespace

void encode(const Message& message, std::string& out) { Format::Writer{out}(message); }

base::Result<Message, DecodeError> decode_message(std::string_view bytes) {
  return base::decode_fields<Format, Message>(bytes);
}

void encode(const EntryData& data, std::string& out) { Format::Writer{out}(data); }

base::Result<EntryData, DecodeError> decode_entry_data(std::string_view bytes) {
  if (bytes.empty()) return base::Failure{DecodeError::kTruncated};
  return base::decode_fields<Format, EntryData>(bytes);
}

void encode(const Configuration& configuration, std::string& out) {
  Format::Writer{out}(configuration);
}

base::Result<Configuration, DecodeError> decode_configuration(std::string_view bytes) {
  return base::decode_fields<Format, Configuration>(bytes);
}

}  // namespace quorate::raft
