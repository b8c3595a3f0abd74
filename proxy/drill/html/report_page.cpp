#include "proxy/drill/html/report_page.h"

namespace quorate::drill {

std::string report_page(std::string_view report_json) {
  std::string page = "<!doctype html><meta charset=utf-8><title>Drill</title><pre>";
  for (const char letter : report_json) {
    page += letter == '<' ? "&lt;" : letter == '&' ? "&amp;" : std::string(1, letter);
  }
  return page + "</pre>\n";
}

}  // namespace quorate::drill
