// Frames and classifies the replies of memcached's text and meta protocols.
//
// Replies are forwarded unchanged. A reply is one line, a line with data (VA), or a list of lines
// up to END (VALUE with data; STAT, ITEM, PREFIX, key=…). The first line shows the kind, so the
// scanner does not need the request. The scanner accepts input in any pieces, allocates nothing,
// and checks lengths and CR LF strictly.
//
// The callers are backends/link for every reply, the relay for split retrievals, and the fuzzers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "backends/wire/memcached/memcached_text.h"

namespace quorate::wire {

enum class TextReplyKind : uint8_t {
  kValues,     ///< VALUE … END
  kEnd,        ///< END alone: a retrieval or a list without a hit
  kStats,      ///< STAT, ITEM or PREFIX … END
  kDump,       ///< key=… of lru_crawler metadump, lines that end with LF alone; END
  kKeyDump,    ///< mg … of lru_crawler mgdump, which later servers know; EN
  kMetaValue,  ///< VA
  kMetaDone,   ///< HD, or OK from older servers
  kMetaMiss,   ///< EN
  kMetaNotStored,
  kMetaExists,
  kMetaNotFound,
  kMetaNoop,
  kMetaDebug,
  kError,  ///< ERROR, CLIENT_ERROR …, SERVER_ERROR …
  kOther,  ///< STORED, NOT_FOUND, TOUCHED, a number, VERSION …
};

/// Returns the size of a complete STORED, END or single hit at `begin`, the most common replies.
/// Returns 0 for any other input, which needs a TextReplyScanner.
size_t whole_plain_text_reply(const char* begin, const char* end);

class TextReplyScanner {
 public:
  struct Progress {
    size_t consumed = 0;  ///< whole lines and (parts of) data; an unfinished line stays
    bool done = false;    ///< the reply ends at `consumed`
    bool broken = false;  ///< the bytes violate the protocol: close the connection
  };

  /// Continues the current reply. Call reset() after `done`.
  Progress feed(const char* begin, const char* end);

  void reset() { *this = TextReplyScanner{}; }

  /// Returns the bytes that the current data block still needs, with CR LF; 0 between lines.
  int64_t data_left() const { return data_left_; }
  /// Returns the kind of the first line. REQUIRES: feed() has consumed bytes since reset().
  TextReplyKind kind() const { return kind_; }

 private:
  enum class Step : uint8_t { kGoOn, kDone, kBroken };
  /// `line` ends with its CR.
  Step read_line(std::string_view line);
  /// A negative `size` stands for an invalid length.
  Step expect_data(int64_t size);
  /// Returns false if the data block does not end at its stated length. Advances `p`.
  bool read_data(const char*& p, const char* end);

  TextReplyKind kind_ = TextReplyKind::kOther;
  bool first_ = true;
  int64_t data_left_ = 0;
};

/// Returns the kind of a reply, by its first line. `line` may continue after the line end.
TextReplyKind classify_text_reply(std::string_view line);

/// Returns true if the flag `q` hides this reply: EN of mg, HD of the other meta commands, and VA
/// of ma.
///
/// memcached does send the HD or VA of a quiet `ma` that created its item. The reply does not show
/// this case, so the proxy hides it.
bool hides_quiet_reply(TextVerb verb, TextReplyKind kind);

/// One hit in a retrieval's reply.
struct ValueBlock {
  std::string_view key;
  std::string_view bytes;  ///< the whole block: VALUE line, data, CR LF
};

/// Walks the hits of a complete kValues or kEnd reply, in their order.
class ValueCursor {
 public:
  /// REQUIRES: a TextReplyScanner has accepted `reply` as one whole reply.
  explicit ValueCursor(std::string_view reply) : rest_(reply) {}

  /// Returns false after the last hit. rest() is then the end of the reply: "END" or an error.
  bool next(ValueBlock& block);
  std::string_view rest() const { return rest_; }

 private:
  std::string_view rest_;
};

/// A piece of a key list, which is concatenated from the lists of several servers.
struct DumpPiece {
  std::string_view shown;    ///< the bytes that belong to the list
  std::string_view refusal;  ///< the server's error in place of its list, or of the rest
  bool ends = false;         ///< the list ends here
};

/// Splits a piece of one server's list. `is_last` marks the last piece of the reply, and
/// `is_last_server` the last server. REQUIRES: `piece` consists of whole lines that a
/// TextReplyScanner has accepted.
DumpPiece cut_dump(std::string_view piece, bool is_last, bool is_last_server);

/// Appends the error line for a command that was not sent, and so certainly not executed.
void append_text_unavailable(std::string_view address, std::string& out);
/// Appends the error line for a command that was sent but got no reply: the outcome is unknown.
void append_text_indeterminate(std::string_view address, std::string& out);
/// Appends the error line for a command that other backends executed, but this backend did not.
void append_text_in_part(std::string_view address, std::string& out);

}  // namespace quorate::wire
