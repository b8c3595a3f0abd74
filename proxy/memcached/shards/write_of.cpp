#include "proxy/memcached/shards/write_of.h"

#include <algorithm>

namespace quorate::memcached {

std::optional<Write> write_of(const wire::TextRequest& request) {
  using enum wire::TextVerb;
  const auto has_flag = [&](std::string_view letters) {
    return std::any_of(request.words.begin() + 1, request.words.end(),
                       [&](std::string_view word) { return letters.contains(word.front()); });
  };
  const auto of_key = [&](Write::Kind kind, bool tells_size = false) {
    Write write{.kind = kind, .key = std::string(request.key())};
    if (tells_size) write.size = static_cast<size_t>(request.value_size);
    return write;
  };
  switch (request.verb) {
    case kSet:
    case kReplace:
    case kCas: return of_key(Write::Kind::kChange, true);
    case kAdd:  // a refused add leaves a value of any size
    case kAppend:
    case kPrepend:
    case kIncr:
    case kDecr:
    case kTouch:
    case kGat:
    case kGats:
    case kMetaArithmetic: return of_key(Write::Kind::kChange);
    case kDelete:
    case kMetaDelete: return of_key(Write::Kind::kRemove);
    case kMetaSet: return of_key(Write::Kind::kChange, !has_flag("MIC"));
    case kMetaGet:
      // T sets a lifetime, N creates the item, and R hands out the right to recache it.
      if (request.has_foreign_flag || has_flag("TNR")) return of_key(Write::Kind::kChange);
      return std::nullopt;
    case kFlushAll:
      return Write{.kind = Write::Kind::kFlush, .delay = request.has_exptime ? request.exptime : 0};
    default: return std::nullopt;
  }
}

std::optional<Write> write_of(const wire::BinaryRequest& request) {
  using enum wire::BinaryOpcode;
  Write write{.kind = Write::Kind::kChange, .key = std::string(request.key)};
  switch (request.loud) {
    case kSet:
    case kReplace: write.size = static_cast<size_t>(request.value_size); return write;
    case kAdd:
    case kAppend:
    case kPrepend:
    case kIncrement:
    case kDecrement:
    case kTouch:
    case kGat:
    case kGatK: return write;
    case kDelete: write.kind = Write::Kind::kRemove; return write;
    case kFlush:
      write.kind = Write::Kind::kFlush;
      for (const char byte : request.extras.substr(0, 4)) {
        write.delay = write.delay << 8 | static_cast<unsigned char>(byte);
      }
      return write;
    default: return std::nullopt;
  }
}

}  // namespace quorate::memcached
