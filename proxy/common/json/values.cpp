#include "proxy/common/json/values.h"

#include <algorithm>
#include <utility>

#include <nlohmann/json.hpp>

#include "proxy/common/untrusted_json.h"

namespace quorate::common {

namespace {

using Json = nlohmann::ordered_json;

/// No loose count or time is larger, so sums cannot overflow and JavaScript reads them exactly.
constexpr uint64_t kLargestLoose = uint64_t{1} << 53;

std::string text_of(const Json& json, int indent) {
  return json.dump(indent, ' ', false, Json::error_handler_t::replace);
}

bool is_in_identifier(char c) {
  return c == '_' || (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

}  // namespace

std::string JsonWriter::print(int indent, const std::function<void(JsonWriter)>& write) {
  Json json;
  write(JsonWriter(json));
  return text_of(json, indent);
}

void JsonWriter::set(bool value) { json_ = value; }
void JsonWriter::set(uint64_t value) { json_ = value; }
void JsonWriter::set(int64_t value) { json_ = value; }
void JsonWriter::set(double value) { json_ = value; }
void JsonWriter::set(std::string_view value) { json_ = value; }

void JsonWriter::set(const RawJson& value) {
  Json json = parse_untrusted_json<Json>(value.text);
  if (!json.is_discarded()) json_ = std::move(json);
}

void JsonWriter::make_list() { json_ = Json::array(); }

void JsonWriter::make_object() {
  if (!json_.is_object()) json_ = Json::object();
}

JsonWriter JsonWriter::add_item() { return JsonWriter(json_.emplace_back()); }

JsonWriter JsonWriter::add_field(std::string_view name) {
  return JsonWriter(json_[std::string(name)]);
}

void JsonReader::parse(std::string_view text, size_t max_fields, Document& document,
                       const std::function<void(const JsonReader&)>& read) {
  const Json json = parse_untrusted_json<Json>(text, max_fields);
  read(JsonReader(json, document));
}

bool JsonReader::is_null() const { return json_.is_null(); }

bool JsonReader::get(bool& value) const {
  if (!json_.is_boolean()) return refuse("true or false");
  value = json_.get<bool>();
  return true;
}

bool JsonReader::get(uint64_t& value, uint64_t max) const {
  if (!json_.is_number_unsigned() && !(json_.is_number_integer() && json_.get<int64_t>() >= 0))
    return refuse("a whole number");
  const auto number = json_.get<uint64_t>();
  if (number > max && !is_loose()) return refuse("at most " + std::to_string(max));
  value = is_loose() ? std::min({number, max, kLargestLoose}) : number;
  return true;
}

bool JsonReader::get(int64_t& value, int64_t min, int64_t max) const {
  if (json_.is_number_integer() && !json_.is_number_unsigned() && json_.get<int64_t>() < 0) {
    if (is_loose()) min = 0;
    if (json_.get<int64_t>() < min) return refuse("at least " + std::to_string(min));
    value = json_.get<int64_t>();
    return true;
  }
  uint64_t number = 0;
  if (!get(number, static_cast<uint64_t>(max))) return false;
  value = static_cast<int64_t>(number);
  return true;
}

bool JsonReader::get(double& value) const {
  if (!json_.is_number()) return refuse("a number");
  value = json_.get<double>();
  return true;
}

bool JsonReader::get(std::string& value, size_t max_bytes) const {
  if (!json_.is_string()) return refuse("a string");
  const auto& text = json_.get_ref<const std::string&>();
  if (text.size() > max_bytes && !is_loose())
    return refuse("a string of at most " + std::to_string(max_bytes) + " bytes");
  value = text.substr(0, max_bytes);
  return true;
}

bool JsonReader::get(RawJson& value) const {
  if (json_.is_discarded()) return refuse("JSON");
  value.text = text_of(json_, -1);
  return true;
}

bool JsonReader::expect_object() const { return json_.is_object() || refuse("a JSON object"); }

std::optional<JsonReader> JsonReader::field(std::string_view name, bool is_required) const {
  const auto found = json_.find(std::string(name));
  if (found != json_.end()) return child(*found, name);
  if (is_required && document_.problem.empty())
    document_.problem = child(json_, name).path() + " is missing";
  return std::nullopt;
}

bool JsonReader::each_item(bool of_object, const JsonBounds& bounds, const ReadItem& read) const {
  if (of_object && !expect_object()) return false;
  if (!of_object && !json_.is_array()) return refuse("a list");
  if (json_.size() > bounds.items && !is_loose())
    return refuse("a list of at most " + std::to_string(bounds.items) + " items");
  size_t kept = 0;
  for (auto item = json_.begin(); item != json_.end() && kept < bounds.items; ++item) {
    const std::string key = of_object ? item.key() : "";
    if (key.size() > bounds.bytes && !is_loose())
      return refuse("an object with keys of at most " + std::to_string(bounds.bytes) + " bytes");
    // The key stays out of the path: a problem is printed, and a key may be hostile.
    if (read(key.substr(0, bounds.bytes), child(*item, ""))) ++kept;
  }
  return true;
}

bool JsonReader::refuse(std::string_view what) const {
  if (document_.problem.empty())
    document_.problem =
        (parent_ != nullptr ? path() : "the reply") + " is not " + std::string(what);
  return false;
}

JsonReader JsonReader::child(const Json& json, std::string_view name) const {
  JsonReader reader(json, document_);
  reader.parent_ = this;
  reader.name_ = name;
  return reader;
}

std::string JsonReader::path() const {
  if (parent_ == nullptr) return "";
  return parent_->path() + (name_.empty() ? "[]" : "." + std::string(name_));
}

std::vector<std::string_view> names_in_arguments(std::string_view arguments) {
  std::vector<std::string_view> names(1);
  int depth = 0;
  size_t begin = 0;  // of the current identifier
  for (size_t i = 0; i < arguments.size(); ++i) {
    const char c = arguments[i];
    if (is_in_identifier(c)) {
      names.back() = arguments.substr(begin, i + 1 - begin);
      continue;
    }
    begin = i + 1;
    if (c == '(') ++depth;
    if (c == ')') --depth;
    if (c == ',' && depth == 0) names.emplace_back();
  }
  return names;
}

}  // namespace quorate::common
