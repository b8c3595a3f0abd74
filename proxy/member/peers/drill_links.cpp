#include "proxy/member/peers/drill_links.h"

#include <algorithm>
#include <chrono>

#include "consensus/base/fields.h"
#include "consensus/cluster/observers/observer_credential.h"

namespace quorate::member {

namespace {

constexpr base::Duration kBetweenDials = std::chrono::milliseconds(250);

struct SentNote {
  DrillMessage message;
  bool pass_on = false;  ///< asks the receiving member to pass the message on to observers
};

struct NoteFormat {
  static void fields(auto& io, base::Is<SentNote> auto& m) {
    io(m.message.to, m.message.topic, m.message.body, m.message.from, m.message.is_trusted,
       m.pass_on);
  }
};

bool is_member(const peer::Hello& hello) { return raft::number(hello.member) != 0; }

bool is_for(const DrillMessage& message, const peer::Hello& hello) {
  return message.to.empty() || message.to == hello.name;
}

bool has_sound_size(const DrillMessage& message) {
  return message.body.size() <= DrillMessage::kMaxBodyBytes &&
         std::max(message.to.size(), message.topic.size()) <= peer::kMaxNameBytes &&
         message.from.size() <= 2 * peer::kMaxNameBytes;  // it may begin with a credential
}

/// A link whose queue is full closes. It is dialed again.
void send_on(PeerLink& line, const SentNote& sent) {
  // A restricted peer may take any name, so the name of the receiver is no protection.
  const bool is_confidential =
      sent.message.topic == kObservationsTopic || sent.message.topic == kReportTopic;
  if (is_confidential && line.connection()->peer_is_restricted()) return;
  std::string bytes;
  base::FieldWriter<NoteFormat>{bytes}(sent);
  line.send(peer::FrameKind::kDrillMessage, bytes);
  line.write();
}

}  // namespace

std::vector<uint64_t> DrillLinks::take_unwanted() {
  std::vector<uint64_t> ids;
  for (const auto& [address, dialed] : dialed_) {
    if (!wanted_.contains(address)) ids.push_back(dialed.link);
  }
  std::erase_if(dialed_, [this](const auto& one) { return !wanted_.contains(one.first); });
  return ids;
}

std::vector<const PeerLink*> DrillLinks::add_due(base::Instant now) {
  std::vector<const PeerLink*> added;
  for (const std::string& address : wanted_) {
    Dialed& dialed = dialed_[address];
    if (now < dialed.next_try || links_.find(dialed.link) != nullptr) continue;
    added.push_back(&links_.add(PeerLink::Purpose::kDrill, address));
    dialed = {added.back()->id(), now + kBetweenDials};
  }
  return added;
}

const peer::Local& DrillLinks::identity() {
  identity_ = local_;
  identity_.hello.flags |= peer::kDrillLinkFlag;
  return identity_;
}

void DrillLinks::on_established(const PeerLink& link) { open_.insert(link.id()); }

std::vector<PeerLink*> DrillLinks::links_to(bool members) const {
  std::vector<PeerLink*> lines;
  std::set<raft::MemberId> reached;
  // The newest link comes first, because an older one may lead to a process that has died.
  for (auto id = open_.rbegin(); id != open_.rend(); ++id) {
    PeerLink* line = links_.find(*id);
    if (line == nullptr || !line->established()) continue;
    const peer::Hello& remote = line->connection()->remote();
    if (is_member(remote) != members) continue;
    if (!members || reached.insert(remote.member).second) lines.push_back(line);
  }
  return lines;
}

void DrillLinks::send(DrillMessage message) {
  message.from = local_.hello.name;
  message.is_trusted = true;
  if (!has_sound_size(message)) return;
  const std::vector<PeerLink*> members = links_to(true);
  const bool is_for_one_member =
      !message.to.empty() && std::ranges::any_of(members, [&](const PeerLink* line) {
        return is_for(message, line->connection()->remote());
      });
  SentNote sent{std::move(message), !is_member(local_.hello) && !is_for_one_member};
  for (PeerLink* line : members) {
    if (sent.pass_on || is_for(sent.message, line->connection()->remote())) send_on(*line, sent);
    sent.pass_on = false;
  }
  for (PeerLink* line : links_to(false)) {
    if (is_for(sent.message, line->connection()->remote())) send_on(*line, sent);
  }
}

bool DrillLinks::on_message(const PeerLink& link, std::string_view bytes,
                            const std::function<void(const DrillMessage&)>& deliver) {
  auto decoded = base::decode_fields<NoteFormat, SentNote>(bytes);
  if (!decoded || !has_sound_size(decoded.value().message)) return false;
  SentNote& sent = decoded.value();
  const peer::Connection& sender = *link.connection();
  if (sender.peer_is_restricted()) sent.message.is_trusted = false;
  // Only a member passes on the messages of others.
  if (sender.peer_is_restricted() || (sender.has_tls() && !is_member(sender.remote()))) {
    const auto& credential = sender.authenticator().credential();
    sent.message.from = cluster::qualified_name(credential != nullptr ? credential->name : "",
                                                sender.remote().name);
    if (!has_sound_size(sent.message)) return true;
  }
  // A restricted observer must not be able to multiply its bytes, so it reaches only one observer.
  if (std::exchange(sent.pass_on, false) && (sent.message.is_trusted || !sent.message.to.empty())) {
    for (PeerLink* line : links_to(false)) {
      if (line == &link || !is_for(sent.message, line->connection()->remote())) continue;
      send_on(*line, sent);
      if (!sent.message.is_trusted) break;
    }
  }
  if (deliver && is_for(sent.message, local_.hello)) deliver(sent.message);
  return true;
}

}  // namespace quorate::member
