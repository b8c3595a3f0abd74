#include "backends/redis/modules/module_commands.h"

#include <doctest/doctest.h>

#include <vector>

#include "consensus/base/text.h"

namespace quorate::redis {

TEST_CASE("several shards serve a module's command only if it misses no key") {
  struct Row {
    std::string_view line;
    bool without_list;
    bool with_list;
  };
  for (const Row& row : std::initializer_list<Row>{
           {"JSON.GET cache:1", true, true},
           {"FT.SUGADD cache:1 a 1", true, true},
           {"FT.CONFIG GET TIMEOUT", true, true},
           {"FT._LIST", false, true},
           {"ft.search cache:index *", false, true},
           {"TS.MRANGE - + FILTER a=b", false, true},
           {"TS.ADD cache:1 * 1", true, true},
           {"TS.ADD cache:1 * 1 LABELS a b", true, false},
           {"FT.ADD i doc:1 1 FIELDS a b", false, true},
           {"FT.ADD i cache:1 1 FIELDS a b", false, false},
           {"FT.CREATE i PREFIX 1 doc: SCHEMA cache:a TEXT", false, true},
           {"FT.CREATE i PREFIX 2 doc: ca SCHEMA a TEXT", false, false},
           {"FT.CREATE i PREFIX 99 cache:a", false, false},
           {"FT.CREATE i ON HASH SCHEMA PREFIX 1 a", false, false},
           {"FT.CREATE i PREFIX", false, false},
           {"FT.CREATE", false, true},
       }) {
    CAPTURE(std::string(row.line));
    std::vector<std::string_view> words;
    for (std::string_view rest = row.line; !rest.empty();) words.push_back(base::cut_at(rest, ' '));
    CHECK(!refusal_of_module_command({}, nullptr, words) == row.without_list);
    CHECK(!refusal_of_module_command({.sharded_prefixes = {"cache:"}}, nullptr, words) ==
          row.with_list);
  }
}

}  // namespace quorate::redis
