#include "proxy/member/peers/drill_lines.h"

#include <algorithm>
#include <chrono>

#include "consensus/base/fields.h"

namespace quorate::member {

namespace {

constexpr base::Duration kBetweenDials = std::chrono::milliseconds(250);
constexpr cluster::RulesVersion kRulesOfLines = 3;

struct SentNote {
  DrillNote note;
  bool pass_on = false;  ///< asks the receiving member to pass the note on to observers
};

struct NoteFormat {
  static void fields(auto& io, base::Is<SentNote> auto& m) {
    io(m.note.to, m.note.topic, m.note.body, m.note.from, m.note.is_trusted, m.pass_on);
  }
};

bool is_member(const peer::Hello& hello) { return raft::number(hello.member) != 0; }

bool is_for(const DrillNote& note, const peer::Hello& hello) {
  return note.to.empty() || note.to == hello.name;
}

bool has_sound_size(const DrillNote& note) {
  return note.body.size() <= DrillNote::kMaxBodyBytes &&
         std::max({note.to.size(), note.topic.size(), note.from.size()}) <= peer::kMaxNameBytes;
}

/// A line whose queue is full closes. It is dialed again.
void send_on(PeerLink& line, const SentNote& sent) {
  // A restricted peer may take any name, so the name of the receiver is no protection.
  const bool is_confidential =
      sent.note.topic == kTestimonyTopic || sent.note.topic == kReportTopic;
  if (is_confidential && line.connection()->peer_is_restricted()) return;
  std::string bytes;
  base::FieldWriter<NoteFormat>{bytes}(sent);
  line.send(peer::FrameKind::kDrillNote, bytes);
  line.write();
}

}  // namespace

std::vector<uint64_t> DrillLines::take_unwanted() {
  std::vector<uint64_t> ids;
  for (const auto& [address, dialed] : dialed_) {
    if (!wanted_.contains(address)) ids.push_back(dialed.link);
  }
  std::erase_if(dialed_, [this](const auto& one) { return !wanted_.contains(one.first); });
  return ids;
}

std::vector<const PeerLink*> DrillLines::add_due(base::Instant now) {
  std::vector<const PeerLink*> added;
  for (const std::string& address : wanted_) {
    Dialed& dialed = dialed_[address];
    if (now < dialed.next_try || links_.find(dialed.link) != nullptr) continue;
    added.push_back(&links_.add(PeerLink::Purpose::kDrill, address));
    dialed = {added.back()->id(), now + kBetweenDials};
  }
  return added;
}

const peer::Local& DrillLines::identity() {
  identity_ = local_;
  identity_.hello.flags |= peer::kDrillLineFlag;
  return identity_;
}

void DrillLines::on_established(const PeerLink& link) {
  if (link.connection()->remote().program.rules >= kRulesOfLines) open_.insert(link.id());
}

std::vector<PeerLink*> DrillLines::lines_to(bool members) const {
  std::vector<PeerLink*> lines;
  std::set<raft::MemberId> reached;
  // The newest line comes first, because an older one may lead to a process that has died.
  for (auto id = open_.rbegin(); id != open_.rend(); ++id) {
    PeerLink* line = links_.find(*id);
    if (line == nullptr || !line->established()) continue;
    const peer::Hello& remote = line->connection()->remote();
    if (is_member(remote) != members) continue;
    if (!members || reached.insert(remote.member).second) lines.push_back(line);
  }
  return lines;
}

void DrillLines::send(DrillNote note) {
  note.from = local_.hello.name;
  note.is_trusted = true;
  if (!has_sound_size(note)) return;
  const std::vector<PeerLink*> members = lines_to(true);
  const bool is_for_one_member =
      !note.to.empty() && std::ranges::any_of(members, [&](const PeerLink* line) {
        return is_for(note, line->connection()->remote());
      });
  SentNote sent{std::move(note), !is_member(local_.hello) && !is_for_one_member};
  for (PeerLink* line : members) {
    if (sent.pass_on || is_for(sent.note, line->connection()->remote())) send_on(*line, sent);
    sent.pass_on = false;
  }
  for (PeerLink* line : lines_to(false)) {
    if (is_for(sent.note, line->connection()->remote())) send_on(*line, sent);
  }
}

bool DrillLines::on_note(const PeerLink& link, std::string_view bytes,
                         const std::function<void(const DrillNote&)>& deliver) {
  auto decoded = base::decode_fields<NoteFormat, SentNote>(bytes);
  if (!decoded || !has_sound_size(decoded.value().note)) return false;
  SentNote& sent = decoded.value();
  const peer::Connection& sender = *link.connection();
  if (sender.peer_is_restricted()) sent.note.is_trusted = false;
  // Only a member passes on the notes of others.
  if (sender.peer_is_restricted() || (sender.has_tls() && !is_member(sender.remote()))) {
    sent.note.from = sender.remote().name;
  }
  // A restricted observer must not be able to multiply its bytes, so it reaches only one observer.
  if (std::exchange(sent.pass_on, false) && (sent.note.is_trusted || !sent.note.to.empty())) {
    for (PeerLink* line : lines_to(false)) {
      if (line == &link || !is_for(sent.note, line->connection()->remote())) continue;
      send_on(*line, sent);
      if (!sent.note.is_trusted) break;
    }
  }
  if (deliver && is_for(sent.note, local_.hello)) deliver(sent.note);
  return true;
}

}  // namespace quorate::member
