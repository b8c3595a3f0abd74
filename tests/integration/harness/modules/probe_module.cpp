// A Redis module for tests. Each command replies with its own name.
//
//   PROBE.READ key, PROBE.WRITE key   are flagged "readonly" and "write"
//   PROBE.SECOND word key             has its key in the second place
//   PROBE.ADMIN                       is flagged "admin"
//   PROBE.ALL, FT.CREATE              have no key
//   FT.SEARCH index                   declares its index as a key, as some releases do
//
// Debian has no package with redismodule.h, so the few functions are declared here.
#include <cstddef>

namespace {

using GetApi = int (*)(const char* name, void* function);
using Handler = int (*)(void* context, void** arguments, int count);

void (*set_attributes)(void* context, const char* name, int version, int api_version);
int (*create_command)(void* context, const char* name, Handler handler, const char* flags,
                      int first_key, int last_key, int key_step);
const char* (*bytes_of)(const void* string, size_t* size);
int (*reply_with_status)(void* context, const char* status);

int say_name(void* context, void** arguments, int) {
  return reply_with_status(context, bytes_of(arguments[0], nullptr));
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): the server looks for this name
extern "C" int RedisModule_OnLoad(void* context, void**, int) {
  const GetApi get = *static_cast<GetApi*>(context);  // the first member of a context
  get("RedisModule_SetModuleAttribs", &set_attributes);
  get("RedisModule_CreateCommand", &create_command);
  get("RedisModule_StringPtrLen", &bytes_of);
  get("RedisModule_ReplyWithSimpleString", &reply_with_status);
  set_attributes(context, "probe", 1, 1);
  return create_command(context, "probe.read", say_name, "readonly", 1, 1, 1) |
         create_command(context, "probe.write", say_name, "write", 1, 1, 1) |
         create_command(context, "probe.second", say_name, "readonly", 2, 2, 1) |
         create_command(context, "probe.all", say_name, "readonly", 0, 0, 0) |
         create_command(context, "ft.create", say_name, "write", 0, 0, 0) |
         create_command(context, "ft.search", say_name, "readonly", 1, 1, 1) |
         create_command(context, "probe.admin", say_name, "admin", 0, 0, 0);
}
