#include "proxy/memcached/deletes/delete_filter.h"

#include "backends/memcached/own_requests.h"
#include "proxy/memcached/binary_request.h"

namespace quorate::memcached {

Access access_of(const wire::TextRequest& request) {
  using enum wire::TextVerb;
  if (request.verb == kDelete || request.verb == kMetaDelete) return Access::kDelete;
  if (request.verb <= kGats || request.verb == kMetaGet || request.verb == kMetaDebug)
    return Access::kRead;
  const bool writes =
      request.verb <= kTouch || request.verb == kMetaSet || request.verb == kMetaArithmetic;
  return writes ? Access::kWrite : Access::kNone;
}

Access access_of(const wire::BinaryRequest& request) {
  if (!names_item(request)) return Access::kNone;
  if (request.loud == wire::BinaryOpcode::kDelete) return Access::kDelete;
  return only_reads(request.loud) ? Access::kRead : Access::kWrite;
}

link::Backend* DeleteFilter::owner_with_replay(const Session& session, std::string_view key) {
  if (session.is_canary) return nullptr;  // a drill checks that a failed delete has no effect
  link::Backend& owner = relay_.backends.for_client_key(session, key);
  const bool replays = relay_.pools[owner.pool()].plan->replays_deletes();
  return replays && !relay_.backends.plan_of(owner.number()).is_placeholder() ? &owner : nullptr;
}

std::string DeleteFilter::note_of(const Session& session, std::string_view key) {
  std::string note;
  if (const link::Backend* owner = owner_with_replay(session, key))
    append_to_note(note, {owner->pool(), 0, key});
  return note;
}

relay::OrWait<relay::Pick> DeleteFilter::admit_all(const Session& session,
                                                   std::span<const std::string_view> keys,
                                                   bool writes, link::Backend*& owner) {
  for (const std::string_view name : keys) {
    owner = owner_with_replay(session, name);
    if (owner == nullptr) continue;
    const Key key{owner->pool(), 0, name};
    if (writes) note_write(key);
    if (const auto pick = admit(*owner, key); pick.result != relay::Pick::kLink) return pick;
  }
  return relay::Pick::kLink;
}

void DeleteFilter::begin(link::Link& link, Replay& replay) {
  link::Backend& backend = relay_.backends.of(link);
  const CommandSet usual = link.flavor() == link::Flavor::kMemcachedBinary
                               ? CommandSet::kBinary
                               : command_set_of(backend.server_version);
  std::string request;
  if (replay.batch.is_purge()) {
    append_flush(request, usual, 0);
    send(link, replay, request);
    return replicas_.on_write(link, {.kind = Write::Kind::kFlush});
  }
  for (const std::string& key : replay.batch.keys) {
    const bool is_named = usual == CommandSet::kBinary || is_plain_key(key) ||
                          (usual == CommandSet::kMeta && has_meta_form(key));
    link::Link& carrier = is_named ? link : backend.main_link(link::Flavor::kMemcachedBinary, 0);
    if (carrier.state() == link::LinkState::kClosed) relay_.backends.open(carrier);
    request.clear();
    append_delete(request, is_named ? usual : CommandSet::kBinary, key);
    send(carrier, replay, request);
    replicas_.on_write(carrier, {.kind = Write::Kind::kRemove, .key = key});
  }
}

void DeleteFilter::on_answer(link::Link*, Replay& replay, std::string_view reply) {
  if (is_done(reply)) return;
  const bool is_packet = static_cast<unsigned char>(reply.front()) == wire::kBinaryReplyMagic;
  fail(replay, is_packet ? reply.substr(wire::kBinaryHeaderBytes) : reply);
}

}  // namespace quorate::memcached
