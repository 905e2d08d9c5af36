# One address for a Redis and a cellserver cluster: keys that begin with rl: go to cellserver, and all
# others to Redis. It needs Envoy 1.40.
#
# 1. In a copy of this file, replace the prefix rl: and the addresses of Redis and cellserver with your own.
# 2. Start Envoy with cellserver's password: CELLSERVER_PASSWORD=... envoy -c envoy-redis.yaml
# 3. Point your client at Envoy, which listens on 127.0.0.1:6390.
#
# Use only database 0, because Envoy does not route SELECT to cellserver. Envoy also supports only some of Redis's
# commands, and it returns an error for a call that is interrupted when a cellserver master hands over to a replica.
static_resources:
  listeners:
    - address: {socket_address: {address: 127.0.0.1, port_value: 6390}}
      filter_chains:
        - filters:
            - name: envoy.filters.network.redis_proxy
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.redis_proxy.v3.RedisProxy
                stat_prefix: redis
                settings: {op_timeout: 5s}
                # Envoy routes each of these by its first argument.
                custom_commands: [cl.throttle]
                prefix_routes:
                  routes: [{prefix: "rl:", cluster: cellserver}]
                  catch_all_route: {cluster: redis}
  clusters:
    - name: redis
      type: STRICT_DNS
      connect_timeout: 1s
      load_assignment:
        cluster_name: redis
        endpoints:
          - lb_endpoints:
              - endpoint: {address: {socket_address: {address: 10.0.0.9, port_value: 6379}}}
    - name: cellserver
      type: STRICT_DNS
      connect_timeout: 1s
      lb_policy: MAGLEV # which keeps the calls on one key in order
      typed_extension_protocol_options:
        envoy.filters.network.redis_proxy:
          "@type": type.googleapis.com/envoy.extensions.filters.network.redis_proxy.v3.RedisProtocolOptions
          auth_password: {environment_variable: CELLSERVER_PASSWORD}
      health_checks:
        - {tcp_health_check: {}, timeout: 1s, interval: 1s, no_traffic_interval: 1s, unhealthy_threshold: 1, healthy_threshold: 1}
      load_assignment:
        cluster_name: cellserver
        endpoints:
          - lb_endpoints: # each node's standalone-port, or a single server's port
              - endpoint: {address: {socket_address: {address: 10.0.0.1, port_value: 6380}}}
              - endpoint: {address: {socket_address: {address: 10.0.0.2, port_value: 6380}}}
              - endpoint: {address: {socket_address: {address: 10.0.0.3, port_value: 6380}}}
