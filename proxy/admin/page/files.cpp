#include "proxy/admin/page/files.h"

#include <string>

namespace quorate::admin {

namespace {

struct EmbeddedFile {
  std::string_view name;
  std::string_view text;
};

constexpr EmbeddedFile kEmbeddedFiles[] = {
#include "proxy/admin/page/files.inc"
};

// Only the page's own files run. With Trusted Types, the browser also refuses to turn text into
// markup.
constexpr std::string_view kPagePolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'";
constexpr std::string_view kReportPolicy =
    "default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'";

constexpr const char* kHtmlType = "text/html; charset=utf-8";

const char* content_type_of(std::string_view name) {
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return name.ends_with(".svg") ? "image/svg+xml" : kHtmlType;
}

}  // namespace

std::optional<HttpResponse> page_file(std::string_view path) {
  constexpr std::string_view kFolder = "/page/";
  const std::string_view name = path == "/"                 ? "index.html"
                                : path == "/favicon.ico"    ? "idle.svg"
                                : path.starts_with(kFolder) ? path.substr(kFolder.size())
                                                            : "";
  for (const EmbeddedFile& file : kEmbeddedFiles) {
    if (file.name != name) continue;
    return HttpResponse{.content_type = content_type_of(name),
                        .body = std::string(file.text),
                        .policy = kPagePolicy};
  }
  return std::nullopt;
}

HttpResponse report_file(std::string html) {
  return {.content_type = kHtmlType, .body = std::move(html), .policy = kReportPolicy};
}

}  // namespace quorate::admin
