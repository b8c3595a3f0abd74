#include "proxy/config/value_reader.h"

#include <utility>
#include <variant>

#include "proxy/config/address.h"
#include "proxy/config/units.h"

namespace quorate::config {
namespace {

std::string number_text(uint64_t number) { return std::to_string(number); }
std::string nanoseconds_text(uint64_t count) {
  return duration_text(Duration(static_cast<int64_t>(count)));
}
std::string mode_text(uint64_t bits) { return octal_text({static_cast<uint32_t>(bits)}); }

}  // namespace

void ValueReader::fail(const Value& value, const Field& field, const std::string& message) {
  locations_.mark_invalid(field.path);
  findings_.error(value.location, std::string(field.key) + ": " + message);
}

void ValueReader::refuse_type(const Value& value, const Field& field, std::string_view wanted) {
  fail(value, field, "takes " + std::string(wanted) + ", not " + std::string(value.kind()));
}

bool ValueReader::in_range(const Value& value, const Field& field, uint64_t number,
                           const std::string& shown, std::string (*text_of_number)(uint64_t)) {
  if (field.traits.range.holds(number)) return true;
  fail(value, field,
       shown + " is outside the range " + range_text(field.traits.range, text_of_number) +
           std::string(field.traits.range_note));
  return false;
}

std::optional<Text> ValueReader::read_text(const Value& value, const Field& field,
                                           std::string_view wanted) {
  const auto* written = std::get_if<std::string>(&value.content);
  if (written == nullptr) {
    refuse_type(value, field, wanted);
    return std::nullopt;
  }
  auto made = substitute(*written, environment_);
  if (!made) {
    fail(value, field, made.error());
    return std::nullopt;
  }
  for (const std::string& path : made.value().files) {
    if (environment_.is_writable_by_all && environment_.is_writable_by_all(path))
      findings_.warning(value.location,
                        std::string(field.key) + ": " + writable_file_warning(path));
  }
  if (made.value().secret) field.secrets.names.emplace(field.key);
  return Text{made.value().text, *written, made.value().secret};
}

void ValueReader::read(const Value& value, const Field& field, bool& target) {
  const auto* boolean = std::get_if<bool>(&value.content);
  if (boolean == nullptr) return refuse_type(value, field, "true or false");
  target = *boolean;
}

void ValueReader::read(const Value& value, const Field& field, uint32_t& target) {
  const auto* integer = std::get_if<int64_t>(&value.content);
  if (integer == nullptr) return refuse_type(value, field, "a whole number");
  const std::string shown = std::to_string(*integer);
  // The cast puts a negative number above every range.
  if (in_range(value, field, static_cast<uint64_t>(*integer), shown, number_text)) {
    target = static_cast<uint32_t>(*integer);
  }
}

void ValueReader::read(const Value& value, const Field& field, uint64_t& target) {
  // A default of zero means "automatic", and is no example of a size.
  const std::string example = field.default_text == "\"0B\"" ? "\"512MiB\"" : field.default_text;
  if (std::holds_alternative<int64_t>(value.content)) {
    return fail(value, field, "a size needs a unit, as in " + example);
  }
  const auto text = read_text(value, field, "a size, as in " + example);
  if (!text) return;
  const auto size = parse_size(text->value);
  if (!size) return fail(value, field, text->explain(size.error(), "a size"));
  if (in_range(value, field, size.value(), text->written, size_text)) target = size.value();
}

void ValueReader::read(const Value& value, const Field& field, Duration& target) {
  if (std::holds_alternative<int64_t>(value.content) ||
      std::holds_alternative<double>(value.content)) {
    return fail(value, field, "a duration needs a unit, as in " + field.default_text);
  }
  const auto text = read_text(value, field, "a duration, as in " + field.default_text);
  if (!text) return;
  const auto duration = parse_duration(text->value);
  if (!duration) return fail(value, field, text->explain(duration.error(), "a duration"));
  if (in_range(value, field, static_cast<uint64_t>(duration.value().count()), text->written,
               nanoseconds_text)) {
    target = duration.value();
  }
}

void ValueReader::read(const Value& value, const Field& field, FileMode& target) {
  const std::string form = "a string of octal digits, as in " + field.default_text;
  const auto text = read_text(value, field, form);
  if (!text) return;
  const std::string& digits = text->value;
  const bool octal = (digits.size() == 3 || digits.size() == 4) &&
                     digits.find_first_not_of("01234567") == std::string::npos;
  if (!octal) return fail(value, field, toml_string(text->written) + " is not " + form);
  uint32_t bits = 0;
  for (char c : digits) bits = bits * 8 + static_cast<uint32_t>(c - '0');
  if (in_range(value, field, bits, text->written, mode_text)) target.bits = bits;
}

void ValueReader::read(const Value& value, const Field& field, std::string& target) {
  auto text = read_text(value, field, "a string");
  if (!text) return;
  if (field.traits.validator != nullptr) {
    if (const auto problem = field.traits.validator(text->value))
      return fail(value, field, *problem);
  }
  target = std::move(text->value);
}

void ValueReader::read(const Value& value, const Field& field, std::vector<std::string>& target) {
  const Array* list = value.array();
  if (list == nullptr) return refuse_type(value, field, "a list of strings");
  target.clear();
  for (const Value& element : *list) {
    locations_.set(field.path + "." + std::to_string(target.size()), element.location);
    read(element, field, target.emplace_back());
  }
}

std::optional<Address> ValueReader::read_address(const Value& value, const Field& field) {
  const auto text = read_text(value, field, "an address, as in \"127.0.0.1:6379\"");
  if (!text) return std::nullopt;
  const auto address = parse_address(text->value);
  if (address) return address.value();
  fail(value, field,
       text->explain(address.error(), "an address (host:port, [v6]:port or unix:/path)"));
  return std::nullopt;
}

void ValueReader::read(const Value& value, const Field& field, Address& target) {
  if (auto address = read_address(value, field)) target = std::move(*address);
}

void ValueReader::read(const Value& value, const Field& field, std::optional<Address>& target) {
  if (const auto* written = std::get_if<std::string>(&value.content); written && written->empty()) {
    target.reset();
    return;
  }
  const auto address = read_address(value, field);
  if (!address) return;
  if (address->is_unix()) return fail(value, field, "takes host:port, not a unix socket");
  target = *address;
}

void ValueReader::read(const Value& value, const Field& field,
                       std::vector<BootstrapMember>& target) {
  constexpr std::string_view kForm = "members, as in [\"a=10.0.0.1:7400\", \"b=10.0.0.2:7400\"]";
  const Array* list = value.array();
  if (list == nullptr) return refuse_type(value, field, "a list of " + std::string(kForm));
  target.clear();
  for (const Value& element : *list) {
    const std::string path = field.path + "." + std::to_string(target.size());
    locations_.set(path, element.location);
    target.emplace_back();
    const auto text = read_text(element, field, kForm);
    if (!text) continue;
    const size_t equals = text->value.find('=');
    if (equals == 0 || equals == std::string::npos) {
      fail(element, field, toml_string(text->written) + " is not NAME=HOST:PORT");
      continue;
    }
    const auto address = parse_address(text->value.substr(equals + 1));
    if (!address) {
      fail(element, field, text->explain(address.error(), "an address (host:port)"));
    } else if (address.value().is_unix()) {
      fail(element, field, "takes host:port, not a unix socket");
    } else {
      target.back() = {text->value.substr(0, equals), address.value()};
    }
  }
}

void ValueReader::read(const Value& value, const Field& field, tls::Choice& target) {
  const auto text = read_text(value, field, "the NAME of a [tls.NAME]");
  if (!text) return;
  if (text->secret && text->value.empty()) {
    return fail(value, field, toml_string(text->written) + " is empty; \"none\" turns TLS off");
  }
  if (text->value != kNoTls) target.name = text->value;
}

void ValueReader::read(const Value& value, const Field& field, tls::Verify& target) {
  const auto* boolean = std::get_if<bool>(&value.content);
  if (boolean == nullptr) return read<tls::Verify>(value, field, target);
  target = *boolean ? tls::Verify::kFull : tls::Verify::kNone;
}

}  // namespace quorate::config
