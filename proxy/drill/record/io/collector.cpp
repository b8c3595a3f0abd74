#include "proxy/drill/record/io/collector.h"

#include <chrono>
#include <utility>

#include "consensus/base/text.h"
#include "consensus/cluster/observers/observer_credential.h"
#include "proxy/admin/drill_routes.h"
#include "proxy/common/clock.h"
#include "proxy/common/json_fields.h"
#include "proxy/member/random.h"

namespace quorate::drill {

namespace {

// The body of a question is JSON. An answer is the question's id, a blank, and the observations.
constexpr const char* kCollectTopic = "testify";

constexpr std::chrono::milliseconds kBriefCollectionTime{600};
constexpr std::chrono::milliseconds kFullCollectionTime{4000};
constexpr std::chrono::milliseconds kAskAgainAfter{1000};
/// An observer without a session is not in the map. It gets this long to answer unexpectedly.
constexpr std::chrono::milliseconds kMinCollectionTime{300};
constexpr size_t kMaxAskers = 64;

struct CollectQuestion {
  uint64_t id = 0;
  uint64_t drill = 0;
  bool brief = false;
  uint64_t bytes = 0;  ///< the most that the answer may have

  JSON_FIELDS(id, drill, brief, at_most(member::DrillMessage::kMaxBodyBytes / 2, bytes))
};

}  // namespace

Collector::Collector(const control::Topology& topology, const control::FaultTracker& faults,
                     Recorder& recorder, member::Membership& membership)
    : topology_(topology),
      faults_(faults),
      recorder_(recorder),
      membership_(membership),
      last_id_(member::random_number() >> 32) {}

void Collector::update(bool is_running, base::Instant now) {
  if (std::exchange(drill_, recorder_.drill()) != recorder_.drill()) {
    for (std::optional<Open>& open : open_) end_if_due(open, base::kNever);
    expected_ = {faults_.self().name};
    map_index_ = 0;
  }
  const cluster::ClusterMap& map = topology_.map();
  if (is_running && expected_.size() < Observations::kMaxReporters &&
      std::exchange(map_index_, map.index) != map.index) {
    for (control::KnownProxy& proxy : control::proxies_of(map)) {
      if (proxy.role != "observer") expected_.insert(std::move(proxy.name));
    }
    for (const auto& [id, session] : map.sessions) {
      if (session.member == cluster::MemberId{} && !session.name.empty())
        expected_.insert(cluster::qualified_name(session));
    }
  }
  for (const bool is_brief : {false, true}) {
    std::optional<Open>& open = open_[is_brief];
    end_if_due(open, now);
    if (!open || now < open->ask_again) continue;
    open->ask_again = now + kAskAgainAfter;
    for (const std::string& proxy : open->collection.missing()) ask(proxy, is_brief);
  }
}

void Collector::collect(uint64_t number, bool is_brief, Answer answer) {
  if (number == 0 || number != drill_) {
    return answer(404, admin::refusal_json("this proxy has no observations of that drill"));
  }
  std::optional<Open>& open = open_[is_brief];
  if (open) {
    if (open->answers.size() < kMaxAskers) return open->answers.push_back(std::move(answer));
    return answer(503, admin::refusal_json("too many requests wait for the observations"));
  }
  const base::Instant now = common::monotonic_now();
  const bool waits = !is_brief && faults_.self().name != "-";
  open = Open{.id = ++last_id_,
              .collection = Collection(drill_, expected_, is_brief),
              .earliest_end = waits ? now + kMinCollectionTime : now,
              .deadline = now + (is_brief ? kBriefCollectionTime : kFullCollectionTime),
              .ask_again = now + kAskAgainAfter,
              .answers = {std::move(answer)}};
  ask("", is_brief);
  recorder_.get_observations(is_brief, [this, id = open->id](Observations observations) {
    take(faults_.self().name, true, id, encode(std::move(observations)));
  });
}

void Collector::ask(const std::string& proxy, bool is_brief) {
  if (proxy == faults_.self().name) return;
  const Open& open = *open_[is_brief];
  const CollectQuestion question{open.id, drill_, is_brief, open.collection.bytes_of_each()};
  membership_.send_drill_message(
      {.to = own_name(proxy), .topic = kCollectTopic, .body = common::write_json(question)});
}

void Collector::on_message(const member::DrillMessage& message) {
  if (message.topic == kCollectTopic) return answer_question(message);
  const size_t blank = message.body.find(' ');
  if (message.topic != member::kObservationsTopic || blank == std::string::npos) return;
  // The holder of the voters' observer_secret may take any name without a credential in it.
  if (!message.is_trusted && topology_.map().find_member(message.from) != nullptr) return;
  const std::string_view body = message.body;
  if (message.is_trusted && expected_.size() < Observations::kMaxReporters) {
    expected_.insert(message.from);
  }
  take(message.from, message.is_trusted,
       base::parse_integer<uint64_t>(body.substr(0, blank)).value_or(0), body.substr(blank + 1));
}

/// Observations name clients and keys, so a proxy with only observer_secret gets none.
void Collector::answer_question(const member::DrillMessage& message) {
  if (!message.is_trusted) return;
  const auto question = common::read_json_loosely<CollectQuestion>(message.body);
  if (drill_ == 0 || question.drill != drill_) return;
  recorder_.get_observations(
      question.brief, [this, to = message.from, question](Observations observations) {
        membership_.send_drill_message({.to = to,
                                        .topic = member::kObservationsTopic,
                                        .body = std::to_string(question.id) + " " +
                                                encode(std::move(observations), question.bytes)});
      });
}

void Collector::take(const std::string& proxy, bool is_trusted, uint64_t id,
                     std::string_view bytes) {
  for (std::optional<Open>& open : open_) {
    if (!open || open->id != id) continue;
    open->collection.on_observations(proxy, is_trusted, bytes);
    end_if_due(open, common::monotonic_now());
  }
}

void Collector::end_if_due(std::optional<Open>& open, base::Instant now) {
  if (!open || now < open->earliest_end) return;
  if (now < open->deadline && !open->collection.missing().empty()) return;
  const Open ended = std::move(*open);
  open.reset();
  const std::string json = encode(ended.collection.result()) + "\n";
  for (const Answer& answer : ended.answers) answer(200, json);
}

}  // namespace quorate::drill
