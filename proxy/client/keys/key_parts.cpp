#include "proxy/client/keys/key_parts.h"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "proxy/client/keys/error.h"

namespace quorate::keys {

namespace {

constexpr uint64_t kBytesInPart = uint64_t{256} << 10;
constexpr uint64_t kElementsInPart = 1000;

class ChangedKeyError : public Error {
 public:
  ChangedKeyError() : Error("a key has changed") {}
};

uint64_t bytes_in_reply(const RespTree& reply) {
  uint64_t sum = sizeof(std::string) + reply.text.size();
  for (const RespTree& one : reply.elements) sum += bytes_in_reply(one);
  return sum;
}

/// Asks for pages of elements. Their sizes are unknown, so each page sets the length of the next.
class Pager {
 public:
  explicit Pager(const AskServer& ask) : ask_(ask) {}

  RespTree ask(const Words& command) const {
    RespTree reply = ask_(command);
    if (reply.is_error()) throw ChangedKeyError();
    return reply;
  }

  /// `command_for` gets the number of elements.
  RespTree next(const std::function<Words(uint64_t)>& command_for) {
    RespTree page;
    try {
      page = ask(command_for(count_));
    } catch (const Error&) {
      // Large elements may follow small ones, and exceed a limit of either side together.
      if (std::exchange(count_, 1) == 1) throw;
      page = ask(command_for(count_));
    }
    count_ = std::clamp<uint64_t>(count_ * kBytesInPart / bytes_in_reply(page), 1,
                                  std::min(2 * count_, kElementsInPart));
    return page;
  }

 private:
  const AskServer& ask_;
  uint64_t count_ = 1;
};

void pass_elements(const LargeKey& large, RespTree elements, const PartSink& sink) {
  Record part{large.key};
  add_collection(large.type, std::move(elements), part);
  if (part.exists()) sink(part);
}

void read_hash_or_set(const LargeKey& large, Pager& pager, const PartSink& sink) {
  const char* verb = large.type == "hash" ? "HSCAN" : "SSCAN";
  std::string cursor = "0";
  do {
    RespTree page = pager.next([&](uint64_t count) {
      return Words{verb, large.key, cursor, "COUNT", std::to_string(count)};
    });
    cursor = element(page, 0).text;
    pass_elements(large, std::move(element(page, 1)), sink);
  } while (cursor != "0");
}

/// Reads only up to the first length, because a key may grow faster than it is read.
void read_by_index(const LargeKey& large, Pager& pager, const PartSink& sink) {
  const auto length =
      static_cast<uint64_t>(number_in(pager.ask(command_to_measure(large.type, large.key))));
  if (length == 0) throw ChangedKeyError();
  if (large.type == "string") {
    // A server would copy a growing string many times. So it gets its full length at once.
    Record part{large.key, {{"SETRANGE", large.key, std::to_string(length - 1), "."}}};
    sink(part);
  }
  for (uint64_t index = 0; index < length;) {
    const auto range = [&](const char* verb, uint64_t count) {
      return Words{verb, large.key, std::to_string(index), std::to_string(index + count - 1)};
    };
    const bool is_sorted_set = large.type == "zset";
    uint64_t count = 0;
    if (large.type == "string") {
      std::string bytes = pager.ask(range("GETRANGE", kBytesInPart)).text;
      count = bytes.size();
      Record part{large.key, {{"SETRANGE", large.key, std::to_string(index)}}};
      part.commands[0].push_back(std::move(bytes));
      sink(part);
    } else {
      RespTree page = pager.next([&](uint64_t wanted) {
        Words command = range(is_sorted_set ? "ZRANGE" : "LRANGE", wanted);
        if (is_sorted_set) command.emplace_back("WITHSCORES");
        return command;
      });
      count = page.elements.size() / (is_sorted_set ? 2 : 1);
      pass_elements(large, std::move(page), sink);
    }
    if (count == 0) throw ChangedKeyError();
    index += count;
  }
}

/// Merges the entries of a stream with the pending entries of its groups, in the order of their
/// ids. A deleted entry may still be pending, but XCLAIM takes only an entry that exists, and XADD
/// only a higher id. So a stand-in is added, claimed and removed at its place.
class StreamParts {
 public:
  StreamParts(const LargeKey& large, Pager& pager, const PartSink& sink)
      : key_(large.key), pager_(pager), sink_(sink), skips_entries_(large.skips_entries) {}

  void read() {
    RespTree stream = pager_.ask({"XINFO", "STREAM", key_, "FULL", "COUNT", "1"});
    last_id_ = field(stream, "last-generated-id").text;
    const int64_t length = number_in(field(stream, "length"));
    if (length == 0 && field(stream, "groups").elements.empty()) throw ChangedKeyError();
    for (RespTree& group : field(stream, "groups").elements) add_group(group);
    if (!skips_entries_) next_entry_ = "-";
    while (const std::optional<EntryId> id = lowest_id()) add_entry(*id);
    if (!skips_entries_ && added_ != length) throw ChangedKeyError();
    add_stream_counters(stream, part_);
    sink_(part_);
  }

 private:
  using Commands = std::deque<std::pair<EntryId, Words>>;
  struct Group {
    std::string name;
    std::string next_id{};   ///< where the next page of pending entries begins, or ""
    std::string known_id{};  ///< the next pending entry that has a consumer
    int64_t known_ms = 0;    ///< its time of delivery
    Commands claims{};
  };

  static std::string text_of(EntryId id) {
    return std::to_string(id.first) + "-" + std::to_string(id.second);
  }
  static int64_t bounded_ms(const RespTree& number) {  // so that no sum can overflow
    return std::clamp<int64_t>(number_in(number), -1, int64_t{1} << 50);
  }

  void add(Words command) {
    for (const std::string& word : command) bytes_ += sizeof(std::string) + word.size();
    part_.commands.push_back(std::move(command));
    if (bytes_ < kBytesInPart) return;
    sink_(part_);
    part_ = {key_};
    bytes_ = 0;
  }

  void add_group(RespTree& group) {
    const std::string& name = field(group, "name").text;
    add({"XGROUP", "CREATE", key_, name, field(group, "last-delivered-id").text, "MKSTREAM"});
    Group added{name};
    for (RespTree& consumer : field(group, "consumers").elements) {
      add({"XGROUP", "CREATECONSUMER", key_, name, field(consumer, "name").text});
      for (RespTree& first : field(consumer, "pending").elements) {
        const std::string& id = element(first, 0).text;
        if (!added.known_id.empty() && entry_id(added.known_id) < entry_id(id)) continue;
        added.known_id = id;
        added.known_ms = bounded_ms(element(first, 1));
      }
    }
    if (field(group, "pending").elements.empty()) return;
    added.next_id = "-";
    groups_.push_back(std::move(added));
  }

  std::optional<EntryId> lowest_id() {
    std::optional<EntryId> lowest;
    const auto consider = [&](const Commands& next) {
      if (!next.empty() && (!lowest || next.front().first < *lowest)) lowest = next.front().first;
    };
    if (entries_.empty() && !next_entry_.empty()) read_entries();
    consider(entries_);
    for (Group& group : groups_) {
      if (group.claims.empty() && !group.next_id.empty()) read_pending(group);
      consider(group.claims);
    }
    return lowest;
  }

  void add_entry(EntryId id) {
    const auto take_from = [&](Commands& next) {
      if (next.empty() || next.front().first != id) return false;
      add(std::move(next.front().second));
      next.pop_front();
      return true;
    };
    const bool exists = take_from(entries_);
    if (!exists) add({"XADD", key_, text_of(id), "", ""});
    for (Group& group : groups_) take_from(group.claims);
    if (exists) {
      ++added_;
    } else {
      // Unlike XDEL, XTRIM does not raise the stream's highest deleted id.
      add(added_ == 0 ? Words{"XTRIM", key_, "MAXLEN", "0"} : Words{"XDEL", key_, text_of(id)});
    }
  }

  void read_entries() {
    RespTree page = pager_.next([&](uint64_t count) {
      return Words{"XRANGE", key_, next_entry_, last_id_, "COUNT", std::to_string(count)};
    });
    for (RespTree& entry : page.elements) {
      const std::string& id = element(entry, 0).text;
      Words& words = entries_.emplace_back(entry_id(id), Words{"XADD", key_, id}).second;
      for (RespTree& word : element(entry, 1).elements) words.push_back(std::move(word.text));
    }
    next_entry_.clear();
    if (entries_.empty() || entries_.back().first >= entry_id(last_id_)) return;
    const auto [time, sequence] = entries_.back().first;
    next_entry_ = text_of({sequence == UINT64_MAX ? time + 1 : time, sequence + 1});
  }

  /// XPENDING tells how long an entry has been idle, but not since when. So the pages overlap: each
  /// has an entry whose time of delivery is known, and that gives the exact times of the others.
  void read_pending(Group& group) {
    const size_t count = std::max<size_t>(kElementsInPart / groups_.size(), 16);
    RespTree reply = pager_.ask({"XPENDING", key_, group.name, std::exchange(group.next_id, {}),
                                 last_id_, std::to_string(count)});
    std::vector<RespTree>& page = reply.elements;
    const auto idle_ms_of = [](RespTree& pending) { return bounded_ms(element(pending, 2)); };
    const auto known = std::find_if(page.begin(), page.end(), [&](RespTree& pending) {
      return element(pending, 0).text == group.known_id && idle_ms_of(pending) >= 0;
    });
    const int64_t now_ms =
        known != page.end() ? group.known_ms + idle_ms_of(*known) : server_time_ms();
    const auto time_ms_of = [&](RespTree& pending) {
      return std::clamp<int64_t>(now_ms - idle_ms_of(pending), 0, int64_t{1} << 50);
    };
    if (page.size() >= count) {
      size_t next = count - 1;
      while (next > 0 && idle_ms_of(page[next]) < 0) --next;
      if (next == 0) {
        next = count - 1;
      } else {
        group.known_id = element(page[next], 0).text;
        group.known_ms = time_ms_of(page[next]);
      }
      group.next_id = element(page[next], 0).text;
      page.resize(next);
    }
    for (RespTree& pending : page) {
      const std::string& id = element(pending, 0).text;
      const std::string& deliveries = element(pending, 3).text;
      // Since Redis 8.8, a pending entry that was released has no consumer and no time.
      group.claims.emplace_back(
          entry_id(id), idle_ms_of(pending) < 0
                            ? Words{"XNACK", key_, group.name, "FAIL", "IDS", "1", id, "RETRYCOUNT",
                                    deliveries, "FORCE"}
                            : Words{"XCLAIM", key_, group.name, element(pending, 1).text, "0", id,
                                    "TIME", std::to_string(time_ms_of(pending)), "RETRYCOUNT",
                                    deliveries, "FORCE", "JUSTID"});
    }
  }

  int64_t server_time_ms() const {
    RespTree time = pager_.ask({"TIME"});
    return bounded_ms(element(time, 0)) * 1000 + bounded_ms(element(time, 1)) / 1000;
  }

  const std::string& key_;
  Pager& pager_;
  const PartSink& sink_;
  const bool skips_entries_;
  std::string last_id_;
  std::string next_entry_;  // where the next page of entries begins, or ""
  Commands entries_;
  std::vector<Group> groups_;  // those with pending entries
  int64_t added_ = 0;          // without the stand-ins
  Record part_{key_};
  uint64_t bytes_ = 0;  // of part_
};

}  // namespace

bool has_parts(std::string_view type) {
  return type == "string" || type == "stream" || is_collection(type);
}

bool shows_change(const RespTree& reply) {
  return reply.is_error("WRONGTYPE") || reply.is_error("NOGROUP") ||
         reply.is_error("ERR no such key");
}

bool read_parts(const LargeKey& large, const AskServer& ask, const PartSink& sink) {
  Pager pager(ask);
  try {
    if (large.type == "stream") {
      StreamParts(large, pager, sink).read();
    } else if (large.type == "hash" || large.type == "set") {
      read_hash_or_set(large, pager, sink);
    } else {
      read_by_index(large, pager, sink);
    }
  } catch (const ChangedKeyError&) {
    return false;
  }
  return true;
}

}  // namespace quorate::keys
