#include "proxy/memcached/multi_gets.h"

#include "backends/wire/memcached/memcached_reply.h"
#include "consensus/base/release.h"

namespace quorate::memcached {

namespace {

// memcached accepts a "get" line of any length, but refuses a "gat" line above kMemcachedLineBytes.
constexpr size_t kLongestGetLine = 32 * limits::kKiB;

size_t longest_line(std::string_view head) {
  return head.starts_with("gat") ? limits::kMemcachedLineBytes - 64 : kLongestGetLine;
}

}  // namespace

DispatchResult MultiGets::send(Session& session, std::string_view head,
                               const std::vector<std::string_view>& keys) {
  const DispatchResult progress = split(session, head, keys);
  if (part_count_ > part_of_.size()) [[unlikely]] {  // a backend had more than one full line
    base::release(parts_);
    base::release(part_of_key_);
  }
  return progress;
}

[[gnu::always_inline]] inline DispatchResult MultiGets::split(
    Session& session, std::string_view head, const std::vector<std::string_view>& keys) {
  part_of_.resize(relay_.pools.plan().backends.size(), kNoPart);
  part_of_key_.clear();
  part_count_ = 0;
  const size_t longest = longest_line(head);
  for (const std::string_view key : keys) {
    link::Backend& backend = relay_.backends.for_client_key(session, key);
    uint32_t& part = part_of_[backend.number()];
    if (part == kNoPart || parts_[part].line.size() + key.size() > longest) {
      part = static_cast<uint32_t>(part_count_++);
      if (parts_.size() < part_count_) parts_.emplace_back();
      parts_[part].backend = &backend;
      parts_[part].line.assign(head);
    }
    parts_[part].line.append(1, ' ').append(key);
    part_of_key_.push_back(static_cast<uint16_t>(part));
  }
  for (size_t i = 0; i < part_count_; ++i) part_of_[parts_[i].backend->number()] = kNoPart;
  if (part_count_ > UINT16_MAX)
    return replies_.finish(session, "SERVER_ERROR too many keys in one line");

  for (size_t i = 0; i < part_count_; ++i) {
    Part& part = parts_[i];
    part.line.append("\r\n");
    const auto pick =
        part_count_ == 1
            ? relay_.links.pick_for(session, *part.backend, part.line, part.link)
            : relay_.links.pick(session, *part.backend, relay::Use::kShared, part.link);
    if (pick.result == relay::Pick::kWait) return pick.wait;
    if (pick.result == relay::Pick::kUnavailable)
      return replies_.refuse(session, *part.backend, false);
  }
  if (part_count_ == 1) {
    relay_.requests.forward(session, *parts_[0].link, parts_[0].line.data(), parts_[0].line.size(),
                            {});
    if (replicas_.are_used()) [[unlikely]]
      notify_replicas(head, keys);
    return kDone;
  }
  relay::Join& join = relay_.joins.open(session, relay::JoinKind::kTextValues,
                                        static_cast<uint32_t>(part_count_), false);
  join.memory.order.assign(part_of_key_.begin(), part_of_key_.end());
  for (const std::string_view key : keys) {
    join.memory.keys.append(key);
    join.memory.key_sizes.push_back(static_cast<uint8_t>(key.size()));
  }
  if (join.memory.keys.size() > relay::Joins::kShortCommandBytes) [[unlikely]]
    relay::Joins::count_keys(session, join);
  for (uint32_t i = 0; i < part_count_; ++i) {
    relay_.requests.append(*parts_[i].link, parts_[i].line);
    relay_.joins.forward_fragment(session, *parts_[i].link, join, i, false);
  }
  if (replicas_.are_used()) [[unlikely]]
    notify_replicas(head, keys);
  return kDone;
}

void MultiGets::notify_replicas(std::string_view head, const std::vector<std::string_view>& keys) {
  const bool touches = head.starts_with("gat");
  for (size_t i = 0; i < keys.size(); ++i) {
    if (replicas_.wants(!touches))
      replicas_.on_retrieval(*parts_[part_of_key_[i]].link, keys[i], touches);
  }
}

bool MultiGets::render(const relay::Join& join, std::string& out) {
  struct Reader {
    wire::ValueCursor cursor;
    wire::ValueBlock block;
    bool has_block;
  };
  std::vector<Reader> readers;
  for (const relay::Fragment& fragment : join.memory.fragments) {
    Reader& reader = readers.emplace_back(
        Reader{.cursor = wire::ValueCursor(fragment.reply), .block = {}, .has_block = false});
    reader.has_block = reader.cursor.next(reader.block);
  }
  std::string_view keys = join.memory.keys;
  for (size_t i = 0; i < join.memory.order.size(); ++i) {
    const std::string_view key = keys.substr(0, join.memory.key_sizes[i]);
    keys.remove_prefix(key.size());
    Reader& reader = readers[join.memory.order[i]];
    if (!reader.has_block || reader.block.key != key) continue;  // a miss
    out.append(reader.block.bytes);
    reader.has_block = reader.cursor.next(reader.block);
  }
  for (const Reader& reader : readers) {
    if (reader.has_block) return false;
    if (reader.cursor.rest() == "END\r\n") continue;
    out = reader.cursor.rest();  // an error in place of the END
    return true;
  }
  out.append("END\r\n");
  return true;
}

}  // namespace quorate::memcached
