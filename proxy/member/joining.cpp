#include "proxy/member/joining.h"

#include <nlohmann/json.hpp>

#include "proxy/common/untrusted_json.h"

namespace quorate::member {

namespace {

using Json = nlohmann::ordered_json;

/// Part of the peer protocol.
constexpr std::string_view kInvalidQuestion = "invalid message; the peer may run another version";

std::string text_of(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

/// Returns read(json). Fails if a field is missing or has the wrong type, or if "error" is set.
template <class Value, class Read>
base::Result<Value, std::string> decode(const std::string& text, Read read) {
  const auto json = common::parse_untrusted_json<Json>(text);
  try {
    if (json.is_object() && json.contains("error")) {
      return base::Failure{json.at("error").get<std::string>()};
    }
    return read(json);
  } catch (const nlohmann::json::exception&) {
    return base::Failure{std::string(kInvalidQuestion)};
  }
}

template <class Value>
std::optional<Value> optional_at(const Json& json, const char* key) {
  if (!json.contains(key) || json.at(key).is_null()) return std::nullopt;
  return json.at(key).get<Value>();
}

template <class Value>
Json json_of(const std::optional<Value>& value) {
  return value ? Json(*value) : Json(nullptr);
}

}  // namespace

std::string encode(const Question& question) {
  Json json;
  if (const auto* one = std::get_if<Register>(&question)) {
    json = {{"op", "register"}, {"name", one->name}, {"address", one->address}};
  } else if (const auto* two = std::get_if<Admit>(&question)) {
    json = {{"op", "admit"},
            {"id", raft::number(two->id)},
            {"address", two->address},
            {"joining", two->joining}};
  } else if (const auto* server = std::get_if<NewServer>(&question)) {
    json = {{"op", "login"},
            {"pool", server->pool},
            {"name", server->name},
            {"address", server->address}};
  } else if (std::holds_alternative<AskFounder>(question)) {
    json = {{"op", "founder"}};
  } else {
    json = {{"op", "members"}};
  }
  return text_of(json);
}

base::Result<Question, std::string> decode_question(const std::string& text) {
  return decode<Question>(text, [](const Json& json) -> base::Result<Question, std::string> {
    const auto op = json.at("op").get<std::string>();
    if (op == "register") {
      return Question(Register{json.at("name"), json.at("address")});
    }
    if (op == "admit") {
      return Question(Admit{raft::MemberId{json.at("id").get<uint64_t>()}, json.at("address"),
                            json.at("joining")});
    }
    if (op == "login")
      return Question(NewServer{json.at("pool"), json.at("name"), json.at("address")});
    if (op == "founder") return Question(AskFounder{});
    if (op == "members") return Question(ListMembers{});
    return base::Failure{std::string(kInvalidQuestion)};
  });
}

std::string encode_error(const std::string& why) { return text_of({{"error", why}}); }

std::string encode_registered(const Identity& identity) {
  return text_of({{"id", raft::number(identity.id)},
                  {"name", identity.name},
                  {"cluster_high", identity.cluster.high},
                  {"cluster_low", identity.cluster.low}});
}

std::string encode_admitted() { return text_of({{"ok", true}}); }

std::string encode_refusal(const std::string& refusal) { return text_of({{"objection", refusal}}); }

std::string decode_refusal(const std::string& text) {
  const auto refusal = decode<std::string>(
      text, [](const Json& json) { return json.at("objection").get<std::string>(); });
  return refusal ? refusal.value() : "";
}

std::string encode_founder(const FounderState& state) {
  return text_of({{"name", state.name},
                  {"has_log", state.has_log},
                  {"founded_with", state.founded_with},
                  {"disk", state.disk},
                  {"has_searched", state.has_searched},
                  {"mark", state.mark},
                  {"ignores_marks", state.ignores_marks}});
}

base::Result<FounderState, std::string> decode_founder(const std::string& text) {
  return decode<FounderState>(text, [](const Json& json) {
    return FounderState{json.at("name"),
                        json.at("has_log"),
                        json.at("founded_with").get<FounderDisks>(),
                        json.at("disk"),
                        json.at("has_searched"),
                        json.at("mark"),
                        json.at("ignores_marks")};
  });
}

std::string encode_table(const MemberTable& table, TableReader reader) {
  // Three fields have their first names between proxies, because release 0.3.0 reads only those.
  const bool is_peer = reader == TableReader::kPeer;
  Json rows = Json::array();
  for (const MemberRow& row : table.rows) {
    rows.push_back(
        {{"name", row.name},
         {"id", row.id},
         {"address", row.address},
         {"state", row.state},
         {"applied", json_of(row.applied)},
         {"behind", json_of(row.behind)},
         {"last_contact", json_of(row.last_contact_seconds)},
         {"release", json_of(row.release)},
         {is_peer ? "known_rules" : "known_cluster_version", json_of(row.known_cluster_version)},
         {"zone", row.zone}});
    if (row.down_seconds) rows.back()["down_seconds"] = *row.down_seconds;
    if (row.epoch) rows.back()["epoch"] = *row.epoch;
  }
  return text_of({{"term", table.term},
                  {is_peer ? "rules" : "cluster_version", table.cluster_version},
                  {is_peer ? "rules_wait_for" : "version_waits_for", table.version_waits_for},
                  {"members", rows}});
}

base::Result<Identity, std::string> decode_registered(const std::string& text) {
  return decode<Identity>(text, [](const Json& json) -> base::Result<Identity, std::string> {
    return Identity{raft::MemberId{json.at("id").get<uint64_t>()},
                    {json.at("cluster_high"), json.at("cluster_low")},
                    json.at("name")};
  });
}

std::optional<std::string> decode_admitted(const std::string& text) {
  const auto done = decode<bool>(text, [](const Json& json) -> base::Result<bool, std::string> {
    return json.at("ok").get<bool>();
  });
  if (done) return std::nullopt;
  return done.error();
}

base::Result<MemberTable, std::string> decode_table(const std::string& text) {
  return decode<MemberTable>(text, [](const Json& json) -> base::Result<MemberTable, std::string> {
    MemberTable table;
    table.term = json.at("term");
    table.cluster_version = json.at("rules");
    table.version_waits_for = json.at("rules_wait_for").get<std::vector<std::string>>();
    for (const Json& row : json.at("members")) {
      table.rows.push_back(
          {row.at("name"), row.at("id"), row.at("address"), row.at("state"),
           optional_at<uint64_t>(row, "applied"), optional_at<uint64_t>(row, "behind"),
           optional_at<double>(row, "last_contact"), optional_at<std::string>(row, "release"),
           optional_at<cluster::ClusterVersion>(row, "known_rules"), row.value("zone", "")});
    }
    return table;
  });
}

}  // namespace quorate::member
