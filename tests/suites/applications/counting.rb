# ruby counting.rb master|replica|cluster ADDRESS…: see tests/integration/clients/counting_clients.py.
require "redis"

$stdout.sync = true
role, *addresses = ARGV
sentinels = addresses.map do |one|
  { host: one.split(":")[0], port: one.split(":")[1].to_i, password: ENV["SENTINEL_PASSWORD"] }
end
place = if role == "cluster"
          { cluster: addresses.map { |one| "redis://#{one}" } }
        else
          { url: "redis://mymaster", sentinels: sentinels, role: role == "master" ? :master : :slave }
        end
client = Redis.new(password: ENV["PASSWORD"], **place)
loop do
  begin
    puts "ok #{role == "replica" ? client.get("k") : client.incr("n#{Process.pid}")}"
  rescue Redis::BaseError => error
    puts "error #{error.inspect}"
  end
  sleep 0.02
end
