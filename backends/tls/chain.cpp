#include "backends/tls/chain.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace quorate::tls {

std::vector<Certificate> certification_path(std::vector<Certificate> file,
                                            const std::vector<Certificate>& authorities,
                                            std::chrono::sys_seconds now) {
  std::vector<Certificate> path;
  const auto is_issuer = [&](const Certificate& one) { return one.subject == path.back().issuer; };
  const auto is_valid_issuer = [&](const Certificate& one) {
    return is_issuer(one) && one.not_before <= now && now <= one.not_after;
  };
  for (auto next = file.begin(); next != file.end() && (path.empty() || is_issuer(*next));) {
    path.push_back(std::move(*next));
    file.erase(next);
    if (is_issuer(path.back())) break;  // a root
    if (std::ranges::any_of(authorities, is_valid_issuer)) return path;
    next = std::ranges::max_element(file, {}, [&](const Certificate& one) {
      return std::tuple(is_valid_issuer(one), is_issuer(one), one.not_after);
    });
  }
  while (path.size() > 2 && path.back().not_after < now) path.pop_back();
  return path;
}

}  // namespace quorate::tls
