#include "proxy/common/listening_sockets.h"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace quorate::common {

base::Result<ListeningSocket*, std::string> ListeningSockets::open(const ListenSpec& spec,
                                                                   uint32_t workers) {
  if (const auto known = open_.find(spec.key); known != open_.end()) return &known->second;
  // The kernel allows an overlap with a socket that does not listen yet, and for a replacement.
  const auto is_taken = [&](const ListeningSocket& socket) {
    return std::ranges::any_of(open_, [&](const auto& entry) {
      return socket.overlaps(entry.second) && !std::ranges::contains(spec.leaving, entry.first);
    });
  };
  if (auto inherited = inherited_.extract(spec.key)) {
    if (!lent_.contains(spec.key) && is_taken(inherited.mapped()))
      return base::Failure{cannot_listen(spec, EADDRINUSE)};
    ListeningSocket& socket = open_.insert(std::move(inherited)).position->second;
    if (!lent_.contains(spec.key)) socket.spread_over(workers);
    return &socket;
  }
  std::vector<const ListeningSocket*> leaving;
  const auto add = [&](const std::string& key, const ListeningSocket& socket) {
    if (socket.port() == spec.port && !lent_.contains(key)) leaving.push_back(&socket);
  };
  for (const auto& [key, socket] : inherited_) add(key, socket);
  for (const std::string& key : spec.leaving) {
    if (const auto old = open_.find(key); old != open_.end()) add(key, old->second);
  }
  ListenSpec resolved = spec;
  if (resolved_.contains(spec.host)) resolved.host = resolved_.at(spec.host);
  auto bound = ListeningSocket::bind(resolved, workers, leaving);
  if (!bound.ok()) return base::Failure{bound.error()};
  if (is_taken(bound.value())) return base::Failure{cannot_listen(spec, EADDRINUSE)};
  return &open_.emplace(spec.key, std::move(bound).value()).first->second;
}

void ListeningSockets::close(const std::string& key) {
  auto closed = open_.extract(key);
  if (closed && lent_.contains(key)) inherited_.insert(std::move(closed));
}

std::vector<ListeningSockets::Entry> ListeningSockets::list() const {
  std::vector<Entry> entries;
  entries.reserve(inherited_.size());
  for (const auto& [key, socket] : inherited_)
    entries.push_back({key, socket.descriptors().front(), true});
  for (const auto& [key, socket] : open_) {
    for (const int descriptor : socket.descriptors())
      entries.push_back({key, descriptor, lent_.contains(key)});
  }
  return entries;
}

void ListeningSockets::inherit(const std::vector<Entry>& entries) {
  std::map<std::string, std::vector<int>> by_key;
  for (const Entry& entry : entries) {
    by_key[entry.key].push_back(entry.descriptor);
    if (entry.is_lent) lent_.insert(entry.key);
  }
  for (auto& [key, descriptors] : by_key) {
    inherited_.emplace(key, ListeningSocket::adopt(std::move(descriptors)));
  }
}

void ListeningSockets::settle() {
  for (auto& [key, socket] : inherited_) socket.set_owns_file(!lent_.contains(key));
  std::erase_if(inherited_, [this](const auto& entry) { return !lent_.contains(entry.first); });
  for (auto& [key, socket] : open_) socket.set_owns_file(!lent_.contains(key));
}

void ListeningSockets::leave_files() {
  for (auto& [key, socket] : open_) socket.set_owns_file(false);
}

}  // namespace quorate::common
