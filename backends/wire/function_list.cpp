#include "backends/wire/function_list.h"

#include <algorithm>

#include "backends/wire/resp_tree.h"
#include "consensus/base/text.h"

namespace quorate::wire {
namespace {

bool has_flag(const RespTree& function, std::string_view flag) {
  const RespTree* flags = function.find("flags");
  return flags != nullptr &&
         std::ranges::find(flags->elements, flag, &RespTree::text) != flags->elements.end();
}

}  // namespace

bool has_function_flag(std::string_view reply, std::string_view function, std::string_view flag) {
  const RespTree libraries = tree_of(reply);
  for (const RespTree& library : libraries.elements) {
    const RespTree* functions = library.find("functions");
    if (functions == nullptr) continue;
    for (const RespTree& one : functions->elements) {
      const RespTree* name = one.find("name");
      if (name != nullptr && base::equal_ignoring_case(name->text, function)) {
        return has_flag(one, flag);
      }
    }
  }
  return false;
}

}  // namespace quorate::wire
