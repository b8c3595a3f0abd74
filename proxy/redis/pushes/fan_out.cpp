#include "proxy/redis/pushes/fan_out.h"

namespace quorate::redis {

void FanOut::send(const base::ShortList<session::Subscriber>& subscribers,
                  std::string_view message) {
  const uint32_t count = subscribers.size();
  uint32_t place = 0;
  for (; place < count && !relay_.memory.must_measure(); ++place) {
    relay_.output.push(subscribers[place].session, message);
  }
  if (place == count) return;
  Interrupted& rest = interrupted_.emplace_back(Interrupted{.message = std::string(message)});
  for (; place < count; ++place) rest.sessions.push_back(subscribers[place].session);
}

void FanOut::pace(link::Link& feed) {
  if (!is_interrupted() || !feed.wants_reading) return;
  paused_.emplace_back(&feed, feed.opening());
  feed.wants_reading = false;
  relay_.turn.attend(feed);
}

void FanOut::resume() {
  for (; !interrupted_.empty(); interrupted_.pop_front()) {
    Interrupted& rest = interrupted_.front();
    for (; !rest.sessions.empty(); rest.sessions.pop_back()) {
      if (relay_.memory.must_measure()) return;
      relay_.output.push(rest.sessions.back(), rest.message);
    }
  }
  for (const auto& [feed, opening] : std::exchange(paused_, {})) {
    if (feed->opening() != opening || feed->wants_reading) continue;  // the feed was lost
    feed->wants_reading = true;
    relay_.turn.attend(*feed);
    relay_.backends.resume_later(*feed);
  }
}

}  // namespace quorate::redis
