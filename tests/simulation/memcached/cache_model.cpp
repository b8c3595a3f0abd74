#include "tests/simulation/memcached/cache_model.h"

#include <algorithm>
#include <optional>
#include <span>

#include "backends/wire/memcached/memcached_text.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"

namespace quorate::memcached_simulation {

namespace {

int64_t number_in(std::string_view word) {
  const auto number = base::parse_integer<int64_t>(word);
  ASSERT(number.has_value());
  return number.value_or(0);
}

}  // namespace

struct CacheModel::Meta {
  Meta(std::string_view name, std::span<const std::string_view> words) : key(name), flags(words) {
    if (has('b')) key.resize(wire::decode_base64(name, key.data()));
  }
  bool has(char letter) const {
    return std::ranges::any_of(flags, [&](std::string_view flag) { return flag[0] == letter; });
  }
  std::optional<int64_t> number(char letter) const {
    for (const std::string_view flag : flags) {
      if (flag[0] == letter) return number_in(flag.substr(1));
    }
    return std::nullopt;
  }
  bool expects_other_than(const Item& item) const {
    return has('C') && number('C') != static_cast<int64_t>(item.token);
  }

  std::string key;
  std::span<const std::string_view> flags;
};

std::vector<std::string> CacheModel::execute(std::string_view requests, int proxy,
                                             base::Instant now) {
  std::vector<std::string> replies;
  std::vector<std::string_view> words;
  const auto take = [&](size_t size) {
    ASSERT(size <= requests.size() && requests.substr(size).starts_with("\r\n"));
    const std::string_view taken = requests.substr(0, size);
    requests.remove_prefix(size + 2);
    return taken;
  };
  while (!requests.empty()) {
    words.clear();
    for (std::string_view line = take(requests.find("\r\n")); !line.empty();) {
      words.push_back(line.substr(0, line.find(' ')));
      line.remove_prefix(std::min(line.size(), words.back().size() + 1));
    }
    const std::string_view verb = words[0];
    const std::string key(words.size() > 1 ? words[1] : "");
    const std::span<const std::string_view> all(words);
    std::string& reply = replies.emplace_back();
    if (verb == "stats") {
      const int64_t uptime = second_of(now);
      reply = "STAT pid " + std::to_string(pid_) + "\r\nSTAT uptime " + std::to_string(uptime) +
              "\r\nSTAT time " + std::to_string(1000 + uptime) + "\r\nEND";
    } else if (verb == "flush_all") {
      flush();
      reply = "OK";
    } else if (verb == "delete") {
      ASSERT(words.size() == 2);
      reply = items_.erase(key) != 0 ? "DELETED" : "NOT_FOUND";
    } else if (verb == "set") {
      store(key, std::string(take(static_cast<size_t>(number_in(words[4])))), number_in(words[3]),
            now);
      reply = "STORED";
    } else if (verb == "get") {
      if (const Item* item = find(key, now)) {
        reply = "VALUE " + key + " 0 " + std::to_string(item->value.size()) + "\r\n" + item->value +
                "\r\n";
      }
      reply += "END";
    } else if (verb == "mg") {
      reply = meta_get({words[1], all.subspan(2)}, now);
    } else if (verb == "md") {
      reply = meta_delete({words[1], all.subspan(2)}, now);
    } else {
      ASSERT(verb == "ms");
      const std::string_view value = take(static_cast<size_t>(number_in(words[2])));
      reply = meta_set({words[1], all.subspan(3)}, value, proxy, now);
    }
    reply += "\r\n";
  }
  return replies;
}

std::string CacheModel::meta_get(const Meta& meta, base::Instant now) {
  Item* item = find(meta.key, now);
  if (item == nullptr) return "EN";
  if (const auto lifetime = meta.number('T')) {
    item->expires = expiry_of(*lifetime, now);
    item->unchecked_by = -1;
  }
  const std::string size = std::to_string(item->value.size());
  std::string reply = meta.has('v') ? "VA " + size : "HD";
  if (meta.has('s')) reply += " s" + size;
  if (meta.has('f')) reply += " f" + std::to_string(item->flags);
  if (meta.has('c')) reply += " c" + std::to_string(item->token);
  if (meta.has('t')) {
    const bool is_endless = item->expires == base::kNever;
    reply += " t" + std::to_string(is_endless ? -1 : second_of(item->expires) - second_of(now));
  }
  if (item->is_stale) reply += item->is_won ? " Z X" : " X W";
  if (item->is_stale && !item->is_won) item->is_won = item->is_won_by_warmer = true;
  return meta.has('v') ? reply + "\r\n" + item->value : reply;
}

std::string CacheModel::meta_set(const Meta& meta, std::string_view value, int proxy,
                                 base::Instant now) {
  if (value.size() > largest_) return "SERVER_ERROR object too large for cache";
  const Item* before = find(meta.key, now);
  if (meta.has('M') && before != nullptr) return "NS";
  if (meta.has('C') && before == nullptr) return "NF";
  if (before != nullptr && meta.expects_other_than(*before)) return "EX";
  Item& item = store(meta.key, std::string(value), meta.number('T').value_or(0), now);
  item.flags = static_cast<uint64_t>(meta.number('F').value_or(0));
  if (meta.has('M')) item.unchecked_by = proxy;
  return meta.has('c') ? "HD c" + std::to_string(item.token) : "HD";
}

std::string CacheModel::meta_delete(const Meta& meta, base::Instant now) {
  Item* item = find(meta.key, now);
  if (item == nullptr) return "NF";
  if (meta.expects_other_than(*item)) return "EX";
  if (meta.has('I')) {
    invalidate(*item);
  } else {
    remove(meta.key);
  }
  return "HD";
}

Item* CacheModel::find(const std::string& key, base::Instant now) {
  const auto found = items_.find(key);
  return found != items_.end() && found->second.expires > now ? &found->second : nullptr;
}

Item& CacheModel::store(const std::string& key, std::string value, int64_t lifetime,
                        base::Instant now) {
  return items_[key] = {.value = std::move(value),
                        .token = ++last_token_,
                        .expires = expiry_of(lifetime, now),
                        .stored = now};
}

void CacheModel::invalidate(Item& item) {
  item.is_stale = true;
  item.is_won = item.is_won_by_warmer = false;
  item.token = ++last_token_;
}

int64_t CacheModel::second_of(base::Instant time) const {
  return (time.time_since_epoch() + phase_) / std::chrono::seconds(1);
}

base::Instant CacheModel::expiry_of(int64_t lifetime, base::Instant now) const {
  if (lifetime == 0) return base::kNever;
  const int64_t second =
      lifetime > 2'592'000 ? lifetime - kEpoch.count() : second_of(now) + lifetime;
  return base::Instant(std::chrono::seconds(second) - phase_);
}

void CacheModel::restart(bool keeps_items) {
  pid_ += 10;
  if (keeps_items) return;
  flush();
  last_token_ = 0;
}

}  // namespace quorate::memcached_simulation
