// DeleteFilter: the DeleteReplay (relay/deletes/delete_replay.h) of memcached pools with
// replay_deletes, for both dialects. It sees a request behind the codec, before the dispatch.
//
// memcached cannot list keys cheaply, so a purge is a flush_all. The replicas of a shard get a
// replayed delete as they get a client's delete.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "proxy/memcached/shards/cache_replicas.h"
#include "proxy/relay/deletes/delete_replay.h"

namespace quorate::memcached {

/// What a request does with the items that it names.
enum class Access : uint8_t { kNone, kRead, kWrite, kDelete };
Access access_of(const wire::TextRequest& request);
Access access_of(const wire::BinaryRequest& request);

class DeleteFilter final : public relay::DeleteReplay {
 public:
  using Session = session::Session;

  DeleteFilter(relay::Core& relay, CacheReplicas& replicas)
      : DeleteReplay(relay, cluster::Protocol::kMemcached), replicas_(replicas) {}

  /// Calls `send`, which dispatches the request, unless the request must wait. Calls `refuse` with
  /// a backend instead, if that backend has not got the kept delete of one of `keys` in time.
  template <class Send, class Refuse>
  relay::DispatchResult run(Session& session, std::span<const std::string_view> keys, Access access,
                            Send send, Refuse refuse) {
    if (!is_used() || access == Access::kNone || (access == Access::kRead && kept_.empty()))
      return send();
    if (access == Access::kDelete) {
      const std::string note = note_of(session, keys.front());
      return note.empty() ? send() : send_delete(session, note, send);
    }
    link::Backend* owner = nullptr;
    const auto pick = admit_all(session, keys, access == Access::kWrite, owner);
    if (pick.result == relay::Pick::kWait) return pick.wait;
    return pick.result == relay::Pick::kLink ? send() : refuse(*owner);
  }

  std::string_view on_too_large(Session&, std::string_view, link::ClientLimit) override {
    return "SERVER_ERROR the reply to a delete is too large\r\n";
  }

 private:
  /// Returns nullptr unless the deletes of this key are kept.
  link::Backend* owner_with_replay(const Session& session, std::string_view key);
  std::string note_of(const Session& session, std::string_view key);
  relay::OrWait<relay::Pick> admit_all(const Session& session,
                                       std::span<const std::string_view> keys, bool writes,
                                       link::Backend*& owner);

  void begin(link::Link& link, Replay& replay) override;
  void on_answer(link::Link* link, Replay& replay, std::string_view reply) override;

  CacheReplicas& replicas_;
};

}  // namespace quorate::memcached
