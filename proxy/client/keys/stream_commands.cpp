#include "proxy/client/keys/stream_commands.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/text.h"
#include "proxy/client/keys/error.h"

namespace quorate::keys {

namespace {

using EntryId = std::pair<uint64_t, uint64_t>;

EntryId entry_id(std::string_view text) {
  const size_t dash = text.find('-');
  const auto time = base::parse_integer<uint64_t>(text.substr(0, dash));
  const auto sequence = base::parse_integer<uint64_t>(text.substr(dash + 1));
  if (!time || !sequence) throw Error("\"" + printable(text) + "\" is not the id of an entry");
  return {*time, *sequence};
}

void add_group(Reply& group, Record& record) {
  constexpr size_t kMaxClaims = 1000;
  const std::string& name = group.field("name").text;
  record.commands.push_back(
      {"XGROUP", "CREATE", record.key, name, group.field("last-delivered-id").text});
  for (Reply& consumer : group.field("consumers").elements) {
    const std::string& owner = consumer.field("name").text;
    record.commands.push_back({"XGROUP", "CREATECONSUMER", record.key, name, owner});
    // A pending entry is its id, the time of its delivery, and the number of its deliveries.
    auto& pending = consumer.field("pending").elements;
    for (size_t i = 0; i < pending.size();) {
      const std::string& time = pending[i].at(1).text;
      const std::string& count = pending[i].at(2).text;
      Words claim = {"XCLAIM", record.key, name, owner, "0"};
      do {
        claim.push_back(pending[i++].at(0).text);
      } while (i < pending.size() && claim.size() < kMaxClaims && pending[i].at(1).text == time &&
               pending[i].at(2).text == count);
      claim.insert(claim.end(), {"TIME", time, "RETRYCOUNT", count, "FORCE", "JUSTID"});
      record.commands.push_back(std::move(claim));
    }
  }
  if (group.find("nacked-count") == nullptr) return;
  // Since Redis 8.8, a pending entry that was released has no consumer and no time.
  for (Reply& pending : group.field("pending").elements) {
    if (!pending.at(1).text.empty() || pending.at(2).text != "0") continue;
    record.commands.push_back({"XNACK", record.key, name, "FAIL", "IDS", "1", pending.at(0).text,
                               "RETRYCOUNT", pending.at(3).text, "FORCE"});
  }
}

}  // namespace

void add_stream_commands(Reply& stream, Record& record) {
  const std::string& key = record.key;
  std::map<EntryId, Words> entries;
  for (Reply& entry : stream.field("entries").elements) {
    Words& words = entries[entry_id(entry.at(0).text)] = {"XADD", key, entry.at(0).text};
    for (Reply& word : entry.at(1).elements) words.push_back(std::move(word.text));
  }
  const size_t length = entries.size();
  const EntryId first = length == 0 ? EntryId{UINT64_MAX, UINT64_MAX} : entries.begin()->first;

  // A deleted entry may still be pending, but XCLAIM takes only an entry that exists. So a
  // stand-in is added, claimed and removed. A stream without entries needs one to exist at all.
  std::vector<Words> removals;
  for (Reply& group : stream.field("groups").elements) {
    for (Reply& pending : group.field("pending").elements) {
      const std::string& id = pending.at(0).text;
      const bool is_new = entries.try_emplace(entry_id(id), Words{"XADD", key, id, "", ""}).second;
      if (is_new && entry_id(id) > first) removals.push_back({"XDEL", key, id});
    }
  }
  if (entries.empty()) entries[{0, 1}] = {"XADD", key, "0-1", "", ""};
  // Unlike XDEL, XTRIM does not raise the stream's highest deleted id.
  if (entries.size() > length + removals.size()) {
    removals.push_back({"XTRIM", key, "MAXLEN", std::to_string(length)});
  }

  for (auto& entry : entries) record.commands.push_back(std::move(entry.second));
  for (Reply& group : stream.field("groups").elements) add_group(group, record);
  for (Words& removal : removals) record.commands.push_back(std::move(removal));
  Words last = {"XSETID", key, stream.field("last-generated-id").text};
  if (const Reply* added = stream.find("entries-added")) {
    last.insert(last.end(), {"ENTRIESADDED", added->text, "MAXDELETEDID",
                             stream.field("max-deleted-entry-id").text});
  }
  record.commands.push_back(std::move(last));
  // This comes last, because Redis 8 limits the number to that of the entries that were added.
  for (Reply& group : stream.field("groups").elements) {
    const Reply* read = group.find("entries-read");
    if (read == nullptr || read->text.empty()) continue;
    record.commands.push_back({"XGROUP", "SETID", key, group.field("name").text,
                               group.field("last-delivered-id").text, "ENTRIESREAD", read->text});
  }
}

}  // namespace quorate::keys
