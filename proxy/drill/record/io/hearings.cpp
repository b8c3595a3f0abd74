#include "proxy/drill/record/io/hearings.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/base/text.h"
#include "proxy/common/clock.h"
#include "proxy/common/loose_json.h"
#include "proxy/member/random.h"

namespace quorate::drill {

namespace {

// The body of a question is JSON. An answer is the question's id, a blank, and the testimony.
constexpr const char* kTestifyTopic = "testify";

constexpr std::chrono::milliseconds kBriefHearing{600};
constexpr std::chrono::milliseconds kWholeHearing{4000};
constexpr std::chrono::milliseconds kAskAgainAfter{1000};
/// An observer without a session is not in the map. It gets this long to testify unexpectedly.
constexpr std::chrono::milliseconds kShortestHearing{300};
constexpr size_t kMostAskers = 64;

}  // namespace

Hearings::Hearings(const control::Topology& topology, const control::FaultKeeper& faults,
                   Witness& witness, member::Membership& membership)
    : topology_(topology),
      faults_(faults),
      witness_(witness),
      membership_(membership),
      last_id_(member::random_number() >> 32) {}

void Hearings::update(bool is_running, base::Instant now) {
  if (std::exchange(drill_, witness_.drill()) != witness_.drill()) {
    for (std::optional<Open>& open : open_) end_if_due(open, base::kNever);
    expected_ = {faults_.self().name};
    map_index_ = 0;
  }
  const cluster::ClusterMap& map = topology_.map();
  if (is_running && expected_.size() < Testimony::kMostWitnesses &&
      std::exchange(map_index_, map.index) != map.index) {
    for (control::KnownProxy& proxy : control::proxies_of(map)) {
      if (!proxy.name.empty()) expected_.insert(std::move(proxy.name));
    }
  }
  for (const bool is_brief : {false, true}) {
    std::optional<Open>& open = open_[is_brief];
    end_if_due(open, now);
    if (!open || now < open->ask_again) continue;
    open->ask_again = now + kAskAgainAfter;
    for (const std::string& proxy : open->hearing.missing()) ask(proxy, is_brief);
  }
}

void Hearings::hear(uint64_t number, bool is_brief, admin::Drills::Answer answer) {
  if (number == 0 || number != drill_) {
    return answer(404, admin::refusal_json("this proxy has no testimony of that drill"));
  }
  std::optional<Open>& open = open_[is_brief];
  if (open) {
    if (open->answers.size() < kMostAskers) return open->answers.push_back(std::move(answer));
    return answer(503, admin::refusal_json("too many requests wait for the testimony"));
  }
  const base::Instant now = common::monotonic_now();
  const bool waits = !is_brief && faults_.self().name != "-";
  open = Open{.id = ++last_id_,
              .hearing = Hearing(drill_, expected_, is_brief),
              .earliest_end = waits ? now + kShortestHearing : now,
              .deadline = now + (is_brief ? kBriefHearing : kWholeHearing),
              .ask_again = now + kAskAgainAfter,
              .answers = {std::move(answer)}};
  ask("", is_brief);
  witness_.testify(is_brief, [this, id = open->id](Testimony testimony) {
    take(faults_.self().name, true, id, encode(std::move(testimony)));
  });
}

void Hearings::ask(const std::string& proxy, bool is_brief) {
  if (proxy == faults_.self().name) return;
  const Open& open = *open_[is_brief];
  membership_.send_drill_note(
      {.to = proxy,
       .topic = kTestifyTopic,
       .body = common::loose::dump({{"id", open.id},
                                    {"drill", drill_},
                                    {"brief", is_brief},
                                    {"bytes", open.hearing.bytes_of_each()}})});
}

void Hearings::on_note(const member::DrillNote& note) {
  if (note.topic == kTestifyTopic) return answer_question(note);
  const size_t blank = note.body.find(' ');
  if (note.topic != member::kTestimonyTopic || blank == std::string::npos) return;
  // A proxy with only observer_secret may take any name.
  if (!note.is_trusted && topology_.map().find_member(note.from) != nullptr) return;
  const std::string_view body = note.body;
  if (note.is_trusted && expected_.size() < Testimony::kMostWitnesses) {
    expected_.insert(note.from);
  }
  take(note.from, note.is_trusted, base::parse_integer<uint64_t>(body.substr(0, blank)).value_or(0),
       body.substr(blank + 1));
}

/// A testimony names clients and keys, so a proxy with only observer_secret gets none.
void Hearings::answer_question(const member::DrillNote& note) {
  if (!note.is_trusted) return;
  const common::loose::Json question = common::loose::parse(note.body);
  if (drill_ == 0 || common::loose::count(question, "drill") != drill_) return;
  const size_t bytes = std::min<uint64_t>(common::loose::count(question, "bytes"),
                                          member::DrillNote::kMaxBodyBytes / 2);
  witness_.testify(common::loose::flag(question, "brief"),
                   [this, to = note.from, id = common::loose::count(question, "id"),
                    bytes](Testimony testimony) {
                     membership_.send_drill_note(
                         {.to = to,
                          .topic = member::kTestimonyTopic,
                          .body = std::to_string(id) + " " + encode(std::move(testimony), bytes)});
                   });
}

void Hearings::take(const std::string& proxy, bool is_trusted, uint64_t id,
                    std::string_view bytes) {
  for (std::optional<Open>& open : open_) {
    if (!open || open->id != id) continue;
    open->hearing.on_testimony(proxy, is_trusted, bytes);
    end_if_due(open, common::monotonic_now());
  }
}

void Hearings::end_if_due(std::optional<Open>& open, base::Instant now) {
  if (!open || now < open->earliest_end) return;
  if (now < open->deadline && !open->hearing.missing().empty()) return;
  const Open ended = std::move(*open);
  open.reset();
  const std::string json = encode(ended.hearing.result()) + "\n";
  for (const admin::Drills::Answer& answer : ended.answers) answer(200, json);
}

}  // namespace quorate::drill
