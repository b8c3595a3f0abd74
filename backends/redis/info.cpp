#include "backends/redis/info.h"

#include <algorithm>

#include "consensus/base/text.h"

namespace quorate::redis {

void Info::add(std::string_view text) {
  while (!text.empty()) {
    std::string_view line = base::cut_at(text, '\n');
    if (line.ends_with('\r')) line.remove_suffix(1);
    std::string_view name = base::cut_at(line, ':');
    if (name == "txt") name = base::cut_at(line, ':');  // the format of a verbatim string
    fields_.try_emplace(name, line);
    if (name == "module") modules_.push_back(line);
  }
}

std::string_view Info::operator[](std::string_view name) const {
  const auto found = fields_.find(name);
  return found == fields_.end() ? std::string_view() : found->second;
}

uint64_t Info::number(std::string_view name) const { return info_number((*this)[name]); }

std::map<uint32_t, uint64_t> Info::databases() const {
  std::map<uint32_t, uint64_t> found;
  for (const auto& [name, value] : fields_) {  // db0:keys=2,expires=0,avg_ttl=0
    if (!name.starts_with("db")) continue;
    const auto database = base::parse_integer<uint32_t>(name.substr(2));
    if (database) found[*database] = info_number(info_attribute(value, "keys"));
  }
  return found;
}

uint64_t Info::keys() const {
  uint64_t sum = 0;
  for (const auto& [name, value] : fields_) {
    if (!name.starts_with("db")) continue;
    sum = std::min(sum + info_number(info_attribute(value, "keys")), kMaxInfoNumber);
  }
  return sum;
}

std::optional<uint64_t> Info::room() const {
  const uint64_t limit = number("maxmemory");
  if (limit == 0) return std::nullopt;
  // Clients go on writing, and a hash table that grows needs its new size at once.
  const uint64_t usable = limit - limit / 20 + number("mem_not_counted_for_evict");
  return usable - std::min(usable, number("used_memory"));
}

std::string_view info_attribute(std::string_view value, std::string_view name) {
  while (!value.empty()) {
    std::string_view attribute = base::cut_at(value, ',');
    if (base::cut_at(attribute, '=') == name) return attribute;
  }
  return {};
}

uint64_t info_number(std::string_view text) {
  return std::min(base::parse_integer<uint64_t>(text).value_or(0), kMaxInfoNumber);
}

}  // namespace quorate::redis
