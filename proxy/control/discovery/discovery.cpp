#include "proxy/control/discovery/discovery.h"

#include <algorithm>

#include "backends/redis/info.h"
#include "backends/wire/resp_tree.h"
#include "consensus/base/limits.h"
#include "consensus/base/text.h"
#include "consensus/ring/hash.h"

namespace quorate::control {

namespace {

using wire::RespTree;

/// Bounds of the pause between rounds that hints start. The pause doubles after each round that
/// finds nothing new.
constexpr std::chrono::milliseconds kShortest{50};
constexpr std::chrono::milliseconds kLongest{400};
/// A lower epoch is accepted after this many rounds without a better answer.
constexpr uint32_t kOlderRounds = 5;
constexpr int64_t kSlots = ring::kRedisClusterSlots;
/// A replica gets no reads after it has been cut off from a healthy primary for this long.
constexpr int64_t kSurelyBehindMs = 30'000;

DiscoveryAnswer failed(std::string problem) { return {.problem = std::move(problem)}; }

/// Returns `answer`, or a failure if it names more servers than any real installation has. Each
/// server costs connections, probes and memory in every worker.
DiscoveryAnswer bounded(DiscoveryAnswer answer) {
  constexpr size_t kMaxServers = 2048;
  size_t servers = 0;
  for (const FoundPrimary& primary : answer.found.primaries) servers += 1 + primary.replicas.size();
  if (servers <= kMaxServers) return answer;
  return failed("the reply has more than " + std::to_string(kMaxServers) + " servers");
}

/// Returns the address in [host, port, id, …] of CLUSTER SLOTS, or nullopt if it is unknown.
std::optional<ServerAddress> node_of(const RespTree& node, const ServerAddress& asked) {
  if (node.kind != RespTree::Kind::kArray || node.elements.size() < 2) return std::nullopt;
  const RespTree& host = node.elements[0];
  const int64_t port = node.elements[1].integer;
  if (port < 1 || port > UINT16_MAX || host.text == "?") return std::nullopt;
  // An empty host means the host that was queried.
  const bool same = host.kind == RespTree::Kind::kNil || host.text.empty();
  return ServerAddress{.host = same ? asked.host : host.text, .port = static_cast<uint16_t>(port)};
}

std::optional<ServerAddress> address_in(std::string_view host, std::string_view digits) {
  const auto port = base::parse_integer<uint16_t>(digits);
  if (host.empty() || !port || *port == 0) return std::nullopt;
  return ServerAddress{.host = std::string(host), .port = *port};
}

bool has_flag(std::string_view flags, std::string_view flag) {
  return ("," + std::string(flags) + ",").contains("," + std::string(flag) + ",");
}

std::vector<std::string_view> split(std::string_view text, char by) {
  std::vector<std::string_view> parts;
  while (!text.empty()) {
    const std::string_view part = base::cut_at(text, by);
    if (!part.empty()) parts.push_back(part);
  }
  return parts;
}

/// Returns the live primaries without slots from CLUSTER NODES; CLUSTER SLOTS omits them. Uses host
/// names if the `known` primaries do, and IP addresses otherwise.
std::vector<ServerAddress> without_slots(std::string_view nodes, const ServerAddress& asked,
                                         const std::map<ServerAddress, FoundPrimary>& known) {
  const auto is_known = [&](std::string_view host) {
    const auto first = known.lower_bound({.host = std::string(host), .port = 0});
    return first != known.end() && first->first.host == host;
  };
  struct Node {
    std::string_view host;
    std::string_view name;
    uint16_t port;
  };
  std::vector<Node> found;
  bool by_name = false;
  for (const std::string_view line : split(nodes, '\n')) {
    // id host:port@bus[,name] flags primary ping pong epoch link [slots…]
    const auto words = split(line, ' ');
    if (words.size() < 8) continue;
    const std::string_view where = words[1].substr(0, words[1].find('@'));
    const size_t colon = where.rfind(':');
    const size_t comma = words[1].find(',');
    if (colon == std::string_view::npos) continue;
    const std::string_view host = where.substr(0, colon);
    std::string_view name = comma == std::string_view::npos ? "" : words[1].substr(comma + 1);
    name = name.substr(0, name.find(','));
    by_name = by_name || (!name.empty() && is_known(name) && !is_known(host));
    const auto port = base::parse_integer<uint16_t>(where.substr(colon + 1));
    const bool is_there = has_flag(words[2], "master") && !has_flag(words[2], "fail") &&
                          !has_flag(words[2], "noaddr") && !has_flag(words[2], "handshake");
    // "[93-<-id]" is a slot that the node is importing.
    const bool has_slots = std::any_of(words.begin() + 8, words.end(),
                                       [](std::string_view word) { return word[0] != '['; });
    if (port && *port != 0 && is_there && !has_slots) found.push_back({host, name, *port});
  }
  std::vector<ServerAddress> addresses;
  for (const Node& node : found) {
    const std::string_view host = by_name && !node.name.empty() ? node.name : node.host;
    addresses.push_back({.host = host.empty() ? asked.host : std::string(host), .port = node.port});
  }
  std::ranges::sort(addresses);
  return addresses;
}

}  // namespace

DiscoveryAnswer read_cluster(const ServerAddress& asked, std::string_view info,
                             std::string_view slots, std::string_view nodes) {
  for (const std::string_view reply : {info, slots}) {
    if (wire::is_error(reply)) return failed(wire::tree_of(reply).text);
  }
  const auto text = wire::parse_resp_tree(info);
  const auto tree = wire::parse_resp_tree(slots);
  if (!text || !tree || tree->kind != RespTree::Kind::kArray) {
    return failed("invalid reply to CLUSTER SLOTS");
  }
  DiscoveryAnswer answer;
  const redis::Info fields(text->text);
  answer.certain = fields["cluster_state"] == "ok";
  answer.epoch = base::parse_integer<uint64_t>(fields["cluster_current_epoch"]).value_or(0);
  std::map<ServerAddress, FoundPrimary> primaries;
  int64_t slot_count = 0;
  for (const RespTree& range : tree->elements) {
    if (range.kind != RespTree::Kind::kArray || range.elements.size() < 3) continue;
    const int64_t first = range.elements[0].integer;
    const int64_t last = range.elements[1].integer;
    const auto address = node_of(range.elements[2], asked);
    for (size_t i = 2; i < range.elements.size(); ++i) {
      const auto& node = range.elements[i].elements;
      if (node.size() > 2) answer.ids.insert(node[2].text);
    }
    if (first < 0 || last < first || last >= kSlots || !address) continue;
    slot_count += last - first + 1;
    if (slot_count > kSlots) return failed("the reply has more slots than a cluster has");
    FoundPrimary& primary = primaries[*address];
    primary.address = *address;
    primary.slots.push_back({static_cast<uint16_t>(first), static_cast<uint16_t>(last)});
    for (size_t i = 3; i < range.elements.size(); ++i) {
      const auto replica = node_of(range.elements[i], asked);
      if (replica) primary.replicas.push_back(*replica);
    }
  }
  if (primaries.empty()) return failed("the node reports no slots");
  for (auto& [address, primary] : primaries) {
    std::ranges::sort(primary.slots);
    std::ranges::sort(primary.replicas);
    primary.replicas.erase(std::unique(primary.replicas.begin(), primary.replicas.end()),
                           primary.replicas.end());
    answer.found.primaries.push_back(std::move(primary));
  }
  const RespTree list = wire::tree_of(nodes);
  if (list.is_error()) return bounded(std::move(answer));
  for (const ServerAddress& address : without_slots(list.text, asked, primaries)) {
    answer.found.primaries.push_back({.address = address, .replicas = {}, .slots = {}});
  }
  return bounded(std::move(answer));
}

DiscoveryAnswer read_sentinel(std::string_view where, std::string_view primary,
                              std::string_view replicas) {
  for (const std::string_view reply : {where, primary, replicas}) {
    if (wire::is_error(reply)) return failed(wire::tree_of(reply).text);
  }
  const auto now = wire::parse_resp_tree(where);
  const auto about = wire::parse_resp_tree(primary);
  const auto list = wire::parse_resp_tree(replicas);
  if (!now || !about || !list) return failed("invalid reply to SENTINEL");
  const auto& words = now->elements;
  const auto address =
      words.size() == 2 ? address_in(words[0].text, words[1].text) : std::optional<ServerAddress>();
  if (!address) return failed("the reply names no primary");
  DiscoveryAnswer answer;
  answer.certain = true;
  answer.epoch = base::parse_integer<uint64_t>(about->text_of("config-epoch")).value_or(0);
  FoundPrimary& found = answer.found.primaries.emplace_back();
  found.address = *address;
  const auto is_down = [](std::string_view flags) {
    return has_flag(flags, "s_down") || has_flag(flags, "o_down") ||
           has_flag(flags, "disconnected");
  };
  // Replicas without a link to the primary are a fallback: all replicas lose their link when the
  // primary dies, even before the sentinels agree on the failure.
  const bool is_alone = is_down(about->text_of("flags"));
  std::vector<ServerAddress> cut_off;
  for (const RespTree& one : list->elements) {
    const auto replica = address_in(one.text_of("ip"), one.text_of("port"));
    if (!replica || is_down(one.text_of("flags")) || *replica == *address) continue;
    const bool is_linked = one.text_of("master-link-status") == "ok";
    const auto ms = base::parse_integer<int64_t>(one.text_of("master-link-down-time"));
    if (is_linked) {
      found.replicas.push_back(*replica);
    } else if (is_alone || ms.value_or(0) < kSurelyBehindMs) {
      cut_off.push_back(*replica);
    }
  }
  if (found.replicas.empty()) found.replicas = std::move(cut_off);
  std::ranges::sort(found.replicas);
  return bounded(std::move(answer));
}

std::vector<ServerAddress> Discovery::begin_round(base::Instant now) {
  std::vector<ServerAddress> whom = options_.seeds;
  if (options_.asks_found && found_) {
    for (const FoundPrimary& primary : found_->primaries) {
      whom.push_back(primary.address);
      whom.insert(whom.end(), primary.replicas.begin(), primary.replicas.end());
    }
  }
  began_ = now;
  next_round_ = now + options_.interval;
  std::vector<ServerAddress> asked;
  for (ServerAddress& one : whom) {
    if (asked_.size() >= limits::kAskedServers) break;
    if (asked_.try_emplace(one).second) asked.push_back(std::move(one));
  }
  return asked;
}

void Discovery::hint(base::Instant now) {
  // A round in progress may have started before the change, so a hint always causes a new round.
  if (now - began_ > 2 * kLongest) spacing_ = kShortest;
  next_round_ = std::min(next_round_, std::max(now, began_ + spacing_));
}

bool Discovery::adopt(const DiscoveryAnswer& answer) {
  epoch_ = answer.epoch;
  certain_ = answer.certain;
  ids_ = answer.ids;
  older_rounds_ = 0;
  if (found_ == answer.found) return false;
  found_ = answer.found;
  return true;
}

bool Discovery::is_of_other_cluster(const DiscoveryAnswer& answer) const {
  return !ids_.empty() && !answer.ids.empty() &&
         std::ranges::none_of(answer.ids, [this](const auto& id) { return ids_.contains(id); });
}

bool Discovery::on_answer(const ServerAddress& asked, DiscoveryAnswer answer) {
  const auto found = asked_.find(asked);
  if (found == asked_.end() || found->second) return false;
  // An answer that is newer than the known state is adopted before the round ends.
  const bool news = answer.problem.empty() && answer.certain && !is_of_other_cluster(answer) &&
                    (answer.epoch > epoch_ || !certain_ || !found_);
  const bool changed = news && adopt(answer);
  found->second = std::move(answer);
  const bool all =
      std::ranges::all_of(asked_, [](const auto& one) { return one.second.has_value(); });
  return (all && end_round()) || changed;
}

bool Discovery::end_round() {
  const bool any_known = std::ranges::any_of(asked_, [this](const auto& one) {
    return one.second->problem.empty() && !is_of_other_cluster(*one.second);
  });
  const DiscoveryAnswer* best = nullptr;
  size_t best_votes = 0;
  std::string problem;
  for (const auto& [address, answer] : asked_) {
    if (!answer->problem.empty()) {
      if (problem.empty()) problem = address.text() + ": " + answer->problem;
      continue;
    }
    if (any_known && is_of_other_cluster(*answer)) continue;
    size_t votes = 0;
    for (const auto& [other, theirs] : asked_) {
      votes += theirs->problem.empty() && theirs->found == answer->found ? 1 : 0;
    }
    const bool better =
        best == nullptr || (answer->certain && !best->certain) ||
        (answer->certain == best->certain &&
         (answer->epoch > best->epoch || (answer->epoch == best->epoch && votes > best_votes)));
    if (!better) continue;
    best = &*answer;
    best_votes = votes;
  }
  bool changed = false;
  problem_.reset();
  if (best == nullptr) {
    if (!problem.empty()) problem_ = std::move(problem);
  } else {
    const bool worse = found_ && ((certain_ && !best->certain) || best->epoch < epoch_);
    if (!worse || ++older_rounds_ >= kOlderRounds) changed = adopt(*best);
  }
  asked_.clear();
  spacing_ = changed ? base::Duration(kShortest)
                     : std::clamp<base::Duration>(spacing_ * 2, kShortest, kLongest);
  return changed;
}

}  // namespace quorate::control
