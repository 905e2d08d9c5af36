# This file sets up the connections to cellserver. It needs two gems, so run `bundle add redis connection_pool`.

# When you change the password, keep the old one valid until every instance uses the new one.
login = { username: ENV["CELLSERVER_USER"].presence, password: ENV["CELLSERVER_PASSWORD"].presence }

CELLSERVER = ConnectionPool.new(size: 5, timeout: 0.5) do # one connection for each of Puma's threads
  if ENV["CELLSERVER_NODES"].blank?
    # The address is that of a single server, or of your nodes' standalone port.
    #
    # A call makes two attempts of half a second each, so a server that hangs delays a request by about a second. The
    # second attempt hides a planned failover. After a crash or a timeout, it can charge the caller twice.
    address = ENV.fetch("CELLSERVER_ADDRESS", "127.0.0.1:6379")
    Redis.new(url: "redis://#{address}", **login, timeout: 0.5, reconnect_attempts: 1)
  else
    # A cluster with several masters has no standalone port, so it requires cluster mode. Run
    # `bundle add redis-clustering`, and list the nodes with their ordinary ports, and with commas between them.
    #
    # Prefer the standalone port where you have one. The cluster client looks for a new master only every 3 to 10
    # seconds. So after a crash, requests can pass unchecked for up to 10 seconds longer. The same can happen when one
    # planned failover closely follows another.
    #
    # Keep connect_with_original_config. Without it, the client asks only the masters that it knows, so in a cluster
    # with one master it never finds the replica that has taken over.
    nodes = ENV["CELLSERVER_NODES"].split(",").map { |node| "redis://#{node.strip}" }
    Redis::Cluster.new(nodes:, **login, timeout: 0.5, reconnect_attempts: 0, connect_with_original_config: true)
  end
end
