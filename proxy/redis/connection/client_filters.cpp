#include "proxy/redis/connection/client_filters.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "consensus/base/text.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/connection/client_info.h"

namespace quorate::redis {

using base::equal_ignoring_case;
using session::ClientCondition;
using session::ClientField;
using session::ClientFilter;

namespace {

using FilterError = std::optional<std::string>;

constexpr std::string_view kBadClientId = "ERR client-id should be greater than 0";
/// No client has this id, so a list of ids that has it is never empty.
constexpr uint64_t kNoClientId = 0;

struct FilterWord {
  std::string_view word;
  ClientField field;
  bool is_in_redis = false;
};
constexpr auto kFilterWords = std::to_array<FilterWord>({
    {"type", ClientField::kType, true},
    {"addr", ClientField::kAddress, true},
    {"laddr", ClientField::kLocalAddress, true},
    {"user", ClientField::kUser, true},
    {"name", ClientField::kName},
    {"lib-name", ClientField::kLibraryName},
    {"lib-ver", ClientField::kLibraryVersion},
    {"db", ClientField::kDatabase},
    {"ip", ClientField::kIp},
    {"flags", ClientField::kFlags},
    {"capa", ClientField::kCapabilities},
});

/// Returns nothing for "007" and "-0" too, as a server does.
std::optional<int64_t> plain_integer(std::string_view text) {
  const auto number = base::parse_integer<int64_t>(text);
  return number && std::to_string(*number) == text ? number : std::nullopt;
}

/// Reads the filters of one command, from left to right.
class FilterReader {
 public:
  FilterReader(const Command& command, ServerRelease release,
               const std::function<bool(std::string_view)>& is_user, ClientFilter& filter)
      : rest_(command.arguments.subspan(2)),
        asker_(command.session.client_id),
        release_(release),
        is_user_(is_user),
        filter_(filter) {}

  FilterError read_all() {
    while (!rest_.empty()) {
      if (FilterError error = read_one()) return error;
    }
    return std::nullopt;
  }

  /// Redis' CLIENT LIST takes either one type or a list of ids.
  FilterError read_type_or_ids() {
    if (rest_.size() == 2 && equal_ignoring_case(rest_[0], "type")) return read_one();
    if (!equal_ignoring_case(take(), "id")) return std::string(kSyntaxError);
    while (!rest_.empty()) {
      const auto id = plain_integer(take());
      if (!id) return "ERR Invalid client ID";
      filter_.ids.push_back(static_cast<uint64_t>(*id));
    }
    return std::nullopt;
  }

 private:
  std::string_view take() { return std::exchange(rest_, rest_.subspan(1)).front(); }

  FilterError read_one() {
    std::string_view word = take();
    const bool is_negated = release_.is_valkey() && equal_ignoring_case(word.substr(0, 4), "not-");
    if (is_negated) word.remove_prefix(4);
    const auto is = [word](std::string_view name) { return equal_ignoring_case(word, name); };
    if (is("id") && release_.is_valkey()) {
      return read_ids(is_negated ? filter_.other_ids : filter_.ids);
    }
    if (rest_.empty()) return std::string(kSyntaxError);
    const std::string_view value = take();
    for (const FilterWord& one : kFilterWords) {
      if (is(one.word) && (one.is_in_redis || release_.is_valkey())) {
        return read_condition(one.field, is_negated, value);
      }
    }
    if (is_negated) return std::string(kSyntaxError);
    if (is("id")) return read_only_id(value);
    if (is("skipme")) return read_skipme(value);
    if (is("maxage") && (release_.redis >= 704 || release_.is_valkey())) {
      return read_seconds("maxage", value, filter_.min_age_s);
    }
    if (is("idle") && release_.is_valkey()) {
      return read_seconds("idle", value, filter_.min_idle_s);
    }
    return std::string(kSyntaxError);
  }

  FilterError read_ids(std::vector<uint64_t>& ids) {
    if (ids.empty()) ids.push_back(kNoClientId);
    while (!rest_.empty()) {
      const auto id = plain_integer(rest_.front());
      if (!id) break;
      if (*id < 1) return std::string(kBadClientId);
      ids.push_back(static_cast<uint64_t>(*id));
      take();
    }
    return std::nullopt;
  }

  FilterError read_only_id(std::string_view value) {
    const auto id = plain_integer(value);
    if (!id || *id < 1) return std::string(kBadClientId);
    filter_.ids = {static_cast<uint64_t>(*id)};
    return std::nullopt;
  }

  FilterError read_skipme(std::string_view value) {
    const bool skips = equal_ignoring_case(value, "yes");
    if (!skips && !equal_ignoring_case(value, "no")) return std::string(kSyntaxError);
    filter_.skip = skips ? std::optional(asker_) : std::nullopt;
    return std::nullopt;
  }

  static FilterError read_seconds(const std::string& word, std::string_view value,
                                  int64_t& seconds) {
    const auto number = plain_integer(value);
    if (!number) return "ERR " + word + " is not an integer or out of range";
    if (*number <= 0) return "ERR " + word + " should be greater than 0";
    seconds = *number;
    return std::nullopt;
  }

  /// A later condition replaces an earlier condition of the same kind.
  FilterError read_condition(ClientField field, bool is_negated, std::string_view value) {
    if (FilterError error = check(field, is_negated, value)) return error;
    std::erase_if(filter_.conditions, [&](const ClientCondition& one) {
      return one.field == field && one.is_negated == is_negated;
    });
    filter_.conditions.push_back(client_condition(field, value));
    filter_.conditions.back().is_negated = is_negated;
    return std::nullopt;
  }

  FilterError check(ClientField field, bool is_negated, std::string_view value) const {
    const auto unknown_letters = [&](std::string_view known, const std::string& word,
                                     const std::string& negated) -> FilterError {
      if (value.find_first_not_of(known) == std::string_view::npos) return std::nullopt;
      return "ERR Unknown " + word + " found in the " + (is_negated ? negated : "provided") +
             " filter: " + std::string(value);
    };
    switch (field) {
      case ClientField::kType:
        if (is_type(value)) return std::nullopt;
        return "ERR Unknown client type '" + std::string(value) + "'";
      case ClientField::kUser:
        if (is_user_(value)) return std::nullopt;
        return "ERR No such user '" + std::string(value) + "'";
      case ClientField::kDatabase:
        if (const auto number = plain_integer(value); number && *number >= 0) return std::nullopt;
        return std::string(is_negated ? "ERR NOT-DB" : "ERR DB") +
               " is not an integer or out of range";
      case ClientField::kFlags:
        return unknown_letters("OSMPxbtRBdcuAUreTIiEN", "flags", "NOT-FLAGS");
      case ClientField::kCapabilities: return unknown_letters("r", "capa", "NOT-CAPA");
      default: return std::nullopt;
    }
  }

  bool is_type(std::string_view value) const {
    for (const std::string_view type : {"normal", "pubsub", "master", "replica", "slave"}) {
      if (equal_ignoring_case(value, type)) return true;
    }
    return release_.is_valkey() && equal_ignoring_case(value, "primary");
  }

  Arguments rest_;
  const uint64_t asker_;
  const ServerRelease release_;
  const std::function<bool(std::string_view)>& is_user_;
  ClientFilter& filter_;
};

bool holds(const ClientCondition& condition, const Session& session) {
  const std::string& value = condition.value;
  // A text that the client has not set equals nothing.
  const auto is = [&value](std::string_view text) { return !text.empty() && text == value; };
  const auto has_all = [&value](std::string_view letters) {
    return value.find_first_not_of(letters) == std::string::npos;
  };
  const session::ClientDetails& details = details_of(session);
  switch (condition.field) {
    case ClientField::kType:
      return equal_ignoring_case(value, session.is_subscribed() ? "pubsub" : "normal");
    case ClientField::kAddress: return is(session.peer.text(session.local_address()));
    case ClientField::kLocalAddress: return is(session.local_address());
    case ClientField::kUser: return is(details.user);
    case ClientField::kName: return is(details.name);
    case ClientField::kLibraryName: return is(details.library_name);
    case ClientField::kLibraryVersion: return is(details.library_version);
    case ClientField::kDatabase: return is(std::to_string(link::database_of(session.database)));
    case ClientField::kIp: return is(session.peer.ip_text());
    case ClientField::kFlags: return has_all(client_flags_of(session));
    case ClientField::kCapabilities: return has_all(capabilities_of(session));
  }
  return false;
}

}  // namespace

std::optional<std::string> read_client_filter(const Command& command, ServerRelease release,
                                              const std::function<bool(std::string_view)>& is_user,
                                              ClientFilter& filter) {
  if (command.arguments.size() == 2) return std::nullopt;
  if (command.arguments.size() == 3) return std::string(kSyntaxError);
  if (command.arguments.size() - 3 > limits::kClientIds)
    return "ERR too many client ids or filters";
  FilterReader reader(command, release, is_user, filter);
  const bool is_list = command.spec.id == wire::RedisCommand::kClientList;
  FilterError error =
      is_list && !release.is_valkey() ? reader.read_type_or_ids() : reader.read_all();
  std::ranges::sort(filter.ids);
  std::ranges::sort(filter.other_ids);
  return error;
}

ClientCondition client_condition(ClientField field, std::string_view value) {
  ClientCondition condition{.field = field};
  if (field == ClientField::kFlags || field == ClientField::kCapabilities) {
    for (const char letter : value) {
      if (!condition.value.contains(letter)) condition.value.push_back(letter);
    }
  } else {
    // A user's name is from the configuration. Any other text of this length matches no client.
    condition.value =
        field == ClientField::kUser ? value : value.substr(0, limits::kClientNameBytes + 1);
  }
  return condition;
}

bool matches(const ClientFilter& filter, const Session& session, base::Instant now) {
  if (session.listener_pool != filter.pool || session.dead || session.io == nullptr) return false;
  const uint64_t id = session.client_id;
  if (filter.skip == id || std::ranges::binary_search(filter.other_ids, id)) return false;
  if (!filter.ids.empty() && !std::ranges::binary_search(filter.ids, id)) return false;
  if (whole_seconds(now - session.created) < filter.min_age_s) return false;
  if (whole_seconds(now - session.last_input) < filter.min_idle_s) return false;
  return std::ranges::all_of(filter.conditions, [&session](const ClientCondition& condition) {
    return holds(condition, session) != condition.is_negated;
  });
}

}  // namespace quorate::redis
