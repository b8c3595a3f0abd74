#include "proxy/cli/old_names.h"

#include <nlohmann/json.hpp>

#include "proxy/admin/deprecated_names.h"

namespace quorate::cli {

namespace {

struct OldWord {
  std::string_view noun;  ///< the first word of the commands that had the name
  std::string_view verb;  ///< the second word, by its current name; empty for any
  std::string_view old_name;
  const char* name;
};

constexpr OldWord kOldWords[] = {
    {"backend", "orphans", "strays", "orphans"},
    {"backend", "orphans", "--drop", "--delete"},
    {"backend", "", "--drop-strays", "--delete-orphans"},
    {"member", "raise-version", "raise-rules", "raise-version"},
};

/// Returns true if the word at `index` is the old name in its place.
bool is_old_word(const OldWord& old, const std::vector<const char*>& words, size_t index) {
  if (old.noun != words[1] || old.old_name != words[index]) return false;
  if (!old.old_name.starts_with("--")) return index == 2;
  return old.verb.empty() || old.verb == words[2];
}

}  // namespace

std::vector<const char*> with_current_names(std::span<char* const> words, std::ostream& err) {
  std::vector<const char*> current(words.begin(), words.end());
  for (size_t index = 2; index < current.size(); ++index) {
    for (const OldWord& old : kOldWords) {
      if (!is_old_word(old, current, index)) continue;
      err << "warning: " << old.old_name << " is deprecated; use " << old.name << "\n";
      current[index] = old.name;
    }
  }
  return current;
}

std::optional<AdminRequest> with_old_names(const AdminRequest& request, int status,
                                           std::string_view text) {
  if (status == 0 || status == 200) return std::nullopt;
  auto body = nlohmann::ordered_json::parse(request.body, nullptr, false);
  if (!body.is_object()) return std::nullopt;
  // An old proxy answers a POST to an unknown path with "GET only".
  if (request.head == "POST /api/v1/orphans" && status == 405) {
    admin::add_other_names("/api/v1/orphans", body);
    return AdminRequest{"POST /api/v1/strays", body.dump()};
  }
  // An old proxy looks for the named member before it refuses an unknown verb.
  if (body.value("do", "") == "member raise-version" &&
      text.find("there is no member") != std::string_view::npos) {
    body["do"] = "member raise-rules";
    return AdminRequest{request.head, body.dump()};
  }
  return std::nullopt;
}

}  // namespace quorate::cli
