// KeyChecks: asks which of many keys exist, all backends at once, and pops nothing. A list or a
// sorted set exists exactly if it has an element.
//
// One EXISTS names many keys of a backend (in a Redis Cluster: of a slot), on the shared link. Its
// reply is only a count, so if some of the keys exist, one EXISTS for each key follows. In a
// quorum pool, each key is one read.
//
// A key that cannot be checked "may exist". The pop that follows then finds the element, or gets
// the error that the client must see.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/quorum_command.h"
#include "consensus/base/slab.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/client_operations.h"

namespace quorate::redis {

class KeyChecks final : public Receiver {
 public:
  struct Key {
    std::string name;
    size_t index = 0;  ///< for the asker
    /// In a result: the state on which a majority of a quorum pool's replicas has agreed.
    std::optional<quorum::FoundState> found{};
  };
  class Asker;
  /// The place of the keys, and who wants to know. `session` and `number` are for the asker.
  struct Question {
    Asker* asker = nullptr;
    cluster::PoolId pool{};
    uint16_t database = 0;
    base::SlabId session{};
    uint64_t number = 0;
  };
  class Asker {
   public:
    /// Takes the result for one key, possibly during ask(). Must not call ask().
    virtual void on_checked(const Question& question, const Key& key, bool may_exist) = 0;

   protected:
    ~Asker() = default;
  };

  KeyChecks(Core& relay, ClientOperations& operations)
      : Receiver(relay.receivers), relay_(relay), operations_(operations) {}

  /// Checks the keys. The asker gets one result for each key.
  void ask(const Question& question, std::vector<Key> keys);
  /// Takes the reply to the check `id`.
  void on_answer(base::SlabId id, std::string_view reply,
                 const std::optional<quorum::FoundState>& found = {});

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& pending, RequestEnd end) override;

 private:
  /// One EXISTS in flight.
  struct Check {
    explicit Check(base::SlabId check) : id(check) {}

    const base::SlabId id;
    Question question;
    std::vector<Key> keys;
  };

  void start(const Question& question, std::vector<Key> keys);
  // These functions return false if the check cannot be sent now.
  bool send_to_backend(const Check& check);
  bool send_to_replicas(const Check& check);

  Core& relay_;
  ClientOperations& operations_;
  base::Slab<Check> checks_;
  QuorumCommand read_;  // reused for each key
  std::string text_;    // scratch buffer
};

}  // namespace quorate::redis
