#include "proxy/redis/leases/fill_counter.h"

#include <cstring>

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

namespace {

constexpr std::string_view kNeedsMiss =
    "-ERR a SET with NX under lease_prefixes needs a miss before it; put locks and counters into "
    "lease_except\r\n";

std::string_view reply_to_fill(const FillCounter::Place& place, std::string_view outcomes) {
  using Form = FillCounter::Place::Form;
  if (place.form == Form::kPlain) return kOkReply;
  const bool is_setnx = place.form == Form::kSetnx;
  wire::RespCursor cursor(outcomes);
  if (wire::RespElement code; cursor.read(code) && code.count == 1 && cursor.read(code)) {
    const auto outcome = static_cast<link::FillOutcome>(
        base::parse_integer<size_t>(code.text).value_or(0) % link::kFillOutcomeNames.size());
    if (outcome == link::FillOutcome::kStored) return is_setnx ? ":1\r\n" : kOkReply;
    // A lock would seem to be held for ever.
    if (outcome == link::FillOutcome::kUnleased && !place.follows_miss) return kNeedsMiss;
  }
  if (is_setnx) return ":0\r\n";
  return place.is_resp3 ? "_\r\n" : "$-1\r\n";
}

}  // namespace

bool count_fills(PoolRuntime& pool, std::string_view reply) {
  constexpr size_t kOutcomes = link::kFillOutcomeNames.size();
  const std::vector<std::string>& prefixes = pool.plan->policies.lease_prefixes;
  wire::RespCursor cursor(reply);
  wire::RespElement element;
  if (!cursor.read(element) || !element.is_array()) return false;
  while (cursor.read(element)) {
    const size_t code = base::parse_integer<size_t>(element.text).value_or(0);
    if (const size_t number = code / kOutcomes; number >= 1 && number <= prefixes.size())
      ++pool.counters.lease_fills[prefixes[number - 1]][code % kOutcomes];
  }
  return true;
}

std::string_view FillCounter::on_reply(Session& session, std::string_view note,
                                       std::string_view reply) {
  const auto first_place = [&note] {
    Place place;
    std::memcpy(&place, note.data(), sizeof place);
    return place;
  };
  const auto for_client = [&](std::string_view outcomes) {
    return count_fills(relay_.pools[first_place().pool], outcomes)
               ? reply_to_fill(first_place(), outcomes)
               : outcomes;
  };
  if (first_place().index == Place::kNoExec) return for_client(reply);

  wire::RespCursor cursor(reply);
  wire::RespElement header;
  if (!cursor.read(header) || !header.is_array()) return reply;
  out_.clear();
  wire::append_array(out_, static_cast<size_t>(header.count));
  for (uint32_t index = 0; !note.empty() && index < header.count; ++index) {
    if (index != first_place().index) {
      out_.append(cursor.skip());
      continue;
    }
    const std::string_view element = for_client(cursor.skip());
    if (element == kNeedsMiss)
      relay_.meter.count_refusal(session, session.slots.head(), link::RefusalReason::kLeases);
    out_.append(element);
    note.remove_prefix(sizeof(Place));
  }
  return out_.append(cursor.rest());
}

std::string_view FillCounter::on_too_large(Session&, std::string_view, link::ClientLimit limit) {
  return out_.assign("-ERR the reply to a write under lease_prefixes is too large for ")
      .append(link::kClientLimitKeys[static_cast<size_t>(limit)])
      .append("; the command was executed\r\n");
}

void FillCounter::trim() { trim_scratch(out_); }

}  // namespace quorate::redis
