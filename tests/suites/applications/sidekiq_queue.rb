# Sidekiq for queues_suite.py, which describes the command line.
require "sidekiq"
require "sidekiq/cli"
require "sidekiq/launcher"

_, role, host, port, FILE, namespace = ARGV
$stdout.sync = true
puts Sidekiq::VERSION
Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::ERROR
Sidekiq.redis = { url: "redis://#{host}:#{port}/0", namespace: namespace }.compact

def note(number, path = FILE)
  File.write(path, "#{number}\n", mode: "a")
end

# Only watches the pops. The client runs the block again when it repeats a pop by itself.
module NotedPops
  def process(commands)
    return super unless commands.dig(0, 0) == :brpop

    reply = super(commands) do
      note(Process.pid, "#{FILE}.pops")
      yield
    end
    note(-Process.pid, "#{FILE}.pops") unless reply.is_a?(Redis::CommandError)
    reply
  end
end
Redis::Client.prepend(NotedPops)

class Note
  include Sidekiq::Worker

  def perform(number)
    note(number)
  end
end

if role == "work"
  Sidekiq.options.merge!(queues: %w[default], concurrency: 1)
  Sidekiq::Launcher.new(Sidekiq.options).run
  sleep
end
(1..).each do |number|
  begin
    Note.perform_async(number)
    note(number)
  rescue Redis::BaseError => error
    puts error.message
  end
  sleep 0.01
end
