// The requests for joining a cluster, and other questions to a member. A request and its response
// are one JSON object each (frame kinds kRequest and kResponse).
//
//   {"op":"register","name":"d","address":"10.0.0.4:7400"}   -> {"id":4,"cluster":"…"}
//   {"op":"admit","id":4,"address":…,"joining":true}         -> {"ok":true}
//   {"op":"founder"}                                         -> {"name":"b","has_log":false,…}
//   {"op":"members"}                                         -> {"term":3,"rules":2,"members":[…]}
//   {"op":"login","pool":…,"name":…,"address":…}             -> {"objection":"…"}
//   {"op":"reload","file_hash":…,"is_dry_run":true,…}        -> {"ok":true,"changes":[…],…}
//   any request that fails                                   -> {"error":"a message"}
//
// A new member gets a number, stores the number, starts, and only then requests admission. So a
// number never belongs to two disks. A member that has lost its disk is removed first.
#pragma once

#include <optional>
#include <string>
#include <variant>

#include "consensus/base/result.h"
#include "proxy/member/identity_file.h"
#include "proxy/member/join/founding.h"
#include "proxy/member/membership.h"

namespace quorate::member {

struct Register {
  std::string name;
  std::string address;
};
struct Admit {
  raft::MemberId id{};
  std::string address;
  bool joining = true;  ///< true if the member becomes a voter once it has caught up
};
struct ListMembers {};
struct AskFounder {};
using Question = std::variant<Register, Admit, ListMembers, NewServer, AskFounder, MemberReload>;

std::string encode(const Question& question);
/// Returns the request, or an error message for the sender.
base::Result<Question, std::string> decode_question(const std::string& text);

std::string encode_error(const std::string& why);
std::string encode_registered(const Identity& identity);
std::string encode_admitted();
std::string encode_refusal(const std::optional<std::string>& refusal);
std::string encode_founder(const FounderState& state);
std::string encode_table(const MemberTable& table);

base::Result<Identity, std::string> decode_registered(const std::string& text);
/// Returns the reason for a refusal, or nullopt if the member was admitted.
std::optional<std::string> decode_admitted(const std::string& text);
/// Returns nullopt if the member has no objection, or if the answer is an error.
std::optional<std::string> decode_refusal(const std::string& text);
base::Result<FounderState, std::string> decode_founder(const std::string& text);
base::Result<MemberTable, std::string> decode_table(const std::string& text);

}  // namespace quorate::member
