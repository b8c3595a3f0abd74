#include "proxy/control/figures/figures.h"

#include <cmath>

#include <nlohmann/json.hpp>

namespace quorate::control {

double rounded_rate(double rate) { return std::round(rate * 100) / 100; }

nlohmann::ordered_json json_of(const Figures& figures) {
  using Json = nlohmann::ordered_json;
  return {{"rate", rounded_rate(figures.rate)},
          {"error_rate", rounded_rate(figures.error_rate)},
          {"client_error_rate", rounded_rate(figures.client_error_rate)},
          {"p50_us", figures.p50_us ? Json(*figures.p50_us) : Json()},
          {"p99_us", figures.p99_us ? Json(*figures.p99_us) : Json()}};
}

}  // namespace quorate::control
