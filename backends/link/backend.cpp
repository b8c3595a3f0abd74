#include "backends/link/backend.h"

#include <algorithm>
#include <utility>

namespace quorate::link {

void Backend::reuse(std::string label, uint32_t reuses, base::Instant now) {
  label_ = std::move(label);
  reuses_ = reuses;
  counters = {.in_flight = counters.in_flight, .connected = counters.connected};
  databases.clear();
  server_version.clear();
  description = {};
  described = {};
  last_refusal.clear();
  known_fence = 0;
  newer_fence = rollout_fence = 0;
  refuses_echo = false;
  end_backoff(now);
}

Link& Backend::main_link(Flavor flavor, uint32_t place, UserId user) {
  auto& main = links_of(flavor).main;
  const uint32_t index = place_of(place);
  if (main.size() <= index) [[unlikely]]
    main.resize(index + 1);
  auto& link = user == kNoUser ? main[index] : of_users_[{user, flavor, index}];
  if (link == nullptr) [[unlikely]] {
    link = std::make_unique<Link>(number_, flavor, LinkKind::kMain);
    link->user = user;
  }
  return *link;
}

[[gnu::noinline]] Link* Backend::plain_link_beside_large_reads(Flavor flavor, uint32_t place,
                                                               std::string_view request) {
  Link* link = plain_link(flavor, place);
  return link != nullptr && large_reads_.reply_size(flavor, request) == 0 ? link : nullptr;
}

Link* Backend::take(LinkKind kind, Flavor flavor, UserId user, base::Instant now) {
  Lendable& lendable = links_of(flavor).of(kind);
  auto& free = lendable.free;
  const auto is_open = [](const Link* link) { return link->state() != LinkState::kClosed; };
  // Prefer the open link that was used last. Skip a link that has failed until its backoff ends.
  auto usable = std::find_if(free.rbegin(), free.rend(),
                             [&](const Link* link) { return link->user == user && is_open(link); });
  if (usable == free.rend()) {
    usable = std::find_if(free.rbegin(), free.rend(), [&](const Link* link) {
      return !is_open(link) && link->times.not_before <= now;
    });
  }
  if (usable != free.rend()) {
    Link* link = *usable;
    free.erase(std::next(usable).base());
    return link;
  }
  // The open links that are left are those of other users.
  if (lendable.links.size() < max(kind) && free.size() < limits_.user_connections &&
      std::ranges::all_of(free, is_open)) {
    lendable.links.push_back(std::make_unique<Link>(number_, flavor, kind));
    return lendable.links.back().get();
  }
  const auto oldest = std::ranges::find_if(free, is_open);
  if (oldest == free.end()) return nullptr;
  Link* link = *oldest;
  free.erase(oldest);
  return link;
}

void Backend::give_back(Link& link, base::Instant now) {
  link.owner = {};
  link.times.given_back = now;
  links_of(link.flavor()).of(link.kind()).free.push_back(&link);
}

bool Backend::has_free(LinkKind kind, Flavor flavor) const {
  const Lendable& lendable = links_of(flavor).of(kind);
  return !lendable.free.empty() || lendable.links.size() < max(kind);
}

void Backend::retire(Link& link) {
  link.retire();
  const auto move_aside = [&](std::unique_ptr<Link>& place) {
    if (place.get() != &link) return;
    retiring_.push_back(std::move(place));
    set(kRetiring, true);
  };
  for (auto& place : links_of(link.flavor()).main) move_aside(place);
  for (auto& [key, place] : of_users_) move_aside(place);
  std::erase_if(of_users_, [](const auto& entry) { return entry.second == nullptr; });
}

Link& Backend::linger(Link& closing) {
  lingering_.push_back(std::make_unique<Link>(number_, closing.flavor(), LinkKind::kLingering));
  lingering_.back()->take_socket(closing);
  return *lingering_.back();
}

void Backend::forget_closed(base::Instant now) {
  const auto is_unused = [](const auto& link) {
    return link->state() == LinkState::kClosed && link->io == nullptr && !link->listed;
  };
  std::erase_if(of_users_, [&](const auto& entry) {
    return is_unused(entry.second) && entry.second->times.not_before <= now;
  });
  std::erase_if(lingering_, is_unused);
  std::erase_if(retiring_, is_unused);
  set(kRetiring, !retiring_.empty());
}

void Backend::on_failure(Link& link, base::Instant now, base::Random& random) {
  ++counters.failures_in_a_row;
  set(kDown, counters.connected == 0);
  // Half of the backoff is jitter, so that workers and proxies do not reconnect at the same time.
  const int64_t half = std::max<int64_t>(backoff_.count() / 2, 1);
  retry_at_ = now + base::Duration{half + random.between(0, half)};
  link.times.not_before = retry_at_;
  backoff_ = std::min(backoff_ * 2, limits_.reconnect_backoff_max);
  databases.clear();
}

void Backend::learn(const GreetingVerdict& verdict, base::Instant now) {
  is_busy_late = verdict.is_busy_late.value_or(is_busy_late);
  if (verdict.server_version.empty()) return;
  server_version = verdict.server_version;
  description = verdict.description;
  described = now;
}

void Backend::on_ready() {
  set(kDown, false);
  last_refusal.clear();
  on_answer();
  backoff_ = limits_.reconnect_backoff;
}

bool KnownDatabases::contains(Selection selection) const {
  const uint16_t database = database_of(selection);
  return database == 0 || std::ranges::find(databases_, database) != databases_.end();
}

void KnownDatabases::add(uint16_t database) {
  if (!contains(database)) databases_.push_back(database);
}

}  // namespace quorate::link
