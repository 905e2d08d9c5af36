# This controller allows each client address 16 requests at once, and after that 30 every 60 seconds.
class HelloController < ApplicationController
  # To count by user, put the user's ID in the key.
  before_action { throttle("api:#{client_address}") }

  def index
    render plain: "hello"
  end

  private

  # Behind a proxy, all callers share the proxy's limit, so replace remote_addr with remote_ip. Rails reads remote_ip
  # from headers that any caller can send. Use it only if every request comes through a proxy that overwrites
  # X-Forwarded-For, and removes Forwarded and Client-IP.
  def client_address
    ip = IPAddr.new(request.remote_addr).native
    ip.ipv6? ? "#{ip.mask(64)}/64" : ip.to_s # an IPv6 client can use any address in its /64
  end

  def throttle(key)
    limited, _limit, _remaining, retry_after = CELLSERVER.with { |redis| redis.call("CL.THROTTLE", key, 15, 30, 60) }
    head :too_many_requests, retry_after: retry_after if limited == 1
  rescue StandardError => e
    raise if e.message.match?(/WRONGPASS|NOAUTH|NOPERM|DENIED/) # a rejected login is not an outage

    # Alert on this error, because no limit applies meanwhile. To refuse the request instead, add
    # `head :service_unavailable` after logging it.
    logger.error("Rate limit not checked, so the request passes: #{e.message}")
  end
end
