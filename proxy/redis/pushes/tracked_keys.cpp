#include "proxy/redis/pushes/tracked_keys.h"

namespace quorate::redis {

namespace {

std::string_view key_in(std::string_view name) { return name.substr(sizeof(uint32_t)); }

size_t bytes_of(std::string_view name) { return TrackedKeys::kBytesOfKey + key_in(name).size(); }

}  // namespace

const std::string& TrackedKeys::name_of(uint32_t pool, std::string_view key) {
  return name_.assign(reinterpret_cast<const char*>(&pool), sizeof pool).append(key);
}

TrackedKeys::Keys::iterator TrackedKeys::find_in_use(const std::string& name) {
  const auto entry = keys_.find(name);
  if (entry == keys_.end()) return entry;
  // The last drop() erases the key.
  for (size_t left = entry->second.readings.size(); left > 0; --left) {
    const Serial reader = entry->second.readings.begin()->first;
    if (!forgotten_.contains(reader)) return entry;
    drop(entry, reader);
  }
  return keys_.end();
}

TrackedKeys::Serial TrackedKeys::serial_of(base::SlabId session, uint32_t pool) {
  const auto [known, is_new] = serials_.try_emplace(session.place, last_serial_ + 1);
  if (is_new) readers_.emplace(++last_serial_, Reader{.session = session, .pool = pool});
  return known->second;
}

bool TrackedKeys::add(uint32_t pool, std::string_view key, const State& state, Read read) {
  auto entry = find_in_use(name_of(pool, key));
  const bool is_new = entry == keys_.end() || entry->second.state.version != state.version;
  if (is_new) {
    if (entry != keys_.end()) invalidate(entry);
    entry = keys_.emplace(name_, Key{.state = state, .readings = {}}).first;
    if (state.expires_at_ms != 0) expiries_.emplace(state.expires_at_ms, entry->first);
  }
  const Serial serial = serial_of(read.session, pool);
  Reader& reader = readers_.at(serial);
  const auto [reading, is_first] = entry->second.readings.try_emplace(serial);
  reading->second.slot = read.slot;
  if (!is_first) {
    reader.names.splice(reader.names.end(), reader.names, reading->second.place);
    return false;
  }
  reading->second.place = reader.names.insert(reader.names.end(), &entry->first);
  set_bytes(serial, reader.bytes + bytes_of(entry->first));
  while (!by_bytes_.empty() && by_bytes_.rbegin()->first > bounds_.of_reader) {
    drop_oldest(by_bytes_.rbegin()->second);
  }
  while (bytes_ > bounds_.in_sum) {
    drop_oldest(forgotten_.empty() ? by_bytes_.rbegin()->second : *forgotten_.begin());
  }
  return is_new;
}

void TrackedKeys::invalidate(uint32_t pool, std::string_view key) {
  const auto entry = keys_.find(name_of(pool, key));
  if (entry != keys_.end()) invalidate(entry);
}

void TrackedKeys::invalidate(Keys::iterator key) {
  // The last drop() erases the key.
  for (size_t left = key->second.readings.size(); left > 0; --left) {
    const Serial reader = key->second.readings.begin()->first;
    tell(key, reader);
    drop(key, reader);
  }
}

bool TrackedKeys::catch_up(int64_t now_ms, size_t max) {
  for (size_t done = 0; done < max; ++done) {
    if (!expiries_.empty() && expiries_.begin()->first <= now_ms) {
      const auto key = keys_.find(expiries_.begin()->second);
      done += key->second.readings.size() - 1;
      invalidate(key);
    } else if (!forgotten_.empty()) {
      drop_oldest(*forgotten_.begin());
    } else {
      return false;
    }
  }
  return true;
}

std::optional<int64_t> TrackedKeys::next_expiry() const {
  return expiries_.empty() ? std::nullopt : std::optional(expiries_.begin()->first);
}

std::optional<uint32_t> TrackedKeys::remove(uint32_t pool, std::string_view key,
                                            base::SlabId session) {
  const auto serial = serials_.find(session.place);
  if (serial == serials_.end()) return std::nullopt;
  const auto entry = keys_.find(name_of(pool, key));
  if (entry == keys_.end()) return std::nullopt;
  const auto reading = entry->second.readings.find(serial->second);
  if (reading == entry->second.readings.end()) return std::nullopt;
  const uint32_t slot = reading->second.slot;
  drop(entry, serial->second);
  return slot;
}

void TrackedKeys::forget(base::SlabId session) {
  const auto known = serials_.extract(session.place);
  if (known.empty()) return;
  by_bytes_.erase({readers_.at(known.mapped()).bytes, known.mapped()});
  forgotten_.insert(known.mapped());
}

std::vector<base::SlabId> TrackedKeys::readers_of(uint32_t pool) const {
  std::vector<base::SlabId> sessions;
  for (const auto& [place, serial] : serials_) {
    const Reader& reader = readers_.at(serial);
    if (reader.pool == pool) sessions.push_back(reader.session);
  }
  return sessions;
}

void TrackedKeys::drop_oldest(Serial reader) {
  const auto key = keys_.find(*readers_.at(reader).names.front());
  tell(key, reader);
  drop(key, reader);
}

void TrackedKeys::tell(Keys::iterator key, Serial reader) {
  if (forgotten_.contains(reader)) return;
  invalidate_({readers_.at(reader).session, key->second.readings.at(reader).slot},
              key_in(key->first));
}

void TrackedKeys::drop(Keys::iterator key, Serial reader) {
  Reader& holder = readers_.at(reader);
  holder.names.erase(key->second.readings.extract(reader).mapped().place);
  set_bytes(reader, holder.bytes - bytes_of(key->first));
  if (holder.names.empty()) {
    if (forgotten_.erase(reader) == 0) serials_.erase(holder.session.place);
    readers_.erase(reader);
  }
  if (!key->second.readings.empty()) return;
  expiries_.erase({key->second.state.expires_at_ms, key->first});
  keys_.erase(key);
}

void TrackedKeys::set_bytes(Serial reader, size_t bytes) {
  const size_t before = std::exchange(readers_.at(reader).bytes, bytes);
  bytes_ = bytes_ - before + bytes;
  by_bytes_.erase({before, reader});
  if (bytes != 0 && !forgotten_.contains(reader)) by_bytes_.emplace(bytes, reader);
}

}  // namespace quorate::redis
