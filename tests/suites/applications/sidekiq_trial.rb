# The trial of Sidekiq: sidekiq_trial.rb NAME HOST PORT [NAMESPACE]
# Prints the version first. Exits with 0 if Sidekiq did all its jobs, a scheduled job included.
require "sidekiq"
require "sidekiq/api"
require "sidekiq/cli"
require "sidekiq/launcher"

_, host, port, namespace = ARGV
puts Sidekiq::VERSION
$stdout.flush
Sidekiq.logger.level = Logger::ERROR
Sidekiq.redis = { url: "redis://#{host}:#{port}/0", namespace: namespace }.compact
Sidekiq.options.merge!(queues: %w[urgent default], concurrency: 2, poll_interval_average: 0.2)
Sidekiq.error_handlers.replace([->(error, _) { warn error.message; exit!(1) }])

RESULTS = Queue.new

class Double
  include Sidekiq::Worker

  def perform(number)
    RESULTS << 2 * number
  end
end

numbers = (0...20).to_a
numbers.each do |number|
  job = Double.set(queue: number.odd? ? "urgent" : "default")
  number == 2 ? job.perform_in(0.5, number) : job.perform_async(number)
end
launcher = Sidekiq::Launcher.new(Sidekiq.options)
launcher.run
abort "wrong results" unless numbers.map { RESULTS.pop }.sort == numbers.map { |number| 2 * number }
sleep 0.1 until Sidekiq::ProcessSet.new.size == 1
launcher.stop
abort "jobs are left" unless Sidekiq::Stats.new.enqueued.zero?
