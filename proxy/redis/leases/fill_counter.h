// FillCounter: the hook that counts the outcomes in the script's reply to a fill, and gives the
// client the reply of its own command. A fill with NX may be a lock, so it succeeds only if the
// value was stored as the client has asked.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "proxy/redis/common/relay_names.h"
#include "proxy/session/reply_hooks.h"

namespace quorate::redis {

/// Returns false if `reply` is not the script's array of outcomes. Otherwise counts them.
bool count_fills(PoolRuntime& pool, std::string_view reply);

class FillCounter final : public session::ReplyHandler {
 public:
  /// A note is a sequence of places, in the order of the reply.
  struct Place {
    static constexpr uint32_t kNoExec = UINT32_MAX;
    enum class Form : uint8_t { kPlain, kSetWithNx, kSetnx };

    cluster::PoolId pool{};
    uint32_t index = kNoExec;  ///< in the reply of EXEC
    Form form = Form::kPlain;
    bool is_resp3 = false;
    bool follows_miss = false;  ///< see LeaseWaits::has_missed()

    std::string_view note() const { return {reinterpret_cast<const char*>(this), sizeof *this}; }
  };

  explicit FillCounter(Core& relay) : relay_(relay) {}

  std::string_view on_reply(Session& session, std::string_view note,
                            std::string_view reply) override;
  std::string_view on_too_large(Session& session, std::string_view note,
                                link::ClientLimit limit) override;
  void trim() override;

 private:
  Core& relay_;
  std::string out_;
};

}  // namespace quorate::redis
