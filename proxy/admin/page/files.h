// The files of the page on the admin port. CMake embeds them into the program (embed.cmake).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proxy/admin/http_server.h"

namespace quorate::admin {

/// Returns the response for the path of a file, such as "/" or "/page/main.js".
std::optional<HttpResponse> page_file(std::string_view path);

/// Returns the response that shows the page of a drill's report.
HttpResponse report_file(std::string html);

}  // namespace quorate::admin
