// Problem: a sentence for the operator, and the client data that belongs to it.
//
// *Client data* is what a client has chosen or sent: the names of keys, channels, functions and
// clients, their addresses, and each error text of a server that may repeat an argument. Everybody
// may read `text` at the admin port, so it never has client data.
#pragma once

#include <string>
#include <string_view>

namespace quorate::base {

struct Problem {
  std::string text{};
  std::string client_data{};  ///< printable; only for the log, and for those who have the token

  /// Reads a sentence that release 0.3.0 may have written, which names keys within the text.
  static Problem of_any_release(std::string_view sentence);

  bool empty() const { return text.empty(); }
  bool operator==(const Problem&) const = default;
};

}  // namespace quorate::base
