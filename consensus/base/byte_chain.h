// ByteChain: an output buffer, made of a chain of chunks with an offset at the front.
//
// Appended bytes are copied once. Sent bytes are dropped from the front without moving the rest, so
// sending 100 MB in steps of 4 KiB takes linear time. Chunks come from a worker's ChunkPool and
// return to the pool as soon as they are empty: an idle connection owns no chunk. Chunks grow with
// the chain (256 B, 2 KiB, 16 KiB), so that many short replies touch little memory and a long reply
// needs few iovecs. A pool and its chains belong to one worker and are not thread-safe.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string_view>
#include <utility>

#include "consensus/base/assert.h"

namespace quorate::base {

struct Chunk {
  Chunk* next;
  uint32_t begin;     // first byte still in the chain
  uint32_t end;       // first free byte
  uint32_t capacity;  // size of data()
  uint32_t size_class;

  char* data() { return reinterpret_cast<char*>(this + 1); }
  const char* data() const { return reinterpret_cast<const char*>(this + 1); }
  uint32_t size() const { return end - begin; }
  uint32_t space() const { return capacity - end; }
};

class ChunkPool {
 public:
  static constexpr std::array<uint32_t, 3> kChunkBytes = {256, 2048, 16384};
  /// Free bytes kept for the next burst. Chunks beyond this amount return to the allocator.
  static constexpr size_t kKeptBytes = 8u << 20;

  ChunkPool() = default;
  ChunkPool(const ChunkPool&) = delete;
  ChunkPool& operator=(const ChunkPool&) = delete;
  ~ChunkPool() { release_free(); }

  Chunk* take(uint32_t size_class) {
    Chunk* chunk = free_[size_class];
    if (chunk == nullptr) [[unlikely]]
      return allocate(size_class);
    free_[size_class] = chunk->next;
    free_bytes_ -= kChunkBytes[size_class];
    chunk->next = nullptr;
    chunk->begin = chunk->end = 0;
    return chunk;
  }

  void give_back(Chunk* chunk) {
    const uint32_t bytes = kChunkBytes[chunk->size_class];
    if (free_bytes_ + bytes > kKeptBytes) [[unlikely]]
      return release(chunk);
    chunk->next = free_[chunk->size_class];
    free_[chunk->size_class] = chunk;
    free_bytes_ += bytes;
  }

  /// Returns the chunks that were kept for the next burst to the allocator.
  void release_free();
  /// Returns the total size of the chunks that belong to a chain.
  size_t bytes_in_use() const { return allocated_bytes_ - free_bytes_; }

 private:
  Chunk* allocate(uint32_t size_class);
  void release(Chunk* chunk);

  std::array<Chunk*, kChunkBytes.size()> free_{};
  size_t free_bytes_ = 0;
  size_t allocated_bytes_ = 0;
};

class ByteChain {
 public:
  ByteChain() = default;
  ByteChain(const ByteChain&) = delete;
  ByteChain& operator=(const ByteChain&) = delete;
  ByteChain(ByteChain&& other) noexcept
      : head_(std::exchange(other.head_, nullptr)),
        tail_(std::exchange(other.tail_, nullptr)),
        size_(std::exchange(other.size_, 0)) {}
  ByteChain& operator=(ByteChain&& other) noexcept {
    ASSERT(head_ == nullptr);
    head_ = std::exchange(other.head_, nullptr);
    tail_ = std::exchange(other.tail_, nullptr);
    size_ = std::exchange(other.size_, 0);
    return *this;
  }
  /// REQUIRES: the chain has been cleared, because a chain does not know its pool.
  ~ByteChain() { ASSERT(head_ == nullptr); }

  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  const Chunk* head() const { return head_; }
  /// Returns the bytes of the first chunk.
  std::string_view first_piece() const {
    return head_ != nullptr ? std::string_view(head_->data() + head_->begin, head_->size()) : "";
  }

  [[gnu::always_inline]] void append(ChunkPool& pool, const char* bytes, size_t count) {
    if (count == 0) [[unlikely]]
      return;
    size_ += count;
    if (tail_ != nullptr && tail_->space() >= count) [[likely]] {
      std::memcpy(tail_->data() + tail_->end, bytes, count);
      tail_->end += static_cast<uint32_t>(count);
      return;
    }
    append_slowly(pool, bytes, count);
  }
  void append(ChunkPool& pool, std::string_view bytes) { append(pool, bytes.data(), bytes.size()); }

  /// Moves all of `other` to the end of this chain. Copies a short chain and links a long chain.
  void splice(ChunkPool& pool, ByteChain& other);

  /// Drops `count` bytes from the front. REQUIRES: count <= size().
  void consume(ChunkPool& pool, size_t count) {
    if (count == size_ && head_ == tail_) [[likely]] {  // exactly one whole chunk
      if (head_ == nullptr) return;
      pool.give_back(head_);
      head_ = tail_ = nullptr;
      size_ = 0;
      return;
    }
    consume_in_parts(pool, count);
  }

  void clear(ChunkPool& pool) { consume(pool, size_); }

  /// Copies the bytes [offset, offset + count) to `target`. REQUIRES: the chain has that range.
  void copy_out(size_t offset, size_t count, char* target) const;

  /// Appends the bytes [offset, offset + count) of this chain to `target`.
  void append_range_to(ChunkPool& pool, size_t offset, size_t count, ByteChain& target) const;

 private:
  void append_slowly(ChunkPool& pool, const char* bytes, size_t count);
  void append_in_parts(ChunkPool& pool, const char* bytes, size_t count);
  void consume_in_parts(ChunkPool& pool, size_t count);

  Chunk* head_ = nullptr;
  Chunk* tail_ = nullptr;
  size_t size_ = 0;
};

}  // namespace quorate::base
