# Rules to start from. Run these commands in the directory that holds deploy/. The fourth request
# gets a 429:
#
#     cellgate --rules deploy/cellgate/rules.yaml
#     curl -i localhost:8080/check
#
# cellgate reloads this file when it changes. The other files here put a proxy in front of it.
domain: api

# The limits. Each value of a key is counted on its own.
descriptors:
  # Three requests at once, then one every 20 seconds.
  - key: remote_address
    rate_limit: {name: per-client, rule: 3/1m}

  # A fixed window. envoyproxy/ratelimit's "unit: hour, requests_per_unit: 2" works too.
  #
  #     curl localhost:8080/json -d '{"domain": "api",
  #       "descriptors": [{"entries": [{"key": "user", "value": "bob"}]}]}'
  - key: user
    rate_limit: {name: per-user, rule: 2/1h window}

  # One export an hour for each API key, and none while the store is down.
  - key: export_key
    rate_limit: {name: exports, rule: 1/1h}
    metadata:
      cellserver: {on_failure: closed}

# How /check turns a request into descriptors. Envoy makes its own: see envoy.yaml.
check:
  descriptors:
    - entries:
        - {key: remote_address, from: address}

    # curl -i localhost:8080/check -H 'X-Forwarded-Uri: /export' -H 'X-Api-Key: secret'
    - when: {path: /export}
      entries:
        - {key: export_key, header: X-Api-Key, hash: true} # the key itself is not stored
