// Listing the keys of a byzantine pool while one server hides names, invents names or never ends.
#include "proxy/quorum/byzantine/byzantine_listing.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <string>
#include <vector>

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::quorum {
namespace {

enum class Lister : uint8_t { kCorrect, kLagging, kHiding, kInventing, kEndless, kLost, kSilent };

/// Four servers. A lagging one lacks every second key. The first server answers first.
class ListedPool {
 public:
  ListedPool(std::array<Lister, 4> servers, size_t keys) : servers_(servers) {
    map_.cluster_version = 3;
    cluster::DefinePool pool = cluster::pool_of(4);
    pool.spec.consistency = cluster::Consistency::kByzantine;
    pool.spec.replicas = 4;
    cluster::done(map_, pool);
    for (uint8_t i = 0; i < 4; ++i) {
      const std::string name(1, static_cast<char>('a' + i));
      cluster::restart(map_, name);
      cluster::admit(map_, name, i + 1u);
    }
    later_table_ = table_ = cluster::ReplicaTable::build(map_, cluster::store(map_));
    for (size_t i = 0; i < keys; ++i) keys_.push_back("key" + std::to_string(i));
    std::ranges::sort(keys_);
  }

  const std::vector<std::string>& keys() const { return keys_; }
  /// The second server loses its data just after the listing has begun.
  void restart_during_scan() {
    cluster::restart(map_, "b");
    later_table_ = cluster::ReplicaTable::build(map_, cluster::store(map_));
  }
  /// Returns the sorted keys of a whole SCAN, or its error.
  std::vector<std::string> scan() {
    std::vector<std::string> found;
    uint64_t cursor = 0;
    do {
      const std::string reply = page({.cursor = cursor});
      if (reply.starts_with('-')) return {reply};
      wire::RespCursor elements(reply);
      wire::RespElement element;
      REQUIRE((elements.read(element) && elements.read(element)));
      cursor = std::stoull(std::string(element.text));
      REQUIRE(elements.read(element));
      while (elements.read(element)) found.emplace_back(element.text);
    } while (cursor != 0);
    std::ranges::sort(found);
    return found;
  }
  std::string flush() { return page({.kind = AbstractListing::Kind::kFlush}); }

  size_t pages = 0;
  size_t reads = 0;

 private:
  std::string page(const AbstractListing::Wanted& wanted) {
    ++pages;
    ByzantineListing listing(wanted, table_);
    listing.adopt(later_table_);
    std::deque<AbstractListing::Asked> open;
    while (!listing.is_done()) {
      for (const auto& asked : listing.take_asked()) {
        server_of(asked) == 0 ? open.push_front(asked) : open.push_back(asked);
      }
      const auto unconfirmed = listing.take_unconfirmed();
      for (const auto& [tag, key] : unconfirmed) {
        listing.on_type(tag, key.starts_with("key") ? "+string\r\n" : "+none\r\n");
      }
      reads += unconfirmed.size();
      if (!unconfirmed.empty()) continue;
      REQUIRE(!open.empty());
      answer(listing, open.front());
      open.pop_front();
    }
    std::string reply;
    listing.append_reply(*table_, reply);
    return reply;
  }
  size_t server_of(const AbstractListing::Asked& asked) const {
    return static_cast<size_t>(table_->find_backend(asked.backend) - table_->backends().data());
  }
  void answer(ByzantineListing& listing, const AbstractListing::Asked& asked) {
    const Lister lister = servers_[server_of(asked)];
    if (lister == Lister::kSilent) return;
    if (lister == Lister::kLost) return listing.on_answer(asked.tag, nullptr);
    const auto& request = std::get<redis::acceptor::ListKeys>(asked.request.what);
    const size_t begin = std::stoul(std::string(request.cursor));
    const size_t end = begin + request.count;
    std::string names;
    for (size_t i = begin; i < end; ++i) {
      if (lister == Lister::kInventing || lister == Lister::kEndless) {
        wire::append_bulk(names, "~q:m:lie" + std::to_string(i));
      } else if (i < keys_.size() && lister != Lister::kHiding &&
                 (lister != Lister::kLagging || i % 2 == 0)) {
        wire::append_bulk(names, "~q:m:" + keys_[i]);
      }
    }
    const bool goes_on =
        lister == Lister::kEndless || (lister != Lister::kHiding && end < keys_.size());
    const std::string cursor = goes_on ? std::to_string(end) : "0";
    const redis::acceptor::Answer list{
        .kind = redis::acceptor::AnswerKind::kOk, .reply = names, .cursor = cursor};
    listing.on_answer(asked.tag, &list);
  }

  const std::array<Lister, 4> servers_;
  cluster::ClusterMap map_;
  std::shared_ptr<const cluster::ReplicaTable> table_;
  std::shared_ptr<const cluster::ReplicaTable> later_table_;
  std::vector<std::string> keys_;
};

TEST_CASE("a byzantine SCAN lists each key once, whatever one server does while another lags") {
  using enum Lister;
  for (const Lister liar : {kCorrect, kHiding, kInventing, kEndless, kLost, kSilent}) {
    CAPTURE(liar);
    ListedPool pool({liar, kLagging, kCorrect, kCorrect}, 1500);
    CHECK(pool.scan() == pool.keys());
    CHECK(pool.pages == 1);
    CHECK(pool.reads <= (liar == kInventing ? 3500 : 1500));
  }
}

TEST_CASE("a byzantine flush deletes the keys of all pages, while a server hides its names") {
  using enum Lister;
  ListedPool pool({kHiding, kCorrect, kCorrect, kCorrect}, 12'000);
  CHECK(pool.flush() == "+OK\r\n");
  CHECK(pool.reads == 12'000);
}

TEST_CASE("a byzantine SCAN of many keys has few pages, also while a server never ends its list") {
  using enum Lister;
  ListedPool pool({kEndless, kCorrect, kCorrect, kCorrect}, 12'000);
  CHECK(pool.scan() == pool.keys());
  CHECK(pool.pages == 2);
}

TEST_CASE("a byzantine SCAN fails without the lists of three servers") {
  using enum Lister;
  for (const Lister liar : {kEndless, kLost}) {
    ListedPool pool({liar, kLost, kCorrect, kCorrect}, 10);
    CHECK(pool.scan().front().starts_with("-TRYAGAIN"));
  }
}

TEST_CASE("a byzantine SCAN does not count the list of a server that has lost its slots") {
  using enum Lister;
  ListedPool pool({kHiding, kHiding, kLagging, kCorrect}, 10);
  pool.restart_during_scan();
  CHECK(pool.scan() == pool.keys());
}

}  // namespace
}  // namespace quorate::quorum
