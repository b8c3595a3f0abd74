# Tries each operation of one of Rails' caches, for codec_suite.py and applications_suite.py.
require "active_support"
require "active_support/cache"
require "active_support/core_ext/numeric/time"
require "logger"
require "stringio"

name, host, port, text = ARGV
is_redis = name == "rails-RedisCacheStore"
cache = ActiveSupport::Cache.lookup_store(
  *(is_redis ? [:redis_cache_store, { url: "redis://#{host}:#{port}/0" }] : [:mem_cache_store, "#{host}:#{port}"]))
# The stores do not raise an error. They log it, and return nil.
log = StringIO.new
ActiveSupport::Cache::Store.logger = Logger.new(log, level: :error, formatter: ->(*, message) { "#{message} " })

rows = (0...200).map { |number| "#{text} #{number}" }
values = { "small" => text, "number" => 17, "nil" => nil, "rows" => rows, "large" => text * 20_000 }
operations = {
  "clear" => -> { cache.write("cleared", text) && cache.clear && !cache.exist?("cleared") },
  "write and read" => -> { values.all? { |key, value| cache.write(key, value) && cache.read(key) == value } },
  "compress false" => -> { cache.write("whole", rows, compress: false) && cache.read("whole") == rows },
  "raw" => -> { cache.write("raw", text * 500, raw: true) && cache.read("raw", raw: true) == text * 500 },
  "unless_exist" => lambda {
    cache.write("added", rows, unless_exist: true) && !cache.write("added", 1, unless_exist: true) && cache.read("added") == rows
  },
  "fetch" => lambda {
    [rows, 1].map { |value| cache.fetch("once", expires_in: 600, race_condition_ttl: 5) { value } } == [rows, rows]
  },
  "write_multi and read_multi" => lambda {
    many = values.transform_keys { |key| "many-#{key}" }
    cache.write_multi(many)
    cache.read_multi(*many.keys, "absent") == many
  },
  "fetch_multi" => -> { cache.fetch_multi("rows", "new") { text } == { "rows" => rows, "new" => text } },
  "delete and delete_multi" => lambda {
    cache.write_multi({ "a" => text, "b" => text, "c" => text })
    cache.delete("a") && cache.delete_multi(%w[b c]) == 2 && cache.read_multi("a", "b", "c").empty?
  },
  "increment" => -> { cache.write("up", 1, raw: true) && cache.increment("up", 2) == 3 },
  "decrement" => -> { cache.write("down", 5, raw: true) && cache.decrement("down", 2) == 3 }
}
if is_redis
  operations["delete_matched"] = lambda {
    cache.write("matched", text)
    cache.delete_matched("match*")
    !cache.exist?("matched")
  }
end

puts "version: #{ActiveSupport.version}"
operations.each do |operation, body|
  log.string = +""
  puts body.call && log.string.empty? ? "works: #{operation}" : "fails: #{operation}: a wrong result; the log has: #{log.string}"
rescue StandardError => e
  puts "fails: #{operation}: #{e.inspect}"
end
