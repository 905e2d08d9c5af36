# This controller allows each client address 16 requests at once, and after that 30 every 60 seconds.
class HelloController < ApplicationController
  INTERNAL_NETWORKS = ActionDispatch::RemoteIp::TRUSTED_PROXIES + [IPAddr.new("100.64.0.0/10")]

  # To count by user, put the user's ID in the key.
  before_action { throttle("api:#{client_address}") }

  def index
    render plain: "hello"
  end

  private

  # This avoids remote_ip, which Rails reads from headers that any caller can send.
  def client_address
    proxies = Rails.configuration.action_dispatch.trusted_proxies # such as [IPAddr.new("10.0.0.0/24")], or [] for none
    hops = request.x_forwarded_for.to_s.scan(/[^\s,]+/)
    ip = IPAddr.new(request.remote_addr).native
    if proxies.nil? && hops.any? && hops.exclude?(ip.to_s) && INTERNAL_NETWORKS.any? { |network| network.include?(ip) }
      # All callers would share one limit.
      raise "The request came through the proxy #{ip}. List it in config.action_dispatch.trusted_proxies."
    end

    ip = IPAddr.new(hops.pop).native while hops.any? && proxies&.any? { |proxy| proxy === ip.to_s }
    ip.ipv6? ? "#{ip.mask(64)}/64" : ip.to_s # an IPv6 client can use any address in its /64
  end

  def throttle(key)
    limited, _limit, _remaining, retry_after = CELLSERVER.with { |redis| redis.call("CL.THROTTLE", key, 15, 30, 60) }
    head :too_many_requests, retry_after: retry_after if limited == 1
  rescue StandardError => e
    # A mistake in the setup is not an outage.
    raise if e.is_a?(Redis::ProtocolError) || e.message.match?(/WRONGPASS|NOAUTH|NOPERM|DENIED|unknown command/)

    # Alert on this error, because no limit applies meanwhile. To refuse the request instead, add
    # `head :service_unavailable` after logging it.
    logger.error("Rate limit not checked, so the request passes: #{e.message}")
  end
end
