// Frames the requests of memcached's text and meta protocols, in place.
//
// The codec reads a line as memcached 1.6.18 does, quirks included, and refuses a bad request with
// the server's error text. So only well-formed requests reach a backend. `noreply` and `q` are not
// forwarded, so each request gets exactly one reply. memcached would execute the data block of some
// refused storage commands. The codec drops the block instead, or closes the connection if the
// block's end is unknown.
//
// Invariants: a request's views point into the caller's bytes or into the request; a reused request
// allocates nothing; the result does not depend on how the input is split. The codec does no I/O.
// Its callers are proxy/memcached and the fuzzers.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/memcached/memcached_status.h"

namespace quorate::wire {

enum class TextVerb : uint8_t {
  kGet,
  kGets,
  kGat,
  kGats,
  kSet,
  kAdd,
  kReplace,
  kAppend,
  kPrepend,
  kCas,
  kIncr,
  kDecr,
  kDelete,
  kTouch,
  kFlushAll,
  kVersion,
  kVerbosity,
  kStats,
  kQuit,
  kShutdown,
  kCrawler,  ///< lru_crawler enable disable sleep tocrawl crawl: answered with one line
  kDump,     ///< lru_crawler metadump mgdump: answered with a list of all items
  kRawDump,  ///< stats cachedump: a list of unescaped keys
  kWatch,
  kAdmin,  ///< slabs lru cache_memlimit extstore refresh_certs: answered with one line
  kMetaGet,
  kMetaSet,
  kMetaDelete,
  kMetaArithmetic,
  kMetaNoop,
  kMetaDebug,
  kUnknown,
};

constexpr bool is_retrieval(TextVerb verb) { return verb <= TextVerb::kGats; }
constexpr bool is_storage(TextVerb verb) {
  return (verb >= TextVerb::kSet && verb <= TextVerb::kCas) || verb == TextVerb::kMetaSet;
}
constexpr bool is_meta(TextVerb verb) {
  return verb >= TextVerb::kMetaGet && verb <= TextVerb::kMetaDebug;
}

/// The result of frame_text_request(). The caller reuses the object for every request.
struct TextRequest {
  TextVerb verb = TextVerb::kUnknown;
  bool as_is = false;    ///< the frame may be forwarded unchanged; else use append_canonical()
  bool noreply = false;  ///< the client wants no reply whatever happens
  bool quiet = false;    ///< meta `q`: hide the expected reply
  bool key_is_base64 = false;
  bool has_foreign_flag = false;  ///< meta only: a flag that memcached 1.6.18 does not know
  bool has_exptime = false;       ///< flush_all only: `exptime` was given

  // kAnswered
  bool swallows = false;  ///< value_size + 2 bytes follow, to be dropped through a TextDataScanner
  /// Each dropped newline gets the reply "ERROR", because the server would read these lines as
  /// commands.
  bool echoes = false;
  bool closes = false;      ///< framing is lost: close after the answer
  std::string_view answer;  ///< without CR LF; empty: none

  /// The keys that route the request, decoded from base64. Only a retrieval has more than one key.
  std::vector<std::string_view> keys;
  /// The words after the verb: at most 22, as in the server. Retrievals do not fill this field.
  std::vector<std::string_view> words;
  std::string_view opaque;  ///< meta `O`, without the letter

  size_t size = 0;         ///< bytes of the frame (kComplete), or bytes parsed (kLarge, kAnswered)
  size_t line_size = 0;    ///< bytes of the command line, with its line end
  int64_t value_size = 0;  ///< bytes of a storage command's data block, without CR LF

  uint32_t flags = 0;
  int32_t exptime = 0;
  uint64_t number = 0;  ///< cas unique, delta of incr and decr, level of verbosity

  std::array<char, limits::kMemcachedKeyBytes> decoded_key;

  std::string_view key() const { return keys.front(); }
};

/// Frames one request at the start of [begin, end).
///
/// After kLarge for a storage command, `size` covers the line, and a TextDataScanner must read the
/// data block. After kLarge for a retrieval, `keys` and `size` cover the complete keys so far, and
/// a TextKeyScanner must read the rest, even if `answer` is already set.
MemcachedStatus frame_text_request(const char* begin, const char* end,
                                   const MemcachedLimits& limits, TextRequest& request);

/// Appends the command line that a backend gets: one space between words, plain numbers, CR LF,
/// neither `noreply` nor `q`. The caller appends the data block and its CR LF.
void append_canonical(const TextRequest& request, std::string& out);

/// Appends the words before the keys of a retrieval ("gat 30"), to build one part of a split
/// request. A "gat" line must fit into kMemcachedLineBytes, or the server closes the connection.
void append_retrieval(const TextRequest& request, std::string& out);

/// Returns the reply (without CR LF) to a refused kShutdown, kWatch, kRawDump or kAdmin command. A
/// server gives the same reply if the command is disabled.
std::string_view admin_refusal(const TextRequest& request);

/// Scans a data block that arrives in pieces. The caller forwards or drops the data, and appends
/// its own CR LF after `done`, so that a backend never receives the end of a broken block.
class TextDataScanner {
 public:
  explicit TextDataScanner(int64_t value_size) : left_(value_size + 2) {}

  struct Progress {
    size_t consumed = 0;  ///< bytes of the block
    size_t value = 0;     ///< the leading bytes of `consumed` that are data, not CR LF
    bool done = false;
    bool broken = false;  ///< no CR LF at the stated length: framing is lost
  };
  Progress feed(const char* begin, const char* end);

  /// Returns the number of missing bytes, CR LF included.
  int64_t left() const { return left_; }

 private:
  int64_t left_;
};

/// Scans the rest of a retrieval line that is too long to be buffered.
class TextKeyScanner {
 public:
  /// Starts after the first `size` bytes of a retrieval that was framed as kLarge.
  explicit TextKeyScanner(const TextRequest& request);

  struct Progress {
    size_t consumed = 0;      ///< an unfinished key stays
    bool done = false;        ///< the line ends at `consumed`
    std::string_view answer;  ///< with `done`, if not empty: the reply to the whole line
  };
  /// Appends each completed key to `keys`, as a view into [begin, end).
  Progress feed(const char* begin, const char* end, std::vector<std::string_view>& keys);

 private:
  Progress skip_to_line_end(const char* begin, const char* p, const char* end);

  std::string_view answer_;
  std::string_view answer_without_keys_;
  bool found_;
  bool skips_;
};

void append_base64(std::string_view bytes, std::string& out);
/// Returns the decoded size, or 0 if `text` is not base64. Like the server, skips foreign
/// characters and ignores text after the padding. REQUIRES: `out` has room for text.size() bytes.
size_t decode_base64(std::string_view text, char* out);

}  // namespace quorate::wire
