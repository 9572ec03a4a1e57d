# Enqueues a Sidekiq job and reads it back, through Sentinel discovery, for each line of input.
require "sidekiq"
require "sidekiq/api"

$stdout.sync = true
Redis.silence_deprecations = true if Redis.respond_to?(:silence_deprecations=)
sentinels = ARGV.map { |port| { host: "127.0.0.1", port: port.to_i } }
Sidekiq.configure_client { |config| config.redis = { url: "redis://main", sentinels: sentinels } }

$stdin.each_line do |line|
  attempts = 0
  begin
    id = Sidekiq::Client.push("class" => "Job", "args" => [line.strip])
    puts Sidekiq::Queue.new.find_job(id).args.first
  rescue Redis::BaseConnectionError
    raise if (attempts += 1) == 100
    sleep 0.2
    retry
  end
end
