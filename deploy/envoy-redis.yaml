# One address for a Redis and a cellserver cluster: keys that begin with rl: go to cellserver, and all
# others to Redis. See docs/how-to/migrating.md.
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
