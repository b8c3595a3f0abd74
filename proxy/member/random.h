// Random numbers from the system, for values that must not be guessed or repeated.
#pragma once

#include <cstdint>
#include <string>

#include "consensus/cluster/cluster_map.h"

namespace quorate::member {

uint64_t random_number();
cluster::Nonce random_nonce();
std::string random_hex(size_t digits);

}  // namespace quorate::member
