// RequestQueue: the request bytes of one backend connection, from the first unanswered byte to the
// last unsent byte.
//
// Offsets count from the first byte of the connection, and kept <= sent <= end:
//   [kept, sent)  handed to the socket, kept until answered, so that a read can be retried
//   [sent, end)   not yet taken by the socket: certainly not executed
// A streaming upload frees its bytes once sent (release_sent), because 512 MiB cannot be kept.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "consensus/base/byte_chain.h"

namespace quorate::link {

class RequestQueue {
 public:
  uint64_t end() const { return kept_ + chain_.size(); }
  uint64_t sent() const { return sent_; }
  uint64_t kept() const { return kept_; }
  /// Returns the bytes that are kept, sent or not.
  size_t size() const { return chain_.size(); }
  size_t unsent() const { return static_cast<size_t>(end() - sent_); }

  [[gnu::always_inline]] void append(base::ChunkPool& pool, const char* bytes, size_t count) {
    chain_.append(pool, bytes, count);
  }
  void append(base::ChunkPool& pool, std::string_view bytes) { chain_.append(pool, bytes); }
  void append(base::ChunkPool& pool, base::ByteChain& bytes) { chain_.splice(pool, bytes); }

  /// Visits the unsent bytes, piece by piece, until `visit(const char*, size_t)` returns false.
  template <class Visit>
  void visit_unsent(Visit&& visit) const {
    const base::Chunk* chunk = cursor_ != nullptr ? cursor_ : chain_.head();
    uint32_t at = cursor_ != nullptr ? cursor_end_ : (chunk != nullptr ? chunk->begin : 0);
    for (; chunk != nullptr; chunk = chunk->next, at = chunk != nullptr ? chunk->begin : 0) {
      if (at != chunk->end && !visit(chunk->data() + at, size_t{chunk->end - at})) return;
    }
  }

  /// Records that the socket took `count` more bytes. REQUIRES: count <= unsent().
  void on_sent(size_t count);

  /// Frees the bytes before `offset`. REQUIRES: kept() <= offset <= sent().
  void release(base::ChunkPool& pool, uint64_t offset) {
    if (offset == kept_) return;
    if (offset == sent_) cursor_ = nullptr;  // the unsent bytes then begin at the head
    chain_.consume(pool, static_cast<size_t>(offset - kept_));
    kept_ = offset;
  }
  void release_sent(base::ChunkPool& pool) { release(pool, sent_); }
  /// Records that `count` bytes went to the socket directly. REQUIRES: the queue is empty.
  void skip(size_t count) {
    ASSERT(chain_.empty());
    kept_ += count;
    sent_ += count;
  }

  /// Copies the bytes [begin, end) to `target`. REQUIRES: kept() <= begin <= end <= end().
  void copy_range(base::ChunkPool& pool, uint64_t begin, uint64_t end,
                  base::ByteChain& target) const {
    chain_.append_range_to(pool, static_cast<size_t>(begin - kept_),
                           static_cast<size_t>(end - begin), target);
  }

  /// Copies `count` bytes from offset `begin` to `target`.
  void copy_out(uint64_t begin, size_t count, char* target) const {
    chain_.copy_out(static_cast<size_t>(begin - kept_), count, target);
  }
  /// Returns the bytes [begin, end), or an empty view if they are not all in the first chunk.
  std::string_view in_first_chunk(uint64_t begin, uint64_t end) const {
    const base::Chunk* first = chain_.head();
    if (first == nullptr || begin < kept_ || begin > end || end - kept_ > first->size()) return {};
    return {first->data() + first->begin + (begin - kept_), static_cast<size_t>(end - begin)};
  }

  /// Empties the queue for a new connection. Offsets restart at 0.
  void reset(base::ChunkPool& pool) {
    chain_.clear(pool);
    cursor_ = nullptr;
    kept_ = sent_ = 0;
  }

 private:
  base::ByteChain chain_;
  // The sent bytes end in the chunk cursor_, at cursor_end_. If cursor_ is nullptr, they end at the
  // head of the chain.
  const base::Chunk* cursor_ = nullptr;
  uint32_t cursor_end_ = 0;
  uint64_t kept_ = 0;
  uint64_t sent_ = 0;
};

}  // namespace quorate::link
