# These are rules to start from. Run the commands below in the directory that holds deploy/, and repeat
# the second command. The fourth request gets a 429:
#
#     cellgate --rules deploy/cellgate/rules.yaml
#     curl -i localhost:8080/check
#
# cellgate reloads this file when it changes. The files for nginx, Envoy, Traefik and Caddy in this
# directory put a proxy in front of cellgate.
domain: api

# These are the limits. Each value of a key, such as each address, has its own counter.
descriptors:
  # Each address may make three requests at once, and then one every 20 seconds. An IPv6 address
  # counts as its /64.
  - key: remote_address
    rate_limit: {name: per-client, rule: 3/1m}

  # Each user may make two requests in a fixed window of an hour. The form of envoyproxy/ratelimit,
  # "unit: hour, requests_per_unit: 2", means the same. Try the rule with this command:
  #
  #     curl localhost:8080/json -d '{"domain": "api",
  #       "descriptors": [{"entries": [{"key": "user", "value": "bob"}]}]}'
  - key: user
    rate_limit: {name: per-user, rule: 2/1h window}

  # Each API key may make one export an hour. While the store is down, such exports are refused.
  - key: export_key
    hash: true # Only a hash of the key is stored.
    rate_limit: &exports {name: exports, rule: 1/1h}
    metadata: &closed
      cellserver: {on_failure: closed}

    # An export without a key counts by its address. /check does that by itself, and Envoy sends
    # export_key=missing,remote_address=... for it.
    descriptors:
      - {key: remote_address, rate_limit: *exports, metadata: *closed}

# This section says how /check turns an HTTP request into descriptors. Envoy does not use it, and
# builds its own descriptors as envoy.yaml says.
check:
  descriptors:
    - entries:
        - {key: remote_address, from: address}

    # A request for /export also counts against its API key. Try it with this command:
    #
    #     curl -i localhost:8080/check -H 'X-Forwarded-Uri: /export' -H 'X-Api-Key: secret'
    - when: {path: /export}
      entries:
        - {key: export_key, header: X-Api-Key}
