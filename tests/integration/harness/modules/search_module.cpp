// A Redis module for plan_checks_test.py. It describes indexes as RediSearch 2 does, and searches
// nothing. The registries have only RediSearch 1.
//
//   FT.CREATE name ON type PREFIX 1 prefix     FT._LIST     FT.INFO name
#include <cstddef>
#include <map>
#include <string>

namespace {

using GetApi = int (*)(const char* name, void* function);
using Handler = int (*)(void* context, void** arguments, int count);

void (*set_attributes)(void* context, const char* name, int version, int api_version);
int (*create_command)(void* context, const char* name, Handler handler, const char* flags,
                      int first_key, int last_key, int key_step);
const char* (*bytes_of)(const void* string, size_t* size);
int (*reply_with_status)(void* context, const char* status);
int (*reply_with_array)(void* context, size_t size);

struct Definition {
  std::string type;
  std::string prefix;
};
std::map<std::string, Definition> indexes;

int create(void* context, void** arguments, int) {
  indexes[bytes_of(arguments[1], nullptr)] = {bytes_of(arguments[3], nullptr),
                                              bytes_of(arguments[6], nullptr)};
  return reply_with_status(context, "OK");
}

int list(void* context, void**, int) {
  reply_with_array(context, indexes.size());
  for (const auto& [name, definition] : indexes) reply_with_status(context, name.c_str());
  return 0;
}

int info(void* context, void** arguments, int) {
  const char* name = bytes_of(arguments[1], nullptr);
  reply_with_array(context, 4);
  for (const char* word : {"index_name", name, "index_definition"})
    reply_with_status(context, word);
  reply_with_array(context, 4);
  for (const char* word : {"key_type", indexes[name].type.c_str(), "prefixes"})
    reply_with_status(context, word);
  reply_with_array(context, 1);
  return reply_with_status(context, indexes[name].prefix.c_str());
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): the server looks for this name
extern "C" int RedisModule_OnLoad(void* context, void**, int) {
  const GetApi get = *static_cast<GetApi*>(context);  // the first member of a context
  get("RedisModule_SetModuleAttribs", &set_attributes);
  get("RedisModule_CreateCommand", &create_command);
  get("RedisModule_StringPtrLen", &bytes_of);
  get("RedisModule_ReplyWithSimpleString", &reply_with_status);
  get("RedisModule_ReplyWithArray", &reply_with_array);
  set_attributes(context, "search", 20000, 1);
  return create_command(context, "ft.create", create, "write", 0, 0, 0) |
         create_command(context, "ft._list", list, "readonly", 0, 0, 0) |
         create_command(context, "ft.info", info, "readonly", 0, 0, 0);
}
