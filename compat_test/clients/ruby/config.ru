# As much of a new Rails application as examples/ruby needs. The test puts the example's files beside this one.

require 'ipaddr'
require 'logger'
require 'socket'
require 'rails'
require 'action_controller/railtie'
require 'connection_pool'
require ENV.fetch('CELLSERVER_GEM')

$stdout.sync = true

# Puma accepts IPv4 clients on an IPv6 socket. Make WEBrick do the same.
Socket.prepend(Module.new { def ipv6only! = nil })

class ApplicationController < ActionController::API; end

class Example < Rails::Application
  config.root = __dir__
  config.api_only = config.cache_classes = true
  config.eager_load = false
  config.secret_key_base = 'unused'
  config.logger = Logger.new($stdout)
  config.log_level = :warn
  config.action_dispatch.trusted_proxies = ENV['TRUSTED_PROXIES']&.split(',')&.map { IPAddr.new(_1) }
end

run Example.initialize!
