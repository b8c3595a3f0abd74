#include "proxy/client/keys/change_feed.h"

#include <utility>
#include <vector>

#include "proxy/client/keys/error.h"

namespace quorate::keys {

namespace {

constexpr size_t kBytesPerName = 80;  // what a set needs besides the name

}  // namespace

void ChangeFeed::catch_up() {
  retry_policy_.run([this] {
    if (!is_subscribed_) subscribe(*server_);
    is_subscribed_ = true;
    try {
      receive_all();
    } catch (const TransientError&) {
      lose_connection();
      throw;
    }
  });
}

void ChangeFeed::receive_all() {
  // Redis sends the names at the end of a turn of its loop, which may be behind the first reply.
  const Words request =
      side_ == Side::kSource ? Words{"PING"} : Words{"CLIENT", "TRACKING", "ON", "BCAST"};
  for (int turns = 0; turns < 2; ++turns) {
    server_->send(std::vector<Words>{request});
    while (!receive()) retry_policy_.check();
  }
}

void ChangeFeed::replace_connection() {
  auto next = std::make_unique<Server>(endpoint_);
  try {
    subscribe(*next);
  } catch (const Error&) {
    return;  // the server may not know the password yet
  }
  receive_all();
  server_ = std::move(next);
}

void ChangeFeed::listen() {
  constexpr int kMaxMessages = 100'000;  // a busy server must not stop the copy
  try {
    for (int i = 0; i < kMaxMessages && is_subscribed_ && server_->has_input(); ++i) receive();
    if (is_subscribed_ && server_->has_old_login()) replace_connection();
  } catch (const TransientError&) {
    lose_connection();
  }
}

void ChangeFeed::disconnect() {
  server_->disconnect();
  is_subscribed_ = false;
}

void ChangeFeed::add(std::string key) {
  if (gap_ || (is_wanted_ && !is_wanted_(key))) return;
  const size_t size = key.size() + kBytesPerName;
  if (keys_.insert(std::move(key)).second) bytes_ += size;
  if (bytes_ > max_bytes_)
    open_gap(std::string("more keys have changed than ") + bound_ + " holds");
}

Words ChangeFeed::take_keys() {
  Words taken;
  taken.reserve(keys_.size());
  while (!keys_.empty()) taken.push_back(std::move(keys_.extract(keys_.begin()).value()));
  bytes_ = 0;
  return taken;
}

std::optional<std::string> ChangeFeed::take_gap() { return std::exchange(gap_, {}); }

void ChangeFeed::subscribe(Server& server) const {
  server.disconnect();
  if (side_ == Side::kPool) {
    server.require(server.ask({"HELLO", "3"}), "HELLO");
    return;  // receive_all() turns the tracking on
  }
  const std::string id =
      server.require(server.ask({server.client_command(), "ID"}), "CLIENT ID").text;
  server.require(server.ask({server.client_command(), "TRACKING", "ON", "REDIRECT", id, "BCAST"}),
                 "CLIENT TRACKING (Redis 6.0 or newer)");
  server.require(server.ask({"SUBSCRIBE", "__redis__:invalidate"}), "SUBSCRIBE");
}

bool ChangeFeed::receive() {
  if (side_ == Side::kPool) {
    RespTree push = server_->require(server_->receive(), "CLIENT TRACKING");
    if (push.is_text()) return true;
    if (element(push, 0).text == "invalidate") take_names(element(push, 1));
    return false;
  }
  RespTree message = server_->require(server_->receive(), "PING");
  if (element(message, 0).text != "message") return element(message, 0).text == "pong";
  take_names(element(message, 2));
  return false;
}

void ChangeFeed::take_names(RespTree& names) {
  if (names.kind == RespTree::Kind::kNil) {
    open_gap(side_ == Side::kSource ? "the source was flushed"
                                    : "the pool was flushed, or its servers have changed");
  }
  for (RespTree& name : names.elements) add(std::move(name.text));
}

void ChangeFeed::open_gap(std::string reason) {
  gap_ = std::move(reason);
  keys_.clear();
  bytes_ = 0;
}

void ChangeFeed::lose_connection() {
  is_subscribed_ = false;
  open_gap("the connection that reports changes was lost");
}

void StreamNames::add(uint32_t database, const std::string& key) {
  if (is_complete() && names_.emplace(database, key).second) bytes_ += key.size() + kBytesPerName;
  if (!is_complete()) names_.clear();
}

void StreamNames::remove(uint32_t database, const std::string& key) {
  if (!names_.empty() && names_.erase({database, key}) != 0) bytes_ -= key.size() + kBytesPerName;
}

std::vector<std::pair<uint32_t, Words>> StreamNames::pages() const {
  constexpr size_t kNamesPerPage = 500;
  std::vector<std::pair<uint32_t, Words>> all;
  for (const auto& [database, key] : names_) {
    if (all.empty() || all.back().first != database || all.back().second.size() == kNamesPerPage) {
      all.emplace_back(database, Words{});
    }
    all.back().second.push_back(key);
  }
  return all;
}

}  // namespace quorate::keys
