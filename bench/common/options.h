// A load generator's command line of the form "--name value". Each mistake ends the program.
#pragma once

#include <algorithm>
#include <charconv>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>

#include "bench/common/connection.h"

namespace quorate::bench {

class Options {
 public:
  Options(int count, char** words, std::initializer_list<std::string_view> known) {
    for (int i = 1; i + 1 < count; i += 2) {
      const std::string name = words[i];
      if (std::ranges::find(known, name) == known.end()) fail("unknown option " + name);
      given_[name] = words[i + 1];
    }
  }

  bool has(const std::string& name) const { return given_.contains(name); }

  std::string text(const std::string& name) const {
    if (!has(name)) fail(name + " is needed");
    return given_.at(name);
  }

  /// Returns a number above 0.
  size_t number(const std::string& name) const {
    const std::string digits = text(name);
    size_t value = 0;
    const char* end = digits.data() + digits.size();
    if (std::from_chars(digits.data(), end, value).ptr != end || value == 0) {
      fail(name + " needs a number");
    }
    return value;
  }

 private:
  std::map<std::string, std::string> given_;
};

}  // namespace quorate::bench
