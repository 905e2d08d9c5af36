# Envoy on port 8000 asks cellgate on port 8081 about each request for an application on port 3000:
#
#     cellgate --rules deploy/cellgate/rules.yaml --headers quota
#     envoy -c deploy/cellgate/envoy.yaml
#
# Requests pass if cellgate is down or slow.
static_resources:
  listeners:
    - address:
        socket_address: {address: 127.0.0.1, port_value: 8000}
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: ingress

                # The client address is that of the connection, whatever X-Forwarded-For says. Behind
                # load balancers, add xff_num_trusted_hops with the number of balancers.
                use_remote_address: true

                # These settings make //export and /a/../export count as /export.
                normalize_path: true
                merge_slashes: true

                route_config:
                  virtual_hosts:
                    - name: application
                      domains: ["*"]
                      routes:
                        # Many applications also take /EXPORT, /export/ and /export;a for /export, and
                        # some /a/..;/export or /a/..%2Fexport. So the route matches those too.
                        - match:
                            safe_regex: {regex: '(?i)(/|/;.*/|.*\.\.(;.*/|%2f|%5c)|/%2f)export(/|%2f)?((;|%3b).*)?'}
                          route: {cluster: application}
                          typed_per_filter_config:
                            envoy.filters.http.ratelimit:
                              "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimitPerRoute
                              # A route's rate_limits replace those of the virtual host, so this
                              # list repeats remote_address.
                              rate_limits:
                                - actions:
                                    - remote_address: {}
                                # The rule for export_key has "hash: true", so the key is not stored.
                                - actions:
                                    - request_headers: {header_name: X-Api-Key, descriptor_key: export_key}
                                # A request without a key counts by its address.
                                - actions:
                                    - header_value_match:
                                        descriptor_key: export_key
                                        descriptor_value: missing
                                        expect_match: false
                                        headers: [{name: X-Api-Key, string_match: {safe_regex: {regex: ".+"}}}]
                                    - remote_address: {}
                        - match: {prefix: /}
                          route: {cluster: application}
                      typed_per_filter_config:
                        envoy.filters.http.ratelimit:
                          "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimitPerRoute
                          # Each list of actions makes a descriptor.
                          rate_limits:
                            - actions:
                                - remote_address: {}

                http_filters:
                  # If cellgate has --headers quota, leave enable_x_ratelimit_headers off, because
                  # cellgate then adds the X-RateLimit headers itself.
                  - name: envoy.filters.http.ratelimit
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimit
                      domain: api
                      timeout: 0.1s

                      # With false, requests pass while cellgate is down. While only the store is
                      # down, a rule with on_failure: closed gives a 429 without Retry-After.
                      # To answer 503 in both cases, set this to true and give cellgate
                      # --failure-mode-deny.
                      failure_mode_deny: false
                      status_on_error: {code: ServiceUnavailable}

                      rate_limit_service:
                        transport_api_version: V3
                        grpc_service:
                          envoy_grpc: {cluster_name: cellgate}
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router

  clusters:
    - name: application
      load_assignment:
        cluster_name: application
        endpoints:
          - lb_endpoints:
              - endpoint:
                  address:
                    socket_address: {address: 127.0.0.1, port_value: 3000}

    - name: cellgate
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config:
            http2_protocol_options: {} # gRPC needs HTTP/2.
      load_assignment:
        cluster_name: cellgate
        endpoints:
          - lb_endpoints:
              - endpoint:
                  address:
                    socket_address: {address: 127.0.0.1, port_value: 8081}
