# An application for rack-attack on the Rails cache. ../applications.ts describes the requests.
require 'active_support'
require 'active_support/cache/redis_cache_store'
require 'rack/attack'
require 'rack/handler/webrick'

redis_port, port = ARGV
url = "redis://127.0.0.1:#{redis_port}/1"
Rack::Attack.cache.store = ActiveSupport::Cache::RedisCacheStore.new(url: url)

limit = ->(request) { request.params['limit'].to_i }
period = ->(request) { request.params['seconds'].to_i }
Rack::Attack.throttle('web', limit: limit, period: period) { |request| request.params['key'] }

application = Rack::Attack.new(->(_environment) { [200, {}, []] })
Rack::Handler::WEBrick.run(application, Host: '127.0.0.1', Port: port.to_i, AccessLog: [])
