#include "consensus/ring/md5.h"

#include <libhashkit-1.0/hashkit.h>

#include <cstddef>

#include "consensus/base/bytes.h"

namespace quorate::ring {

Md5Words md5(std::string_view text) {
  std::array<char, sizeof(Md5Words)> digest;
  libhashkit_md5_signature(reinterpret_cast<const unsigned char*>(text.data()), text.size(),
                           reinterpret_cast<unsigned char*>(digest.data()));
  Md5Words words;
  for (size_t i = 0; i < words.size(); ++i) words[i] = base::load_u32(digest.data() + 4 * i);
  return words;
}

}  // namespace quorate::ring
