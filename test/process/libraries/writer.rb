# Usage: ruby writer.rb sidekiq|sidekiq-worker single|sentinel NAME HOST:PORT...
# A Sidekiq application for support/applications.py, which describes its input and output.
# Apart from the password, TLS and $REDIS_TIMEOUT, all options are the defaults.
require "sidekiq"

class Record
  include Sidekiq::Worker

  def perform(id)
    File.write(ENV.fetch("JOBS_DONE"), "#{id}\n", mode: "a")
  end
end

role, mode, _name, *words = ARGV
login = {password: ENV.fetch("REDIS_PASSWORD"), ssl: !ENV.fetch("REDIS_TLS").empty?}
sentinels = words.map { |word| word.split(":") }.map { |host, port| {host: host, port: Integer(port), **login} }
options = mode == "sentinel" ? {url: "redis://test", sentinels: sentinels} : {url: "redis://#{words[0]}"}
options[:network_timeout] = options[:pool_timeout] = Float(ENV["REDIS_TIMEOUT"]) if ENV["REDIS_TIMEOUT"]
require "sidekiq/cli" if role == "sidekiq-worker"
Sidekiq.redis = options.merge(login)

if Sidekiq.server?
  Sidekiq::CLI.instance.parse(["--require", File::NULL])
  Sidekiq::CLI.instance.run(boot_app: false)
else
  $stdout.sync = true
  $stdin.each_line do |line|
    Thread.new(line.split[1]) do |id|
      Record.perform_async(id)
      $stdout.write("#{id} ok\n")
    rescue => error
      $stdout.write("#{id} #{"#{error.class}: #{error.message}".inspect}\n")
    end
  end
end
