// Acceptor requests and answers that own their bytes, so that tests can delay them.
#pragma once

#include <deque>
#include <string>
#include <type_traits>
#include <variant>

#include "backends/redis/quorum/acceptor.h"

namespace quorate::test {

namespace acceptor = redis::acceptor;

/// A request that owns the bytes behind its views.
struct OwnedRequest {
  acceptor::Request request;
  std::deque<std::string> texts;

  explicit OwnedRequest(const acceptor::Request& from) : request(from) {
    own(request.target.key);
    std::visit([this](auto& what) { own_all(what); }, request.what);
  }
  OwnedRequest(const OwnedRequest&) = delete;
  OwnedRequest& operator=(const OwnedRequest&) = delete;
  void own(std::string_view& text) {
    texts.emplace_back(text);
    text = texts.back();
  }
  template <class What>
  void own_all(What& what) {
    if constexpr (std::is_same_v<What, acceptor::Full>) {
      own(what.recorded);
      own(what.payload);
    } else if constexpr (std::is_same_v<What, acceptor::Adopt>) {
      own(what.recorded);
    } else if constexpr (std::is_same_v<What, acceptor::Piece>) {
      own(what.cursor);
    } else if constexpr (std::is_same_v<What, acceptor::Stage>) {
      own(what.elements);
    } else if constexpr (std::is_same_v<What, acceptor::Delta> ||
                         std::is_same_v<What, acceptor::Read>) {
      own(what.arguments);
      if constexpr (std::is_same_v<What, acceptor::Delta>) own(what.mark);
    } else if constexpr (std::is_same_v<What, acceptor::Scan> ||
                         std::is_same_v<What, acceptor::ListKeys> ||
                         std::is_same_v<What, acceptor::Part>) {
      own(what.cursor);
    } else if constexpr (std::is_same_v<What, acceptor::ReadFences>) {
      own(what.slots.bytes);
    } else if constexpr (std::is_same_v<What, acceptor::RaiseWatermark>) {
      own(what.tombstones.bytes);
    } else if constexpr (requires { what.keys; }) {
      own(what.keys.bytes);
    }
  }
};

/// An answer that owns the bytes behind its views. A copy would point into the original.
struct OwnedAnswer {
  acceptor::Answer answer;
  std::string reply;
  std::string state;
  std::string meta_reply;
  std::string cursor;

  explicit OwnedAnswer(const acceptor::Answer& from)
      : answer(from),
        reply(from.reply),
        state(from.state),
        meta_reply(from.meta.reply),
        cursor(from.cursor) {
    answer.reply = reply;
    answer.state = state;
    answer.meta.reply = meta_reply;
    answer.cursor = cursor;
  }
  OwnedAnswer(const OwnedAnswer&) = delete;
  OwnedAnswer& operator=(const OwnedAnswer&) = delete;
};

}  // namespace quorate::test
