# A Sidekiq job. Run directly, it enqueues jobs until the server is full, and prints those that were accepted.
require "sidekiq"

$stdout.sync = true
Redis.silence_deprecations = true if Redis.respond_to?(:silence_deprecations=)
Sidekiq.configure_server { |config| config.options[:poll_interval_average] = 0.2 }

class PayloadJob
  include Sidekiq::Worker

  def perform(id, size, payload)
    print "ran #{id}\n" if payload.bytesize == size
  end
end

if $PROGRAM_NAME == __FILE__
  sizes = ARGV.map(&:to_i)
  rejected = 0
  (0..).each do |id|
    size = sizes[id % sizes.length]
    # A scheduled job is a member of a sorted set, any other an element of a list.
    id.even? ? PayloadJob.perform_in(1, id, size, "x" * size) : PayloadJob.perform_async(id, size, "x" * size)
    print "accepted #{id}\n"
  rescue Redis::CommandError => error
    raise unless error.message.match?(/OOM|EXECABORT/)
    break if (rejected += 1) == 50
  end
end
