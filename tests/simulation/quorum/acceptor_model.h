// AcceptorModel: a C++ model of a Redis server with our scripts. The simulator uses it as its
// backends. The test integration/acceptor_differential compares it with a real server, request by
// request.
//
// The model knows enough commands on strings, lists, hashes and sets to write distinct values. Only
// another model can read its dumps. Any client script sets the key to a string that is unique to
// that run, and replies 1.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/redis/quorum/acceptor.h"
#include "tests/simulation/quorum/keyspace.h"

namespace quorate::test {

/// Returns the field in which two answers differ, or "". Ignores reply, state and cursor.
std::string_view difference(const redis::acceptor::Answer& a, const redis::acceptor::Answer& b);

class AcceptorModel {
 public:
  /// The answer's views point into this model and are valid until the next call.
  redis::acceptor::Answer handle(const redis::acceptor::Request& request);
  /// Handles a write of a batch that has found its generation. The slot's high water stays.
  redis::acceptor::Answer handle_at_generation(const redis::acceptor::Request& request);

  // ---- Faults. To simulate a restart with old data, assign an earlier copy of the model.

  void flush() { *this = AcceptorModel(); }
  /// A server may evict a key's value and its meta separately.
  void evict_data(std::string_view key) { data_.erase(std::string(key)); }
  void evict_meta(std::string_view key) { metas_.erase(std::string(key)); }
  /// These functions change stored fields without a request.
  void damage_fence(uint16_t slot, base::Term term) { slots_[slot].fence_term = term; }
  void damage_high_water(uint16_t slot, uint64_t counter) { slots_[slot].high_water = counter; }
  void damage_gc_watermark(uint16_t slot, base::Version watermark) {
    slots_[slot].gc_watermark = watermark;
  }
  redis::acceptor::Meta& meta_to_damage(const std::string& key) { return metas_.at(key).meta; }
  void damage_reply(const std::string& key, const std::string& to) { metas_.at(key).recorded = to; }
  /// Refuses all further writes for this reason. kOutOfMemory still allows deletes.
  void set_nack(redis::acceptor::Nack nack) { nack_ = nack; }

  /// Makes this command fail within effects, as on a server that does not know one of its forms.
  void refuse_in_effects(std::string command) { refused_in_effects_ = std::move(command); }
  /// Runs a command behind the proxies' back.
  void damage_value(std::span<const std::string_view> command) { run_command(data_, command); }

  // ---- Inspection, for the simulator's invariants.

  struct Register {
    redis::acceptor::Meta meta;  // meta.reply points into `recorded`
    std::string recorded;
  };
  const std::map<std::string, Register>& metas() const { return metas_; }
  /// Returns the number of ListKeys requests so far.
  uint64_t lists() const { return lists_; }
  base::Term fence_term_of(uint16_t slot) const;
  base::Version gc_watermark_of(uint16_t slot) const;
  /// Returns the number of the slot's copy and its count of staged elements, or zeros.
  std::pair<uint64_t, size_t> copy_of(uint16_t slot) const;
  bool names_as_locked(uint16_t slot, const std::string& key) const {
    return slots_.contains(slot) && slots_.at(slot).locked_names.contains(key);
  }
  cluster::Nonce incarnation() const { return incarnation_; }
  /// Returns the value as a command would read it, or "" if the key is absent.
  std::string value_of(std::string_view key) const;
  /// Returns the value's type and length, as scripts/length.lua does.
  std::string measure(std::string_view key) const;

 private:
  using Answer = redis::acceptor::Answer;
  using Request = redis::acceptor::Request;
  using Target = redis::acceptor::Target;
  struct Slot {
    base::Term fence_term;
    uint64_t high_water = 0;
    base::Version gc_watermark;
    base::Version copy;  ///< the latest copy that was begun, or zero
    std::optional<Value> staged;
    std::set<std::string> locked_names;
  };

  Answer on(const Target& target, const redis::acceptor::Admit& it);
  Answer on(const Target& target, const redis::acceptor::Install& it);
  Answer on(const Target& target, const redis::acceptor::Full& it);
  Answer on(const Target& target, const redis::acceptor::Delta& it);
  Answer on(const Target& target, const redis::acceptor::Read& it);
  Answer on(const Target& target, const redis::acceptor::Adopt& it);
  Answer on(const Target& target, const redis::acceptor::DumpAt& it);
  Answer on(const Target& target, const redis::acceptor::Part& it);
  Answer on(const Target& target, const redis::acceptor::Piece& it);
  Answer on(const Target& target, const redis::acceptor::Stage& it);
  Answer on(const Target& target, const redis::acceptor::Scan& it);
  Answer on(const Target& target, const redis::acceptor::ReadFences& it);
  Answer on(const Target& target, const redis::acceptor::ListKeys& it);
  Answer on(const Target& target, const redis::acceptor::ReadMetas& it);
  Answer on(const Target& target, const redis::acceptor::DumpKeys& it);
  Answer on(const Target& target, const redis::acceptor::CopyKeys& it);
  Answer on(const Target& target, const redis::acceptor::Purge& it);
  Answer on(const Target& target, const redis::acceptor::RaiseWatermark& it);
  using Words = std::span<const std::string_view>;
  /// Stands for any script: it writes a value that no other run writes.
  void run_script(const std::string& key, std::vector<std::string>& effects);
  /// Runs the commands of a transaction, and returns their replies as scripts/run.lua does.
  std::string run_queued(const std::string& key, Words words, int64_t now_us,
                         int64_t& expires_at_ms, std::vector<std::string>& effects);
  /// Returns the recorded replies of a commit group, and leaves its replies in `text_`.
  std::string run_group(const std::string& key, const redis::acceptor::Delta& it,
                        int64_t& expires_at_ms, std::vector<std::string>& effects);
  /// Returns kOk with `text_` as a list of so many elements.
  Answer list_of(size_t elements) const;
  /// Returns the key's meta in its stored form, or "" if the key is blank.
  std::string stored_meta_of(std::string_view key) const;

  /// Repeats a runner's effects on the right base.
  Answer replay(const Target& target, const redis::acceptor::Delta& it);
  /// Adds the result to a runner's answer. `effects` holds the commands that have written.
  void bring_result(const Target& target, const redis::acceptor::Delta& it,
                    const std::string& measured_before, const std::vector<std::string>& effects,
                    Answer& answer);

  /// Returns kOk and the meta if the key has this version. Serves DumpAt, Part and Piece.
  Answer find_state(const Target& target, const base::Version& version) const;
  /// Returns kOk if this version may be written, otherwise the refusal.
  Answer may_write(const Target& target, const base::Version& version);
  Answer refuse_writes(bool only_deletes);
  /// Works like may_write(), for a write outside of a batch. Such a script first makes sure that
  /// the server will not refuse the end of a lock.
  Answer begin_script(const Target& target, const base::Version& version);
  bool is_locked(std::string_view key) const { return meta_of(key).reply.starts_with('L'); }
  void commit(const Target& target, const base::Version& version, redis::acceptor::Type type,
              int64_t expires_at_ms, std::string recorded, bool keeps_names = false);
  redis::acceptor::Meta meta_of(std::string_view key) const;
  redis::acceptor::Type type_of(std::string_view key) const;

  cluster::Nonce cluster_;
  cluster::Nonce incarnation_;
  bool fenced_ = false;
  std::map<uint16_t, Slot> slots_;
  std::map<std::string, Register> metas_;
  Keyspace data_;
  redis::acceptor::Nack nack_ = redis::acceptor::Nack::kNone;
  std::string refused_in_effects_;
  uint64_t lists_ = 0;
  uint64_t runs_ = 0;  // the number of client scripts run
  std::string text_;   // the storage for the views in answers
  std::string state_;
};

}  // namespace quorate::test
