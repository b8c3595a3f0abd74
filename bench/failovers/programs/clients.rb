# redis-rb and Sidekiq for ../applications.py, which describes the command line.
require "redis"

NAME, ROLE, DISCOVERY, KEY, *ADDRESSES = ARGV
JOBS = "#{KEY}:jobs"
URLS = ADDRESSES.map { |one| "redis://#{one}" }
NODES = ADDRESSES.map { |one| one.split(":") }.map { |host, port| { host: host, port: port.to_i } }
OPTIONS = { "direct" => { url: URLS[0] }, "cluster" => { cluster: URLS },
            "sentinel" => { url: "redis://mymaster", sentinels: NODES } }[DISCOVERY]

def note(kind, text = "")
  $stdout.write("> #{kind} #{text}\n")
end

def attempt
  yield
rescue StandardError => error
  note("exception", error.inspect)
  sleep 1
end

def use_redis_rb
  note("version", Redis::VERSION)
  client = Redis.new(OPTIONS)
  listen = proc { |on| on.message { |_, number| note("got", number) } }
  { "write" => ->(number) { client.rpush(KEY, number) },
    "pipeline" => ->(number) { client.pipelined { |batch| 2.times { batch.rpush(KEY, number) } } },
    "transaction" => ->(number) { client.multi { |batch| 2.times { batch.rpush(KEY, number) } } },
    "script" => ->(number) { client.eval("return redis.call('RPUSH', KEYS[1], ARGV[1])", [KEY], [number]) },
    "job" => ->(number) { client.rpush(JOBS, number) },
    "message" => ->(number) { client.publish(KEY, number) },
    "work" => -> { loop { attempt { note("got", client.blpop(JOBS)[1]) } } },
    "subscribe" => -> { loop { attempt { client.subscribe(KEY, &listen) } } } }
end

class Note
  def perform(number)
    note("got", number)
  end
end

def use_sidekiq
  require "sidekiq"
  require "sidekiq/cli" if ROLE == "work"
  note("version", Sidekiq::VERSION)
  Redis.silence_deprecations = true
  Note.include(Sidekiq::Worker)
  Sidekiq.redis = OPTIONS
  Sidekiq.options[:queues] = [KEY]
  Sidekiq.error_handlers << ->(error, _) { note("logged", error.inspect) }
  { "job" => ->(number) { Note.set(queue: KEY).perform_async(number) },
    "work" => -> { Sidekiq::Launcher.new(Sidekiq.options).run; sleep } }
end

$stdout.sync = true
# The client rescues its first timeout, and sends the command again.
TracePoint.trace(:raise) { |point| note("timeout") if point.raised_exception.is_a?(Redis::TimeoutError) }
actions = NAME == "Sidekiq" ? use_sidekiq : use_redis_rb
actions[ROLE].call unless ROLE == "send"
$stdin.each_line do |line|
  operation, number = line.split
  attempt do
    actions[operation].call(number)
    note("ok", number)
  end
end
