#include "proxy/admin/replies.h"

#include <concepts>
#include <type_traits>
#include <utility>

namespace quorate::admin {

namespace {

using ReplyJson = nlohmann::ordered_json;

template <class T>
concept IsOptional = std::same_as<T, std::optional<typename T::value_type>>;
template <class T>
concept IsList = std::same_as<T, std::vector<typename T::value_type>>;

/// Reads one value, which is at `path` of its reply. Sets `problem` at the first wrong field.
struct ReplyReader {
  const ReplyJson& json;
  std::string path;
  std::string& problem;

  template <class T>
  void read(T& value) {
    if constexpr (IsOptional<T>) {
      if (!json.is_null()) read(value.emplace());
    } else if constexpr (IsList<T>) {
      if (!expect(json.is_array(), "a list")) return;
      for (const ReplyJson& one : json)
        ReplyReader{one, path + "[]", problem}.read(value.emplace_back());
    } else if constexpr (std::same_as<T, std::string>) {
      if (expect(json.is_string(), "a string")) json.get_to(value);
    } else if constexpr (std::same_as<T, bool>) {
      if (expect(json.is_boolean(), "true or false")) json.get_to(value);
    } else if constexpr (std::same_as<T, uint64_t>) {
      if (expect(json.is_number_unsigned(), "a whole number")) json.get_to(value);
    } else if constexpr (std::same_as<T, double>) {
      if (expect(json.is_number(), "a number")) json.get_to(value);
    } else if (expect(json.is_object(), "a JSON object")) {
      value.fields(*this);
    }
  }

  void required(const char* key, auto& value) {
    if (problem.empty() && !json.contains(key)) problem = path + "." + key + " is missing";
    added(key, value);
  }
  void added(const char* key, auto& value) {
    if (json.contains(key)) ReplyReader{json.at(key), path + "." + key, problem}.read(value);
  }
  void optional(const char* key, auto& value) { added(key, value); }

  bool expect(bool holds, const char* what) {
    if (!holds && problem.empty())
      problem = (path.empty() ? "the reply" : path) + " is not " + what;
    return holds;
  }
};

struct ReplyWriter {
  ReplyJson json = ReplyJson::object();

  template <class T>
  static ReplyJson written(T& value) {
    if constexpr (IsOptional<T>) {
      return value ? written(*value) : ReplyJson();
    } else if constexpr (IsList<T>) {
      ReplyJson list = ReplyJson::array();
      for (auto& one : value) list.push_back(written(one));
      return list;
    } else if constexpr (std::is_arithmetic_v<T> || std::same_as<T, std::string>) {
      return value;
    } else {
      ReplyWriter writer;
      value.fields(writer);
      return std::move(writer.json);
    }
  }

  void required(const char* key, auto& value) { json[key] = written(value); }
  void added(const char* key, auto& value) { required(key, value); }
  template <class T>
  void optional(const char* key, T& value) {
    if constexpr (IsOptional<T>) {
      if (value) required(key, *value);
    } else if constexpr (IsList<T>) {
      if (!value.empty()) required(key, value);
    } else if (value != T{}) {
      required(key, value);
    }
  }
};

}  // namespace

template <class Reply>
base::Result<Reply, std::string> read_reply(const ReplyJson& json) {
  Reply reply;
  std::string problem;
  ReplyReader{json, "", problem}.read(reply);
  if (!problem.empty()) return base::Failure{std::move(problem)};
  return reply;
}

template <class Reply>
ReplyJson json_of(Reply reply) {
  return ReplyWriter::written(reply);
}

template base::Result<StatusReply, std::string> read_reply(const ReplyJson&);
template base::Result<RingsReply, std::string> read_reply(const ReplyJson&);
template base::Result<MembersReply, std::string> read_reply(const ReplyJson&);
template base::Result<ChangeReply, std::string> read_reply(const ReplyJson&);
template base::Result<SweepReply, std::string> read_reply(const ReplyJson&);
template base::Result<ReloadReply, std::string> read_reply(const ReplyJson&);
template base::Result<UpgradeReply, std::string> read_reply(const ReplyJson&);
template base::Result<DrillsReply, std::string> read_reply(const ReplyJson&);
template base::Result<PoliciesReply, std::string> read_reply(const ReplyJson&);
template ReplyJson json_of(PrefixReply);
template ReplyJson json_of(PoliciesReply);
template ReplyJson json_of(RingsReply);
template ReplyJson json_of(ShardReply);
template ReplyJson json_of(FailoversReply);
template ReplyJson json_of(SlotCountsReply);
template ReplyJson json_of(MigrationReply);
template ReplyJson json_of(SweepReply);
template ReplyJson json_of(ReloadReply);

}  // namespace quorate::admin
