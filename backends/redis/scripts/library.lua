-- The placement guard of a library of functions. Each call of a function gets a new `redis`, which
-- knows the keys of that call. placement_guard.cpp puts this code on one line, behind:
--   quorate_loading   the server's `redis` while a library is loaded. No other global exists then
--   quorate_guard     a function from the declared keys to the result of placement.lua
local redis, server
do
  local real = quorate_loading
  local function guarded(callback)
    return callback and function(keys, arguments)
      redis = quorate_guard(keys)
      server = redis
      return callback(keys, arguments)
    end
  end
  redis = {
    register_function = function(first, callback)
      if callback then return real.register_function(first, guarded(callback)) end
      first.callback = guarded(first.callback)
      return real.register_function(first)
    end,
    log = real.log, LOG_DEBUG = real.LOG_DEBUG, LOG_VERBOSE = real.LOG_VERBOSE,
    LOG_NOTICE = real.LOG_NOTICE, LOG_WARNING = real.LOG_WARNING,
    REDIS_VERSION = real.REDIS_VERSION, REDIS_VERSION_NUM = real.REDIS_VERSION_NUM,
  }
  server = redis
end
