#include "proxy/cli/options/shared_options.h"

#include "proxy/config/units.h"

namespace quorate::cli {

CLI::Option* add_output_option(CLI::App& command, OutputForm& form) {
  form = form_for_people();
  return command
      .add_option_function<std::string>(
          "-o,--output", [&form](const std::string&) { form = OutputForm::kJson; },
          "print JSON (default: a table, or plain lines in a pipe)")
      ->check(CLI::IsMember({"json"}));
}

void add_admin_option(CLI::App& command, std::string& admin) {
  command
      .add_option("--admin", admin,
                  "admin address of a proxy (on this host, for changes);\nof a list A,B,C the "
                  "first that answers is used")
      ->capture_default_str();
}

void add_config_option(CLI::App& command, std::string& file, const char* what) {
  file = kDefaultConfigFile;
  command.add_option("-c,--config,file", file, what)->capture_default_str();
}

void add_hidden_keys_flag(CLI::App& command, bool& is_set) {
  command.add_flag("--allow-hidden-keys", is_set,
                   "go on even if clients would not find keys that the servers have");
}

CLI::Option* add_time_function(CLI::App& command, const char* name,
                               const std::function<void(base::Duration)>& take, const char* what) {
  const auto parse = [name, take](const std::string& text) {
    const auto length = config::parse_duration(text);
    if (!length.ok()) throw CLI::ValidationError(name, length.error());
    take(length.value());
  };
  return command.add_option_function<std::string>(name, parse, what)->type_name("TIME");
}

}  // namespace quorate::cli
