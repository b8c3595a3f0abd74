// Encodes messages, configurations and entries for the wire and for the disk.
//
// External bytes are validated here and nowhere else. The core may rely on a decoded value being
// well-formed: correct lengths, known kinds, consecutive indexes, non-decreasing terms. The core
// checks the value against its own state.
// The bytes carry no version: peers agree on one in their handshake, and files begin with one.
#pragma once

#include <string>
#include <string_view>

#include "consensus/base/decode_error.h"
#include "consensus/base/result.h"
#include "consensus/raft/messages.h"

namespace quorate::raft {

inline constexpr uint32_t kFormatVersion = 1;

using base::DecodeError;

/// Appends to `out`.
void encode(const Message& message, std::string& out);
base::Result<Message, DecodeError> decode_message(std::string_view bytes);

/// Appends to `out`.
void encode(const EntryData& data, std::string& out);
base::Result<EntryData, DecodeError> decode_entry_data(std::string_view bytes);

/// Appends to `out`.
void encode(const Configuration& configuration, std::string& out);
base::Result<Configuration, DecodeError> decode_configuration(std::string_view bytes);

}  // namespace quorate::raft
