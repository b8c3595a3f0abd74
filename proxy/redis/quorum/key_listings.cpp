#include "proxy/redis/quorum/key_listings.h"

#include <string>

#include "proxy/quorum/byzantine/byzantine_listing.h"
#include "proxy/quorum/limits.h"

namespace quorate::redis {

DispatchResult KeyListings::begin(Session& session, quorum::Listing::Wanted wanted) {
  if (!has_room(session, 1)) return Wait::kBackend;
  bool is_silent = false;
  const uint32_t slot = relay_.output.open_slot(session, is_silent);
  if (pools_.find(session.pool) == nullptr) {
    relay_.output.answer_slot(session.id, slot, pools_.absence_error(session.pool), is_silent);
    return kDone;
  }
  RunningListing& listing = open(session, session.pool, std::move(wanted));
  listing.slot = slot;
  listing.is_silent = is_silent;
  advance(listing);
  return kDone;
}

bool KeyListings::has_room(Session& session, size_t count) {
  if (listings_.size() == 0 || listings_.size() + count <= limits::kListings) return true;
  operations_.wait_for_room(session);
  return false;
}

void KeyListings::begin_part(const Session& session, cluster::PoolId pool,
                             quorum::Listing::Wanted wanted, base::SlabId join, uint32_t fragment) {
  if (pools_.find(pool) == nullptr) {
    return relay_.joins.answer_fragment(join, fragment, pools_.absence_error(pool));
  }
  RunningListing& listing = open(session, pool, std::move(wanted));
  listing.join = join;
  listing.slot = fragment;
  advance(listing);
}

KeyListings::RunningListing& KeyListings::open(const Session& session, cluster::PoolId id,
                                               quorum::Listing::Wanted wanted) {
  QuorumPool& pool = pools_[id];
  const auto is_reachable = [&](cluster::BackendSerial serial) {
    return pools_.link_to(pool, serial) != nullptr;
  };
  const bool flushes = wanted.kind == quorum::Listing::Kind::kFlush;
  std::unique_ptr<quorum::AbstractListing> keys;
  if (relay_.pools[id].plan->distrusts_backends()) {
    keys = std::make_unique<quorum::ByzantineListing>(std::move(wanted), pool.table);
  } else {
    keys =
        std::make_unique<quorum::Listing>(std::move(wanted), pool.table, is_reachable,
                                          pools_.now().wall.count() / 1000, relay_.random.next());
  }
  RunningListing& listing = listings_.emplace(id, std::move(keys));
  listing.flushes = flushes;
  listing.session = session.id;
  listing.resp3 = session.flavor == link::Flavor::kResp3;
  return listing;
}

void KeyListings::on_answer(base::SlabId id, uint32_t tag, const acceptor::Answer* answer) {
  RunningListing* listing = listings_.find(id);
  if (listing == nullptr) return;
  listing->keys->adopt(pools_[listing->pool].table);
  listing->keys->on_answer(tag, answer);
  advance(*listing);
}

void KeyListings::read_unconfirmed_keys() {
  while (!unconfirmed_keys_.empty()) {
    const UnconfirmedKey& next = unconfirmed_keys_.front();
    if (RunningListing* listing = listings_.find(next.listing)) {
      QuorumCommand read;
      read.assign_own({listing->flushes ? "DEL" : "TYPE", next.read.key});
      listing->has_deleted = listing->flushes;
      if (!operations_.read_for_listing(listing->pool, next.listing, next.read.tag, read)) return;
    }
    unconfirmed_keys_.pop_front();
  }
}

void KeyListings::on_type(base::SlabId id, uint32_t tag, std::string_view reply) {
  RunningListing* listing = listings_.find(id);
  if (listing == nullptr) return;
  listing->keys->adopt(pools_[listing->pool].table);
  listing->keys->on_type(tag, reply);
  advance(*listing);
}

void KeyListings::advance(RunningListing& listing) {
  const base::SlabId id = listing.id;
  size_t remembered = 0;
  listings_.for_each([&](const RunningListing& one) { remembered += one.keys->remembered(); });
  // As on a server, a flush goes on when its client has stopped waiting.
  const bool is_abandoned = !listing.flushes && relay_.clients.find(listing.session) == nullptr;
  constexpr size_t kCopies = 3;  // the reply, its RESP2 form, the client's output
  if (is_abandoned || remembered > quorum::limits::kListedKeys ||
      !relay_.memory.reserve(listing.reservation, kCopies * listing.keys->held_bytes())) {
    listing.keys->give_up();
  }
  QuorumPool& pool = pools_[listing.pool];
  for (const quorum::Listing::Asked& one : listing.keys->take_asked()) {
    requests_.add(pool, one.backend, one.request, {}, id, one.tag);
  }
  for (quorum::Listing::Unconfirmed& one : listing.keys->take_unconfirmed()) {
    unconfirmed_keys_.push_back({id, std::move(one)});
  }
  pools_.mark_pending(pool);  // pump() sends the requests and wakes the waiting sessions
  if (!listing.keys->is_done()) return;
  std::string reply;
  if (!listing.is_silent) {
    std::string resp3;
    listing.keys->append_reply(*pool.table, resp3);
    if (!listing.resp3) wire::append_as_resp2(resp3, wire::ReplyShape{}, reply);
    if (listing.resp3) reply = std::move(resp3);
  }
  if (std::string buffer; reply.starts_with('-'))
    reply = std::string(pools_.explain(listing.pool, reply, buffer));
  if (listing.flushes && reply.starts_with('-')) on_flush_failed(listing, reply);
  if (listing.join) {
    relay_.joins.answer_fragment(*listing.join, listing.slot, reply);
  } else {
    relay_.output.answer_slot(listing.session, listing.slot, reply);
  }
  listings_.erase(id);
}

void KeyListings::on_flush_failed(const RunningListing& listing, std::string& error) {
  if (listing.has_deleted && !error.starts_with("-INDETERMINATE"))
    error.insert(1, "INDETERMINATE executed in part: ");
  if (Session* client = relay_.clients.find_live(listing.session)) {
    if (error.starts_with("-INDETERMINATE")) client->has_uncounted_write = true;
    relay_.clients.hang_up(*client);
  }
}

bool KeyListings::has_any_in(cluster::PoolId pool) {
  bool has_any = false;
  listings_.for_each([&](const RunningListing& one) { has_any = has_any || one.pool == pool; });
  return has_any;
}

}  // namespace quorate::redis
