// Generates argument lists for every command that has keys: valid lists from a small grammar, lists
// with a mistake, and random words. Equal seeds give equal lists.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/redis_commands.h"
#include "consensus/base/random.h"

namespace quorate::test {

class ArgumentLists {
 public:
  explicit ArgumentLists(uint64_t seed) : random_(seed) {}

  /// Returns an argument list for `spec`, including the command name.
  std::vector<std::string> next(const wire::CommandSpec& spec);

 private:
  using Args = std::vector<std::string>;

  void add_soup(Args& args, const wire::CommandSpec& spec);
  void add_from_grammar(Args& args, std::string_view grammar);
  void add_word(Args& args, std::string_view word);
  void add_keys(Args& args, uint64_t count);
  void spoil(Args& args);
  std::string key();
  std::string number();
  std::string option(std::string_view name);
  std::string any();

  base::Random random_;
  uint64_t keys_made_ = 0;
};

}  // namespace quorate::test
